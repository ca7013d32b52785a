"""What an operator does with three hosts, by a guide that was written for etcd 3.3 on CentOS 7: its own addresses,
paths and settings, and each of its commands as it is typed."""
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from harness.waiting import wait_for

ADDRESSES = {"etcd1": "192.168.0.11", "etcd2": "192.168.0.12", "etcd3": "192.168.0.13"}
CONF = """\
#[Member]
ETCD_DATA_DIR="/var/lib/etcd/data.etcd"
ETCD_LISTEN_PEER_URLS="http://{address}:2380"
ETCD_LISTEN_CLIENT_URLS="http://{address}:2379,http://127.0.0.1:2379"
ETCD_NAME="{name}"
#[Clustering]
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://{address}:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://{address}:2379"
ETCD_INITIAL_CLUSTER="etcd1=http://192.168.0.11:2380,etcd2=http://192.168.0.12:2380,etcd3=http://192.168.0.13:2380"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-cluster"
ETCD_INITIAL_CLUSTER_STATE="{state}"
ETCD_ENABLE_V2="true"
"""
DATA = "/var/lib/etcd/data.etcd"
CLOCK_SHIFT_S = 5


class Article:
    def __init__(self, network, keep=None):
        self.kept = open(keep, "w") if keep else None
        self.hosts = [network.host(name, address) for name, address in ADDRESSES.items()]
        self.first, self.second, self.third = self.hosts

    def say(self, host, command, **environment):
        """One line of the article; what it printed is kept, and returned."""
        out = host.sh(command, **environment)
        if self.kept:
            before = "".join("%s=%s " % pair for pair in environment.items())
            self.kept.write("[root@%s ~]# %s%s\n%s" % (host.name, before, command, out))
        return out

    def all_say(self, command):
        return [self.say(host, command) for host in self.hosts]

    def start_together(self):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: host.sh("systemctl start etcd"), self.hosts))

    def wait_healthy(self, what):
        wait_for(lambda: self.first.try_sh("etcdctl cluster-health")[1].endswith("cluster is healthy\n"), what)

    def leader(self):
        """The host that leads, by the v2 tool's isLeader=."""
        name = wait_for(lambda: re.search(r"name=(\S+) .*isLeader=true",
                                          self.first.try_sh("etcdctl member list", ETCDCTL_API="2")[1]), "a leader")[1]
        return next(h for h in self.hosts if h.name == name)

    # ── the chapters ────────────────────────────────────────────────────────────────────────

    def runs_a_cluster(self):
        """What every way to install must lead to."""
        for chapter in (self.configure, self.start, self.look, self.data):
            chapter()
        self.first.sh("systemctl start etcd-backup && ls /backups/*.db && rm -r /backups")

    def configure(self):
        for host in self.hosts:
            self.say(host, "bash -c 'mkdir -p /var/lib/etcd.data/{data,log}'")
            self.say(host, "chown -R etcd:etcd /var/lib/etcd.data")
            host.write("/etc/etcd/etcd.conf",
                       CONF.format(name=host.name, address=host.address, state="new"))

    def start(self):
        self.start_together()
        self.all_say("systemctl enable etcd")
        for host in self.hosts:
            wait_for(lambda: re.search(r'Status: "(leader|follower of etcd[123]); 3 members',
                                       host.sh("systemctl status etcd")), "a line of status")
            self.say(host, "systemctl status etcd")

    def look(self):
        self.wait_healthy("all members are healthy")
        for environment in ({"ETCDCTL_API": "2"}, {}):
            health = self.say(self.first, "etcdctl cluster-health", **environment)
            assert health.count("is healthy: got healthy result from http://192.168.0.") == 3, health
            assert health.endswith("cluster is healthy\n"), health
        listed = self.say(self.first, "etcdctl member list", ETCDCTL_API="2")
        assert listed.count("isLeader=true") == 1 and listed.count("isLeader=false") == 2, listed
        for name, address in ADDRESSES.items():
            assert re.search(r"name=%s peerURLs=http://%s:2380 clientURLs=http://%s:2379" % (
                name, address, address), listed), listed
        listed = self.say(self.first, "etcdctl member list")
        assert listed.count(", started, etcd") == 3, listed

    def data(self):
        assert self.say(self.first, "etcdctl put /message Hello") == "OK\n"
        assert self.say(self.second, "etcdctl get /message") == "/message\nHello\n"
        assert self.say(self.third, "etcdctl get /message --print-value-only") == "Hello\n"
        code, _, error = self.first.try_sh("etcdctl set /message Hello")
        assert code == 1 and "Type: ETCDCTL_API=2 etcdctl set " in error, error
        v2 = {"ETCDCTL_API": "2"}
        assert self.say(self.first, "etcdctl set /message Hello", **v2) == "Hello\n"
        assert self.say(self.first, "etcdctl get /message", **v2) == "Hello\n"
        self.say(self.first, "etcdctl mkdir /dir", **v2)
        self.say(self.first, "etcdctl set /dir/key value", **v2)
        assert self.say(self.first, "etcdctl ls -r --sort", **v2) == "/dir\n/dir/key\n/message\n"
        assert self.say(self.first, "etcdctl rm /message", **v2) == "PrevNode.Value: Hello\n"
        for n in range(100):
            self.first.sh("etcdctl put /bulk/%03d value-%d" % (n, n))

    def ports(self):
        sockets = self.say(self.first, "ss -tulnp | grep etcd")
        for port in ("192.168.0.11:2379", "127.0.0.1:2379", "192.168.0.11:2380"):
            assert re.search(r"LISTEN.*%s .*\"etcd\"" % re.escape(port), sockets), sockets
        service = self.first.read("/usr/lib/firewalld/services/etcd.xml")
        assert 'port="2379"' in service and 'port="2380"' in service

    def cut_off(self):
        """One direction of one link: both ends say which peer and which way."""
        # Two followers: the leader's own link would first cost an election.
        leader = self.leader()
        one, other = [h for h in self.hosts if h is not leader]
        before = len(other.log())
        one.cut_to(other)
        try:
            other.wait_for_log('"level":"warn"', '"direction":"from the peer"', '"remote-peer-id":', '"for":', since=before)
            assert self.first.sh("etcdctl put /cut yes") == "OK\n"
        finally:
            one.heal_to(other)
        self.wait_healthy("healthy again")

    def clock(self, library):
        """A clock that is five seconds off: the others warn of it."""
        leader = self.leader()
        off = next(h for h in self.hosts if h is not leader)
        others = [h for h in self.hosts if h is not off]
        before = {h.name: len(h.log()) for h in others}
        shutil.copy(library, off.outside("/usr/lib/clock_shift.so"))
        off.write("/etc/systemd/system/etcd.service.d/clock.conf",
                  "[Service]\nEnvironment=LD_PRELOAD=/usr/lib/clock_shift.so\n"
                  "Environment=CLOCK_SHIFT_S=%d\n" % CLOCK_SHIFT_S)
        off.sh("systemctl daemon-reload")
        self.say(off, "systemctl restart etcd")
        for host in others:
            host.wait_for_log('"level":"warn"', "prober found high clock drift", since=before[host.name])
        off.sh("rm -r /etc/systemd/system/etcd.service.d && systemctl daemon-reload")
        self.say(off, "systemctl restart etcd")

    def backup(self):
        """As cron runs it: no terminal, a bare environment."""
        host = self.first
        host.sh("mkdir -p /backups")
        command = "etcdctl snapshot save /backups/etcd-snapshot-$(date +\\%Y\\%m\\%d).db"
        out = self.say(host, command.replace("\\", ""))
        name = host.sh("ls /backups/etcd-snapshot-20??????.db").strip()
        assert name in out, out
        table = self.say(host, "etcdctl snapshot status %s -w table" % name)
        assert "TOTAL KEYS" in table, table
        # Failing leaves nothing under the name.
        code, _, error = host.try_sh("etcdctl --endpoints=127.0.0.1:1 --command-timeout=1s "
                                     "snapshot save /backups/none.db")
        assert code != 0 and error, (code, error)
        assert host.sh("ls /backups") == os.path.basename(name) + "\n"
        return name

    def restore(self, backup):
        saved = self.contents()
        self.first.sh("etcdctl put /message overwritten")
        folder = "/backups/etcd-20231010"
        self.first.sh("mkdir -p %s && cp %s %s/" % (folder, backup, folder))
        for host in self.hosts[1:]:
            host.sh("mkdir -p " + folder)
            shutil.copy(self.first.outside(backup), host.outside(folder))
        self.all_say("systemctl stop etcd")
        self.copy_of(self.first)
        for host in self.hosts:
            self.say(host, "mv /var/lib/etcd /var/lib/etcd.bak")
            self.say(host, "mkdir /var/lib/etcd")
            self.say(host, "etcdctl restore --data-dir /var/lib/etcd --backup-dir " + folder)
        self.start_together()
        self.wait_healthy("healthy after the restore")
        assert self.say(self.third, "etcdctl get /message --print-value-only") == "Hello\n"
        self.hash_kv()
        assert self.contents() == saved, "what was restored is what was saved"
        owner = self.first.sh("stat -c %U {0} {0}/member".format(DATA))
        assert owner == "etcd\netcd\n", owner

    def copy_of(self, host):
        """The v2 tool's backup: a directory that a cluster of one starts from."""
        self.say(host, "etcdctl backup --data-dir %s --backup-dir /backups/copy" % DATA,
                 ETCDCTL_API="2")
        urls = "http://127.0.0.1:12379"
        host.sh("systemd-run --unit example etcd --data-dir /backups/copy --force-new-cluster --enable-v2 "
                "--listen-client-urls %s --advertise-client-urls %s "
                "--listen-peer-urls http://127.0.0.1:12380" % (urls, urls))
        wait_for(lambda: host.try_sh("etcdctl --endpoints %s get /message --print-value-only" % urls)
                 == (0, "overwritten\n", ""), "the copy serves what was there")
        assert host.sh("etcdctl --endpoints %s get /dir/key" % urls, ETCDCTL_API="2") == "value\n"
        host.sh("systemctl stop example")

    def contents(self):
        """All keys, with their revisions."""
        return json.loads(self.first.sh("etcdctl get '' --from-key -w json"))["kvs"]

    def hash_kv(self):
        """Equal on all members."""
        def agreed():
            listed = json.loads(self.first.sh("etcdctl endpoint hashkv --cluster -w json"))
            hashes = {entry["HashKV"]["hash"] for entry in listed}
            return len(hashes) == 1 and hashes
        return wait_for(agreed, "one hash on all members")

    def probe(self, host, command):
        """Runs it once; what it said goes to self.added where it succeeded."""
        code, out, error = host.try_sh(command)
        if code == 0:
            self.added = out
            if self.kept:
                self.kept.write("[root@%s ~]# %s\n%s" % (host.name, command, out))
        return error

    def replace(self):
        """One host lost with its disk, and replaced."""
        leader = self.leader()
        lost = next(h for h in self.hosts if h is not leader)
        other = next(h for h in self.hosts if h is not lost)
        self.say(lost, "systemctl stop etcd")
        lost.sh("rm -rf %s/*" % DATA)
        listed = json.loads(other.sh("etcdctl member list -w json --hex"))
        member = next(m for m in listed["members"] if m["name"] == lost.name)
        self.say(other, "etcdctl member remove %s" % member["ID"])
        add = "etcdctl member add %s --peer-urls=http://%s:2380" % (lost.name, lost.address)
        # Refused until the others have known each other for five seconds.
        wait_for(lambda: "unhealthy cluster" not in self.probe(other, add),
                 "the cluster takes a new member")
        added = self.added
        assert 'ETCD_INITIAL_CLUSTER_STATE="existing"' in added, added
        lost.write("/etc/etcd/etcd.conf",
                   CONF.format(name=lost.name, address=lost.address, state="existing"))
        self.say(lost, "systemctl start etcd")
        self.wait_healthy("healthy with the new disk")
        assert self.say(lost, "etcdctl get /message --print-value-only") == "Hello\n"
        self.hash_kv()

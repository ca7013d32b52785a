"""Mistakes in setting up a cluster, for the doctor to find on three hosts (hosts.py) that run the packaged service.

They are the pitfalls of docs/getting-started/cluster.md and docs/operating/troubleshooting.md, and what people report of etcd: closed ports,
loopback listeners, cluster ID mismatches, certificates for other addresses. Each function plants one mistake, and
says what the doctor must answer. A firewall is a routing rule, because the hosts have no packet filter.
"""
import concurrent.futures
import contextlib
import shutil
import time
from pathlib import Path

from harness.findings import Report, line_of
from harness.hosts import Network
from harness.programs import need
from harness.waiting import PATIENCE_S, wait_for

ROOT = Path(__file__).resolve().parents[2]
ADDRESSES = {"etcd1": "192.168.0.11", "etcd2": "192.168.0.12", "etcd3": "192.168.0.13"}
ADDRESSES_6 = {"etcd1": "fd00::11", "etcd2": "fd00::12", "etcd3": "fd00::13"}
PRELOAD = {"LD_PRELOAD": "/usr/lib/sound_host.so:/usr/lib/clock_shift.so"}
CERTIFICATES = {"CERT_FILE": "{}.crt", "KEY_FILE": "{}.key", "TRUSTED_CA_FILE": "ca.crt", "PEER_CERT_FILE": "{}-peer.crt",
                "PEER_KEY_FILE": "{}-peer.key", "PEER_TRUSTED_CA_FILE": "peer-ca.crt"}
AS_ROOT = "--cacert /pki/ca.crt --cert /pki/root.crt --key /pki/root.key"
CLEAN = r"""
systemctl stop etcd; systemctl stop intruder; systemctl reset-failed
while ip rule del priority 100; do :; done
umount /var/lib/etcd
rm -rf /var/lib/etcd /var/lib/etcd-data /pki /backups /snapshot.db
install -d -o etcd -g etcd -m 700 /var/lib/etcd
echo 127.0.0.1 localhost >/etc/hosts
"""


class Site:
    """Hosts are `one`, `two` and `three`. `settings` holds each one's ETCD_ variables, without that prefix."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.one, self.two, self.three = hosts
        self.outcome = None

    def each(self, call):
        with concurrent.futures.ThreadPoolExecutor(len(self.hosts)) as pool:
            return list(pool.map(call, self.hosts))

    def play(self, case):
        """Returns the seconds of the doctor's run that named the cause, and its line."""
        self.each(lambda host: host.try_sh(CLEAN))
        self.lines = {host: "" for host in self.hosts}  # added to the file as they are
        self.traits = {host: {} for host in self.hosts}  # variables of the preloaded libraries
        self.login = ""
        self.configure()
        case(self)
        return self.outcome

    # ── Setting up

    def configure(self, scheme="http", addresses=ADDRESSES):
        def url(name, port):
            return "%s://%s:%d" % (scheme, "[%s]" % addresses[name] if ":" in addresses[name] else addresses[name], port)
        self.endpoint = url("etcd1", 2379)
        self.settings = {host: {
            "NAME": host.name, "DATA_DIR": "/var/lib/etcd", "AUTO_COMPACTION_RETENTION": "1h",
            "LISTEN_PEER_URLS": url(host.name, 2380), "INITIAL_ADVERTISE_PEER_URLS": url(host.name, 2380),
            "LISTEN_CLIENT_URLS": url(host.name, 2379), "ADVERTISE_CLIENT_URLS": url(host.name, 2379),
            "INITIAL_CLUSTER": ",".join("%s=%s" % (name, url(name, 2380)) for name in addresses),
            "INITIAL_CLUSTER_TOKEN": "etcd-cluster", "INITIAL_CLUSTER_STATE": "new"} for host in self.hosts}

    def make_certificates(self, host, addresses=ADDRESSES, age_days=0):
        then = "LD_PRELOAD=/usr/lib/clock_shift.so CLOCK_SHIFT_S=%d" % (-86400 * age_days)
        host.sh("rm -rf /pki; %s etcdutl cert create /pki %s --clients root; chown -R etcd /pki" % (
            then, " ".join("%s=%s" % pair for pair in addresses.items())))

    def use_tls(self, addresses=ADDRESSES, certified=None, age_days=0):
        self.configure("https", addresses)
        self.login = AS_ROOT
        self.make_certificates(self.one, certified or addresses, age_days)
        for host in self.hosts:
            if host is not self.one:
                shutil.copytree(self.one.outside("/pki"), host.outside("/pki"))
                host.sh("chown -R etcd /pki")
            self.settings[host] |= {name: "/pki/" + file.format(host.name) for name, file in CERTIFICATES.items()}
            self.settings[host] |= {"CLIENT_CERT_AUTH": "true", "PEER_CLIENT_CERT_AUTH": "true"}

    def set_all(self, **settings):
        for host in self.hosts:
            self.settings[host] |= settings

    def save(self):
        for host in self.hosts:
            host.write("/etc/etcd/etcd.conf",
                       "".join('ETCD_%s="%s"\n' % pair for pair in self.settings[host].items()) + self.lines[host])
            host.write("/etc/traits", "".join("%s=%s\n" % pair for pair in (PRELOAD | self.traits[host]).items()))

    def start(self):
        self.save()
        self.each(lambda host: host.sh("systemctl start --no-block etcd"))
        self.ctl("put started yes")

    def restart(self, host):
        self.save()
        host.sh("systemctl restart --no-block etcd")

    def ctl(self, words, expected=""):
        """On the first host, until it succeeds or says what is expected."""
        last = []

        def passes():
            code, out, error = last[:] = self.one.try_sh("etcdctl --endpoints %s %s %s" % (self.endpoint, self.login, words))
            return code == 0 or (expected and expected in out + error)
        wait_for(passes, lambda: "etcdctl %s: %s\n%s" % (words, last, self.one.log()[-2000:]))

    # ── Asking

    def doctor(self, host, flags=""):
        return Report(*host.try_sh("etcd doctor -w json " + flags, **PRELOAD, **self.traits[host]))

    def on(self, host):
        return lambda: [self.doctor(host)]

    def all_wait(self):
        return self.each(lambda host: self.doctor(host, "--wait 20s"))

    def client(self):
        return [Report(*self.one.try_sh("etcdctl --endpoints %s %s doctor -w json" % (self.endpoint, self.login)))]

    def until(self, ask, condition):
        """The doctor gives a link two seconds, and a starved machine may need more. So it is asked again."""
        self.save()
        reports, seconds = [], []

        def holds():
            begin = time.monotonic()
            reports[:] = ask()
            seconds.append(time.monotonic() - begin)
            return condition(reports)
        wait_for(holds, lambda: "the doctor says\n" + "\n\n".join(map(str, reports)), 2 * PATIENCE_S)
        return seconds[-1], reports

    def names(self, ask, level, rule, *parts):
        """The first host that is asked must have the line."""
        seconds, reports = self.until(ask, lambda reports: reports[0].has(level, rule, *parts))
        self.outcome = seconds, "".join("\n    %s  %s" % (f["level"], line_of(f)) for f in reports[0].complaints())

    def is_sound(self):
        """Before the first start and after it, by both tools."""
        def passes(reports):
            return all(finding["level"] == "ok" for report in reports for finding in report.findings)
        seconds, _ = self.until(self.all_wait, passes)
        assert self.each(lambda host: host.sh("ls -A /var/lib/etcd")) == [""] * 3
        self.start()
        if self.login:
            for words in ("user add root --no-password", "user grant-role root root", "auth enable"):
                self.ctl(words, "already exists")
        self.one.sh("mkdir /backups; touch /backups/etcd-snapshot-20300101-etcd1.db")
        self.until(self.on(self.one), passes)
        self.until(self.client, passes)
        self.outcome = seconds, ""


def drop(host, port, source="all"):
    """The host's answers from this port vanish, as if a firewall dropped what comes in."""
    host.sh("ip rule add priority 100 to %s ipproto tcp sport %d blackhole" % (source, port))


@contextlib.contextmanager
def site(build):
    need("systemd-sysusers")
    with Network() as network:
        for name, address in ADDRESSES.items():
            host = network.host(name, address)
            host.may_exit(1)
            host.purge_debian_etcd()
            for program in ("etcd", "etcdctl", "etcdutl"):
                shutil.copy(Path(build, "src/cmd", program), host.outside("/usr/bin"))
            for library in ("sound_host.so", "clock_shift.so"):
                shutil.copy(Path(build, "tests/harness", library), host.outside("/usr/lib"))
            shutil.copy(ROOT / "packaging/systemd/etcd.service", host.outside("/etc/systemd/system"))
            shutil.copy(ROOT / "packaging/systemd/etcd.sysusers", host.outside("/usr/lib/sysusers.d/etcd.conf"))
            host.write("/etc/systemd/system/etcd.service.d/traits.conf", "[Service]\nEnvironmentFile=/etc/traits\n")
            host.sh("systemd-sysusers; systemctl daemon-reload; rm -f /etc/resolv.conf; "
                    "echo nameserver 127.0.0.1 >/etc/resolv.conf; ip addr add %s/64 dev eth0 nodad" % ADDRESSES_6[name])
        yield Site(network.hosts)


# ── Sound clusters

def sound(s):
    s.is_sound()


def sound_with_tls_and_users(s):
    s.use_tls()
    s.is_sound()


def sound_on_ipv6_with_tls(s):
    s.use_tls(ADDRESSES_6)
    s.is_sound()


def sound_with_names_and_wildcards(s):
    s.configure(addresses={name: name for name in ADDRESSES})
    s.set_all(LISTEN_PEER_URLS="http://0.0.0.0:2380", LISTEN_CLIENT_URLS="http://0.0.0.0:2379")
    s.each(lambda host: host.write("/etc/hosts", "".join("%s %s\n" % (ip, name) for name, ip in ADDRESSES.items())))
    s.is_sound()


# ── One host, before its first start

def comment_after_a_value(s):
    s.lines[s.three] = 'ETCD_NAME="etcd3" // the name of this node\n'
    s.names(s.on(s.three), "fail", "start", "/etc/etcd/etcd.conf, line 11", "nothing may follow a value")


def exported_variable(s):
    s.lines[s.three] = "export ETCD_ENABLE_V2=true\n"
    s.names(s.on(s.three), "fail", "start", "line 11: systemd ignores this line")


def misspelt_variable(s):
    s.settings[s.three]["QUOTA_BACKEND_BYTE"] = "8000000000"
    s.names(s.on(s.three), "warn", "notice", "ETCD_QUOTA_BACKEND_BYTE is not a known setting")


def file_of_another_host(s):
    s.settings[s.three] = s.settings[s.two]
    s.names(s.on(s.three), "fail", "start", "192.168.0.12:2380", "this host has no such address")


def name_not_in_the_list(s):
    s.settings[s.three]["NAME"] = "node3"
    s.names(s.on(s.three), "fail", "start", "couldn't find local name \"node3\"")


def existing_at_the_first_start(s):
    s.set_all(INITIAL_CLUSTER_STATE="existing")
    s.names(s.on(s.three), "fail", "join", "no running member answers")


def two_voters(s):
    s.set_all(INITIAL_CLUSTER=s.settings[s.one]["INITIAL_CLUSTER"].rsplit(",", 1)[0])
    s.names(s.on(s.one), "warn", "even-voters", "2 voters")


def port_of_another_process(s):
    s.three.sh("systemd-run --collect --unit intruder python3 -m http.server --bind 192.168.0.13 2379")
    s.names(s.on(s.three), "fail", "port-in-use", "192.168.0.13:2379")


def data_directory_of_root(s):
    s.settings[s.three]["DATA_DIR"] = "/var/lib/etcd-data"
    s.three.sh("mkdir /var/lib/etcd-data")
    s.names(s.on(s.three), "fail", "owner", "the user etcd cannot write /var/lib/etcd-data")


def key_of_root(s):
    s.use_tls()
    s.three.sh("chown root /pki/etcd3-peer.key")
    s.names(s.on(s.three), "fail", "start", "/pki/etcd3-peer.key", "ermission denied")


def data_in_memory(s):
    s.traits[s.three]["HOST_REAL_DISK"] = "1"
    s.three.sh("mount -t tmpfs -o size=4g,uid=$(id -u etcd) tmpfs /var/lib/etcd")
    s.names(s.on(s.three), "warn", "file-system", "--data-dir is on tmpfs")


def quota_above_the_disk(s):
    s.traits[s.three]["HOST_REAL_DISK"] = "1"
    s.set_all(QUOTA_BACKEND_BYTES="8000000000")
    s.names(s.on(s.three), "warn", "disk-room", "the quota allows 8.0 GB more")


def slow_disk(s):
    s.traits[s.three]["HOST_SYNC_MS"] = "30"
    s.names(s.on(s.three), "warn", "slow-disk", "syncs took over 10 ms")


def no_time_service(s):
    s.traits[s.three]["HOST_ADRIFT"] = "1"
    s.names(s.on(s.three), "warn", "clock-sync", "etcd3")


# ── All hosts, with --wait

def peer_port_closed(s):
    drop(s.three, 2380)
    s.names(s.all_wait, "fail", "silent", "etcd1, etcd2 → etcd3:2380", "port 2380")


def peer_port_closed_one_way(s):
    drop(s.three, 2380, s.two.address)
    s.names(s.all_wait, "fail", "silent", "etcd2 → etcd3:2380", "open to etcd1; the way back works")


def client_port_rejected(s):
    for host in (s.one, s.two):
        host.sh("ip rule add priority 100 to 192.168.0.13 ipproto tcp dport 2379 unreachable")
    s.names(s.all_wait, "fail", "no-route", "etcd1, etcd2 → etcd3:2379", "Open port 2379 on etcd3")


def peer_port_on_loopback(s):
    s.settings[s.one]["LISTEN_PEER_URLS"] = "http://localhost:2380"
    s.names(s.all_wait, "fail", "listener", "etcd1", "listens on loopback only")


def other_token(s):
    s.settings[s.three]["INITIAL_CLUSTER_TOKEN"] = "etcd-cluster-3"
    s.names(s.all_wait, "fail", "cluster-id", "etcd3  would bootstrap", "--initial-cluster-token differs")


def other_list(s):
    s.settings[s.three]["INITIAL_CLUSTER"] = "etcd3=http://192.168.0.13:2380"
    s.names(s.all_wait, "fail", "cluster-id", "etcd3  would bootstrap", "--initial-cluster is etcd3=")


def client_port_in_the_list(s):
    s.settings[s.one]["INITIAL_CLUSTER"] = s.settings[s.one]["INITIAL_CLUSTER"].replace("13:2380", "13:2379")
    s.names(s.all_wait, "fail", "cluster-id", "would bootstrap another cluster", "etcd3=http://192.168.0.13:2379")


def name_unknown_on_one_host(s):
    s.set_all(INITIAL_CLUSTER=s.settings[s.one]["INITIAL_CLUSTER"].replace("192.168.0.13", "db3"))
    for host in (s.one, s.three):
        host.sh("echo 192.168.0.13 db3 >>/etc/hosts")
    s.names(s.all_wait, "fail", "no-name", "etcd2 → etcd3:2380", "db3")


def certificate_for_another_address(s):
    s.use_tls(certified=ADDRESSES | {"etcd3": "192.168.0.33"})
    s.names(s.all_wait, "fail", "tls", "etcd1, etcd2 → etcd3:2380", "not 192.168.0.13", "Give etcd3 a certificate")


def certificate_of_another_authority(s):
    s.use_tls()
    s.make_certificates(s.three)
    s.names(s.all_wait, "fail", "tls", "→ etcd3:2380", "unknown authority")


def one_listener_without_tls(s):
    s.use_tls()
    s.settings[s.one] |= {"LISTEN_PEER_URLS": "http://192.168.0.11:2380", "PEER_CLIENT_CERT_AUTH": "false"}
    s.names(s.all_wait, "fail", "listener", "etcd1", "listens without TLS")


# ── A cluster that runs

def wrong_clock(s):
    s.traits[s.three]["CLOCK_SHIFT_S"] = "-90"
    s.start()
    s.names(s.client, "warn", "clock-offset", "etcd3  its clock is 90.", "behind etcd1, etcd2")


def firewall_closed_later(s):
    s.start()
    drop(s.three, 2380, s.two.address)
    s.names(s.client, "fail", "silent", "etcd2 → etcd3:2380", "the way back works")


def host_down(s):
    s.start()
    s.three.sh("ip rule add priority 100 to 192.168.0.0/24 blackhole")
    s.names(s.client, "fail", "silent", "etcd1, etcd2 → etcd3:2380", "Check that etcd3 is up")


def client_port_on_loopback(s):
    s.settings[s.three]["LISTEN_CLIENT_URLS"] = "http://127.0.0.1:2379"
    s.start()
    s.names(s.client, "fail", "listener", "etcd3", "listens on loopback only")


def localhost_advertised(s):
    s.settings[s.three]["ADVERTISE_CLIENT_URLS"] = "http://localhost:2379"
    s.start()
    s.names(s.client, "warn", "advertised", "etcd3", "http://localhost:2379")


def other_election_timeout(s):
    s.settings[s.three]["ELECTION_TIMEOUT"] = "5000"
    s.start()
    s.names(s.client, "warn", "differs", "--election-timeout  1000 on etcd1, etcd2; 5000 on etcd3")


def other_token_keys(s):
    s.use_tls()
    for host in s.hosts:
        s.settings[host]["AUTH_TOKEN"] = "jwt,sign-method=ES256,priv-key=/pki/%s.key" % host.name
    s.start()
    s.names(s.client, "fail", "differs", "--auth-token", "a login at one member is not valid at another")


def data_of_an_earlier_try(s):
    settings = s.settings[s.three]
    s.settings[s.three] = settings | {"INITIAL_CLUSTER": "etcd3=http://192.168.0.13:2380"}
    s.save()
    s.three.sh("systemctl start etcd; systemctl stop etcd")
    s.settings[s.three] = settings
    s.start()
    s.names(s.client, "fail", "cluster-id", "etcd3  belongs to another cluster", "another first start")


def data_lost(s):
    s.start()
    s.ctl("endpoint health --endpoints 192.168.0.13:2379")
    s.three.sh("systemctl stop etcd; rm -r /var/lib/etcd/member")
    s.names(s.on(s.three), "fail", "lost-data", "etcd3")


def port_changed_without_member_update(s):
    s.start()
    s.ctl("endpoint health --endpoints 192.168.0.13:2379")
    s.settings[s.three] |= dict.fromkeys(["LISTEN_PEER_URLS", "INITIAL_ADVERTISE_PEER_URLS"], "http://192.168.0.13:2390")
    s.restart(s.three)
    s.names(s.client, "fail", "moved", "etcd3", "etcdctl member update")


def member_added_and_never_started(s):
    s.start()
    s.ctl("member add etcd4 --peer-urls http://192.168.0.13:2390 --learner", "already exists")
    s.names(s.client, "fail", "refused", "has never run")


def restored_from_different_snapshots(s):
    s.start()
    for host in s.hosts:
        s.ctl("put more " + host.name)
        s.ctl("snapshot save /snapshot.db.new")
        shutil.move(s.one.outside("/snapshot.db.new"), host.outside("/snapshot.db"))
    shutil.copy(s.one.outside("/snapshot.db"), s.two.outside("/snapshot.db"))
    for host in s.hosts:
        host.sh("systemctl stop etcd; rm -r /var/lib/etcd/member; etcdutl snapshot restore /snapshot.db --name {NAME} "
                "--data-dir {DATA_DIR} --initial-cluster {INITIAL_CLUSTER} "
                "--initial-advertise-peer-urls {INITIAL_ADVERTISE_PEER_URLS}".format(**s.settings[host]))
    s.start()
    s.names(s.client, "fail", "origin", "etcd3  began with a snapshot")


def no_compaction(s):
    s.set_all(AUTO_COMPACTION_RETENTION="0")
    s.start()
    s.names(s.client, "warn", "compaction")


def quota_used_up(s):
    s.set_all(QUOTA_BACKEND_BYTES="1000000")
    s.start()
    wait_for(lambda: "space exceeded" in s.one.try_sh(
        "yes | head -c 400000 | etcdctl --endpoints %s put large" % s.endpoint)[2], "the quota is used up")
    s.names(s.client, "fail", "alarm", "NOSPACE")


def certificates_near_their_end(s):
    s.use_tls(age_days=815)
    s.start()
    s.names(s.client, "warn", "certificate", "--peer-cert-file expires in")


def backups_have_stopped(s):
    s.start()
    s.one.sh("mkdir -m 700 /backups; touch -d '3 days ago' /backups/etcd-snapshot-20300101-etcd1.db")
    s.names(s.on(s.one), "warn", "backup", "72 hours old")


SOUND = [sound, sound_with_tls_and_users, sound_on_ipv6_with_tls, sound_with_names_and_wildcards]
MISTAKES = [
    comment_after_a_value, exported_variable, misspelt_variable, file_of_another_host, name_not_in_the_list,
    existing_at_the_first_start, two_voters, port_of_another_process, data_directory_of_root, key_of_root, data_in_memory,
    quota_above_the_disk, slow_disk, no_time_service,
    peer_port_closed, peer_port_closed_one_way, client_port_rejected, peer_port_on_loopback, other_token, other_list,
    client_port_in_the_list, name_unknown_on_one_host, certificate_for_another_address, certificate_of_another_authority,
    one_listener_without_tls,
    wrong_clock, firewall_closed_later, host_down, client_port_on_loopback, localhost_advertised, other_election_timeout,
    other_token_keys, data_of_an_earlier_try, data_lost, port_changed_without_member_update,
    member_added_and_never_started, restored_from_different_snapshots, no_compaction, quota_used_up,
    certificates_near_their_end, backups_have_stopped]

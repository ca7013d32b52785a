"""Follows docs/operating/standby.md on two sites that are 100 ms apart, under writes, a lease and watches.

    standby_test.py BUILD FAULT_SWITCH

It prints the figures that the page states."""
import contextlib
import itertools
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time

from harness.client import OPTIONS, grpc, rpc
from harness.hosts import Network
from harness.namespaces import join_sites
from harness.waiting import PATIENCE_S, wait_for

from ledger import blocks, check_all_ran
from reader import DEADLINE_S, MEMBERS, copy, enter, installed

PAGE = "standby.md"
STANDBYS = {"standby%d" % number: "192.168.1.1%d" % number for number in (1, 2, 3)}
ONE_WAY_MS, WRITE_PAUSE_S = 50, 0.02
AS_APP = "ETCDCTL_CERT=pki/app.crt ETCDCTL_KEY=pki/app.key etcdctl "


class Writer:
    """The application, in the first site. It writes a new key each time, and moves on if a member fails."""

    def __init__(self, admin):
        files = [pathlib.Path(admin.outside("/root/pki/" + name)).read_bytes() for name in ("ca.crt", "app.key", "app.crt")]
        self.stubs = {name: rpc.KVStub(grpc.secure_channel(address + ":2379", grpc.ssl_channel_credentials(*files), OPTIONS))
                      for name, address in (MEMBERS | STANDBYS).items()}
        self.numbers, self.stops = itertools.count(), threading.Event()
        self.acknowledged = {}  # key: (revision, when)

    def put(self, name, key, value=b"v"):
        answer = self.stubs[name].Put(rpc.PutRequest(key=key.encode(), value=value), timeout=PATIENCE_S)
        self.acknowledged[key] = answer.header.revision, time.monotonic()

    def write(self, names):
        for name in itertools.cycle(names):
            with contextlib.suppress(grpc.RpcError):
                while not self.stops.wait(WRITE_PAUSE_S):
                    self.put(name, "/app/w/%d" % next(self.numbers))
                return

    @contextlib.contextmanager
    def writing(self, names):
        self.stops.clear()
        thread = threading.Thread(target=self.write, args=[names])
        thread.start()
        try:
            yield
        finally:
            self.stops.set()
            thread.join()

    def wait_writes(self, count):
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal, "%d more writes" % count, DEADLINE_S)


class Listener:
    """An etcdctl on admin that does not return, and the time at which it has printed each line."""

    def __init__(self, admin, addresses, words):
        self.lines = {}
        self.process = admin.spawn("cd; ETCDCTL_CACERT=pki/ca.crt ETCDCTL_ENDPOINTS=%s %s 2>&1" % (
            ",".join("https://%s:2379" % address for address in addresses), AS_APP + words), stdout=subprocess.PIPE)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            self.lines.setdefault(line.strip(), time.monotonic())

    def wait_for(self, keys):
        wait_for(lambda: all(key in self.lines for key in keys), lambda: "all keys; it ends %s" % list(self.lines)[-3:], DEADLINE_S)


def keys_of(admin):
    return set(enter(admin, AS_APP + "get /app/ --prefix --keys-only").split())


def revision_of(host):
    return int(float(host.sh("curl -s http://%s:2381/metrics | grep ^etcd_debugging_mvcc_current_revision" % host.address).split()[1]))


class Play:
    def __init__(self, reader, line):
        self.reader, self.admin, self.line = reader, reader.admin, line
        self.standbys = [reader.hosts[name] for name in STANDBYS]
        self.standby = self.standbys[0]
        self.set_line()
        reader.set_up_production()
        reader.follow("backup.md", "Continuous backup")
        self.writer = Writer(self.admin)

    def set_line(self, **orders):
        self.line.set_all(2, **{"delay_ms": ONE_WAY_MS} | orders)

    def wait_standby(self):
        revision = max(revision for revision, _ in list(self.writer.acknowledged.values()))
        wait_for(lambda: self.standby.try_sh("curl -sf http://192.168.1.11:2381/readyz")[0] == 0 and
                 revision_of(self.standby) >= revision, self.standby.log, DEADLINE_S)

    def wait_archive(self):
        revision = revision_of(self.standby)
        enter(self.admin, "curl -s http://127.0.0.1:2389/metrics | awk '/^coracle_archive_revision / {print ($2 >= %d)}'" % revision,
              "1\n", repeat=True)

    def start_replica(self):
        self.reader.follow(PAGE, "Start the replica")
        self.wait_standby()
        self.reader.follow("production.md", "Enable backups", hosts=[self.standby])

    def set_up(self):
        reader = self.reader
        certificates, allow, settings = blocks(PAGE, "Set up the standby")
        self.writer.wait_writes(1)
        reader.run(certificates)
        for host in reader.members:
            enter(self.admin, "etcdctl member can-stop %s --wait-timeout=2m" % host.name)
            reader.run(allow, [host])
        for host in self.standbys:
            copy(self.admin, "/root/%s.tar" % host.name, host)
        reader.run(blocks("production.md", "Distribute the certificates")[1], self.standbys)
        reader.follow("production.md", "Configure", hosts=self.standbys)
        reader.run(settings)
        self.start_replica()

    def time_writes(self, what):
        """5 MB, which is more than the leader keeps in flight to a member or the kernel holds for it."""
        took = []
        for _ in range(250):
            began = time.monotonic()
            self.writer.put("etcd1", "/app/fill/%d" % next(self.writer.numbers), bytes(20000))
            took.append(1000 * (time.monotonic() - began))
        print("puts with %s: median %.1f ms, longest %.0f ms" % (what, statistics.median(took), max(took)), flush=True)

    def no_write_waits(self):
        """The writes end while the standby provably lacks them."""
        self.time_writes("a healthy standby")
        for what, orders in ("a standby behind 64 kbit/s", {"kbit": 64}), ("a standby that is cut off", {"cut": 1}):
            self.wait_standby()
            self.set_line(**orders)
            self.time_writes(what)
            assert revision_of(self.standby) < revision_of(self.reader.members[0]) - 125
            self.set_line()
        self.wait_standby()
        self.standby.sh("systemctl kill -s STOP etcd")
        self.time_writes("a standby that hangs")
        self.standby.sh("systemctl kill -s CONT etcd")
        self.wait_standby()

    def measure_lag(self):
        watch = Listener(self.admin, [self.standby.address], "watch /app/w/ --prefix")
        wait_for(lambda: watch.lines, "the watch has begun")
        before = set(self.writer.acknowledged)
        self.writer.wait_writes(500)
        keys = set(self.writer.acknowledged) - before
        watch.wait_for(keys)
        lags = [1000 * (watch.lines[key] - self.writer.acknowledged[key][1]) for key in keys]
        print("lag: median %.0f ms, longest %.0f ms" % (statistics.median(lags), max(lags)), flush=True)

    def takeover_does_nothing(self, reason):
        pid = self.standby.main_pid()
        status, _, said = self.standby.try_sh("etcd force --without etcd1,etcd2,etcd3 --check")
        assert status == 1 and reason in said and self.standby.main_pid() == pid, said
        assert "etcd force" not in self.standby.try_sh("etcdctl recover --gone etcd1,etcd2,etcd3")[1]

    def drill(self):
        """Also the two mistakes: a forced start, and the takeover's commands beside a healthy first site."""
        members = self.reader.members
        pids = [host.main_pid() for host in members]
        *steps, spares = blocks(PAGE, "Drill")
        for block in steps:
            self.reader.run(block)
        assert [said.count("\n") for said in self.reader.run(spares)] == [1, 1]
        self.takeover_does_nothing("has a leader")
        self.standby.sh("echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/etcd/etcd.conf; ! systemctl restart etcd")
        self.standby.sh("sed -i /^ETCD_FORCE_NEW_CLUSTER=/d /etc/etcd/etcd.conf")
        self.standby.wait_for_log("still has a leader")
        self.wait_standby()
        assert [host.main_pid() for host in members] == pids and "/app/drill" not in keys_of(self.admin)

    def first_site_returns(self):
        """Its members are turned away, and stay out when the line fails again."""
        for host in self.reader.members:
            host.may_exit(0)
            host.sh("systemctl start --no-block etcd")
            enter(host, "ls /var/lib/etcd/member/forced-out && systemctl stop etcd", repeat=True)
        self.set_line(cut=1)
        for host in self.reader.members:
            enter(host, "! systemctl start etcd && journalctl -u etcd | grep 'so it stays out'; systemctl stop etcd")
        self.set_line()

    def force(self):
        return self.reader.recover_as(PAGE, "Take over", 1, gone=MEMBERS, spare=[self.standby], until="The cluster serves")

    def give_up(self):
        """The first site was only out of reach, and has been turned away since."""
        reader, admin = self.reader, self.admin
        reader.run(blocks(PAGE, "Take over")[0])
        self.force()
        self.first_site_returns()
        self.standby.sh("systemctl stop etcd")
        reader.follow(PAGE, "Give up")
        enter(admin, "etcdctl member remove standby1", repeat=True)
        reader.run(blocks(PAGE, "Go back")[-1])
        self.start_replica()

    def add_second_standby(self):
        """It stops before the line fails, so that it has the older data."""
        second = self.standbys[1]
        start, add = blocks(PAGE, "Start the replica")
        self.reader.run(start, [second])
        enter(self.admin, add[0].replace("standby1", "standby2").replace("1.11", "1.12"), repeat=True)
        enter(second, "curl -sf http://192.168.1.12:2381/readyz && systemctl stop etcd", repeat=True)
        second.may_exit(0)
        return second

    def take_over(self, second_standby=None):
        """The line fails first, so the first site accepts writes that the standby never gets. Returns those."""
        reader, admin, writer = self.reader, self.admin, self.writer
        fence, _, move_clients = blocks(PAGE, "Take over")
        with writer.writing(MEMBERS):
            writer.wait_writes(50)
            self.set_line(cut=1)
            writer.wait_writes(50)
            enter(self.standby, "! curl -sf http://192.168.1.11:2381/readyz", repeat=True)
            reader.run(fence)
        enter(admin, "! (%s)" % blocks(PAGE, "Drill")[0][0].splitlines()[1])
        if second_standby:
            second_standby.sh("systemctl start --no-block etcd")
        began = time.monotonic()
        call = self.force()
        enter(admin, "ETCDCTL_ENDPOINTS=https://192.168.1.11:2379 " + AS_APP + "put /app/config green", "OK\n")
        print("first write after %.1f s" % (time.monotonic() - began), flush=True)
        self.takeover_does_nothing("only voter already")
        reader.run(move_clients)
        lost = set(writer.acknowledged) - keys_of(admin)
        revisions = [writer.acknowledged[key][0] for key in lost]
        assert lost == {key for key, (revision, _) in writer.acknowledged.items() if min(revisions) <= revision <= max(revisions)}
        assert revision_of(self.standby) > max(revisions)
        enter(admin, "timeout 60 etcdctl watch /app/ --prefix --rev %d 2>&1 | grep compacted" % (max(revisions) + 1))
        self.set_line()
        self.first_site_returns()
        if second_standby:
            enter(second_standby, "ls /var/lib/etcd/member/forced-out", repeat=True)
        with writer.writing(STANDBYS):
            reader.recover(*call, gone=MEMBERS, spare=self.standbys[2 if second_standby else 1:])
            writer.wait_writes(10)
        self.takeover_does_nothing("no other member")
        reader.follow("production.md", "Enable backups", hosts=self.standbys[1:])
        self.standby.sh("systemctl start etcd-backup && /usr/libexec/etcd-backup --check")
        return lost

    def recover(self, lost):
        assert not lost & keys_of(self.admin)
        self.reader.recover_as(PAGE, "Recover the lost writes", until="joins as a new member")
        assert lost <= keys_of(self.admin)

    def go_back(self):
        """The last block is first pasted too early."""
        (join, _), move_clients, (leave, _), empty = blocks(PAGE, "Go back")
        for host in self.standbys:
            assert "stop it first" in host.try_sh(empty[0])[2]
        watch = Listener(self.admin, (STANDBYS | MEMBERS).values(), "watch /app/w/ --prefix")
        with self.writer.writing([*STANDBYS, *MEMBERS]):
            wait_for(lambda: watch.lines, "the watch has begun")
            before = set(self.writer.acknowledged)
            for _ in self.reader.members:
                listed = enter(self.admin, "etcdctl member list", repeat=True)
                self.reader.recover(next(host for host in self.reader.members if host.address + ":" not in listed), join)
            self.reader.run(move_clients)
            for host in self.standbys:
                enter(self.admin, leave.replace("standby1", host.name), repeat=True)
                enter(host, "systemctl show etcd -p ActiveState --value", "inactive\n", repeat=True)
            self.reader.run(empty)
            self.writer.wait_writes(10)
            self.start_replica()
        watch.wait_for(set(self.writer.acknowledged) - before)

    def check(self, moments):
        """All writes, the lease, the users and the archive's past are there."""
        admin = self.admin
        assert keys_of(admin) >= {*self.writer.acknowledged, "/app/lock"}
        enter(admin, AS_APP + "put /other red 2>&1 | tail -n 1", "Error: etcdserver: permission denied\n")
        self.wait_archive()
        moments[enter(admin, "date -u +%FT%T.%NZ").strip()] = len(keys_of(admin))
        enter(admin, "etcd-backup verify /backups/archive && etcd-backup drill", repeat=True)
        for moment, count in moments.items():
            enter(admin, "rm -f past.db; etcd-backup snapshot /backups/archive past.db --time " + moment + " | grep ^Timeline",
                  "Timeline …: %d keys and 1 lease…\n" % count)
        self.reader.follow("production.md", "Verify the cluster")


def main(build, switch):
    with Network(site="b") as second, installed(build, second, admin="192.168.1.10", **STANDBYS) as reader:
        first = reader.members[0]
        line = join_sites(switch, {first.network: "192.168.0.1", second: "192.168.1.1"})
        first.lend_network()
        play, moments = Play(reader, line), {}
        with play.writer.writing(MEMBERS):
            play.set_up()
        play.no_write_waits()
        lease = enter(play.admin, "etcdctl lease grant 120").split()[1]
        enter(play.admin, "etcdctl put /app/lock held --lease " + lease)
        holder = Listener(play.admin, (STANDBYS | MEMBERS).values(), "lease keep-alive " + lease)
        with play.writer.writing(MEMBERS):
            play.measure_lag()
            play.drill()
        play.check(moments)
        play.give_up()
        for has_two in True, False:
            play.recover(play.take_over(play.add_second_standby() if has_two else None))
            play.check(moments)
            play.go_back()
            play.check(moments)
        assert holder.process.poll() is None, holder.lines
        print("load average: %.1f on %d processors" % (os.getloadavg()[0], os.cpu_count()))


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()

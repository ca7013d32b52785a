"""Members whose data and log lie apart, the tools that operators run on them, and a record of what was acknowledged."""
import os
import shutil
import signal
from pathlib import Path

from harness.client import Client, attempt, rpc, wait_leader
from harness.cluster import Cluster, Member, free_ports
from harness.programs import run
from harness.waiting import wait_for

SNAPSHOT_COUNT = 20
FLAGS = ["--heartbeat-interval=20", "--election-timeout=200", "--snapshot-count=%d" % SNAPSHOT_COUNT,
         "--strict-reconfig-check=false"]


def copy(source, target):
    """Replaces the target. A source that does not exist leaves none."""
    shutil.rmtree(target, ignore_errors=True)
    if os.path.exists(source):
        run("cp", "-a", "--sparse=always", source, target)


def files_in(*folders):
    """Changes if a file below the folders is made, removed, renamed or written."""
    return {str(path): (path.stat().st_size, path.stat().st_mtime_ns)
            for folder in folders for path in Path(folder).rglob("*") if path.is_file()}


class Host(Member):
    def __init__(self, cluster, name, binary):
        super().__init__(cluster, name, binary, *free_ports(2))
        self.wal = os.path.join(cluster.dir, name + ".wal")

    def args(self):
        few = ["--snapshot-catchup-entries=2"] if self.binary == self.cluster.etcd else []
        return super().args() + ["--wal-dir", self.wal] + few

    def keep(self, folder):
        os.makedirs(folder, exist_ok=True)
        copy(self.dir, os.path.join(folder, self.name + ".data"))
        copy(self.wal, os.path.join(folder, self.name + ".wal"))

    def take(self, folder):
        copy(os.path.join(folder, self.name + ".data"), self.dir)
        copy(os.path.join(folder, self.name + ".wal"), self.wal)

    def wipe(self):
        for folder in self.dir, self.wal:
            shutil.rmtree(folder, ignore_errors=True)

    def contents(self):
        """As Hosts.acknowledged has it; None while the member does not answer."""
        with Client(self) as client:
            answer, _ = attempt(client.get, b"key/", end=b"key0", timeout=2)
        return answer and {kv.key: (kv.value, kv.mod_revision, kv.version) for kv in answer.kvs}


class Hosts(Cluster):
    def __init__(self, etcd, count):
        super().__init__(etcd, 0, flags=FLAGS)
        self.etcd = etcd
        self.etcdctl, self.etcdutl = (os.path.join(os.path.dirname(etcd), name) for name in ("etcdctl", "etcdutl"))
        self.members = [Host(self, "m%d" % i, etcd) for i in range(count)]
        self.acknowledged = {}  # key: (value, revision, version)
        self.written = 0

    def write(self, count, member=None):
        """Each key is put once, also if an answer is lost. So a write that is applied twice shows in its version."""
        with Client(member or self.members[0]) as client:
            for _ in range(count):
                self.written += 1
                key, value = b"key/%06d" % self.written, b"value %d" % self.written
                put = rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value))
                get = rpc.RequestOp(request_range=rpc.RangeRequest(key=key))
                is_new = rpc.Compare(key=key, target=rpc.Compare.VERSION, version=0)
                answer = wait_for(lambda: attempt(client.txn, put, get, compare=[is_new], failure=[get], timeout=2)[0],
                                  lambda: "a write; " + self.log_tails())
                self.acknowledged[key] = (value, answer.responses[-1].response_range.kvs[0].mod_revision, 1)

    def verify(self, members=None):
        for member in members or self.members:
            member.wait_healthy()
            found = wait_for(member.contents, member.name + " answers")
            wrong = sorted(key for key in found | self.acknowledged if found.get(key) != self.acknowledged.get(key))
            assert not wrong, "%s has %d wrong keys; %s is %s, not %s" % (
                member.name, len(wrong), wrong[0], found.get(wrong[0]), self.acknowledged.get(wrong[0]))

    def stop_all(self):
        for member in self.members:
            if member.alive():
                member.stop()

    def save(self, path, member=None):
        run(self.etcdctl, "--endpoints", (member or self.members[0]).client, "snapshot", "save", path)
        return path

    def identity(self, member):
        """The flags with which a restore makes this member."""
        return ["--name", member.name, "--initial-cluster", self.initial_cluster(), "--initial-cluster-token", self.token,
                "--initial-advertise-peer-urls", member.peer_url, "--data-dir", member.dir, "--wal-dir", member.wal]

    def send_snapshot_to(self, member, keep_running=False):
        """Lets the member fall so far behind that the leader must send its state."""
        others = [other for other in self.members if other is not member]
        since = member.log_size()
        # A frozen member's sockets still take the entries that the leader may have in flight.
        # The leader keeps its log for the member for two election timeouts, in which a fast machine writes much.
        for count in (700, 1400, 2800, 11200) if keep_running else (3 * SNAPSHOT_COUNT, 200, 800, 3200, 12800):
            if keep_running:
                member.signal(signal.SIGSTOP)
            else:
                member.stop()
            self.write(count, wait_leader(others))
            if keep_running:
                member.signal(signal.SIGCONT)
            else:
                member.start()
            self.verify()
            if member.log_lines("applied snapshot", since=since):
                return
        member.wait_for_log("applied snapshot", since=since)

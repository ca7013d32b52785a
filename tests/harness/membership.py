"""Members come and go, with Debian's etcdctl at the controls."""
import json
import os
import subprocess
import threading
import time

from harness.client import grpc, rpc
from harness.cluster import Cluster, Member, debian_etcdctl, free_ports
from harness.waiting import wait_for

CTL = debian_etcdctl()
HEALTHY_S = 5.0  # a connection that stands for so long counts as healthy


class Joiner(Member):
    """A member that is added to a cluster that runs."""

    def args(self):
        args = super().args()
        args[args.index("--initial-cluster-state") + 1] = "existing"
        return args


def ctl(member, *args):
    """(exit code, output, the error's text) of Debian's etcdctl."""
    endpoints = member if isinstance(member, str) else member.client
    done = subprocess.run([CTL, "--endpoints", endpoints, *args], capture_output=True, text=True,
                          env=dict(os.environ, ETCDCTL_API="3"), timeout=60)
    errors = [line for line in done.stderr.splitlines() if line.startswith("Error: ")]
    return done.returncode, done.stdout.strip(), errors[-1][7:] if errors else ""


def ids(member):
    """Peer URL to (id in hex, name, is a learner), as the member lists them."""
    code, out, error = ctl(member, "member", "list")
    assert code == 0, error
    rows = [line.split(", ") for line in out.splitlines()]
    return {row[3]: (row[0], row[2], row[5] == "true") for row in rows}


def id_of(asked, member):
    return ids(asked)[member.peer_url][0]


def new_member(cluster, name, binary, kind=Joiner):
    return kind(cluster, name, binary, *free_ports(2))


def settled(call, what, done=lambda: False, timeout_s=60.0):
    """Retries what is refused while members have not been connected for long enough. What ended
    without an answer, as when its leader was killed, may have been done all the same."""
    def attempt():
        code, out, error = call()
        unknown = "timed out" in error or "deadline exceeded" in error
        assert code == 0 or unknown or error in (
            "etcdserver: unhealthy cluster",
            "etcdserver: re-configuration failed due to not enough started members",
            "etcdserver: can only promote a learner member which is in sync with leader"), error
        return code == 0 or (unknown and done())
    wait_for(attempt, what, timeout_s)


def add(cluster, asked, member, *flags):
    settled(lambda: ctl(asked, "member", "add", member.name, "--peer-urls", member.peer_url, *flags),
            "%s is added" % member.name, lambda: member.peer_url in ids(asked))
    cluster.members.append(member)


def remove(cluster, asked, member):
    gone = id_of(asked, member)
    settled(lambda: ctl(asked, "member", "remove", gone), "%s is removed" % member.name,
            lambda: member.peer_url not in ids(asked))
    cluster.members.remove(member)
    return gone


def leader_of(members):
    for member in members:
        code, out, _ = ctl(member, "endpoint", "status", "-w", "json")
        if code == 0:
            status = json.loads(out)[0]["Status"]
            if status["leader"] == status["header"]["member_id"]:
                return member
    return None


def stub(member):
    channel = grpc.insecure_channel(member.client, options=[
        ("grpc.initial_reconnect_backoff_ms", 50), ("grpc.max_reconnect_backoff_ms", 200),
        ("grpc.use_local_subchannel_pool", 1)])
    return rpc.KVStub(channel), rpc.MaintenanceStub(channel)


def same_everywhere(members):
    """Hashes at one revision, which all have: writes may go on."""
    def check():
        seen = set()
        revision = 0
        for member in members:
            try:
                answer = stub(member)[1].HashKV(rpc.HashKVRequest(revision=revision), timeout=5)
            except grpc.RpcError:
                return False
            revision = revision or answer.header.revision
            seen.add(answer.hash)
        return len(seen) == 1
    wait_for(check, "the same on all members")


class Load(threading.Thread):
    """Writes keys one after the other, through whichever of the members answers."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.stopping = threading.Event()
        self.acknowledged = []
        self.longest_s = 0.0  # between two acknowledged writes
        self.timeout_s = 1.0
        self.writes_min = 100

    def run(self):
        stubs = {}
        number, turn = 0, 0
        last = time.monotonic()
        while not self.stopping.is_set():
            members = list(self.cluster.members)
            member = members[turn % len(members)]
            kv = stubs.setdefault(member.client, stub(member))[0]
            try:
                kv.Put(rpc.PutRequest(key=b"load/%d" % number, value=b"v"), timeout=self.timeout_s,
                       wait_for_ready=True)
            except grpc.RpcError:
                turn += 1
                continue
            self.acknowledged.append(number)
            number += 1
            now = time.monotonic()
            self.longest_s = max(self.longest_s, now - last)
            last = now

    def mark(self):
        self.longest_s = 0.0

    def finish(self, member):
        self.stopping.set()
        self.join()
        def read():
            try:
                return stub(member)[0].Range(
                    rpc.RangeRequest(key=b"load/", range_end=b"load0", keys_only=True), timeout=20,
                    wait_for_ready=True)
            except grpc.RpcError:
                return None  # between two leaders, say
        keys = {kv.key for kv in wait_for(read, "the keys").kvs}
        missing = [n for n in self.acknowledged if b"load/%d" % n not in keys]
        assert not missing, "acknowledged and gone: %s" % missing[:10]
        assert len(self.acknowledged) > self.writes_min, len(self.acknowledged)


def mixed(base, joiner):
    """Two members of the one kind join one of the other, and go on without it."""
    with Cluster(base, 1) as cluster:
        first = cluster.members[0]
        load = Load(cluster)
        load.start()
        for name in ("j0", "j1"):
            member = new_member(cluster, name, joiner)
            add(cluster, first, member)
            member.start()
            member.wait_healthy()
            wait_for(lambda: ids(first)[member.peer_url][1], "%s has started" % name)
        same_everywhere(cluster.members)
        remove(cluster, cluster.members[1], first)
        first.wait_exit(0)
        load.finish(cluster.members[0])
        same_everywhere(cluster.members)
        return len(load.acknowledged)

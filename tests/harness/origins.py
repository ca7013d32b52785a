"""For the tests of origins: restores in place, with each side's tools, and starts that must be refused."""
import hashlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from harness import foreign, membership
from harness.client import Client, post, wait_leader, wait_same
from harness.cluster import Cluster, Member
from harness.snapshots import Tools
from harness.waiting import wait_for

FAST = ["--heartbeat-interval=20", "--election-timeout=400"]
MISMATCH = "members began with different data"
ROLLED_BACK = "this member was rolled back"
OTHER_HISTORY = "members hold different histories"


def etcd_tools():
    return Tools(foreign.etcd("3.7"), foreign.program("etcdctl-3.7"), foreign.program("etcdutl-3.7"))


def previous_tools():
    return Tools(*map(foreign.previous, ("etcd", "etcdctl", "etcdutl")))


class LogApart(Member):
    """A member with --wal-dir."""
    wal_dir = None

    def args(self):
        return super().args() + ["--wal-dir", self.wal_dir]


class Stopped(Cluster):
    """A cluster that `with` does not start."""

    def __init__(self, binary, members=1, flags=(), log_apart=False, **more):
        super().__init__(binary, members, FAST + list(flags), **more)
        if log_apart:
            for member in self.members:
                member.__class__ = LogApart
                member.wal_dir = member.dir + ".wal"

    def __enter__(self):
        return self

    def halt(self):
        for member in self.members:
            if member.alive():
                member.stop()


def grow(cluster, binary):
    """Starts a cluster of one, and adds two members. The settings of the first still name only itself."""
    first, = cluster.start().members
    first.flags = ["--initial-cluster", cluster.initial_cluster()]
    for name in ("second", "third"):
        member = membership.new_member(cluster, name, binary)
        membership.add(cluster, first, member)
        member.start().wait_healthy()
    return cluster.members


def restore(tools, snapshot, member, *more):
    """Replaces the data directory. The token stays, and so do the ids."""
    shutil.rmtree(member.dir, ignore_errors=True)
    tools(tools.utl, "snapshot", "restore", snapshot, "--data-dir", member.dir, "--name", member.name,
          "--initial-cluster", member.cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url,
          "--initial-cluster-token", member.cluster.token, *tools.unbumped(), *more)


def write(member, count, value=b"v"):
    """Returns the revision after it."""
    with Client(member) as client:
        return [client.put(b"key", value, wait=True) for _ in range(count)][-1].header.revision


def shown(member):
    """(revision, value) without asking a leader."""
    with Client(member) as client:
        answer = client.get(b"key", wait=True, serializable=True)
    return answer.header.revision, answer.kvs[0].value if answer.kvs else None


def files_of(member):
    """What its directories hold, except for the room that a store takes ahead."""
    return {str(path): hashlib.sha1(path.read_bytes()).hexdigest()
            for folder in (member.dir, member.dir + ".wal") for path in Path(folder).rglob("*")
            if path.is_file() and path.suffix != ".tmp"}


def refused(member, *parts):
    """Starts a member that must end with all these parts in its reason, and leave its files as they are."""
    before, since = files_of(member), member.log_size()
    member.start().wait_exit(1)
    reason = json.loads(member.log_lines('"fatal"', since=since)[0])["error"]
    assert all(part in reason for part in parts), (parts, reason)
    assert files_of(member) == before, "%s changed %s" % (reason, set(files_of(member).items()) ^ set(before.items()))
    return reason


def origin_of(member):
    """As its last start has logged it."""
    member.wait_for_log("starting local member")
    return json.loads(member.log_lines("starting local member")[-1])["origin"]


def keep_copy(member):
    """Copies the data directory of a member that runs, for roll_back."""
    member.stop()
    shutil.copytree(member.dir, member.dir + ".copy")
    member.start().wait_healthy()


def roll_back(member):
    shutil.rmtree(member.dir)
    os.rename(member.dir + ".copy", member.dir)


def history_of(member):
    """Its history's ID; 0 if it knows none."""
    return int(post(member, "coracle/history").get("id", 0))


def wait_one_history(members):
    wait_for(lambda: all(history_of(member) for member in members), "all know their history")
    known, = {history_of(member) for member in members}
    return known


def copy_live(member):
    """As a snapshot of its volume. It replaces the copy for roll_back."""
    shutil.rmtree(member.dir + ".copy", ignore_errors=True)
    freeze(member)
    subprocess.run(["cp", "-a", "--sparse=always", member.dir, member.dir + ".copy"], check=True)
    member.signal(signal.SIGCONT)


def freeze(member):
    member.signal(signal.SIGSTOP)
    os.waitid(os.P_PID, member.process.pid, os.WSTOPPED | os.WNOWAIT)


def is_marked(member):
    return os.path.exists(os.path.join(member.dir, "member/replacing"))


def wait_whole(members):
    """All serve the same keys, and none is marked. Returns their revision."""
    for member in members:
        member.wait_healthy()
    wait_for(lambda: not any(map(is_marked, members)), "all count in full again")
    return wait_same(members)


def jumps_of(member, since=0):
    """The revisions before and after each jump of a forced start that it has logged."""
    lines = map(json.loads, member.log_lines("raised the revision of the forced cluster", since=since))
    return [(line["last-shared-revision"], line["revision"]) for line in lines]


def force(cluster, member):
    """Stops all, and starts this member as a new cluster. Returns its revision before the jump."""
    cluster.halt()
    member.flags, since = ["--force-new-cluster"], member.log_size()
    revision = wait_whole([member.start()])
    (before, after), = jumps_of(member, since)
    assert after == revision
    return before


def revert_founder(cluster, binary):
    """Grows a cluster of one, and takes its founder back to revision 4, at which it was alone. Returns the stopped
    founder and the two others."""
    first, = cluster.start().members
    wait_one_history([first])
    write(first, 3)
    keep_copy(first)
    first.stop()
    _, *others = grow(cluster, binary)
    wait_one_history(cluster.members)
    first.kill()
    write(wait_leader(others), 1)
    roll_back(first)
    return first, others


def revert_followers(cluster, count):
    """Takes followers back by some writes, unnoticed by the leader, which is left frozen. Returns the leader, the
    stopped followers and the newest revision."""
    leader = wait_leader(cluster.members)
    reverted = [member for member in cluster.members if member is not leader and not member.theirs][:count]
    for member in reverted:
        write(member, 1)
        copy_live(member)
    for member in reverted:  # so that it has acknowledged them
        revision = write(member, 10)
    wait_same(cluster.members)
    freeze(leader)
    for member in reverted:
        member.kill()
        roll_back(member)
    return leader, reverted, revision

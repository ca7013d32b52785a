#!/usr/bin/env python3
"""One member's disk stalls, fails and fills up; the cluster goes on and the member comes back.

    disk_test.py ETCD FAULT_LIBRARY
"""
import errno
import json
import sys
import time

from harness.client import Client, error_of, leader_of, rpc, wait_same
from harness.cluster import Cluster, http_get
from harness.faults import ALLOCATE, SYNC, WRITE, Fault
from harness.load import Load
from harness.verdict import leave
from harness.waiting import wait_for

ELECTION_TIMEOUT_S = 2


def stall(cluster, faults):
    members = cluster.members
    load = Load(members, threads=8, pause_s=0.01).start()
    wait_for(lambda: load.done() > 300, "load")
    leader = wait_for(lambda: leader_of(members), "a leader")
    fault, stubs = faults[leader], Client(leader)
    begin = time.monotonic()
    fault.set(stall=SYNC | WRITE)

    def another():
        now = leader_of(members)
        return now if now is not leader else None
    heir = wait_for(another, "leadership with another")
    term = Client(heir).status().raftTerm
    wait_for(lambda: http_get("http://%s/readyz" % leader.client)[0] == 503, "not ready")
    assert "stalls" in http_get("http://%s/readyz" % leader.client)[1]
    assert http_get("http://%s/livez" % leader.client)[0] == 200
    assert error_of(lambda: stubs.get(b"load", serializable=True)) is None
    # Longer than elections take: the stalled one answers heartbeats and does not stand.
    wait_for(lambda: load.first_after(begin + 4 * ELECTION_TIMEOUT_S), "writes go on")
    assert fault.get("stalled") > 0
    assert stubs.status().raftTerm == Client(heir).status().raftTerm == term
    fault.clear()
    wait_for(lambda: http_get("http://%s/readyz" % leader.client)[0] == 200, "ready again")
    load.finish(leader)
    leader.wait_for_log("write-ahead log stalls")
    leader.wait_for_log("answers again")
    wait_same(members)


def fail(cluster, faults):
    member, other = cluster.members[0], Client(cluster.members[1])
    for call, what, number, text in (
            (WRITE, "write", errno.EIO, "input/output error"),
            (SYNC, "fdatasync", errno.EIO, "input/output error")):
        faults[member].set(spare=3, fail_with=number, fail=call)
        wait_for(lambda: error_of(other.put, b"fail") is None and not member.alive(), "its process has ended")
        member.wait_exit(1)
        last = json.loads(member.log_tail().splitlines()[-1])
        assert last["level"] == "fatal" and last["what"] == what, last
        assert last["file"].startswith(member.dir) and last["file"].endswith(".wal"), last
        assert last["error"] == text, last
        faults[member].clear()
        member.start()
        member.wait_healthy()
    wait_same(cluster.members)


def fill(cluster, faults, part, text):
    """No new file can be made, of the log or of the store: one such member steps back, and the others
    go on. With two of them clients' writes are refused, while raft goes on in the room there is."""
    full, second, third = cluster.members
    other = Client(third)
    for member in (full, second):
        member.stop()
        faults[member] = Fault(member, faults[member].library, part)
        member.start()
        member.wait_healthy()
    value = b"v" * 500000

    def written():
        return error_of(lambda: other.put(b"fill", value, timeout=10)) is None

    faults[full].set(fail_with=errno.ENOSPC, fail=ALLOCATE)
    wait_for(lambda: written() and full.log_lines(text), "it says that it has no room")
    wait_for(lambda: leader_of(cluster.members) not in (None, full), "another leads")
    wait_for(lambda: error_of(lambda: Client(full).put(b"fill", b"", timeout=10)) ==
             ("UNAVAILABLE", "there is no connection available"), "it sends clients away")
    for _ in range(20):
        wait_for(written, "a write")
    assert "NOSPACE" not in http_get("http://%s/health" % third.client)[1]
    faults[second].set(fail_with=errno.ENOSPC, fail=ALLOCATE)
    refusals = []

    def refused():
        seen = error_of(lambda: other.put(b"fill", value, timeout=10))
        if seen and seen[0] == "RESOURCE_EXHAUSTED":
            refusals.append(seen)
        return refusals
    wait_for(refused, "writes are refused")
    assert refusals[-1][1] == "etcdserver: mvcc: database space exceeded", refusals
    assert full.alive() and second.alive()
    near = Client(second)

    def refused_without_entry():
        before = near.status(10).raftIndex
        seen = error_of(lambda: near.put(b"fill", b"", timeout=10))
        return seen == refusals[-1] and near.status(10).raftIndex == before
    wait_for(refused_without_entry, "refused writes take no room in the log")
    assert "ALARM NOSPACE" in http_get("http://%s/health" % third.client)[1]
    assert error_of(lambda: other.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"none"),
                                                timeout=10)) is None
    faults[second].clear()
    wait_for(lambda: error_of(lambda: other.put(b"fill", b"", timeout=10)) is None,
             "writes are taken again")
    faults[full].clear()
    full.wait_healthy()


def fill_under_files(cluster, faults):
    """A filesystem that writes nothing in place wants room for each write into a file that has its
    own: the log waits for it, and the member catches up."""
    member, other = cluster.members[0], Client(cluster.members[1])
    told = len(member.log_lines("no room for"))
    faults[member].set(fail_with=errno.ENOSPC, fail=WRITE)
    for i in range(20):
        error_of(lambda: other.put(b"under/%d" % i, b"v", timeout=10))
    wait_for(lambda: len(member.log_lines("no room for")) > told, "the full disk is told")
    assert member.alive(), member.log_tail()
    faults[member].clear()
    wait_for(lambda: error_of(lambda: other.put(b"fill", b"", timeout=10)) is None,
             "writes are taken again")
    member.wait_healthy()
    wait_same(cluster.members)
    assert member.alive(), member.log_tail()


def main():
    binary, library = sys.argv[1:3]
    cluster = Cluster(binary, members=3, flags=["--election-timeout=%d" % (1000 * ELECTION_TIMEOUT_S)])
    faults = {m: Fault(m, library, "/wal/") for m in cluster.members}
    with cluster:
        stall(cluster, faults)
        fail(cluster, faults)
        fill(cluster, faults, "/wal/", "no room for the write-ahead log")
        fill(cluster, faults, "/store/", "no room for the store")
        first = cluster.members[0]
        first.stop()
        faults[first] = Fault(first, library, "/wal/")
        first.start().wait_healthy()
        fill_under_files(cluster, faults)
        wait_same(cluster.members)
    return 0


if __name__ == "__main__":
    leave(main())

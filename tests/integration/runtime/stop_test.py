#!/usr/bin/python3
"""Members are stopped and killed under load: a stop is quick, hands leadership over first and loses
nothing; without a leader the rest goes on soon, without a quorum it says so, and it heals.

    stop_test.py ETCD FAULT_LIBRARY
"""
import signal
import sys
import time

from harness.client import Client, error_of, grpc, leader_of, rpc
from harness.cluster import Cluster, http_get
from harness.connection import RawConnection
from harness.faults import SYNC, WRITE, Fault
from harness.load import Load
from harness.waiting import wait_for

ELECTION_TIMEOUT_S = 1.0  # the members' default
SLACK_S = 0.5             # a busy machine


def other_leader(members, former):
    leader = leader_of(members)
    return leader if leader is not former else None


def stop_leaders(cluster, load):
    """The gap that clients see while a leader stops is far below an election."""
    for _ in range(2):
        leader = wait_for(lambda: leader_of(cluster.members), "a leader")
        term = Client(leader).status().raftTerm
        begin = time.monotonic()
        took = leader.stop()
        assert took <= 1.0, "the stop took %.3f s" % took
        assert leader.process.returncode == -signal.SIGTERM, leader.process.returncode
        heir = wait_for(lambda: other_leader(cluster.members, leader), "another leader", 1)
        assert Client(heir).status().raftTerm == term + 1, "leadership was handed over"
        wait_for(lambda: load.first_after(begin + took + 0.3), "writes go on")
        gap = load.longest_gap(begin, begin + took + 0.3)
        print("stop of a leader under load: %.3f s, longest gap between writes %.3f s" % (took, gap))
        assert gap < ELECTION_TIMEOUT_S, gap
        leader.start()
        leader.wait_healthy()


def kill_leader(cluster):
    """From the kill to the next write that was begun after it: at most two election timeouts."""
    leader = wait_for(lambda: leader_of(cluster.members), "a leader")
    rest = [Client(m) for m in cluster.members if m is not leader]
    for stubs in rest:
        stubs.put(b"warm", b"")
    begin = time.monotonic()
    leader.kill()

    def written():
        return any(error_of(lambda s=s: s.put(b"after", b"", timeout=0.2)) is None for s in rest)
    wait_for(written, "a write without the leader", 10)
    took = time.monotonic() - begin
    print("kill of the leader to the next write: %.3f s" % took)
    assert took <= 2 * ELECTION_TIMEOUT_S + SLACK_S, took
    leader.start()
    leader.wait_healthy()


def without_quorum(cluster):
    wait_for(lambda: leader_of(cluster.members), "a leader")
    last = cluster.members[1]
    stubs = Client(last)
    stubs.put(b"there", b"value")
    dead = [cluster.members[0], cluster.members[2]]
    for member in dead:
        member.kill()
    wait_for(lambda: http_get("http://%s/health" % last.client)[0] == 503, "no leader any more")
    put = stubs.kv.Put.future(rpc.PutRequest(key=b"x", value=b"y"), timeout=20)
    read = stubs.kv.Range.future(rpc.RangeRequest(key=b"there"), timeout=20)
    # A write that no leader was there to take, and a read whose round nobody answered.
    assert put.code() == grpc.StatusCode.DEADLINE_EXCEEDED, put.code()
    assert put.details() == "context deadline exceeded", put.details()
    assert read.code() == grpc.StatusCode.UNAVAILABLE, read.code()
    assert read.details() == "etcdserver: request timed out", read.details()
    assert stubs.get(b"there", serializable=True).kvs[0].value == b"value"
    status, body = http_get("http://%s/health" % last.client)
    assert (status, "RAFT NO LEADER" in body) == (503, True), (status, body)
    assert http_get("http://%s/health?serializable=true" % last.client)[0] == 200
    assert http_get("http://%s/livez" % last.client)[0] == 200
    for member in dead:
        member.start()
    begin = time.monotonic()
    wait_for(lambda: error_of(lambda: stubs.put(b"x", b"healed")) is None, "a write again")
    print("back up to the next write: %.3f s" % (time.monotonic() - begin))
    for member in cluster.members:
        member.wait_healthy()


def stop_idle(cluster):
    """The last one too, whose peers are gone."""
    for member in cluster.members:
        took = member.stop()
        print("stop of an idle member: %.3f s" % took)
        assert took <= 0.05 + SLACK_S / 2, took
        assert member.process.returncode == -signal.SIGTERM


def stop_stalled(binary, library):
    """A disk that does not answer holds a stop up for a second at most; a second signal ends it at
    once."""
    cluster = Cluster(binary, members=1)
    member = cluster.members[0]
    fault = Fault(member, library, "/wal/")
    with cluster:
        for signals in 1, 2:
            stubs = Client(member)
            stubs.put(b"a", b"")
            fault.set(stall=SYNC | WRITE)
            stubs.kv.Put.future(rpc.PutRequest(key=b"b", value=b""), timeout=20)
            wait_for(lambda: fault.get("stalled"), "the log waits for the disk")
            begin = time.monotonic()
            member.signal(signal.SIGTERM)
            if signals == 2:
                wait_for(lambda: "received signal" in member.log_tail(), "the first is seen")
                member.signal(signal.SIGTERM)
            member.process.wait(10)
            took = time.monotonic() - begin
            print("stop with a stalled disk, %d signals: %.3f s" % (signals, took))
            assert took <= (1.0 + SLACK_S if signals == 1 else 0.3), took
            assert member.process.returncode == -signal.SIGTERM, member.process.returncode
            fault.clear()
            if signals == 1:
                member.start()
                member.wait_healthy()


def stop_with_list_unread(binary):
    """A call that its client never reads does not keep a stop waiting."""
    with Cluster(binary, members=1) as cluster:
        member = cluster.members[0]
        stubs = Client(member)
        for i in range(40):
            stubs.put(b"list/%d" % i, b"v" * 100000)
        slow = RawConnection(member, receive_buffer=4096)
        slow.call(b"/etcdserverpb.KV/Range", rpc.RangeRequest(key=b"list/", range_end=b"list0"))
        wait_for(lambda: slow.read_frame()[0] == 0, "the list has begun")
        took = member.stop()
        print("stop while a client reads nothing: %.3f s" % took)
        assert took <= 1.0, took
        slow.close()


def main():
    binary, library = sys.argv[1:3]
    with Cluster(binary, members=3) as cluster:
        load = Load(cluster.members, threads=8).start()
        wait_for(lambda: load.done() > 500, "load")
        stop_leaders(cluster, load)
        load.stop()
        missing = load.missing(Client(cluster.members[0]))
        assert missing == 0, "%d acknowledged writes are missing" % missing
        # A write that was on its way to the former leader as it ended may time out, as with etcd.
        unknown = sum(n for e, n in load.errors.items() if e[0] != "UNAVAILABLE")
        print("calls refused: %d; without an answer: %d" % (
            sum(load.errors.values()) - unknown, unknown))
        assert unknown <= len(load.threads), load.errors
        kill_leader(cluster)
        without_quorum(cluster)
        stop_idle(cluster)
    stop_stalled(binary, library)
    stop_with_list_unread(binary)
    return 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Members are stopped and killed under load: a stop hands leadership over first and loses
nothing; without a leader the rest goes on, without a quorum it says so, and it heals.

    stop_test.py ETCD FAULT_LIBRARY
"""
import signal
import sys

from harness.client import Client, error_of, leader_of, rpc, wait_leader
from harness.cluster import Cluster, http_get
from harness.connection import RawConnection
from harness.faults import SYNC, WRITE, Fault
from harness.load import Load
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for


def stop_leaders(binary):
    """A leader that stops hands over. Nothing else can bring an heir: fast failover is off, and the followers'
    election timeout is longer than the test waits."""
    with Cluster(binary, members=3) as cluster:
        for member in cluster.members:
            member.flags = ["--election-timeout=50000", "--initial-election-tick-advance=false", "--fast-failover=false"]
        for follower in set(cluster.members) - {wait_leader(cluster.members)}:
            follower.stop()
            follower.start().wait_healthy()
        load = Load(cluster.members, threads=8, timeout_s=PATIENCE_S, pause_s=0.01).start()
        for _ in range(2):
            load.wait_more(200)
            leader = wait_leader(cluster.members)
            term = Client(leader).status().raftTerm
            leader.stop()
            leader.wait_exit(-signal.SIGTERM)
            heir = wait_for(lambda: leader_of(cluster.members), "an heir, before any election", 45)
            assert Client(heir).status().raftTerm == term + 1
            load.wait_more()
            leader.start().wait_healthy()
        load.finish(cluster.members[0])
        # A write that was on its way to the former leader as it ended may time out, as with etcd.
        unknown = sum(n for error, n in load.errors.items() if error[0] != "UNAVAILABLE")
        assert unknown <= 2 * len(load.threads), load.errors


def kill_leader(cluster):
    leader = wait_leader(cluster.members)
    leader.kill()
    load = Load([m for m in cluster.members if m is not leader], threads=1).start()
    load.finish(load.members[0])
    leader.start().wait_healthy()


def without_quorum(cluster):
    wait_for(lambda: leader_of(cluster.members), "a leader")
    last = cluster.members[1]
    stubs = Client(last, repeats=True)
    wait_for(lambda: not error_of(stubs.put, b"there", b"value"), "a write")
    dead = [cluster.members[0], cluster.members[2]]
    for member in dead:
        member.kill()
    wait_for(lambda: http_get("http://%s/health" % last.client)[0] == 503, "no leader any more")
    put = stubs.kv.Put.future(rpc.PutRequest(key=b"x", value=b"y"), timeout=PATIENCE_S)
    read = stubs.kv.Range.future(rpc.RangeRequest(key=b"there"), timeout=PATIENCE_S)
    for call in (put, read):
        assert (call.code().name, call.details()) == ("UNAVAILABLE", "there is no connection available"), call
    assert stubs.get(b"there", serializable=True).kvs[0].value == b"value"
    status, body = http_get("http://%s/health" % last.client)
    assert (status, "RAFT NO LEADER" in body) == (503, True), (status, body)
    assert http_get("http://%s/health?serializable=true" % last.client)[0] == 200
    assert http_get("http://%s/livez" % last.client)[0] == 200
    for member in dead:
        member.start()
    wait_for(lambda: error_of(lambda: stubs.put(b"x", b"healed")) is None, "a write again")
    for member in cluster.members:
        member.wait_healthy()


def stop_stalled(binary, library):
    """A disk that does not answer does not keep a stop waiting, with one signal or with two."""
    cluster = Cluster(binary, members=1)
    member = cluster.members[0]
    fault = Fault(member, library, "/wal/")
    with cluster:
        for signals in 1, 2:
            stubs = Client(member)
            stubs.put(b"a", b"")
            before = fault.get("stalled")
            fault.set(stall=SYNC | WRITE)
            put = stubs.kv.Put.future(rpc.PutRequest(key=b"b", value=b""), timeout=PATIENCE_S)
            wait_for(lambda: fault.get("stalled") > before, "the log waits for the disk")
            since = member.log_size()
            member.signal(signal.SIGTERM)
            if signals == 2:
                member.wait_for_log("received signal", since=since)
                member.signal(signal.SIGTERM)
            member.wait_exit(-signal.SIGTERM)
            assert put.exception(), "a write was acknowledged without the disk"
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
        member.stop()
        slow.close()


def main():
    binary, library = sys.argv[1:3]
    stop_leaders(binary)
    with Cluster(binary, members=3) as cluster:
        kill_leader(cluster)
        without_quorum(cluster)
        for member in cluster.members:  # the last one too, whose peers are gone
            member.stop()
            member.wait_exit(-signal.SIGTERM)
    stop_stalled(binary, library)
    stop_with_list_unread(binary)
    return 0


if __name__ == "__main__":
    leave(main())

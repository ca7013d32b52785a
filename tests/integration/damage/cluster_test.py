#!/usr/bin/env python3
"""One of three members has a failing disk, and may not repair itself.

    cluster_test.py ETCD [CASE...]
"""
import glob
import os
import sys

from harness import rot
from harness.client import Client, rpc, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster, debian_etcdctl
from harness.programs import Live
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD = sys.argv[1]
BY_HAND = ["--auto-repair=off", *STEADY_LEADER]


def followers(cluster):
    leader = wait_leader(cluster.members)
    return leader, [member for member in cluster.members if member is not leader]


def the_corruption_check_sees_a_value():
    """Nobody reads the value. The check after a compaction finds it, and the other members go on."""
    with Cluster(ETCD, 3, ["--corrupt-check-time", "1s", *BY_HAND]) as cluster, cluster.logs_on_failure():
        leader, (sick, _) = followers(cluster)
        client = Client(leader)
        revision = client.put(b"k", b"v" * 100).header.revision
        rot.settle(client, cluster.members)
        leader.wait_for_log("finished corruption check", since=leader.log_size())
        path, offset = rot.value_at(sick, revision)
        rot.flip(path, offset)
        client.compact(revision)
        rot.assert_reports(sick, path)
        leader.wait_for_log("a member's hash is not to be had", rot.CAUSE)
        assert client.alarms() == [] and rot.page(leader, "/readyz")[0] == 200
        assert client.get(b"k").kvs[0].value == b"v" * 100

        # A watch that needs no damaged bytes outlasts one that does.
        live = Live(debian_etcdctl(), sick.client, ["watch", "live"])
        wait_for(lambda: client.put(b"live", b"first") and "first" in live.text(), "the watch has begun")
        old = Live(debian_etcdctl(), sick.client, ["watch", "k", "--rev", str(revision)])
        wait_for(lambda: rot.CAUSE in old.errors(), "the Go client shows the cause")
        client.put(b"live", b"second")
        wait_for(lambda: "second" in live.text(), "the other watch goes on")
        old.end()
        live.end(15)

        # The leader cannot know that one member is unable to compare this value.
        client.txn(rpc.RequestOp(request_put=rpc.PutRequest(key=b"done", value=b"yes")),
                   compare=[rpc.Compare(key=b"k", target=rpc.Compare.VALUE, value=b"v" * 100)])
        sick.wait_exit(1)
        sick.wait_for_log("the member cannot go on", os.path.basename(path), "replace this member")
        assert client.get(b"done").kvs[0].value == b"yes"


def a_slow_follower_needs_a_damaged_entry():
    with Cluster(ETCD, 3, BY_HAND) as cluster, cluster.logs_on_failure():
        leader, (slow, _) = followers(cluster)
        slow.stop()
        client = Client(leader)
        client.put(b"k", b"precious" * 100)
        rot.settle(client, [leader], 20)  # more than the log keeps in memory
        path = sorted(glob.glob(leader.dir + "/member/wal/*.wal"))[0]
        with open(path, "rb") as f:
            rot.flip(path, f.read(1 << 20).index(b"precious"))
        slow.start().wait_healthy()
        wait_same(cluster.members)
        assert Client(slow).get(b"k", serializable=True).kvs[0].value == b"precious" * 100
        rot.assert_reports(leader, path)


def a_follower_needs_a_snapshot_of_a_damaged_store():
    """The leader hands over, and the follower gets sound data from the next one."""
    flags = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5", *BY_HAND]
    with Cluster(ETCD, 3, flags) as cluster, cluster.logs_on_failure():
        leader, (slow, _) = followers(cluster)
        slow.stop()
        client = Client(leader)
        revision = client.put(b"k", b"precious").header.revision
        rot.settle(client, [leader])
        for _ in range(100):
            client.put(b"more")
        path, offset = rot.value_at(leader, revision)
        rot.flip(path, offset)
        slow.start().wait_healthy()
        assert Client(slow).get(b"k").kvs[0].value == b"precious"
        rot.assert_reports(leader, path)


CASES = [the_corruption_check_sees_a_value, a_slow_follower_needs_a_damaged_entry,
         a_follower_needs_a_snapshot_of_a_damaged_store]

run_cases(CASES, only=sys.argv[2:])
leave(0)

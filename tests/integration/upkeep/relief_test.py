#!/usr/bin/env python3
"""--auto-compaction-at-quota: history does not stop the cluster, and the quota's alarm lifts itself.

    relief_test.py ETCD DISK_FAULT [CASE...]
"""
import contextlib
import subprocess
import sys
import tempfile
import time

from harness import foreign
from harness.client import Client, attempt, error_of, rpc, wait_leader, wait_same
from harness.cluster import Cluster, debian_etcdctl
from harness.faults import WRITE, Fault
from harness.programs import Live
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, DISK_FAULT = sys.argv[1:3]
QUOTA_BYTES = 20 << 20
VALUE = bytes(1 << 20)  # so large that it is flushed, and counted, at once
KEEP_S = 0.2
NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")
COMPACTED = "compacted because the quota was filling"


def flags(keep):
    return ["--quota-backend-bytes=%d" % QUOTA_BYTES, "--auto-compaction-at-quota=80", "--auto-compaction-keep=" + keep]


@contextlib.contextmanager
def running(members, keep):
    with Cluster(ETCD, members, flags(keep)) as cluster, cluster.logs_on_failure():
        yield cluster


def in_use(member):
    return member.metric("etcd_mvcc_db_total_size_in_use_in_bytes")


def rewrite(members, quotas, then=lambda: None):
    """Rewrites one key. The writer waits at the high mark, so that a slow machine fails no write. On a fast
    machine its pace keeps the spared history at a fifth of the quota; no compaction could help a faster writer."""
    client = Client(members[0])
    for _ in range(quotas * QUOTA_BYTES // len(VALUE)):
        wait_for(lambda: all(in_use(member) < 0.8 * QUOTA_BYTES for member in members), "a compaction makes room")
        before = in_use(members[0])
        wait_for(lambda: attempt(client.put, b"k", VALUE)[0], "a put")
        wait_for(lambda before=before: in_use(members[0]) != before, "the put is counted")
        then()
        time.sleep(KEEP_S * len(VALUE) / (QUOTA_BYTES / 5))


def fill(client, key_of):
    """Returns how many puts were acknowledged."""
    acknowledged = 0
    for n in range(1000):
        error = error_of(client.put, key_of(n), VALUE)
        acknowledged += not error
        wait_for(lambda least=acknowledged * len(VALUE): in_use(client.member) >= least, "the put is counted")
        if error == NO_SPACE:
            wait_for(client.alarms, "the alarm")
            return acknowledged
    raise AssertionError("the quota never filled")


def one_key_under_a_watcher():
    with running(1, "%gs" % KEEP_S) as cluster:
        member, = cluster.members
        client = Client(member)
        client.put(b"live", b"stays")
        watch = Live(debian_etcdctl(), member.client, ["watch", "mark", "--rev", "2"])
        client.put(b"mark", b"first")
        wait_for(lambda: "first" in watch.text(), "the watch has begun")
        rewrite([member], 2)
        client.put(b"mark", b"last")
        wait_for(lambda: "last" in watch.text(), "the watch has outlived the compactions")
        watch.end(15)
        assert client.get(b"live").kvs[0].value == b"stays" and not member.log_lines("NOSPACE")
        member.wait_for_log(COMPACTED, "compact-revision", "freed-bytes")
        assert member.metric("coracle_quota_freed_bytes_total") > QUOTA_BYTES / 4


def live_keys_fill_the_quota():
    """No key is lost, the log says why, and the alarm goes once the keys are deleted."""
    with running(3, "200ms") as cluster:
        leader = wait_leader(cluster.members)
        member = next(member for member in cluster.members if member is not leader)
        client = Client(member)
        acknowledged = fill(client, lambda n: b"live/%04d" % n)
        wait_for(lambda: any(each.log_lines("live keys", "etcdctl du") for each in cluster.members), "the cause is logged")
        assert client.get(b"live/", end=b"live0", count_only=True).count >= acknowledged
        client.delete(b"live/", end=b"live0")
        wait_for(lambda: not client.alarms(), "the alarm is lifted")
        client.put(b"k", VALUE)
        wait_for(lambda: any(each.log_lines("lifted the alarm") for each in cluster.members), "its log line")
        wait_same(cluster.members)


def the_kept_history_is_spared_although_the_alarm_follows():
    with running(1, "1h") as cluster:
        client = Client(cluster.members[0])
        acknowledged = fill(client, lambda n: b"k")
        assert acknowledged * len(VALUE) == QUOTA_BYTES and client.get(b"k").kvs[0].version == acknowledged
        assert client.get(b"k", revision=2).count == 1 and not cluster.members[0].log_lines(COMPACTED)


def a_full_quota_lets_deletions_and_compactions_pass():
    with running(1, "1h") as cluster:
        client = Client(cluster.members[0])
        for _ in range(QUOTA_BYTES // len(VALUE)):
            client.put(b"k", VALUE)
        wait_for(lambda: in_use(client.member) >= QUOTA_BYTES, "the quota is full")
        client.delete(b"k")
        client.compact(client.get(b"k").header.revision, physical=True)
        assert not client.alarms() and not client.member.log_lines("NOSPACE")
        client.put(b"k", VALUE)


def each_byte_counts_once():
    """Also if the store's disk stands still, and many changes are written in one go afterwards."""
    cluster = Cluster(ETCD, 1, ["--quota-backend-bytes=%d" % QUOTA_BYTES])
    member, = cluster.members
    disk = Fault(member, DISK_FAULT, "/member/store/")
    with cluster, cluster.logs_on_failure():
        client, fitting = Client(member), QUOTA_BYTES // len(VALUE) - 1
        for puts, stall in (12, WRITE), (fitting - 12, 0):
            disk.set(stall=stall)
            for _ in range(puts):
                version = client.put(b"k", VALUE).header.revision - 1
            disk.set(stall=0)
            wait_for(lambda version=version: in_use(member) // len(VALUE) == version,
                     lambda: "the size in use is right: %d" % in_use(member))
        assert error_of(client.put, b"k", VALUE) == NO_SPACE


def etcd_applies_the_compactions():
    cluster = Cluster([ETCD, ETCD, foreign.program("etcd-3.7")])
    *ours, theirs = cluster.members
    for member in ours:
        member.flags = flags("%gs" % KEEP_S)
    with cluster, cluster.logs_on_failure():
        move = rpc.MoveLeaderRequest(targetID=Client(ours[0]).member_id())

        def keep_our_leader():
            wait_for(lambda: wait_leader(cluster.members) in ours or Client(theirs).call("MoveLeader", move)[0], "our leader")
        rewrite(ours, 2, keep_our_leader)
        wait_same(cluster.members)
        assert Client(theirs).hash()[2] > 1


def bad_settings_are_refused():
    for flag in ("--auto-compaction-at-quota=100", "--auto-compaction-at-quota=1", "--auto-compaction-keep=-1s",
                 "--scrub-interval=1ms", "--scrub-interval=-1h", "--auto-repair=yes"):
        with tempfile.TemporaryDirectory() as folder:
            done = subprocess.run([ETCD, "--data-dir", folder, flag], capture_output=True, text=True, timeout=PATIENCE_S)
        assert done.returncode == 1 and flag.split("=")[0] + " must" in done.stderr, done


CASES = [one_key_under_a_watcher, live_keys_fill_the_quota, the_kept_history_is_spared_although_the_alarm_follows,
         a_full_quota_lets_deletions_and_compactions_pass, each_byte_counts_once, etcd_applies_the_compactions, bad_settings_are_refused]

run_cases(CASES, only=sys.argv[3:])
leave(0)

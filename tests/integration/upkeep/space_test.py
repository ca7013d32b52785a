#!/usr/bin/env python3
"""A client that stops reading stops no writer, and space that is free counts as free.

    space_test.py ETCD ETCDCTL [CASE...]
"""
import contextlib
import glob
import hashlib
import os
import sys

from harness import kept
from harness.client import Client, error_of, post, rpc, wait_leader
from harness.cluster import Cluster
from harness.disks import DISK_MIB, Disk
from harness.programs import Live, etcdctl
from harness.stalled import ALL_KEYS, RANGE, WATCH, WATCH_ALL_KEYS, StalledCall
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

ETCD, ETCDCTL = sys.argv[1:3]
QUOTA_BYTES = 8 << 20
KEYS, VALUE = 8, bytes(128 << 10)
LIVE_BYTES = KEYS * len(VALUE)
RELIEF = ["--auto-compaction-at-quota=80", "--auto-compaction-keep=200ms"]
SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
CANCELLED = "cancelled a slow reader"
FLUSHES = "etcd_disk_backend_commit_duration_seconds_count"
INTERNAL_ERROR, REFUSED_STREAM = 2, 7  # of HTTP/2


@contextlib.contextmanager
def running(members=1, flags=()):
    """A client of a follower, if there is one."""
    with Cluster(ETCD, members, ["--quota-backend-bytes=%d" % QUOTA_BYTES, *flags]) as cluster, cluster.logs_on_failure():
        leader = wait_leader(cluster.members)
        yield Client(min(cluster.members, key=lambda member: member is leader))


def space(member, kind):
    return member.metric("coracle_store_%s_bytes" % kind)


def rewrite(client):
    """Waits for the store's thread, or the metrics of a starved member could lag by a whole quota."""
    flushes = client.member.metric(FLUSHES)
    revision = [client.put(b"k%d" % n, VALUE) for n in range(KEYS)][-1].header.revision
    wait_for(lambda: client.member.metric(FLUSHES) > flushes, "a flush")
    return revision


def rewrite_and_compact(client, rounds):
    for _ in range(rounds):
        client.compact(rewrite(client))
        wait_for(lambda: space(client.member, "history") < 2 * LIVE_BYTES, "the compaction counts")


def wait_for_relief(client, history_bytes):
    """A round that finds only spared history pauses until the store grows, so the writes go on."""
    def has_room():
        client.put(b"trickle", bytes(8 << 10))
        return space(client.member, "history") < history_bytes
    wait_for(has_room, "the relief makes room")


def write_past(client, call):
    """The stalled reader is first named and left alone, and then cancelled. No write fails."""
    member = client.member
    rewrite_and_compact(client, 2)
    wait_for(lambda: post(member, "coracle/du").get("slow_readers") == [{"call": call, "address": "127.0.0.1"}]
             and space(member, "pinned") >= LIVE_BYTES, "du names the reader")
    assert etcdctl(ETCDCTL, member, "du").stdout.split()[-3:] == [call, "127.0.0.1", "-"]
    assert not member.log_lines(CANCELLED)
    rewrite_and_compact(client, QUOTA_BYTES // LIVE_BYTES + 1)
    member.wait_for_log(CANCELLED, call, "127.0.0.1")
    wait_for(lambda: space(member, "pinned") == 0 and "slow_readers" not in post(member, "coracle/du"), "the sweep ends")
    assert not member.log_lines("NOSPACE")


def a_stalled_range_is_refused(members=1):
    with running(members) as client:
        rewrite(client)
        with StalledCall(client.member, RANGE, ALL_KEYS) as call:
            write_past(client, "Range")
            call.resume()
            assert call.next_message() is None and call.reset == REFUSED_STREAM, call.reset


def a_stalled_range_at_a_follower():
    a_stalled_range_is_refused(3)


def a_stalled_write_is_not_reported_as_undone():
    with running() as client:
        rewrite(client)
        request = rpc.DeleteRangeRequest(key=b"k", range_end=b"l", prev_kv=True)
        with StalledCall(client.member, "/etcdserverpb.KV/DeleteRange", request.SerializeToString()) as call:
            write_past(client, "DeleteRange")
            call.resume()
            assert call.next_message() is None and call.reset == INTERNAL_ERROR, call.reset


def a_stalled_snapshot_is_cut_off():
    with running() as client:
        rewrite(client)
        with StalledCall(client.member, SNAPSHOT, b"") as call:
            write_past(client, "Snapshot")
            call.resume()
            assert all(rpc.SnapshotResponse.FromString(part).remaining_bytes for part in iter(call.next_message, None))


def assert_snapshot_ends(client, call):
    """A lease's time to live is longer than the grace of a slow reader."""
    client.put(b"clock", lease=client.grant(1))
    wait_for(lambda: not client.get(b"clock").count, "the lease ends")
    call.resume()
    data = b"".join(rpc.SnapshotResponse.FromString(part).blob for part in iter(call.next_message, None))
    assert hashlib.sha256(data[:-32]).digest() == data[-32:] and not client.member.log_lines(CANCELLED)


def a_snapshot_outlasts_a_compaction_at_a_full_quota():
    with running() as client:
        for n in range(QUOTA_BYTES // len(VALUE) - 1):
            revision = client.put(b"k%d" % n, VALUE).header.revision
        with StalledCall(client.member, SNAPSHOT, b"") as call:
            client.compact(revision)
            assert_snapshot_ends(client, call)


def the_relief_makes_space_beside_a_snapshot():
    with running(flags=RELIEF) as client:
        for _ in range(6):
            rewrite(client)
        with StalledCall(client.member, SNAPSHOT, b"") as call:
            for _ in range(7):
                rewrite(client)
                wait_for_relief(client, 5.5 * LIVE_BYTES)
            assert_snapshot_ends(client, call)
        assert not client.member.log_lines("NOSPACE")


def ended_leases_do_not_fill_the_quota_behind_a_reader():
    with running() as client:
        for n in range(QUOTA_BYTES // len(VALUE) - 8):
            client.put(b"k%d" % n, VALUE)
        with StalledCall(client.member, RANGE, ALL_KEYS):
            client.compact(client.put(b"last").header.revision)
            for _ in range(10000):
                client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=client.grant(100)))
            assert client.member.log_lines(CANCELLED) and not client.alarms()


def a_stalled_watch_is_compacted_and_others_go_on():
    with running() as client, StalledCall(client.member, WATCH, WATCH_ALL_KEYS) as call:
        other = Live(ETCDCTL, client.member.client, ["watch", "mark", "--rev", "2"])
        client.put(b"mark", b"first")
        wait_for(lambda: "first" in other.text(), "the other watch has begun")
        while not client.member.metric("etcd_debugging_mvcc_slow_watcher_total"):
            client.put(b"small", bytes(16 << 10))
        write_past(client, "Watch")
        client.put(b"mark", b"last")
        wait_for(lambda: "last" in other.text(), "the other watch goes on")
        other.end(15)
        call.resume()
        revisions = []
        for response in map(rpc.WatchResponse.FromString, iter(call.next_message, None)):
            revisions += [event.kv.mod_revision for event in response.events]
            if response.compact_revision:
                break
        else:  # a starved member has joined two events to a large response
            assert call.trailers is None
        assert revisions == list(range(2, 2 + len(revisions)))


def a_half_sent_event_is_not_completed_with_other_bytes():
    with running() as client, StalledCall(client.member, WATCH, WATCH_ALL_KEYS) as call:
        write_past(client, "Watch")
        call.resume()
        assert rpc.WatchResponse.FromString(call.next_message()).created
        assert call.next_message() is None and call.trailers is None


def a_reader_is_left_alone_while_writers_have_space():
    with running() as client:
        rewrite(client)
        member = client.member
        with StalledCall(member, RANGE, ALL_KEYS) as call:
            client.compact([rewrite(client) for _ in range(6)][-1])
            wait_for(lambda: space(member, "pinned") >= 6 * LIVE_BYTES, "the history is pinned")
            rows = [line.split() for line in etcdctl(ETCDCTL, member, "du", "--summary").stdout.splitlines()]
            assert ["1.0", "MB", "yes", "live", "keys"] in rows and ["6.3", "MB", "no", "pinned"] in rows, rows
            rewrite(client)
            assert "for slow readers" in etcdctl(ETCDCTL, member, "doctor", status=None).stdout
            call.resume()
            assert [kv.version for kv in rpc.RangeResponse.FromString(call.next_message()).kvs] == [1] * KEYS


def the_relief_gets_past_a_stalled_watch():
    with running(flags=RELIEF) as client, StalledCall(client.member, WATCH, WATCH_ALL_KEYS):
        for _ in range(5 * QUOTA_BYTES // LIVE_BYTES):
            rewrite(client)
            wait_for_relief(client, QUOTA_BYTES - 2 * LIVE_BYTES)
        client.member.wait_for_log(CANCELLED)
        assert not client.member.log_lines("NOSPACE")


def a_stalled_watch_does_not_fill_a_disk_that_is_smaller_than_the_quota():
    cluster = Cluster(ETCD, flags=["--snapshot-catchup-entries=10", "--max-wals=1"])
    member, = cluster.members
    disk = Disk("ext4", cluster.dir + "/disk", member.dir)
    if not disk.permitted:
        skip_part("a small disk: no filesystem can be mounted here")
        return
    with cluster, cluster.logs_on_failure(), StalledCall(member, WATCH, WATCH_ALL_KEYS):
        client = Client(member)
        for _ in range(DISK_MIB):
            client.compact(rewrite(client))
        assert member.log_lines(CANCELLED) and not member.log_lines("NOSPACE")
        member.stop()
        disk.release()


def the_alarm_lifts_after(end):
    """The keys have no values, so their tombstones are as large as they are."""
    with running(flags=RELIEF) as client:
        assert any(error_of(client.put, b"k%03d" % n + VALUE, b"") for n in range(100))
        wait_for(client.alarms, "the alarm")
        client.delete(b"k", end=end)
        wait_for(lambda: not client.alarms(), "the alarm is lifted")
        client.put(b"k", VALUE)


def the_alarm_lifts_although_live_keys_take_most_of_the_quota():
    the_alarm_lifts_after(b"k008")


def the_alarm_lifts_if_the_last_revision_deleted_all_keys():
    the_alarm_lifts_after(b"l")


def segment_sizes(member):
    sizes = []
    for path in glob.glob(member.dir + "/member/store/*/*.seg"):
        with contextlib.suppress(FileNotFoundError):
            sizes.append(os.path.getsize(path))
    return sizes


def giant_segments_of_an_earlier_release_shrink():
    cluster = Cluster(ETCD)
    member, = cluster.members
    kept.unpack("giant-segment-1", cluster.dir)
    assert max(segment_sizes(member)) > 100 << 20
    with cluster, cluster.logs_on_failure():
        wait_for(lambda: sum(segment_sizes(member)) < 16 << 20, "the store shrinks")
        found = [(kv.key, kv.value, kv.mod_revision, kv.version) for kv in Client(member).get(b"k", end=b"l").kvs]
        assert found == [(b"k%d" % n, VALUE, 2 + 150 * KEYS + n, 151) for n in range(KEYS)]


CASES = [a_stalled_range_is_refused, a_stalled_range_at_a_follower, a_stalled_write_is_not_reported_as_undone,
         a_snapshot_outlasts_a_compaction_at_a_full_quota, the_relief_makes_space_beside_a_snapshot,
         ended_leases_do_not_fill_the_quota_behind_a_reader,
         a_stalled_watch_does_not_fill_a_disk_that_is_smaller_than_the_quota,
         a_stalled_snapshot_is_cut_off, a_stalled_watch_is_compacted_and_others_go_on,
         a_half_sent_event_is_not_completed_with_other_bytes, a_reader_is_left_alone_while_writers_have_space,
         the_relief_gets_past_a_stalled_watch, the_alarm_lifts_although_live_keys_take_most_of_the_quota,
         the_alarm_lifts_if_the_last_revision_deleted_all_keys]
ONLY_IF_NAMED = [giant_segments_of_an_earlier_release_shrink]

run_cases(CASES + ONLY_IF_NAMED if sys.argv[3:] else CASES, only=sys.argv[3:])
leave(0)

#!/usr/bin/env python3
"""When Defragment answers, it has finished, and no file of the store holds a compacted value.

    defragment_test.py ETCD ETCDCTL DISK_FAULT [CASE...]
"""
import contextlib
import errno
import hashlib
import os
import pathlib
import secrets
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import rot
from harness.client import Client, error_of, rpc, wait_same
from harness.cluster import STEADY_LEADER, Cluster
from harness.disks import hide_mounts, must
from harness.faults import IS_SLOW, WRITE, Fault
from harness.programs import etcdctl
from harness.stalled import ALL_KEYS, RANGE, WATCH, WATCH_ALL_KEYS, StalledCall
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, LIBRARY = sys.argv[1], sys.argv[2], os.path.abspath(sys.argv[3])
MIB = 1 << 20
SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
RESULT = ".seg.tmp"  # what cleaning writes


def holders(member, secret):
    found = []
    for path in pathlib.Path(member.dir, "member/store").rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            found += [path.name] * (secret in path.read_bytes())
    return found


def plant(client, members, mib=6):
    """One small secret in each MiB of lasting keys, and one in the newest file. Returns it and the revision of its
    deletion."""
    secret = secrets.token_hex(16).encode()
    for n in range(mib):
        client.put(b"lasting/%d" % n, bytes(MIB))
        client.put(b"secret/%d" % n, secret)
    client.put(b"secret/0", b"replaced")
    for member in members:
        wait_for(lambda member=member: len(holders(member, secret)) > 1, "several files hold the secret")
    return secret, client.delete(b"secret/", end=b"secret0").header.revision


def defragment(client, timeout=PATIENCE_S):
    return client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=timeout, wait_for_ready=True)


def assert_lasting(client, mib=6):
    assert [kv.value for kv in client.get(b"lasting/", end=b"t", wait=True).kvs] == [bytes(MIB)] * mib


def a_deleted_secret_leaves_every_member():
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster, cluster.logs_on_failure():
        client = Client(cluster.members[0])
        secret, revision = plant(client, cluster.members)
        client.compact(revision)  # not physical, so the sweep may still run
        for member in cluster.members:
            Client(member).get(b"k")  # it has applied the compaction
        etcdctl(ETCDCTL, cluster.members[0], "defrag", "--cluster")
        assert [holders(member, secret) for member in cluster.members] == [[]] * 3
        for member in cluster.members:
            member.kill()
        cluster.start()
        wait_same(cluster.members)
        assert [holders(member, secret) for member in cluster.members] == [[]] * 3
        assert_lasting(client)


def a_restart_before_it_changes_nothing():
    with Cluster(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        client = Client(member)
        secret, revision = plant(client, [member])
        client.compact(revision, physical=True)
        member.kill()
        member.start().wait_healthy()
        defragment(client)
        assert not holders(member, secret)
        files = rot.store_files(member, "*.row")
        defragment(client)
        assert set(files) <= set(rot.store_files(member, "*.row")), "a second one rewrites files"


def it_waits_for_a_reader_of_the_secret():
    with Cluster(ETCD) as cluster, cluster.logs_on_failure(), ThreadPoolExecutor(1) as pool:
        member, = cluster.members
        client = Client(member)
        secret, _ = plant(client, [member])
        client.put(b"secret/read", secret)
        with StalledCall(member, RANGE, ALL_KEYS):
            client.compact(client.delete(b"secret/read").header.revision)
            assert error_of(defragment, client, timeout=3)[0] == "DEADLINE_EXCEEDED"
            second = pool.submit(defragment, client)
            member.wait_for_log("defragment waits for a slow reader", '"call":"Range"', '"address":"127.0.0.1"')
        second.result()
        assert not holders(member, secret)


def it_gives_up_stalled_watches_and_no_other_reader():
    with Cluster(ETCD) as cluster, cluster.logs_on_failure(), ThreadPoolExecutor(1) as pool:
        member, = cluster.members
        client = Client(member)
        secret, _ = plant(client, [member])
        with StalledCall(member, WATCH, WATCH_ALL_KEYS) as watch:
            for _ in range(500):
                client.put(b"busy", secret * 100)
            with StalledCall(member, WATCH, WATCH_ALL_KEYS), StalledCall(member, SNAPSHOT, b"") as backup:
                for _ in range(4):  # the second watch stalls within a large response
                    client.put(b"busy", secret * 30_000)
                client.compact(client.delete(b"busy").header.revision)
                done = pool.submit(defragment, client)
                member.wait_for_log("defragment waits for a slow reader", '"call":"Snapshot"')
                wait_for(lambda: "Watch" not in (said := etcdctl(ETCDCTL, member, "du").stdout) and "Snapshot" in said,
                         "only the backup is left")
                assert not done.done()
                backup.resume()
                parts = [rpc.SnapshotResponse.FromString(part).blob for part in iter(backup.next_message, None)]
                assert hashlib.sha256(b"".join(parts[:-1])).digest() == parts[-1]
                done.result()
            assert not holders(member, secret)
            watch.resume()
            assert any(rpc.WatchResponse.FromString(part).compact_revision for part in iter(watch.next_message, None))


def a_member_without_a_leader_frees_its_disk_and_says_so():
    with Cluster(ETCD, 3) as cluster, cluster.logs_on_failure():
        member, *others = cluster.members
        client = Client(member)
        secret, revision = plant(client, [member])
        client.compact(revision, physical=True)
        for other in others:
            other.kill()
        done = etcdctl(ETCDCTL, member, "defrag", status=1)
        assert "may lack the cluster's latest deletions" in done.stderr and "Finished" not in done.stdout, done
        assert not holders(member, secret)


@contextlib.contextmanager
def with_faults():
    cluster = Cluster(ETCD)
    member, = cluster.members
    fault = Fault(member, LIBRARY, RESULT)
    with cluster, cluster.logs_on_failure():
        client = Client(member)
        secret, revision = plant(client, [member])
        client.compact(revision, physical=True)
        try:
            yield client, fault, secret
        finally:
            fault.clear()


def it_blocks_nobody_and_outlasts_its_caller():
    with with_faults() as (client, fault, secret):
        fault.set(stall=WRITE)
        assert error_of(defragment, client, timeout=3)[0] == "DEADLINE_EXCEEDED"
        wait_for(lambda: fault.get("stalled"), "it is under way")
        client.put(b"k")
        assert_lasting(client)
        fault.clear()
        client.member.wait_for_log("finished defragment")
        assert not holders(client.member, secret)


def etcdctl_allows_it_more_than_the_usual_timeout():
    with with_faults() as (client, fault, secret):
        fault.strike("pwritev64", IS_SLOW, 6000)
        etcdctl(ETCDCTL, client.member, "defrag")
        assert fault.get("blow_struck") and not holders(client.member, secret)


def it_needs_space_for_one_file_and_fails_without():
    if not hide_mounts():
        return skip_part("a tight disk: no tmpfs can be mounted here")
    cluster = Cluster(ETCD)
    member, = cluster.members
    member.flags = ["--wal-dir", os.path.join(cluster.dir, "wal")]
    fault = Fault(member, LIBRARY, RESULT)
    os.mkdir(member.dir)
    must("mount", "-t", "tmpfs", "-o", "mode=700,size=200m", "tmpfs", member.dir)
    with cluster, cluster.logs_on_failure():
        try:
            client = Client(member)
            secret, revision = plant(client, [member], 40)
            client.compact(revision, physical=True)
            wait_for(lambda: len(rot.store_files(member, "spare-*")) == 2, "the reserve is whole")
            must("mount", "-o", "remount,size=%d" % (shutil.disk_usage(member.dir).used + MIB), member.dir)
            fault.set(fail_with=errno.ENOSPC, fail=WRITE)  # another program takes all that is freed
            assert error_of(defragment, client) == ("RESOURCE_EXHAUSTED", "no space left on device")
            assert holders(member, secret)
            fault.clear()
            wait_for(lambda: len(rot.store_files(member, "spare-*")) == 2, "the reserve is whole again")
            defragment(client)
            assert not holders(member, secret)
            assert_lasting(client, 40)
        finally:
            member.finish()
            must("umount", member.dir)


run_cases([a_deleted_secret_leaves_every_member, a_restart_before_it_changes_nothing, it_waits_for_a_reader_of_the_secret,
           it_gives_up_stalled_watches_and_no_other_reader, a_member_without_a_leader_frees_its_disk_and_says_so,
           it_blocks_nobody_and_outlasts_its_caller, etcdctl_allows_it_more_than_the_usual_timeout,
           it_needs_space_for_one_file_and_fails_without], only=sys.argv[4:], at_once=3)
leave(0)

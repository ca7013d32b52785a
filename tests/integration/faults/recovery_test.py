#!/usr/bin/env python3
"""What follows a fault of the disk: room comes back, watchers move on, and lost blocks are not copied.

    recovery_test.py ETCD FAULT_LIBRARY ETCDCTL ETCDUTL [CHECK...]
"""
import errno
import glob
import itertools
import mmap
import os
import queue
import shutil
import signal
import subprocess
import sys

from harness.client import Client, error_of, leader_of, rpc
from harness.cluster import Cluster
from harness.faults import FAILS, IS_UNREADABLE, KILLS_BEFORE, KILLS_BEHIND, WRITE, Fault, Orders
from harness.programs import run
from harness.snapshots import Tools
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import PATIENCE_S, wait_for


def put(member, key=b"k", value=b"v"):
    wait_for(lambda: not error_of(lambda: Client(member).put(key, value)), "a put")


def full_store(tools, library):
    """A follower's write fails for lack of room although its file is allocated, as on btrfs."""
    cluster = Cluster(tools.etcd, members=3)
    faults = {m: Fault(m, library, "/store/") for m in cluster.members}
    with cluster:
        leader = wait_for(lambda: leader_of(cluster.members), "a leader")
        full = next(m for m in cluster.members if m is not leader)
        stubs, requests = Client(full), queue.Queue()
        requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k")))
        watch = rpc.WatchStub(stubs.channel).Watch(iter(requests.get, None), timeout=PATIENCE_S)
        assert next(watch).created
        faults[full].set(fail_with=errno.ENOSPC, fail=WRITE)
        put(leader)
        end = error_of(lambda: list(watch))
        faults[full].clear()
        put(full)
        assert end and end[0] == "UNAVAILABLE", end


def nearly_full_disk(tools, library):
    """Deleting and compacting makes room, although the disk has none for a copy of the store."""
    cluster = Cluster(tools.etcd)
    member = cluster.members[0]
    os.mkdir(member.dir)
    small_disk = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=120m none "$0" && exec "$@"', member.dir]
    if subprocess.run(small_disk + ["true"]).returncode:
        skip_part("a nearly full disk: no small one can be mounted here")
        return
    args = small_disk + member.args()
    member.args = lambda: args
    with cluster, cluster.logs_on_failure():
        stubs = Client(member)
        disk = "/proc/%d/root%s" % (member.process.pid, member.dir)
        for _ in range(14):
            put(member, value=bytes(1000000))
        wait_for(lambda: len(glob.glob(disk + "/member/store/*/*.seg")) >= 4, "the store is written")
        with open(disk + "/filler", "wb") as f:
            os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(disk).free - (9 << 20))
        deleted = stubs.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k"), timeout=PATIENCE_S)
        stubs.kv.Compact(rpc.CompactionRequest(revision=deleted.header.revision), timeout=PATIENCE_S)
        wait_for(lambda: shutil.disk_usage(disk).free > 10 << 20, "room is given back")


def unreadable_value(tools, library):
    """A block in the middle of a value in etcd's file cannot be read."""
    with Cluster(tools.etcd) as cluster:
        member = cluster.members[0]
        value = b"v" * (4 * mmap.PAGESIZE)
        put(member, value=value)
        member.stop()
        tools(tools.utl, "export", "--data-dir", member.dir)
        os.rename(member.dir + "/member/store", cluster.dir + "/store")
        db = member.dir + "/member/snap/db"
        with open(db, "rb") as f:
            page = f.read().index(value) // mmap.PAGESIZE + 2
        orders = Orders(cluster.dir + "/orders", library, "/snap/db")
        orders.strike("mmap64", IS_UNREADABLE, page * mmap.PAGESIZE, count=100)
        for command in (
                [tools.utl, "snapshot", "restore", db, "--skip-hash-check", "--data-dir", cluster.dir + "/new"],
                [tools.utl, "snapshot", "status", db],
                [tools.utl, "defrag", "--data-dir", member.dir],
                member.args()):
            done = run(*command, status=1, environment=orders.environment)
        assert "the disk cannot read it" in done.stderr, done
        member.start().wait_healthy()
        assert Client(member).get(b"k", timeout=PATIENCE_S).kvs[0].value == value


def interrupted_migrate(tools, library):
    """`etcdutl migrate` changes etcd's file in place. It is killed, or finds the disk full, at each write and sync."""
    with Cluster(tools.etcd) as cluster:
        member = cluster.members[0]
        put(member)
        member.stop()
        tools(tools.utl, "export", "--data-dir", member.dir, "--remove-store")
        db = member.dir + "/member/snap/db"
        shutil.copy(db, cluster.dir + "/db")
        migrate = [tools.utl, "migrate", "--data-dir", member.dir, "--target-version=3.6", "--force"]
        old = tools.status(db)
        run(*migrate)
        new = tools.status(db)
        assert (old["version"], new["version"]) == ("3.7.0", "3.6.0")
        orders = Orders(cluster.dir + "/orders", library, "/snap/db")
        steps = itertools.product((0, 1), ("pwritev64", "fsync"), (FAILS, KILLS_BEFORE, KILLS_BEHIND))
        for spare, call, how in steps:
            shutil.copy(cluster.dir + "/db", db)
            orders.strike(call, how, errno.ENOSPC, spare)
            run(*migrate, status=1 if how == FAILS else -signal.SIGKILL, environment=orders.environment)
            is_committed = spare == 1 and (call == "fsync" or how == KILLS_BEHIND)
            assert tools.status(db) == (new if is_committed else old), (spare, call, how)
            run(*migrate)
            assert tools.status(db) == new
        member.start().wait_healthy()
        assert Client(member).get(b"k").kvs[0].value == b"v"


def main():
    etcd, library, etcdctl, etcdutl, *wanted = sys.argv[1:]
    run_cases([full_store, nearly_full_disk, unreadable_value, interrupted_migrate], Tools(etcd, etcdctl, etcdutl),
              os.path.abspath(library), only=wanted)


if __name__ == "__main__":
    leave(main())

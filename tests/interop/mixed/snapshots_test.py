"""Snapshots between members of ours and of another etcd, either way: a member of the one that is far
behind gets the state of the other, goes on, and all have equal hashes.

    snapshots_test.py ETCD BENCH VERSION     3.4 (Debian's), 3.5, 3.6, 3.7
"""
import os
import sys

from harness import foreign
from harness.client import Client, error_of, wait_same
from harness.cluster import Cluster
from harness.programs import bench
from harness.verdict import leave
from harness.waiting import wait_for

ETCD, BENCH, VERSION = sys.argv[1:]
FLAGS = ["--snapshot-count=200", "--election-timeout=2500"]  # a lost leader would fail puts
VALUE_BYTES = 32 << 10
PUTS = 5500  # of ours, three segments of the log
KEYS = 800
SMALL_PUTS = 16000  # more than 3.4 keeps for those that are behind


def put_many(members, total, value_bytes):
    bench(BENCH, members, "--total=%d" % total, "--key-space=%d" % KEYS, "--connections=4", "--streams=16",
          "--value-bytes=%d" % value_bytes)


def wait_leads(members):
    """They have a leader among themselves, so the next request is not lost with the old one."""
    for member in members:
        with Client(member) as client:
            wait_for(lambda: not error_of(client.get, b"k", timeout=5), "a linearizable read through " + member.name)


FIRST_SEGMENT = "%016x-%016x.wal" % (0, 0)


def write_until_let_go(members):
    """Until neither has the log from its beginning any more: a member that was heard of a moment ago
    is still waited for."""
    def let_go():
        put_many(members, 300, VALUE_BYTES)
        return not any(os.path.exists(os.path.join(m.dir, "member", "wal", FIRST_SEGMENT))
                       for m in members)
    wait_for(let_go, "the log's beginning is let go of", 60)


def one_each_way(version, theirs):
    with Cluster([ETCD, ETCD, theirs], flags=FLAGS) as cluster:
        ours, other, stranger = cluster.members
        put_many(cluster.members[:2], 100, 100)
        stranger.kill()
        wait_leads([ours, other])
        put_many([ours, other], PUTS, VALUE_BYTES)
        write_until_let_go([ours, other])
        stranger.start()
        stranger.wait_healthy(90)
        wait_same(cluster.members, 120)
        wait_for(lambda: any(m.log_lines('"sent database snapshot"') for m in (ours, other)), "a snapshot is sent")
        put_many(cluster.members, 200, 100)
        stranger.kill()
        stranger.start()
        stranger.wait_healthy(90)
        wait_same(cluster.members, 120)
    print("%s: it goes on from our snapshot" % version)
    with Cluster([theirs, theirs, ETCD], flags=FLAGS) as cluster:
        stranger, other, ours = cluster.members
        put_many([stranger, other], 100, 100)
        ours.kill()
        wait_leads([stranger, other])
        put_many([stranger, other], SMALL_PUTS, 500)
        ours.start()
        ours.wait_healthy(90)
        wait_same(cluster.members, 120)
        ours.wait_for_log('"applied snapshot"')
        put_many(cluster.members, 200, 100)
        ours.kill()
        ours.start()
        ours.wait_healthy(90)
        wait_same(cluster.members, 120)
    print("%s: ours goes on from its snapshot" % version)


if __name__ == "__main__":
    leave(one_each_way(VERSION, foreign.etcd(VERSION)))

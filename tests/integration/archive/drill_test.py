"""A drill asks little of etcd, and outlasts compactions.

    drill_test.py ETCD ETCD_BACKUP
"""
import random
import subprocess
import sys
from pathlib import Path

from harness import foreign
from harness.archives import Archive
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.programs import clean_environment
from harness.verdict import leave, run_cases

ETCD, BACKUP = sys.argv[1:]
MIB = 1 << 20


def put_small_keys(client, prefix, hundreds):
    for first in range(0, 100 * hundreds, 100):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=b"%s%05d" % (prefix, first + i))) for i in range(100)))


def large_values_after_small_ones():
    """etcd builds each answer in memory, so no answer may hold many of the large values."""
    archive, large = Archive(BACKUP), 24
    with Cluster(foreign.etcd("3.7")) as cluster, Client(cluster.members[0]) as client:
        put_small_keys(client, b"a", 15)
        for number in range(large):
            revision = client.put(b"b%d" % number, bytes(MIB)).header.revision
        follower = archive.follow(cluster.endpoints(), "--drill-interval=0")
        follower.wait_revision(revision)
        follower.stop()
        before = cluster.members[0].calls("Range")
        assert "%d keys equal" % (1500 + large) in archive.run("drill", "--endpoints", cluster.endpoints()).stdout
        ranges = cluster.members[0].calls("Range") - before
        assert large <= ranges < 2 * large, ranges


def keys_that_begin_alike():
    """The drill sorts the keys by a few bytes at a time. A wrong order would show as differences."""
    archive, pick = Archive(BACKUP), random.Random(1)
    keys = sorted({b"k" * pick.choice((1, 7, 8, 40, 300)) + bytes(pick.choices(b"\0\0k\xff", k=pick.randrange(12)))
                   for _ in range(3000)})
    pick.shuffle(keys)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        for first in range(0, len(keys), 100):
            client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key)) for key in keys[first:first + 100]))
        follower = archive.follow(cluster.endpoints(), "--drill-interval=0")
        follower.wait_revision(client.status().header.revision)
        follower.stop()
        assert "%d keys equal" % len(keys) in archive.run("drill", "--endpoints", cluster.endpoints()).stdout


def compactions_during_the_restore():
    """The drill waits for the archive, and warns of a foreign file each time that it looks."""
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--drill-interval=0")
        follower.wait_revision(1)
        put_small_keys(client, b"b", 11)
        for number in range(12):
            client.put(b"b9%d" % number, bytes(MIB))
        follower.wait_revision(24)
        follower.stop()
        changes, away = Path(archive.files("changes")[-1]).parent, Path(archive.scratch, "away")
        changes.rename(away)
        Path(archive.place, "timelines/stranger").touch()
        with subprocess.Popen([BACKUP, "drill", archive.place, "--endpoints", cluster.endpoints()], text=True,
                              env=clean_environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as drill:
            assert any("stranger" in line for line in drill.stdout)
            for prefix in b"a", b"b00500", b"c":
                put_small_keys(client, prefix, 10)
            before = cluster.members[0].calls("Range")
            client.delete(b"b01024")
            client.compact(client.put(b"b00007").header.revision, physical=True)
            away.rename(changes)
            while drill.poll() is None:
                client.compact(client.put(b"b00007").header.revision)
            said = drill.stdout.read()
            assert drill.wait() == 0 and "revision 24: 1110 keys equal" in said, said
            # Clients can add keys faster than a drill reads them, so it must skip the new ones.
            assert cluster.members[0].calls("Range") - before < 60


if __name__ == "__main__":
    leave(run_cases([large_values_after_small_ones, keys_that_begin_alike, compactions_during_the_restore]))

"""Followers of the previous release and of this one write and merge one archive, and each release restores it.

    releases_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP
"""
import itertools
import os
import random
import sys
from pathlib import Path

from harness import foreign
from harness.archive_past import HOUR_MS, Past, hours_ago
from harness.archives import Archive, History, check_restore
from harness.cluster import Cluster
from harness.snapshots import Tools
from harness.verdict import leave

OLD = foreign.previous("etcd-backup")


def in_turns(etcd, ctl, utl, program):
    new = Archive(program)
    old = Archive(OLD, new.place)
    with Cluster(etcd) as cluster:
        history = History(cluster.members, random.Random(1))
        for writers in [old], [old, new], [new], [old]:
            followers = [archive.follow(cluster.endpoints()) for archive in writers]
            for follower in followers:
                follower.wait_revision(history.revision)
                follower.wait_revision(history.write(5))
                follower.stop()
        new.run("drill", "--endpoints", cluster.endpoints(), "--command-timeout=60s")
    assert os.listdir(os.path.join(new.place, "root"))
    Path(new.place, "claims").mkdir(exist_ok=True)
    Path(new.place, "claims/0001-0000000000000000-0000000001").touch()  # as a killed archiver leaves it
    for archive in old, new:
        assert archive.spans() == [(1, "restorable", 1, history.revision)]
        archive.run("verify")
        check_restore(Tools(etcd, ctl, utl), archive, history.revision, history.ranges[history.revision])


def merged(etcd, ctl, utl, program):
    """Either release merges, and either deletes the originals."""
    programs = OLD, program
    for merger, sweeper in itertools.product(programs, repeat=2):
        past = Past(Tools(etcd, ctl, utl), Archive(merger), hours_ago(48))
        past.go_on(3 * HOUR_MS, 60000, archivers=3, batch_max=3)
        with past:
            past.age(past.merge())
            past.archive.program = sweeper
            past.merge()
        assert len(past.names()) < 10
        for archive in (Archive(reader, past.archive.place) for reader in programs):
            archive.run("verify")
            past.check(5, archive)


if __name__ == "__main__":
    in_turns(*sys.argv[1:5])
    merged(*sys.argv[1:5])
    leave()

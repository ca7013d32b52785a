#!/usr/bin/env python3
"""A snapshot of a large store while writes go on: the member's memory does not grow with it, and no write fails.

    large_test.py ETCD ETCDCTL BENCH [--keys N]
"""
import argparse
import os
import subprocess
import time

from harness.cluster import Cluster
from harness.load import Load
from harness.programs import bench, clean_environment, etcdctl
from harness.verdict import leave
from harness.waiting import PATIENCE_S

MEMORY_KIB = 64 * 1024


class Saves:
    """Snapshots one after the other."""

    def __init__(self, ctl, member, path):
        self.member, self.path = member, path
        self.words = [ctl, "--endpoints", member.client, "snapshot", "save", path]
        self.grown_kib = 0

    def one(self):
        before = self.member.memory_kib()
        save = subprocess.Popen(self.words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                env=clean_environment())
        while save.poll() is None:
            self.grown_kib = max(self.grown_kib, self.member.memory_kib() - before)
            time.sleep(0.01)  # the pace of looking
        assert save.returncode == 0


def old_one_stays_for_others(saves):
    """A save over a file leaves those who read the old one, or have another name of it, all of it."""
    size, other_name = os.path.getsize(saves.path), saves.path + ".kept"
    with open(saves.path, "rb") as reader:
        saves.one()
        assert os.fstat(reader.fileno()).st_size == size
    size = os.path.getsize(saves.path)
    os.link(saves.path, other_name)
    saves.one()
    assert os.path.getsize(other_name) == size
    os.unlink(other_name)


def main():
    parser = argparse.ArgumentParser()
    for name in ("etcd", "etcdctl", "bench"):
        parser.add_argument(name)
    parser.add_argument("--keys", type=int, default=300000)
    args = parser.parse_args()
    with Cluster(args.etcd, flags=["--quota-backend-bytes", str(8 << 30)]) as cluster:
        member = cluster.members[0]
        report = bench(args.bench, [member], "--connections=10", "--streams=50", "--key-space=%d" % args.keys,
                       "--value-bytes=180", "--sequential", "--total=%d" % args.keys)
        assert not report["errors"], report
        load = Load([member], timeout_s=PATIENCE_S).start()
        saves = Saves(args.etcdctl, member, os.path.join(cluster.dir, "large.db"))
        saves.one()
        old_one_stays_for_others(saves)
        load.finish(member)
        assert not load.errors, load.errors
        etcdctl(args.etcdctl, member, "snapshot", "status", saves.path)
        print("%d keys, %d MB, memory +%d KiB" % (args.keys, os.path.getsize(saves.path) >> 20, saves.grown_kib))
        assert saves.grown_kib < MEMORY_KIB


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""One member's data lie on a small disk of its own, with each filesystem that this machine has: the
disk fills up under load, gets room again, and then loses writes. The member says what is wrong and
comes back; nothing acknowledged is lost, and all members end up the same.

    disks_test.py ETCD [--seed N] [--only FILESYSTEM]

Needs root, loop devices and mounts. What has no mkfs program, or is not permitted, is counted.
"""
import argparse
import os
import shutil

from harness.cluster import Cluster, http_get
from harness.disks import MKFS, Disk
from harness.history import History
from harness.verdict import leave, skip, skip_part
from harness.waiting import wait_for

FREE_MIB = 20   # that are left before the load goes on


class Disks:
    def __init__(self, cluster, history, disk):
        self.cluster, self.history, self.disk = cluster, history, disk
        self.victim = cluster.members[2]

    def back(self):
        """Started again, if it has ended, until it stays and has noticed that there is room."""
        if not self.victim.alive():
            self.victim.wait_exit(1)
            self.victim.start()
        return self.victim.healthy() and self.has_room()

    def has_room(self):
        """False also if the member does not answer, as while it installs a snapshot."""
        return "coracle_disk_full 0" in http_get("http://%s/metrics" % self.victim.client)[1].splitlines()

    def same(self, what):
        wait_for(self.back, lambda: "%s is back after %s; %s" % (
            self.victim.name, what, self.victim.log_tail()))
        self.history.wait_more(10, "writes go on after " + what)
        self.history.rest()
        wait_for(self.has_room, "room after " + what)
        self.history.check_all(self.cluster.members)
        self.history.resume()

    def says(self):
        text = self.victim.log_tail(200000)
        return "no room for" in text or "no space left" in text

    def fills_up(self):
        self.disk.fill(FREE_MIB)
        wait_for(self.says, "%s says that its disk is full" % self.victim.name, 180)
        self.disk.empty()
        self.same("a full disk")

    def breaks(self):
        self.disk.breaks()
        self.victim.wait_exit(1, timeout_s=180)
        print("fails:", self.victim.log_tail().splitlines()[-1][:250])
        self.disk.is_mended()
        self.same("a failing disk")


def run_kind(args, kind):
    cluster = Cluster(args.etcd, members=3, flags=["--snapshot-count", "500"])
    disk = Disk(kind, os.path.join(cluster.dir, "under"), cluster.members[2].dir)
    if not disk.permitted:
        cluster.stop()
        skip_part("%s: it cannot be mounted here" % kind)
        return "not permitted"
    try:
        with cluster, cluster.logs_on_failure():
            history = History(cluster.members, args.seed, value_bytes=30000).start()
            wait_for(lambda: history.acknowledged() > 20, "writes")
            disks = Disks(cluster, history, disk)
            disks.fills_up()
            disks.breaks()
            history.stop()
            return "%d transactions acknowledged, %d failed" % (
                history.acknowledged(), sum(w.failed for w in history.writers))
    finally:
        disk.release()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", choices=MKFS)
    args = parser.parse_args()
    with open("/proc/filesystems", encoding="ascii") as f:
        known = f.read().split()
    if os.geteuid() != 0 or not os.path.exists("/dev/loop-control"):
        skip("needs root and loop devices")
    ran = 0
    for kind, command in MKFS.items():
        if args.only not in (None, kind):
            continue
        if kind not in known or not shutil.which(command[0]):
            skip_part("%s: not on this machine" % kind)
            continue
        outcome = run_kind(args, kind)
        ran += outcome != "not permitted"
        print("%s: %s" % (kind, outcome))
    if not ran:
        skip("no filesystem could be made")
    return 0


if __name__ == "__main__":
    leave(main())

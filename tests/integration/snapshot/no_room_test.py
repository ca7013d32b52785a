"""A member whose disk is too small for the snapshot does not make the leader send all of it again and again, and
catches up once it has the space.

    no_room_test.py ETCD
"""
import json
import os
import sys

from harness.client import Client, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster
from harness.disks import hide_mounts, must, run
from harness.falling_behind import FLAGS, log_files
from harness.verdict import leave, skip
from harness.waiting import wait_for

MIB = 1 << 20
STORE_MIB = 150
FAILED = "failed to receive database snapshot"


def check(cluster, member, others):
    needed = {m: log_files(m) for m in others}
    with Client(wait_leader(others)) as client:
        for i in range(STORE_MIB):
            client.put(b"%d" % i, bytes(MIB))
        wait_for(lambda: client.put(b"k") and not any(log_files(m) & needed[m] for m in others), "logs are released")
    member.start()
    member.wait_for_log(FAILED, count=5)
    taken_mib = [json.loads(line)["bytes"] // MIB for line in member.log_lines(FAILED)[:5]]
    print("MiB taken of each snapshot:", taken_mib)
    assert min(taken_mib) < 5 < max(taken_mib)
    must("mount", "-o", "remount,size=%dm" % (3 * STORE_MIB), member.dir)
    member.wait_healthy()
    wait_same(cluster.members)


def main():
    if not hide_mounts():
        skip("no tmpfs can be mounted here")
    with Cluster(sys.argv[1], 3, flags=FLAGS + STEADY_LEADER) as cluster:
        member, *others = cluster.members
        member.stop()
        os.rename(member.dir, member.dir + ".old")
        os.mkdir(member.dir)
        must("mount", "-t", "tmpfs", "-o", "mode=700,size=%dm" % STORE_MIB, "tmpfs", member.dir)
        try:
            must("cp", "-aT", member.dir + ".old", member.dir)
            check(cluster, member, others)
        finally:
            run("umount", "--lazy", member.dir)


if __name__ == "__main__":
    leave(main())

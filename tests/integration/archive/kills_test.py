"""Kills the follower before and behind each use of one call, from its first start to its first pruning.
The next follower must go on in the same timeline, and the archive must be whole.

    kills_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY CALL [--seed N]
"""
import itertools
import os
import random
import sys

from harness.archives import Archive, History, check_restore
from harness.cluster import Cluster
from harness.faults import KILLS_BEFORE, KILLS_BEHIND, Orders
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import wait_for

FIRST_WRITES = 4000  # so that a base comes in several pieces, and kills fall between them
# The first two bases come at once, and the second replaces the first. A drill's process would take the kills.
HASTY = ["--base-interval=100ms", "--keep=1ms", "--drill-interval=0"]


def survives(tools, program, library, cluster, history, call, how, spare):
    """Returns False if the follower has pruned without making that call."""
    archive = Archive(program)
    orders = Orders(os.path.join(archive.scratch, "orders"), library, "/target")
    orders.strike(call, how, spare=spare)
    follower = archive.follow(cluster.endpoints(), *HASTY, environment=orders.environment).expect_kill()
    seen = 0

    def is_over():
        """Writes follow the bases and not the clock. Else a slow machine would make ever more calls to kill at."""
        nonlocal seen
        bases = len(follower.log_lines("took a base"))
        if bases > seen:
            seen = bases
            history.write(2)
        return not follower.alive() or bases > 1 and follower.log_lines("pruned")
    wait_for(is_over, follower.log_text)
    follower.kill()

    follower = archive.follow(cluster.endpoints())
    follower.wait_revision(history.write(3))
    follower.stop()
    (timeline, state, first, last), = archive.spans()
    assert (timeline, state, last) == (1, "restorable", history.revision), (
        call, how, spare, archive.spans(), follower.log_text())
    archive.run("verify")
    revision = history.rng.randint(first, last)
    check_restore(tools, archive, revision, history.ranges[revision], "--rev", revision)
    return orders.get("blow_struck") > 0


def main(etcd, ctl, utl, program, library, call, _option="--seed", seed="1"):
    with Cluster(etcd) as cluster:
        history = History(cluster.members, random.Random(int(seed)))
        history.write(FIRST_WRITES)
        common = Tools(etcd, ctl, utl), program, library, cluster, history
        for how in KILLS_BEFORE, KILLS_BEHIND:
            count = next(spare for spare in itertools.count() if not survives(*common, call, how, spare))
            assert count, "the follower never calls " + call
            print("killed %s %d calls of %s" % ("before" if how == KILLS_BEFORE else "behind", count, call), flush=True)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

"""Two histories under one cluster ID stay apart, both keep their data, and the members say so.

Arguments: etcd, etcdctl, etcdutl."""
import os
import shutil
import sys

from harness import membership
from harness.client import wait_leader, wait_same
from harness.findings import Report
from harness.origins import OTHER_HISTORY, Stopped, jumps_of, keep_copy, restore, roll_back, shown, wait_one_history, write
from harness.programs import etcdctl
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, ETCDCTL = sys.argv[1:3]
OURS = Tools(*sys.argv[1:4])
SHORT_LOG = ["--snapshot-count=10", "--snapshot-catchup-entries=5"]


def flagged_peers(member):
    return sum(value for name, value in member.metrics().items() if name.startswith("coracle_peer_other_history"))


def doctor_finds_histories(member):
    done = etcdctl(ETCDCTL, member, "doctor", "-w", "json", status=None)
    return Report(done.returncode, done.stdout, done.stderr).has("fail", "history", "Do not wipe any member")


def majority_loses_data(cluster, lose):
    """Two members write past a snapshot before the third comes back with the real data."""
    good, *others = cluster.members
    revision = write(good, 20, b"real")
    cluster.halt()
    for member in others:
        lose(member)
        member.start()
    other_revision = write(wait_leader(others), 60, b"other")
    wait_same(others)
    good.start()
    for member in cluster.members:
        member.wait_for_log(OTHER_HISTORY, "Do not wipe any member")
    wait_for(lambda: [flagged_peers(member) for member in cluster.members] == [2, 1, 1], "the metrics say so")
    wait_for(lambda: doctor_finds_histories(others[0]), "the doctor says so")
    assert not good.healthy() and write(others[0], 1) == other_revision + 1

    # The remedy that the members name.
    snapshot = OURS.save(good, os.path.join(cluster.dir, "snapshot"))
    cluster.halt()
    good.flags = ["--force-new-cluster"]
    good.start().wait_healthy()
    good.flags = []
    (before, after), = jumps_of(good)
    assert before == revision and shown(good) == (after, b"real")
    return snapshot


def second_founding():
    with Stopped(ETCD, 3, SHORT_LOG) as cluster, cluster.logs_on_failure():
        wait_one_history(cluster.start().members)
        majority_loses_data(cluster, lambda member: shutil.rmtree(member.dir))


def majority_rolled_back():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        founded = wait_one_history(cluster.start().members)
        for member in cluster.members[1:]:
            keep_copy(member)
        assert wait_one_history(cluster.members) == founded
        snapshot = majority_loses_data(cluster, roll_back)

        # A member that joins replays the entry with the first ID.
        del cluster.members[1:]
        joiner = membership.add_learner(cluster, "joiner", ETCD).start()
        joiner.wait_healthy()
        forced = wait_one_history(cluster.members)
        assert forced != founded and not joiner.log_lines(OTHER_HISTORY)

        cluster.halt()
        del cluster.members[1:]
        restore(OURS, snapshot, cluster.members[0])
        assert wait_one_history(cluster.start().members) not in (founded, forced)


def an_abandoned_branch_removes_nobody():
    """All go back to before a removal. Then one host starts from a disk that still has it."""
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        stale, removed, third = members = list(cluster.start().members)
        wait_one_history(members)
        cluster.halt()
        for member in members:
            shutil.copytree(member.dir, member.dir + ".copy")
        cluster.start()
        removed.may_exit(0)
        removed_id = membership.remove(cluster, stale, removed)
        removed.wait_exit(0)
        write(stale, 1)
        cluster.members.append(removed)
        cluster.halt()
        shutil.copytree(stale.dir, stale.dir + ".branch")
        for member in members:
            roll_back(member)
        revision = write(wait_leader([removed.start(), third.start()]), 1)

        os.rename(stale.dir + ".branch", stale.dir + ".copy")
        roll_back(stale)
        stale.start()
        wait_for(lambda: not removed.alive() or any(removed_id in line for line in stale.log_lines(OTHER_HISTORY)),
                 "the old disk answers the member that it has removed")
        assert write(removed, 1) == revision + 1
        removed.stop()
        assert write(removed.start(), 1) == revision + 2


run_cases([second_founding, majority_rolled_back, an_abandoned_branch_removes_nobody])
leave()

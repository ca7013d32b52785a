#!/usr/bin/env python3
"""--auto-repair=all beside members that know nothing of it.

    replace_test.py ETCD OTHER

OTHER is a name for harness.foreign.program.
"""
import sys

from harness import foreign
from harness.client import Client, leader_of, rpc, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster
from harness.load import Load
from harness.replacing import ALL, WAITS, id_at, listed, lose_disk, wait_replaced
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, OTHER = sys.argv[1], foreign.program(sys.argv[2])


def make_leader(cluster, member):
    def moved():
        request = rpc.MoveLeaderRequest(targetID=Client(member).member_id())
        Client(wait_leader(cluster.members)).call("MoveLeader", request)
        return leader_of(cluster.members) is member
    wait_for(moved, "%s leads" % member.name)


def one_peer_of_ours_is_enough():
    """The other kind leads, so it commits both changes, sends the data and judges the promotion."""
    cluster = Cluster([OTHER, ETCD, ETCD], flags=STEADY_LEADER)
    theirs, _, lost = cluster.members
    lost.flags = [ALL]
    with cluster, cluster.logs_on_failure():
        make_leader(cluster, theirs)
        load = Load(cluster.members, threads=1, pause_s=0.05).start()
        load.wait_more()
        old_id = id_at(theirs, lost)
        lose_disk(lost)
        wait_replaced(lost.start(), old_id)
        load.finish(lost)
        wait_same(cluster.members)


def without_one_it_waits():
    cluster = Cluster([OTHER, OTHER, ETCD])
    theirs, _, lost = cluster.members
    lost.flags = [ALL]
    with cluster, cluster.logs_on_failure():
        Client(lost).put(b"k")
        wait_same(cluster.members)
        before = listed(theirs)
        lose_disk(lost)
        lost.start().wait_for_log(WAITS, "replace this one by hand")
        assert listed(theirs) == before


run_cases([one_peer_of_ours_is_enough, without_one_it_waits], at_once=2)
leave(0)

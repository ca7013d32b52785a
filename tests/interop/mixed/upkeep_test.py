#!/usr/bin/env python3
"""Members of etcd and ours in one cluster: leases of either kind are kept alive through either, and the hashes of
compactions and of everything agree, whichever kind leads and compares.

    upkeep_test.py OURS VERSION
"""
import sys

from harness import foreign
from harness.client import Client, error_of, rpc, wait_leader
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

# The leader must stay on a loaded machine.
FLAGS = ["--compact-hash-check-time=1s", "--corrupt-check-time=2s", "--election-timeout=3000",
         "--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true"]


def leases(clients):
    for a in clients:
        for b in clients:
            lease = a.grant(600)
            b.put(b"leased", lease=lease)
            alive = next(b.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]), timeout=PATIENCE_S))
            left = b.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=PATIENCE_S)
            assert alive.TTL == 600 and left.grantedTTL == 600 and list(left.keys) == [b"leased"]
            a.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=PATIENCE_S)


def let_lead(clients, target):
    members, request = [c.member for c in clients], rpc.MoveLeaderRequest(targetID=target.member_id())

    def leads():
        leader = clients[members.index(wait_leader(members))]
        if leader is not target:
            error_of(leader.maintenance.MoveLeader, request, timeout=10)
        return leader is target
    wait_for(leads, target.member.name + " leads")
    for client in clients:  # each knows the new leader
        wait_for(lambda c=client: not error_of(c.get, b"k"), "a linearizable read")


def compact_everywhere(clients, client, revision):
    """etcd keeps no hash of a compaction that begins before the previous one has ended on the same member."""
    client.compact(revision, physical=True)
    for member in (each.member for each in clients if each.member.theirs):
        member.wait_for_log("finished scheduled compaction", '"compact-revision":%d,' % revision)


def compared(clients, leader):
    """After each compaction the leader compares the hashes of all."""
    said = "successfully checked hash on whole cluster" if leader.theirs else '"finished compaction hash check"'
    for client in clients:
        for n in range(20):
            client.put(b"/v/%02d" % n)
        compact_everywhere(clients, client, client.delete(b"/v/07").header.revision)
        before = leader.log_size()
        compact_everywhere(clients, client, client.put(b"/v/07").header.revision)
        leader.wait_for_log(said, since=before)
    assert clients[0].alarms() == []


def main(ours, version):
    theirs = foreign.etcd(version)
    for programs in ([theirs, theirs, ours], [ours, ours, theirs]):
        with Cluster(programs, flags=FLAGS) as cluster, cluster.logs_on_failure():
            clients = [Client(member) for member in cluster.members]
            for leader in (clients[0], clients[2]):
                let_lead(clients, leader)
                leases(clients)
                compared(clients, leader.member)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

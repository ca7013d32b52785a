#!/usr/bin/env python3
"""Keep-alives while followers apply entries that the leader's own disk does not have yet.

    slow_leader_test.py OURS SLOW_SYNC
"""
import contextlib
import sys

from harness.client import Client, b64, error_of, leader_of, post, try_post, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.disks import SlowSyncs
from harness.renewals import renew_all
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

TTL_S = 600
SLOW_MS = 100
HUNG_MS = 1 << 30


@contextlib.contextmanager
def slow_leader(ours, slow_sync, *flags):
    """Yields the members, the leader first, and the leader's disk."""
    cluster = Cluster(ours, members=3, flags=[*STEADY_LEADER, *flags])
    disks = {member: SlowSyncs(member, slow_sync) for member in cluster.members}
    with cluster:
        leader = wait_leader(cluster.members)
        disks[leader].take(SLOW_MS)
        try:
            yield sorted(cluster.members, key=lambda member: member is not leader), disks[leader]
        finally:
            disks[leader].take(0)


def grant(member, lease=0):
    return post(member, "lease/grant", {"TTL": TTL_S, "ID": lease})["ID"]


def renewed_ttl(member, lease):
    """On a busy machine the leader's wait for its disk can time out."""
    result = wait_for(lambda: try_post(member, "lease/keepalive", {"ID": lease})[1].get("result"), "an answer")
    return int(result.get("TTL", 0))


def a_renewal_awaits_only_its_revocation(*programs):
    with slow_leader(*programs) as (members, disk):
        leader, follower, _ = members
        for asked in members:
            for granter, wanted_id in (leader, 0), (leader, -7), (follower, 0):
                lease = grant(granter, wanted_id)
                post(follower, "lease/revoke", {"ID": lease})
                assert renewed_ttl(asked, lease) == 0, "%s has renewed a revoked lease" % asked.name

        kept, revoked = grant(leader, 1), grant(leader, 1022)
        disk.take(HUNG_MS)
        post(follower, "lease/revoke", {"ID": revoked})
        for asked in members:
            assert int(post(asked, "lease/keepalive", {"ID": kept})["result"]["TTL"]) == TTL_S


def no_renewal_waits_behind_another(*programs):
    """The first one in the stream waits for its revocation, which the leader cannot store."""
    with slow_leader(*programs, "--disk-failover=false") as (members, disk):
        leader, follower, _ = members
        kept, revoked = int(grant(leader)), int(grant(leader))
        disk.take(HUNG_MS)
        post(follower, "lease/revoke", {"ID": revoked})
        streams = [renew_all(Client(asked), [revoked, kept]) for asked in members]
        wait_for(lambda: leader.metric("etcd_debugging_lease_renewed_total") == len(streams), "the renewals")
        wait_for(lambda: leader.metric("coracle_disk_stalled"), "the stall is noticed")
        assert error_of(next, streams[0])
        disk.take(0)
        assert [answer.TTL for answer in streams[1]] == [0, TTL_S]
        assert leader_of(members) is leader


def without_the_gate_it_awaits_every_write(*programs):
    with slow_leader(*programs, "--feature-gates=FastLeaseKeepAlive=false") as (members, _):
        leader, follower, _ = members
        lease = grant(leader)
        for key in map(b64, "abcde"):
            post(follower, "kv/put", {"key": key})
            assert renewed_ttl(leader, lease) == TTL_S
            is_applied = "kvs" in post(leader, "kv/range", {"key": key, "serializable": True})
            assert is_applied or leader_of(members) is not leader, "a renewal has overtaken a write"


if __name__ == "__main__":
    leave(run_cases([a_renewal_awaits_only_its_revocation, no_renewal_waits_behind_another,
                     without_the_gate_it_awaits_every_write], *sys.argv[1:3], only=sys.argv[3:], at_once=3))

#!/usr/bin/env python3
"""Members that are far apart: each packet between them takes longer than any of their timers but the
election's, some are lost, and links carry one way only. Writes, linearizable reads and leases work at
each member all the same, and nothing acknowledged is lost.

    links_test.py ETCD SWITCH [--seed N] [--delay-ms N]

Needs root, network namespaces and /dev/net/tun; where they are not permitted it is skipped.
"""
import argparse
import os
import random

from harness.client import Client, leader_of, rpc
from harness.cluster import Cluster
from harness.history import History
from harness.namespaces import FarMember, Orders, again_inside, net_up
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for


def serves(member, key):
    """All kinds of calls that need the leader or a quorum."""
    with Client(member) as client:
        client.put(key, wait=True)
        for _ in range(3):
            assert client.get(key).kvs[0].value == b"v"
        renewal = rpc.LeaseKeepAliveRequest(ID=client.grant(600))
        assert next(client.lease.LeaseKeepAlive(iter([renewal]), timeout=PATIENCE_S)).TTL == 600


def inside(args):
    chance, orders = random.Random(args.seed), Orders(args.orders)
    cluster = Cluster(args.etcd, members=3,
                      flags=["--heartbeat-interval", "500", "--election-timeout", "5000"])
    cluster.members = [FarMember(cluster, i, args.etcd, args.inside) for i in range(3)]
    with cluster:
        members = cluster.members
        history = History(members, args.seed, writers=6, pause_s=0.1).start()
        wait_for(lambda: history.acknowledged() > 20, "writes")
        orders.set_all(3, delay_ms=args.delay_ms, jitter_ms=20)
        for member in members:
            serves(member, b"far/" + member.name.encode())
        print("%d ms each way: writes, reads and leases at each member" % args.delay_ms)
        orders.set_all(3, delay_ms=40, jitter_ms=20, lost_permille=30)
        history.wait_more(30, "writes over links that lose 3 in 100")
        leader = wait_for(lambda: leader_of(members), "a leader")
        hears = chance.random() < 0.5  # the leader hears the others, or they hear it
        orders.set_all(3, delay_ms=5)
        for other in members:
            pair = (leader.number, other.number) if hears else (other.number, leader.number)
            if other is not leader:
                orders.set(*pair, cut=1)
        rest = [m for m in members if m is not leader]
        wait_for(lambda: leader_of(rest), "another leader")
        orders.set_all(3)
        history.wait_more(30)
        history.rest()
        history.check_all(members)
        history.stop()
        print("%d transactions acknowledged, %d failed" % (
            history.acknowledged(), sum(w.failed for w in history.writers)))
    return 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("switch")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--delay-ms", type=int, default=300)
    parser.add_argument("--inside", help="the namespaces' prefix; for the call that this one makes")
    parser.add_argument("--orders")
    args = parser.parse_args()
    if args.inside:
        leave(inside(args))
    prefix = "far%d" % os.getpid()
    return again_inside(prefix, net_up(args.switch, prefix, 3))


if __name__ == "__main__":
    leave(main())

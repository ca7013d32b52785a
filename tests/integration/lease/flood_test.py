#!/usr/bin/env python3
"""Very many leases: what they cost, how fast they are granted, and how they all end at once while
others write.

    flood_test.py OURS ETCD_BENCH [--leases N] [--members N] [--ttl S]
"""
import argparse
import time

from harness.client import wait_leader
from harness.cluster import Cluster
from harness.load import Load
from harness.programs import bench
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for


def alive(member):
    """How many leases there are."""
    metrics = member.metrics()
    return metrics["etcd_debugging_lease_granted_total"] - metrics["etcd_debugging_lease_revoked_total"]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("bench")
    parser.add_argument("--leases", type=int, default=20000)
    parser.add_argument("--members", type=int, default=1)
    parser.add_argument("--ttl", type=int, default=20)
    args = parser.parse_args()
    with Cluster(args.ours, members=args.members) as cluster:
        first = cluster.members[0]
        leader = wait_leader(cluster.members)
        before = leader.memory_kib()
        begin = time.monotonic()
        report = bench(args.bench, [leader], "--kind=grant", "--total=%d" % args.leases,
                       "--lease-ttl=%d" % args.ttl, "--connections=20", "--streams=20")
        granted = time.monotonic()
        count = leader.metric("etcd_debugging_lease_granted_total")
        assert count >= args.leases and not report["errors"], (count, report)
        args.leases = count  # some that the tool no longer counted were on their way
        cost = (leader.memory_kib() - before) * 1024 / args.leases
        print("%.0f leases granted in %.1f s, %.0f bytes of memory each" % (
            args.leases, granted - begin, cost), flush=True)
        load = Load([first], threads=1, timeout_s=PATIENCE_S, pause_s=0.01).start()
        patience_s = args.ttl + 5 * PATIENCE_S
        wait_for(lambda: alive(leader) < args.leases, "the first lease ends", patience_s)
        assert time.monotonic() > begin + args.ttl - 1, "a lease ended early"
        wait_for(lambda: alive(leader) == 0, "all have ended", patience_s)
        load.finish(first)
        assert not load.errors, load.errors
        assert leader.metric("etcd_debugging_server_lease_expired_total") == args.leases
    return 0


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""Pairs of clients take turns at a lock, and then at an election. A waiter that misses the release hangs.

    turns_test.py ETCD LOCK_TURNS TURNS
"""
import subprocess
import sys

from harness.client import Client
from harness.cluster import Cluster
from harness.verdict import leave

# Without syncs a release comes so soon that it can fall into the waiter's search.
FLAGS = ["--unsafe-no-fsync", "--auto-compaction-mode=periodic", "--auto-compaction-retention=5s"]


def main(etcd, lock_turns, turns):
    for kind in "lock", "campaign":
        with Cluster(etcd, flags=FLAGS) as cluster, Client(cluster.members[0]) as client:
            subprocess.run([lock_turns, cluster.endpoints(), kind, turns], check=True)
            left = client.get(b"pair-", end=b"pair.")
            assert not left.kvs, left
            assert left.header.revision == 1 + 2 * int(turns), "each turn is one put and one deletion: %s" % left


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

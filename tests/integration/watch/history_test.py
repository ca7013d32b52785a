#!/usr/bin/env python3
"""The same random writes to another etcd and to ours, and the same watchers on both: each form of
range and start, filters, prev_kv, ids of either side, cancels, compactions, progress. Every watcher
must be told the same on both, and each revision in one response.

    history_test.py OURS [--other BINARY] [--seed N] [--rounds N]
"""
import argparse

from harness.cluster import Cluster, debian_etcd
from harness.raw import Side
from harness.verdict import leave
from harness.watch_calls import History, fragments, refusals


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("--other")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=40)
    args = parser.parse_args()
    with Cluster(args.other or debian_etcd()) as theirs, Cluster(args.ours) as ours:
        sides = [Side(theirs.members[0].client), Side(ours.members[0].client)]
        history = History(sides, args.seed)
        for _ in range(args.rounds):
            history.round()
        refusals(sides)
        fragments(sides)
        print("equal: %s, revision %d" % (history.counts, history.revision))
    return 0


if __name__ == "__main__":
    leave(main())

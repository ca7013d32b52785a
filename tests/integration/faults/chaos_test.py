#!/usr/bin/env python3
"""Three members are killed, all at once too, and stopped in their tracks while clients write and
read; nothing acknowledged is lost, no read is stale, and all members end up the same.

    chaos_test.py ETCD [--rounds N] [--seed N] [--writers N]

Each writer owns a register that only it writes: a linearizable read of it, through any member, must
show at least what was acknowledged before the read began and at most what was tried. Each write also
leaves a key of its own. A write that timed out may or may not have happened.
"""
import argparse
import random
import signal
import time

from harness.client import leader_of
from harness.cluster import Cluster
from harness.verdict import leave

from registers import Registers


def run_round(chance, members, counts):
    kind = chance.random()
    if kind < 0.15:
        victims = list(members)
    elif kind < 0.3:
        victims = chance.sample(members, 2)
    elif kind < 0.8:
        victims = [chance.choice(members)]
    else:
        leader = leader_of(members) or chance.choice(members)
        leader.signal(signal.SIGSTOP)
        counts["stopped"] += 1
        time.sleep(chance.uniform(0.5, 2.5))  # the fault itself: how long it stands still
        leader.signal(signal.SIGCONT)
        victims = []
    for member in victims:
        member.kill()
        counts["killed"] += 1
    time.sleep(chance.uniform(0, 0.4))  # the fault itself: how long they are away
    for member in victims:
        member.start()
    for member in members:
        member.wait_healthy()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--writers", type=int, default=6)
    args = parser.parse_args()
    chance = random.Random(args.seed)
    counts = {"killed": 0, "stopped": 0}
    with Cluster(args.etcd, members=3) as cluster:
        registers = Registers(cluster.members, args.writers)
        for number in range(args.rounds):
            run_round(chance, cluster.members, counts)
            registers.wait_more("round %d" % number)
        registers.finish()
        print(counts)


if __name__ == "__main__":
    leave(main())

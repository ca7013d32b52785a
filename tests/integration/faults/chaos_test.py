#!/usr/bin/python3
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
import threading
import time

from harness.client import rpc
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import wait_for

from registers import Client, Writer, hashes, leader_of


def all_healthy(members):
    for member in members:
        if not member.alive():
            raise AssertionError("%s ended by itself:\n%s" % (member.name, member.log_tail()))
    return all(member.healthy() for member in members)


def run_round(chance, number, cluster, client, counts):
    members = cluster.members
    kind = chance.random()
    if kind < 0.15:
        victims = list(members)
    elif kind < 0.3:
        victims = chance.sample(members, 2)
    elif kind < 0.8:
        victims = [chance.choice(members)]
    else:
        leader = leader_of(client, members) or chance.choice(members)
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
    wait_for(lambda: all_healthy(members), "round %d: all healthy" % number, 60)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--writers", type=int, default=6)
    args = parser.parse_args()
    chance = random.Random(args.seed)
    counts = {"killed": 0, "stopped": 0}
    stop = threading.Event()
    with Cluster(args.etcd, members=3) as cluster:
        client = Client(cluster.members)
        writers = [Writer(i, cluster.members, stop) for i in range(args.writers)]
        for writer in writers:
            writer.start()
        for number in range(args.rounds):
            run_round(chance, number, cluster, client, counts)
            if stop.is_set():
                break
            done = sum(w.acknowledged for w in writers)
            wait_for(lambda: stop.is_set() or sum(w.acknowledged for w in writers) > done + 20,
                     "round %d: writes go on" % number)
        stop.set()
        for writer in writers:
            writer.join()
        for writer in writers:
            if writer.error:
                print("stale or lost:", writer.error)
                return 1
        wait_for(lambda: hashes(client, cluster.members), "equal hashes on all members")
        missing = 0
        for writer in writers:
            there = client.kv[0].Range(rpc.RangeRequest(
                key=writer.prefix, range_end=writer.prefix[:-1] + b"0", keys_only=True))
            keys = {kv.key for kv in there.kvs}
            missing += sum(1 for n in writer.kept if writer.prefix + b"%d" % n not in keys)
        print("%d kills, %d stops, %d writes acknowledged, %d reads checked, %d calls failed, "
              "%d acknowledged writes missing" % (
                  counts["killed"], counts["stopped"], sum(len(w.kept) for w in writers),
                  sum(w.reads for w in writers), sum(w.failed for w in writers), missing))
        return 1 if missing else 0


if __name__ == "__main__":
    leave(main())

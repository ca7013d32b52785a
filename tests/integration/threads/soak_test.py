#!/usr/bin/env python3
"""Three busy members are stopped, killed and sent snapshots, and every answer must fit one history. It is made for
the thread sanitizer with pauses, whose reports fail it too.

    soak_test.py ETCD [--rounds N] [--seed N]

The seed chooses the calls, the victims and the places at which the members' threads pause.
"""
import argparse
import os
import random
import time

from harness.client import Client, attempt, wait_same
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

from soak_clients import LEASED, LOCKS, Recorder, Soak, Worker

ELECTION_TIMEOUT_S = 1
KEPT_ENTRIES = 30
FLAGS = ["--snapshot-count=%d" % KEPT_ENTRIES, "--snapshot-catchup-entries=%d" % KEPT_ENTRIES]
WORKERS = [
    ("put", "read_local", "swap"),
    ("put", "read_local", "read"),
    ("watch", "read_past"),
    ("lock",),
    ("lock", "lease"),
    ("delete_many", "compact", "hash", "look", "backup", "compact"),
]


def wait_busy(soak, threads, condition, what):
    def check():
        assert all(thread.is_alive() for thread in threads), "a client has found a fault"
        return condition()
    wait_for(check, lambda: "%s; done so far: %s" % (what, dict(soak.done)), 3 * PATIENCE_S)


def wait_all_kinds(soak, threads):
    before = soak.done.copy()
    wait_busy(soak, threads, lambda: all(soak.done[kind] > before[kind] for kinds in WORKERS for kind in kinds),
              "each kind of call succeeds")


def leave_behind(soak, threads):
    """The leader keeps its log for a follower until that has been silent for an election timeout."""
    time.sleep(2 * ELECTION_TIMEOUT_S)  # the fault itself: how long the member is away
    revision = soak.newest
    wait_busy(soak, threads, lambda: soak.newest > revision + 3 * KEPT_ENTRIES, "the others write on")


def run_round(soak, threads, member, kills, stays_away):
    """Returns whether the member has come back by a snapshot."""
    def has_snapshot():
        return bool(member.log_lines('"applied snapshot"', since=mark))

    if kills:
        member.kill()
    else:
        member.stop()
    if stays_away:
        leave_behind(soak, threads)
    mark = member.log_size()
    member.start()
    wait_busy(soak, threads, lambda: not member.alive() or has_snapshot() or member.healthy(), "it comes back")
    # So few entries are kept that a slow member could need one snapshot after the other.
    soak.calls_go.clear()
    member.wait_healthy()
    soak.calls_go.set()
    wait_all_kinds(soak, threads)
    return has_snapshot()


def settle(soak, recorders):
    """Waits until all leases have expired, and until each member's watch has told everything."""
    with Client(soak.members[0]) as client:
        for prefix in LEASED, LOCKS:
            def is_empty(prefix=prefix):
                answer, _ = attempt(client.get, prefix, end=prefix + b"\xff")
                return answer and not answer.kvs
            wait_for(is_empty, "the keys under %r expire" % prefix)
    revision = wait_same(soak.members)
    wait_busy(soak, recorders, lambda: all(recorder.next > revision for recorder in recorders), "the watches catch up")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    os.environ.setdefault("CORACLE_PAUSES", str(args.seed))
    chance = random.Random(args.seed)
    with Cluster(args.etcd, members=3, flags=FLAGS) as cluster, cluster.logs_on_failure():
        soak = Soak(cluster.members)
        recorders = [Recorder(soak, member) for member in cluster.members]
        workers = [Worker(soak, "%d.%d" % (args.seed, n), kinds) for n, kinds in enumerate(WORKERS)]
        for thread in recorders + workers:
            thread.start()
        wait_all_kinds(soak, recorders + workers)
        rounds = snapshots = 0
        while rounds < args.rounds or 3 * snapshots < args.rounds:
            assert rounds < 3 * args.rounds, "members that stay away come back without a snapshot"
            snapshots += run_round(soak, recorders + workers, chance.choice(cluster.members), kills=rounds % 2,
                                   stays_away=3 * snapshots <= rounds)
            rounds += 1
        soak.calls_end.set()
        for worker in workers:
            worker.join()
        settle(soak, recorders)
        soak.watches_end.set()
        soak.check()
        print("%d rounds, %d snapshots, %d revisions, %d answers checked: %s" % (
            rounds, snapshots, soak.model.revision(), len(soak.claims), dict(soak.done)))


if __name__ == "__main__":
    leave(main())

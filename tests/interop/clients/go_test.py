#!/usr/bin/env python3
"""etcd's own Go client, its concurrency package included, against members of ours: every call, and
sessions, locks, elections and leases kept alive while members are killed or stand still.

    go_test.py OURS [--clients N] [--seconds N] [--burst]
"""
import argparse
import random
import signal
import subprocess
import sys
import time

from harness import foreign
from harness.cluster import Cluster

CALLS = "kv,watch,lease,maintenance,cluster,session,stm"
LOAD = "sizes,fickle,busy"
UNDER_KILLS = (("locks", 0.2), ("elections", 0.1), ("keepalive", 1.5))  # and pauses between kills


def finish(process, what):
    out = process.communicate(timeout=600)[0]
    print(out, end="", flush=True)
    assert process.returncode == 0, what


def start(program, cluster, parts, clients, seconds):
    return subprocess.Popen([program, cluster.endpoints(), parts, str(clients), str(seconds)],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def ends_within(process, seconds):
    try:
        process.wait(seconds)
    except subprocess.TimeoutExpired:
        return False
    return True


def under_kills(program, cluster, part, pause_s, args, rng):
    """One member at a time is away; the leader as likely as another."""
    seconds = max(args.seconds, 20) if part == "keepalive" else args.seconds  # longer than its leases live
    process, over = start(program, cluster, part, args.clients, seconds), time.monotonic() + seconds
    kills = 0
    while not ends_within(process, pause_s) and (not kills or time.monotonic() < over):
        member = rng.choice(cluster.members)
        if pause_s > 1 and rng.random() < 0.4:
            member.signal(signal.SIGSTOP)
            ends_within(process, 2.5)  # longer than an election takes
            member.signal(signal.SIGCONT)
        else:
            member.kill()
            member.start()
        member.wait_healthy()
        kills += 1
    finish(process, part)
    assert kills, "no member was away"
    print("%s: %d members killed or stopped for a while" % (part, kills), flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("--clients", type=int, default=20)
    parser.add_argument("--seconds", type=int, default=4, help="of each part under kills")
    parser.add_argument("--burst", action="store_true", help="also thousands of large calls at once")
    args = parser.parse_args()
    program = foreign.program("go-client")
    if args.burst:
        # A request's time limit follows from the election timeout, and 100 MB at once take long on a busy machine.
        with Cluster(args.ours, members=3, flags=["--election-timeout=25000"]) as cluster:
            finish(start(program, cluster, "burst", args.clients, 0), "burst")
    with Cluster(args.ours, members=3) as cluster:
        finish(start(program, cluster, CALLS, args.clients, 0), "calls")
        finish(start(program, cluster, LOAD, args.clients, max(1, args.seconds // 5)), "load")
        rng = random.Random(1)
        for part, pause_s in UNDER_KILLS:
            under_kills(program, cluster, part, pause_s, args, rng)
    return 0


if __name__ == "__main__":
    sys.exit(main())

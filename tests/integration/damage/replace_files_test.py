#!/usr/bin/env python3
"""Each kind of file is flipped, cut and deleted on a stopped leader and a stopped follower, under writers. With
--auto-repair=all the member comes back whole and as a voter, under whichever ID, and no acknowledged write is lost.

    replace_files_test.py ETCD [SEED [KIND...]]

A KIND is the end of a file's name, such as .wal.
"""
import contextlib
import functools
import glob
import http.client
import itertools
import os
import random
import sys

from harness import rot
from harness.client import Client, attempt, wait_leader, wait_same
from harness.cluster import Cluster
from harness.load import Load
from harness.replacing import ALL, forget_last_repair, id_at, is_ready, listed, wait_ready
from harness.verdict import leave
from harness.waiting import wait_for

ETCD = sys.argv[1]
SEED = int(sys.argv[2]) if sys.argv[2:] else 1
STORE = "store/" + "[0-9a-f]" * 16
KINDS = ["wal/*.wal", STORE + "/*.seg", STORE + "/*.row", STORE + "/*.checkpoint", STORE + "/*.dead", STORE + "/origin"]
LARGE = {b"large/%02d" % i: bytes([i + 1]) * 1000000 for i in range(6)}  # so that segments are sealed


def used_bytes(path):
    with open(path, "rb") as f:
        return len(f.read().rstrip(b"\0"))


def flip(path, rng):
    rot.flip(path, rng.randrange(used_bytes(path)), rng.randrange(8))


def cut(path, rng):
    os.truncate(path, rng.randrange(used_bytes(path)))


def delete(path, rng):
    os.unlink(path)


def files_of(member, kind):
    return [path for path in sorted(glob.glob(member.dir + "/member/" + kind)) if used_bytes(path)]


def write_history(member):
    """Leaves every kind of file, also in a store that came as a snapshot. A segment that is mostly alive gets a file
    of dead bits when a later one is cleaned. Wherever segments end, one has mostly large values, so a record that
    dies goes before each."""
    client = Client(member)
    mostly_alive = [item for large in LARGE.items() for item in ((b"overwritten", b""), large)]
    for key, value in mostly_alive + [(b"filler", bytes(1000000))] * 12:
        put = wait_for(lambda key=key, value=value: attempt(client.put, key, value)[0], "a put")
    attempt(client.compact, put.header.revision, physical=True)


def stop_with_file(cluster, role, kind, rng):
    """Returns a stopped member, its ID and one of its files. Some files come and go with the cleaning."""
    for _ in range(20):
        leader = wait_leader(cluster.members)
        member = leader if role == "leader" else rng.choice([m for m in cluster.members if m is not leader])
        write_history(member)
        with contextlib.suppress(AssertionError):  # a stop ends the cleaning, which may not have written its file yet
            wait_for(lambda member=member: glob.glob(member.dir + "/member/" + kind), kind, 5)
        member_id = id_at(member, member)
        member.stop()
        if paths := files_of(member, kind):
            return member, member_id, rng.choice(paths)
        wait_ready(member.start())
    raise AssertionError("no file is " + kind)


def scrub_rounds(member):
    try:
        return member.metric("coracle_scrub_rounds_total")
    except (AssertionError, http.client.HTTPException):  # it restarts, or installs a snapshot
        return 0


def is_whole(member):
    """It votes, its scrub has been through all files, and it reads the large values right."""
    assert member.alive(), member.log_tail()
    if not is_ready(member) or scrub_rounds(member) < 2 or not is_ready(member):
        return False
    client = Client(member)
    for key, value in LARGE.items():
        got = attempt(client.get, key)[0]
        if not got:
            return False
        assert got.kvs[0].value == value
    return True


def main():
    rng = random.Random(SEED)
    kinds = [kind for kind in KINDS if kind.endswith(tuple(sys.argv[3:]) or "")]
    with Cluster(ETCD, 3, [ALL, "--scrub-interval=2s"]) as cluster, cluster.logs_on_failure():
        load = Load(cluster.members, threads=2, pause_s=0.05).start()
        for kind, damage, role in itertools.product(kinds, (flip, cut, delete), ("leader", "follower")):
            member, old_id, path = stop_with_file(cluster, role, kind, rng)
            damage(path, rng)
            forget_last_repair(member)
            member.start()
            wait_for(functools.partial(is_whole, member), "%s is whole after %s" % (path, damage.__name__), 120)
            members = listed(member)
            assert len(members) == 3 and not any(is_learner for _, is_learner in members.values()), members
            print(role, damage.__name__, os.path.basename(path),
                  "same ID" if members[member.peer_url][0] == old_id else "new ID", flush=True)
            load.wait_more(5)
        load.finish(cluster.members[0])
        wait_same(cluster.members)


main()
leave(0)

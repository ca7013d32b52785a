#!/usr/bin/env python3
"""Logs cross the border between etcd and us in both directions.

Our logs are read, and written on, by etcd's own code (a small Go program). We read the logs of Debian's etcd.

    wal_test.py WAL_TOOL
"""
import os
import random
import subprocess
import sys
import tempfile

from harness import foreign
from harness.client import Client
from harness.cluster import Cluster
from harness.verdict import leave

TOOL = sys.argv[1]


def fail(text):
    raise AssertionError(text)


def run(*command, timeout_s=60):
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout_s)
    if done.returncode:
        fail("%s: %s" % (" ".join(command), done.stderr.strip()))
    return done.stdout.splitlines()


def split(lines):
    kinds = {"metadata": [], "state": [], "snapshot": [], "entry": []}
    for line in lines:
        kinds[line.split()[0]].append(line)
    return kinds


def assert_equal(what, ours, theirs, start=0):
    ours, theirs = split(ours), split(theirs)
    entries = [e for e in ours["entry"] if int(e.split()[1]) > start]
    for kind, mine in (("metadata", ours["metadata"]), ("state", ours["state"]), ("entry", entries)):
        if mine != theirs[kind]:
            for a, b in zip(mine, theirs[kind]):
                if a != b:
                    fail("%s: %s: ours %r, etcd's %r" % (what, kind, a[:200], b[:200]))
            fail("%s: %d of %s, etcd has %d" % (what, len(mine), kind, len(theirs[kind])))
    if ours["snapshot"] != theirs["snapshot"][-1:]:
        fail("%s: newest snapshot: ours %r, etcd's %r" % (what, ours["snapshot"], theirs["snapshot"]))
    if not entries:
        fail("%s: no entries" % what)
    print("%s: %d entries equal" % (what, len(entries)))


def etcd_reads_ours(reader, root):
    wal = os.path.join(root, "ours")
    run(TOOL, "write", wal)
    assert_equal("our log read by etcd", run(TOOL, "dump", wal), run(reader, "read", wal, "0", "0"))
    theirs = run(reader, "append", wal, "0", "0")
    assert_equal("our log continued by etcd", run(TOOL, "dump", wal), theirs)
    if "by etcd".encode().hex() not in theirs[-1]:
        fail("etcd's entry is not the last one")

    wal = os.path.join(root, "released")
    run(TOOL, "write-released", wal)
    ours = run(TOOL, "dump", wal)
    _, index, term = split(ours)["snapshot"][0].split()
    if os.path.exists(os.path.join(wal, "%016x-%016x.wal" % (0, 0))):
        fail("nothing was released")
    assert_equal("our released log read by etcd", ours, run(reader, "read", wal, index, term),
                 int(index))


def we_read_debians(reader):
    cluster, chance = Cluster(foreign.etcd("3.4"), flags=["--snapshot-count=100"]).start(), random.Random(1)
    member, = cluster.members
    with Client(member) as client:
        for i in range(300):
            client.put(b"key%d" % i, chance.randbytes(1 + i * 7 % 900))
    member.kill()
    wal = os.path.join(member.dir, "member", "wal")
    ours = run(TOOL, "dump", wal)
    entries = split(ours)["entry"]
    if len(entries) < 300 or not any("key299".encode().hex() in e for e in entries):
        fail("entries of Debian's etcd are missing")
    print("Debian's log: %d entries read" % len(entries))
    assert_equal("Debian's log read by both", ours, run(reader, "read", wal, "0", "0"))


def main():
    reader = foreign.program("walread-3.7")
    with tempfile.TemporaryDirectory(prefix="coracle-wal-") as root:
        etcd_reads_ours(reader, root)
    we_read_debians(reader)


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""A running cluster of etcd becomes one of ours, one member at a time, and goes back the same way.

    rolling_test.py ETCD KIND

Each step takes one member out, adds one of the other kind with an empty directory, which the rest
bring up to date with a snapshot, and then checks: equal hashes, all keys, a linearizable read
through each, writes through each. Ours run with --cluster-version-max, so that members of the old
version can come back.
"""
import argparse

from harness import raw
from harness.client import rpc
from harness.cluster import Cluster
from harness.membership import add, new_member, remove
from harness.verdict import leave
from harness.waiting import wait_for

from mixed import Mixed, binary_of, through_each

KEYS = 300  # before each step
# So that whoever joins cannot be brought up to date by entries.
SNAPSHOT_WORDS = ("applied snapshot", "received and saved database snapshot")
SNAPSHOTS = ["--snapshot-count=200", "--experimental-snapshot-catchup-entries=50"]


def flags_of(kind, version):
    if kind == "ours":
        return ["--snapshot-count=200", "--snapshot-catchup-entries=50",
                "--cluster-version-max=" + version]
    if kind == "3.7":
        return ["--snapshot-count=200", "--snapshot-catchup-entries=50"]
    if kind in ("3.3", "3.4"):
        return ["--snapshot-count=200"]
    return list(SNAPSHOTS)


def fill(mixed, what):
    for n in range(KEYS):
        mixed.must(n % len(mixed.members), raw.PUT,
                   rpc.PutRequest(key=b"%s/%d" % (what, n), value=b"v" * 200), rpc.PutResponse)


def replace(cluster, kinds, binary, kind, version, step):
    """The oldest member goes and a new one comes. Returns a Mixed of those that are there then."""
    old, asked = cluster.members[:2]
    remove(cluster, asked, old.may_exit(0))
    old.kill()
    joiner = new_member(cluster, "j%d" % step, binary)
    joiner.flags = flags_of(kind, version)
    add(cluster, asked, joiner)
    joiner.start().wait_healthy()
    kinds[:] = kinds[1:] + [kind]
    mixed = Mixed(cluster, kinds)
    wait_for(mixed.applied, "%s has what the others have" % joiner.name)
    if version not in ("3.3", "3.4"):  # that keeps the newest 5,000 entries, whatever its flags say
        wait_for(lambda: any(map(joiner.log_lines, SNAPSHOT_WORDS)), joiner.log_tail)
    return mixed


def check(mixed, what):
    through_each(mixed, what)
    mixed.check_hashes(what)
    wait_for(lambda: mixed.applied() and not mixed.check_members(), "names everywhere")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("kind")
    args = parser.parse_args()
    version = args.kind
    theirs = binary_of(args.kind, args.ours)
    kinds = [args.kind] * 3
    binaries = {args.kind: theirs, "ours": args.ours}
    with Cluster([theirs] * 3, flags=flags_of(args.kind, version)) as cluster:
        cluster.flags = []
        mixed = Mixed(cluster, kinds)
        wait_for(lambda: (mixed.versions() or "").startswith(version + "."), "cluster version", 60)
        step = 0
        for kind in ("ours", args.kind):
            for _ in range(3):
                fill(mixed, b"step/%d" % step)
                mixed = replace(cluster, kinds, binaries[kind], kind, version, step)
                what = "step %d: %s" % (step, ",".join(kinds))
                check(mixed, what)
                assert wait_for(mixed.versions, "one cluster version").startswith(version + ".")
                print(what, mixed.counts, flush=True)
                step += 1
    return 0


if __name__ == "__main__":
    leave(main())

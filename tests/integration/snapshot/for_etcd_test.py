#!/usr/bin/env python3
"""A restore for etcd takes the keys straight from the snapshot. Its files must equal, byte for byte, those of a plain
restore and an export, which go through a whole store. Both must refuse the same damaged snapshots.

    for_etcd_test.py ETCD ETCDCTL ETCDUTL [--rounds N] [--seed N]

Each round restores the snapshot of the round before, so that earlier bumps occur.
"""
import argparse
import pathlib
import random
import re
import shutil
import tempfile

from harness import v2
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.programs import run
from harness.snapshots import Tools
from harness.verdict import leave

SAME_HASH = [b"8yn0iYCKYHlIj4-BwPqk", b"GReLUrM4wMqfg9yzV3KQ"]  # by FNV-1a
KEYS = [*SAME_HASH, *(b"/k%d" % i * (1 + i % 5) for i in range(12))]


def change(rng, member, client, leases):
    key, kind = rng.choice(KEYS), rng.randrange(20)
    if kind < 4:
        client.delete(key, end=rng.choice((b"", key + b"\xff")))
    elif kind < 7:
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=b"t")) if rng.randrange(3) else
                     rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key)) for key in rng.sample(KEYS, 5)))
    elif kind < 9:
        v2.call(member.client, rng.choice(("PUT", "PUT", "DELETE")), "/d/n%d" % rng.randrange(4), value="v2")
    else:
        client.put(key, rng.randbytes(rng.choice((0, 30, 30, 900, 9000))), lease=rng.choice(leases))


def live(tools, rng, before, path):
    """Saves a random history, which may follow the snapshot `before`. Returns its first and last revision."""
    cluster = Cluster(tools.etcd, flags=["--enable-v2"], token="restored")
    member = cluster.members[0]
    if before:
        tools.restore(before, member.dir, member.name, cluster.initial_cluster(), member.peer_url, "--bump-revision=7")
    with cluster, Client(member) as client:
        leases = [0, 0, client.grant(1000)]
        first = client.put(b"first").header.revision
        for _ in range(rng.randrange(40, 150)):
            change(rng, member, client, leases)
        if rng.randrange(3) or not before:
            client.compact(first)
        tools.save(member, path)
        return first, client.status().header.revision


def schedule_compaction(data, revision):
    """As if etcd had been saved before its compaction had removed anything."""
    changed, count = re.subn(rb"(?s)(?<=scheduledCompactRev).{8}", lambda _: revision.to_bytes(8, "big"), data)
    assert count == 1
    return changed


def damage(rng, data):
    """One bit of a change: of its revision, or of its first fields."""
    at = rng.choice([found.start() for found in re.finditer(rb"(?s)\0{4}.{4}_\0{7}.", data)]) + rng.randrange(30)
    return data[:at] + bytes([data[at] ^ 1 << rng.randrange(8)]) + data[at + 1:]


def files_for_etcd(member):
    """What the directory holds, without the log, whose ID is random."""
    if not member.exists():
        return None
    assert sorted(path.name for path in member.iterdir()) == ["snap", "wal"]
    return {path.name: path.read_bytes() for path in (member / "snap").iterdir()}


def compare(tools, rng, data, folder):
    """Returns whether the snapshot was accepted."""
    snapshot, direct, exported = (folder / name for name in ("changed.db", "direct", "exported"))
    snapshot.write_bytes(data)
    restore = [tools.utl, "snapshot", "restore", snapshot, "--skip-hash-check",
               "--bump-revision=%d" % rng.choice((0, 0, 1, 1000))]
    target = rng.choice(([], ["--target-version=3.5"]))
    first = run(*restore, "--data-dir", direct, "--for-etcd", *target, status=None)
    second = run(*restore, "--data-dir", exported, status=first.returncode)
    if first.returncode == 0:
        run(tools.utl, "export", "--data-dir", exported, "--remove-store", *target)
        assert [path.name for path in direct.iterdir()] == ["member"]
    else:
        assert first.stderr.splitlines()[-1] == second.stderr.splitlines()[-1] and not direct.exists(), first
    assert files_for_etcd(direct / "member") == files_for_etcd(exported / "member"), first
    for path in direct, exported:
        shutil.rmtree(path, ignore_errors=True)
    return first.returncode == 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", nargs=3)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    tools, rng = Tools(*options.programs), random.Random(options.seed)
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as name:
        folder, before, verdicts = pathlib.Path(name), None, set()
        for number in range(options.rounds):
            path = folder / ("%d.db" % number)
            first, last = live(tools, rng, before, path)
            data, before = path.read_bytes(), path
            assert compare(tools, rng, data, folder)
            for revision in (last, *(rng.randint(first, last) for _ in range(5))):
                assert compare(tools, rng, schedule_compaction(data, revision), folder)
            verdicts |= {compare(tools, rng, damage(rng, data), folder) for _ in range(6)}
        assert False in verdicts, "no damage was refused"


if __name__ == "__main__":
    leave(main())

"""What a release has left after a forced start opens whole: the survivor, and the members that it has forced out.

    kept_forcings_test.py ETCD                  opens the sets of tests/data/forced-1
    kept_forcings_test.py ETCD --make FILE      writes a new set, with that release's server
"""
import argparse
import json
import os
from pathlib import Path

from harness import kept, membership
from harness.client import Client, error_of, wait_leader, wait_same
from harness.origins import Stopped, shown, wait_one_history, write
from harness.programs import run
from harness.verdict import leave

JUMP = 200_000_000
LOST_WRITES = 5
KEEPS_HISTORY = {"clock": False, "gap": True}


def make(etcd, file):
    with kept.use_sockets(Stopped(etcd, 3)) as cluster, cluster.logs_on_failure():
        survivor, *lost = cluster.start().members
        wait_one_history(cluster.members)
        shared = write(survivor, 3)
        survivor.kill()
        write(wait_leader(lost), LOST_WRITES)
        wait_same(lost)
        cluster.halt()
        survivor.flags = ["--force-new-cluster"]
        revision = write(survivor.start(), 1)
        for member in lost:
            member.start().wait_exit(0, 1)
        survivor.kill()
        Path(cluster.dir, "revisions.json").write_text(json.dumps([shared, revision]))
        run("tar", "--sparse", "--owner=0", "--group=0", "-C", cluster.dir, "-cJf", file, "revisions.json",
            *(os.path.basename(member.dir) for member in cluster.members))


def check_store(member, shared, revision, keeps_history):
    assert shown(member) == (revision, b"v")
    with Client(member) as client:
        assert client.get(b"key").kvs[0].version == 4
        assert client.get(b"key", revision=revision - 1).kvs[0].mod_revision == shared
        assert "compacted" in str(error_of(client.get, b"key", revision=shared + LOST_WRITES))
        assert (error_of(client.get, b"key", revision=shared - 1) is None) == keeps_history


def check(etcd, name):
    with kept.use_sockets(Stopped(etcd, 3)) as cluster, cluster.logs_on_failure():
        kept.unpack("forced-1/" + name, cluster.dir)
        shared, revision = json.loads(Path(cluster.dir, "revisions.json").read_text())
        survivor, *lost = cluster.members
        for member in lost:
            member.start().wait_exit(1)
            assert member.log_lines('"fatal"', '"problem":"forced-out"'), member.log_tail()
            Path(member.dir, "member/forced-out").unlink()
        assert write(wait_leader([member.start() for member in lost]), 1) == shared + LOST_WRITES + 1
        cluster.halt()

        cluster.members[:] = [survivor]
        survivor.start().wait_healthy()
        check_store(survivor, shared, revision, KEEPS_HISTORY[name])
        joined = membership.add_learner(cluster, "new", etcd).start()
        membership.wait_voter(joined)
        assert wait_same(cluster.members) == revision
        check_store(joined, shared, revision, KEEPS_HISTORY[name])
        cluster.halt()
        joined.flags = ["--force-new-cluster"]
        assert write(joined.start(), 1) == revision + JUMP + 1


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd", type=os.path.abspath)
    parser.add_argument("--make", type=os.path.abspath)
    args = parser.parse_args()
    if args.make:
        make(args.etcd, args.make)
        return
    for name in KEEPS_HISTORY:
        print(name, flush=True)
        check(args.etcd, name)


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""Reads, watches and compactions work at any revision that a restore accepts.

    high_revisions_test.py ETCD ETCDCTL ETCDUTL
"""
import contextlib
import os
import sys

from harness.client import Client
from harness.cluster import Cluster
from harness.snapshots import Restored, Tools
from harness.verdict import leave
from harness.watching import Stream

PUTS = 100  # enough for a segment to search its rows by interpolation


def works(member, bump):
    with Client(member) as client:
        revisions = [client.put(b"k", b"%d" % i).header.revision for i in range(PUTS)]
    assert revisions == list(range(bump + 3, bump + 3 + PUTS))
    member.stop()
    member.start().wait_healthy()
    last = revisions[-1]
    with Client(member) as client, contextlib.closing(Stream(client)) as stream:
        assert [client.get(b"k", revision=r).kvs[0].value for r in revisions] == [b"%d" % i for i in range(PUTS)]
        client.compact(revisions[10], physical=True)
        ids = {start or last + 1: stream.create(b"k", start=start).watch_id for start in (0, revisions[20], last + 2)}
        for _ in range(3):
            client.put(b"k")
        for first, watch_id in ids.items():
            assert [e.revision for e in stream.wait_events(watch_id, last + 4 - first)] == list(range(first, last + 4))


def main():
    tools = Tools(*sys.argv[1:])
    with Cluster(tools.etcd) as origin:
        Client(origin.members[0]).put(b"k")
        snapshot = tools.save(origin.members[0], origin.dir + "/snapshot")
        for bump in 2**52 - PUTS // 2, 2**63 - 2**40 - 3:
            with Restored(tools, snapshot, more=["--bump-revision=%d" % bump, "--mark-compacted"]) as cluster:
                works(cluster.members[0], bump)
        _, text = tools(tools.utl, "snapshot", "restore", snapshot, "--data-dir", origin.dir + "/refused",
                        "--bump-revision=%d" % (2**63 - 2**40 - 2), "--mark-compacted", fails=True)
        assert "the revision must stay below 2^63 - 2^40" in text, text
        assert not os.path.exists(origin.dir + "/refused/member")


if __name__ == "__main__":
    leave(main())

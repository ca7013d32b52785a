#!/usr/bin/env python3
"""The revision, raft's index and term, and the store's count of changes all cross a power of two, under writes,
watches, compactions, kills and a continuous backup. The IDs of leases and watches lie around it too.

    counters_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP BITS...

Other tests have the highest revisions (kv/high_revisions_test.py), the end of HTTP/2's stream IDs
(clients/used_up_test.py), and that of request IDs, from which leases get theirs (unit/store/state/ids_test.c).
"""
import contextlib
import random
import sys

from harness.archives import ALL, Archive, History, keys_of
from harness.client import Client, wait_leader, wait_same
from harness.cluster import Cluster
from harness.snapshots import Restored, Tools
from harness.verdict import leave
from harness.waiting import wait_for
from harness.watching import Stream

from old_directory import age

TOOLS, BACKUP = Tools(*sys.argv[1:4]), sys.argv[4]
ROUNDS, REVISIONS = 4, 30


def watched_writes(history, member, watch_ids):
    first = history.revision + 1
    with Client(member) as client, contextlib.closing(Stream(client)) as stream:
        for watch_id in watch_ids:
            assert stream.create(b"\0", b"\0", start=first, watch_id=watch_id).watch_id == watch_id
        last = history.write(REVISIONS)
        for watch_id in watch_ids:
            wait_for(lambda: {event.revision for event in stream.wait_events(watch_id, 1)} == set(range(first, last + 1)),
                     "the watch has each revision")


def cross(snapshot, edge):
    middle = ROUNDS * REVISIONS // 2
    cluster = Restored(TOOLS, snapshot, 3, [f"--bump-revision={edge - middle}", "--mark-compacted"])
    cluster.flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5"]
    for member in cluster.members:
        age(member.dir, seq=edge - middle, index=edge - middle, term=edge - 3)
    ids = [edge - 1, edge, 2**63 - 1]
    with cluster, cluster.logs_on_failure():
        archive, client = Archive(BACKUP), Client(cluster.members[0])
        archiver = archive.follow(cluster.endpoints())
        status = client.status()
        assert all(edge - middle <= number < edge for number in (status.raftTerm, status.raftIndex, status.header.revision))
        history = History(cluster.members, random.Random(edge), {status.header.revision - 1: None})
        for lease in ids:
            client.put(b"leased %d" % lease, lease=client.grant(600, lease))
        for _ in range(ROUNDS):
            history.record()
            compacted = history.revision
            archiver.wait_revision(compacted)
            history.compact(compacted)
            leader = wait_leader(cluster.members)
            leader.kill()
            watched_writes(history, wait_leader(cluster.members), ids)
            leader.start().wait_healthy()
            wait_same(cluster.members)
            for member in cluster.members:
                with Client(member) as reader:
                    for revision in range(compacted, history.revision + 1):
                        assert keys_of(reader.get(revision=revision, **ALL)) == history.ranges[revision], revision
        assert any(member.log_lines("applied snapshot") for member in cluster.members)
        status = Client(leader).status()
        assert min(status.raftTerm, status.raftIndex, status.header.revision) > edge, status
        archiver.wait_revision(history.revision)
        archiver.stop()
        TOOLS(TOOLS.ctl, "--endpoints", cluster.endpoints(), "defrag")
        for revision in edge, history.revision:
            archive.snapshot(f"--rev={revision}")
            with Restored(TOOLS, archive.output) as restored, Client(restored.members[0]) as reader:
                assert keys_of(reader.get(**ALL)) == history.ranges[revision], revision


def main():
    with Cluster(TOOLS.etcd) as origin:
        Client(origin.members[0]).put(b"old")
        snapshot = TOOLS.save(origin.members[0], origin.dir + "/snapshot")
        for bits in sys.argv[5:]:
            cross(snapshot, 2**int(bits))
            print("ok 2 ^", bits, flush=True)


if __name__ == "__main__":
    leave(main())

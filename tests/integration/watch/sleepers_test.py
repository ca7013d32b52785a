#!/usr/bin/env python3
"""Events reach watchers on other threads than the writer's, while those threads sleep through unwatched keys.

    sleepers_test.py ETCD [THREADS]

A thread that has missed its wake-up runs at its next timer, half a second later or more. So each round waits for the
one before it, and the rounds of a case together would then outlast the patience that they share.
"""
import queue
import sys
import time

from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.contend import Contend
from harness.verdict import leave
from harness.waiting import PATIENCE_S

ROUNDS = 150
LONG = b"/long/" + b"x" * 70


class Watch:
    """A stream that the caller reads, without polling."""

    def __init__(self, client, **wanted):
        self.requests = queue.Queue()
        self.requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(**wanted)))
        self.responses = client.watch.Watch(iter(self.requests.get, None), timeout=PATIENCE_S)
        assert next(self.responses).created

    def expect(self, key, revision):
        assert [(event.kv.key, event.kv.mod_revision) for event in next(self.responses).events] == [(key, revision)]

    def close(self):
        self.requests.put(None)
        self.responses.cancel()


def kinds_of_ranges(member, writer):
    """Each watcher has a connection, and so a thread, of its own."""
    kinds = [(b"/one", b"", b"/one"), (b"/pods/", b"/pods0", b"/pods/a"), (LONG + b"a", LONG + b"k", LONG + b"f")]
    watches = [(Watch(Client(member), key=first, range_end=end), key) for first, end, key in kinds]
    for i in range(ROUNDS):
        watch, key = watches[i % len(watches)]
        writer.put(b"/unwatched")
        watch.expect(key, (writer.delete if i % 2 and i > 6 else writer.put)(key).header.revision)
    for watch, _ in watches:
        watch.close()


def new_watchers_and_leases(member, writer):
    """A watcher begins at a future revision while the thread's hub is behind, and its event comes from a lease."""
    client, end = Client(member), time.monotonic() + PATIENCE_S
    other = Watch(client, key=b"/never")
    for i in range(ROUNDS // 3):
        key, lease = b"/leased/%d" % i, writer.grant(600)
        revision = writer.put(key, lease=lease).header.revision
        watch = Watch(client, key=key, start_revision=revision + 2)
        writer.put(b"/unwatched")
        writer.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=end - time.monotonic())
        watch.expect(key, revision + 2)
        watch.close()
    other.close()


def observers(member, writer):
    leader, observer = Contend(member.client), Contend(member.client)
    held = leader.call("Campaign", name=b"/election", lease=writer.grant(600))[0].leader
    values, end = observer.observe(b"/election"), time.monotonic() + PATIENCE_S
    next(values)
    for i in range(ROUNDS // 3):
        writer.put(b"/unwatched")
        assert leader.call("Proclaim", end - time.monotonic(), leader=held, value=b"%d" % i)[0]
        assert next(values).kv.value == b"%d" % i
    values.cancel()


def compactions(member, writer):
    """A physical compaction waits for the pin of a hub that has had no reason to move."""
    watch, end = Watch(Client(member), key=b"/quiet"), time.monotonic() + PATIENCE_S
    for _ in range(5):
        for _ in range(3):
            revision = writer.put(b"/unwatched", prev_kv=True).header.revision
        writer.compact(revision, physical=True, timeout=end - time.monotonic())
    watch.expect(b"/quiet", writer.put(b"/quiet").header.revision)
    watch.close()


def main(etcd, threads="4"):
    with Cluster(etcd, flags=["--client-threads=" + threads]) as cluster, Client(cluster.members[0]) as writer:
        writer.put(b"/unwatched")
        for case in kinds_of_ranges, new_watchers_and_leases, observers, compactions:
            case(cluster.members[0], writer)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

#!/usr/bin/env python3
"""Our clients outlast the stream IDs of their connections. Here a connection has IDs for 20 calls.

    used_up_test.py ETCD LIBRARY_SHELL LATE_STREAMS [CASE...]
"""
import os
import signal
import sys

from harness.client import Client, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.programs import Live, preloading
from harness.proxies import Proxy, put
from harness.raw import Side
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import Stream

from library import Library

ETCD, SHELL, LATE_STREAMS = map(os.path.abspath, sys.argv[1:4])
AGED = preloading(LATE_STREAMS) | {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
WATCHERS = "etcd_debugging_mvcc_watcher_total"
PUTS = 100


def version_of(client, key):
    return sum(kv.version for kv in client.get(key).kvs)


def library():
    """Each write happens once. A quiet watch goes on, although it could not begin anew."""
    with (Cluster(ETCD) as cluster, Client(cluster.members[0]) as other,
          Library(SHELL, cluster.endpoints(), environment=AGED) as client):
        def descriptors():
            return len(os.listdir("/proc/%d/fd" % client.process.pid))
        client.must("watch", "quiet")
        before = descriptors()
        other.put(b"other")
        other.compact(other.put(b"other").header.revision)
        for _ in range(PUTS):
            client.must("put", "k")
        assert version_of(other, b"k") == PUTS
        client.must("put", "quiet")
        assert client.must("changes", 0, 1) == "1"
        wait_for(lambda: descriptors() == before + 1, "only the watch's connection and the newest are open")


def mirror():
    with (Cluster(ETCD) as source, Cluster(ETCD) as target, Client(source.members[0]) as writer,
          Client(target.members[0]) as reader):
        writer.put(b"k")
        process = Live(ETCD + "ctl", source.endpoints(), ["make-mirror", target.endpoints()], AGED)
        try:
            wait_for(lambda: version_of(reader, b"k"), "the mirror has begun")
            for _ in range(PUTS):
                writer.put(b"k")
            wait_for(lambda: version_of(reader, b"k") == PUTS + 1, "each change is copied")
        finally:
            process.end(signal.SIGTERM)


def watches_still_leave_a_hung_member():
    """Their connections can send no probe, and the clients make no further calls."""
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster, Library(SHELL, cluster.endpoints(), environment=AGED) as client:
        leader = wait_leader(cluster.members)
        victim = next(member for member in cluster.members if member is not leader)
        proxy = Proxy(cluster, "--dial-keepalive-time=0")
        proxy.environment = AGED
        with proxy:
            watches, side = [], Side(proxy.client)
            wait_for(lambda: watches.append(client.must("watch", "w")) or victim.metric(WATCHERS), "a watch is there")
            stream, ids, before = Stream(side), [], victim.metric(WATCHERS)
            wait_for(lambda: ids.append(stream.create(b"w", b"x%d" % len(ids)).watch_id) or
                     victim.metric(WATCHERS) > before, "a watch of the proxy is there")
            for _ in range(PUTS):
                client.must("put", "k")
                put(side, b"k")
            victim.signal(signal.SIGSTOP)
            revision = put(Side(leader.client), b"w")
            assert all(client.must("changes", n, 1) == "1" for n in range(len(watches)))
            assert all([event.revision for event in stream.wait_events(n, 1)] == [revision] for n in ids)
            stream.close()


if __name__ == "__main__":
    leave(run_cases([library, mirror, watches_still_leave_a_hung_member], only=sys.argv[4:]))

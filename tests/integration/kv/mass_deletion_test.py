#!/usr/bin/env python3
"""Thousands of keys deleted in one request, on Debian's etcd and on ours: answers, pages of the
revision before, leases, events and hashes are equal, also after a kill right behind the deletion.

    mass_deletion_test.py OURS
"""
import sys

from harness.client import channel_to, rpc
from harness.cluster import Cluster, debian_etcd
from harness.verdict import leave

KEYS = 10000  # each half is above the threshold of a mass deletion
LEASE = 7
CALL = {"timeout": 60, "wait_for_ready": True}


def key(number):
    return b"k/%05d" % number


def put(number, lease=0):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key(number), value=b"v", lease=lease))


def look(channel, loaded):
    """Yields (what, value) for everything that a client can see of the deletions."""
    kv = rpc.KVStub(channel)
    now = kv.Range(rpc.RangeRequest(key=b"k/", range_end=b"k0", limit=50), **CALL)
    yield "keys", (now.header.revision, now.count, list(now.kvs))
    for first in range(0, KEYS, 900):  # only some pages, as one member of several sees a list
        page = kv.Range(rpc.RangeRequest(key=key(first), range_end=b"k0", limit=30, revision=loaded), **CALL)
        yield "page", (page.count, page.more, list(page.kvs))
    yield "hash", rpc.MaintenanceStub(channel).HashKV(rpc.HashKVRequest(), **CALL).hash
    lease = rpc.LeaseStub(channel).LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=LEASE, keys=True), **CALL)
    yield "keys of the lease", sorted(lease.keys)
    create = rpc.WatchCreateRequest(key=key(4800), range_end=key(5200), start_revision=loaded + 1, prev_kv=True)
    stream = rpc.WatchStub(channel).Watch(iter([rpc.WatchRequest(create_request=create)]), **CALL)
    events = []
    while not events or events[-1].kv.mod_revision < now.header.revision:
        events += next(stream).events
    stream.cancel()
    yield "events", events


def history(member):
    with channel_to(member.client) as channel:
        kv = rpc.KVStub(channel)
        rpc.LeaseStub(channel).LeaseGrant(rpc.LeaseGrantRequest(ID=LEASE, TTL=3600), **CALL)
        for first in range(0, KEYS, 125):
            puts = [put(n, LEASE * (n % 3 == 0)) for n in range(first, first + 125)]
            loaded = kv.Txn(rpc.TxnRequest(success=puts), **CALL).header.revision
        half = rpc.DeleteRangeRequest(key=key(10), range_end=key(KEYS // 2), prev_kv=True)
        ops = [put(1), rpc.RequestOp(request_delete_range=half), put(2),
               rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k/", range_end=b"k0", limit=20))]
        yield "transaction", list(kv.Txn(rpc.TxnRequest(success=ops), **CALL).responses)
        kv.Txn(rpc.TxnRequest(success=[put(4900), put(4901, LEASE)]), **CALL)
        yield from look(channel, loaded)
        yield "deleted", kv.DeleteRange(rpc.DeleteRangeRequest(key=key(5), range_end=b"\0"), **CALL).deleted
        kv.Txn(rpc.TxnRequest(success=[put(5100)]), **CALL)
    member.kill()
    member.start().wait_healthy()
    with channel_to(member.client) as channel:
        yield from look(channel, loaded)


def run(binary):
    with Cluster(binary, 1, ["--heartbeat-interval=20", "--election-timeout=200"]) as cluster:
        return list(history(cluster.members[0]))


def main():
    for (what, theirs), (_, ours) in zip(run(debian_etcd()), run(sys.argv[1]), strict=True):
        assert ours == theirs, "%s: ours %.500s, etcd's %.500s" % (what, ours, theirs)


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""A store that just fits in memory is preloaded whole, and all readers of many values read it in large pieces.

    read_ahead_test.py ETCD DISK_FAULT
"""
import contextlib
import re
import sys
from pathlib import Path

from harness.client import Client, b64, post, rpc
from harness.cluster import Cluster
from harness.faults import Fault
from harness.memory import disk_read_bytes, evict, start_cold, threads, wait_stored
from harness.verdict import leave, skip
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream

KEYS, VALUE, GAP_BYTES = 100, bytes(5000), 250000
STORE_BYTES = KEYS * (len(VALUE) + GAP_BYTES)
SPAN = {"key": b"k/", "range_end": b"k0"}


def listed(client):
    assert len(client.kv.Range(rpc.RangeRequest(**SPAN), timeout=PATIENCE_S).kvs) == KEYS


def streamed(client, **options):
    call = client.channel.unary_stream("/etcdserverpb.KV/RangeStream")
    chunks = call(rpc.RangeRequest(**SPAN, **options).SerializeToString(), timeout=PATIENCE_S)
    assert sum(len(rpc.ResponseOp.FromString(chunk).response_range.kvs) for chunk in chunks) == KEYS


def streamed_in_order(client):
    streamed(client, sort_target=rpc.RangeRequest.MOD)


def sorted_by_value(client):
    streamed(client, sort_target=rpc.RangeRequest.VALUE)


def as_json(client):
    assert len(post(client.member, "kv/range", {"key": b64("k/"), "range_end": b64("k0")})["kvs"]) == KEYS


def compared(client):
    assert client.txn(compare=[rpc.Compare(target=rpc.Compare.VALUE, value=VALUE, **SPAN)]).succeeded


def watched(client):
    first, *_ = (client.delete(b"k/%03d" % i).header.revision for i in range(KEYS))
    with contextlib.closing(Stream(client)) as stream:
        events = stream.wait_events(stream.create(**SPAN, start=first, prev_kv=True).watch_id, KEYS)
    assert [event.prev_kv[4] for event in events] == [VALUE] * KEYS


def preloaded_bytes(member):
    store = next(task for task, name in threads(member) if name == "store")
    return int((store / "io").read_text().split("read_bytes:")[1].split()[0])


def check_mapped(member):
    """Hosts that reclaim idle memory take unmapped pages first."""
    def mapped_bytes():
        maps = Path("/proc/%d/smaps" % member.process.pid).read_text()
        return sum(int(kib) << 10 for kib in re.findall(r"/member/store/.*\n(?:.*\n)*?Rss: +(\d+)", maps))

    wait_for(lambda: mapped_bytes() > 0.75 * STORE_BYTES, lambda: f"more than {mapped_bytes()} bytes are mapped")


def share_read_by(read, member):
    member.stop()
    start_cold(member)
    before = disk_read_bytes(member)
    if not before:
        skip("this filesystem keeps all files in memory")
    with Client(member) as client:
        read(client)
    return (disk_read_bytes(member) - before) / STORE_BYTES


def main(etcd, library):
    with Cluster(etcd, flags=["--scrub-interval=0"]) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        with Client(member) as client:
            for i in range(KEYS):
                client.put(b"k/%03d" % (i * 37 % KEYS), VALUE)
                client.put(b"gap/%d" % i, bytes(GAP_BYTES))
            wait_stored(client)
        # A start reads and keeps what follows the last checkpoint.
        wait_for(lambda: share_read_by(listed, member) > 0.9, "a start leaves the values on the disk")
        Fault(member, library).set_available_memory(STORE_BYTES * 5 // 4)
        for read in listed, streamed, streamed_in_order, sorted_by_value, as_json, compared, watched:
            share = share_read_by(read, member)
            print(read.__name__, "read %.2f of the store" % share, flush=True)
            assert share > 0.7
        member.stop()
        del member.environment["CORACLE_TEST_NO_PRELOAD"]
        evict(member)
        member.start().wait_healthy()
        wait_for(lambda: preloaded_bytes(member) > 0.75 * STORE_BYTES, lambda: f"more than {preloaded_bytes(member)} are preloaded")
        check_mapped(member)


leave(main(*sys.argv[1:]))

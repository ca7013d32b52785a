#!/usr/bin/env python3
"""Crowds of readers in a container of 128 MiB: those who do not read cost little and get their answers whole later, and
those who only watch leave room for further streams.

    container_test.py OURS [--any-memory]

--any-memory is for a sanitized member, which keeps what was freed.
"""
import collections
import contextlib
import random
import resource
import struct
import sys

from harness import http2 as hb
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.verdict import leave, run_cases, skip
from harness.waiting import PATIENCE_S, wait_for

ETCD, CHECKS_MEMORY = sys.argv[1], "--any-memory" not in sys.argv
LIMIT_KIB = 128 << 10
CONNECTIONS, CALLS = 100, 100
ONE = rpc.RangeRequest(key=b"one")
READS = [("Range", ONE),
         ("Range", rpc.RangeRequest(key=b"list/", range_end=b"list0")),
         ("Range", rpc.RangeRequest(key=b"list/", range_end=b"list0", keys_only=True)),
         ("Txn", rpc.TxnRequest(success=[rpc.RequestOp(request_range=ONE)]))]


@contextlib.contextmanager
def contained(*flags):
    cluster = Cluster(ETCD, flags=list(flags))
    member, = cluster.members
    member.wrapper = made_up_host(cluster.dir, {"memory.max": LIMIT_KIB << 10})
    with cluster, cluster.logs_on_failure(), contextlib.ExitStack() as stack:
        yield member, stack
        stack.close()
        wait_for(lambda: member.metric('coracle_client_memory_bytes{use="responses"}') < 64 << 10, "the responses are uncounted")


def ask(member, stack, count):
    s = stack.enter_context(hb.connect(member.client))
    s.settimeout(PATIENCE_S)
    reads = (READS[n % len(READS)] for n in range(count))
    s.sendall(hb.opening() + b"".join(hb.grpc_call("/etcdserverpb.KV/" + name, message.SerializeToString(), 2 * n + 1)
                                      for n, (name, message) in enumerate(reads)))
    return s


def answers(s, count):
    s.sendall(hb.frame(hb.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
    frames, got = hb.Frames(s), collections.defaultdict(bytes)
    while count:
        kind, flags, stream, payload = frames.next()
        assert kind != hb.RST_STREAM, stream
        got[stream] += payload if kind == hb.DATA else b""
        count -= kind == hb.HEADERS and bool(flags & hb.END_STREAM)
    return [data for stream, data in sorted(got.items()) if stream]


def small_answers_that_nobody_reads_are_not_copied():
    rng = random.Random(1)
    with contained() as (member, stack), Client(member) as client:
        client.put(b"one", rng.randbytes(30000))
        for _ in range(30):
            client.put(b"list/" + rng.randbytes(500), rng.randbytes(400))
        expected = answers(ask(member, stack, len(READS)), len(READS))
        assert all(15000 < len(answer) < 32000 for answer in expected)
        readers = [ask(member, stack, CALLS) for _ in range(CONNECTIONS)]
        wait_for(lambda: member.calls("Range") + member.calls("Txn") > CONNECTIONS * CALLS / 2, "the reads have begun")
        assert len(client.get(b"one").kvs[0].value) == 30000
        for reader in readers:
            assert answers(reader, CALLS) == expected * (CALLS // len(READS))
        peak_kib = member.memory_kib("VmHWM")
        assert not CHECKS_MEMORY or peak_kib < LIMIT_KIB, peak_kib
        return "%d MiB at most" % (peak_kib >> 10)


def calls_wait_behind_unread_answers_of_any_size():
    """A serializable read is answered before the next one begins."""
    read = rpc.RangeRequest(key=b"one", serializable=True).SerializeToString()
    calls = b"".join(hb.grpc_call("/etcdserverpb.KV/Range", read, n) for n in range(1, 2000, 2))
    for size in 30_000, 100_000:
        with contained() as (member, stack), Client(member) as client:
            client.put(b"one", bytes(size))
            for _ in range(30):
                s = stack.enter_context(hb.connect(member.client))
                s.settimeout(PATIENCE_S)
                s.sendall(hb.opening() + calls + hb.frame(hb.PING, 0, 0, bytes(8)))
                assert hb.Frames(s).until(hb.PING), "closed"
            assert len(client.get(b"one").kvs[0].value) == size
            assert member.calls("Range") < 10000, member.calls("Range")
            assert not CHECKS_MEMORY or member.memory_kib("VmHWM") < LIMIT_KIB, member.memory_kib("VmHWM")


def lists_of_keys_outlast_a_crowd():
    """They are measured while only the smallest answers are copied, and sent when that is over."""
    def begun(stack, request, count, **settings):
        s = stack.enter_context(hb.connect(member.client))
        s.settimeout(PATIENCE_S)
        before = member.calls("Range")
        s.sendall(hb.opening(**settings) + b"".join(
            hb.grpc_call("/etcdserverpb.KV/Range", request.SerializeToString(), n) for n in range(1, 2 * count, 2)))
        wait_for(lambda: member.calls("Range") == before + count, "the reads have begun")
        return s

    with contained("--client-threads=1") as (member, stack), Client(member) as client:
        for n in range(5):
            revision = client.put(b"k/a%d" % n + b"x" * 1100, bytes(100_000)).header.revision
        for n in range(400):  # the filter takes many slices to pass over these
            client.txn(*[rpc.RequestOp(request_put=rpc.PutRequest(key=b"k/z%03d%03d" % (n, i))) for i in range(128)])
        keys = rpc.RangeRequest(key=b"k/", range_end=b"k0", keys_only=True, serializable=True, max_mod_revision=revision)
        expected = answers(begun(stack, keys, 1), 1)
        assert 5500 < len(expected[0]) < 32000
        with contextlib.ExitStack() as crowd:
            for _ in range(4):
                begun(crowd, rpc.RangeRequest(key=b"k/a0" + b"x" * 1100, serializable=True), 300, window=0)
            reader = begun(stack, keys, CALLS)
        assert answers(reader, CALLS) == expected * CALLS


def a_crowd_of_watching_connections_leaves_room_for_streams():
    with contained("--client-threads=8") as (member, stack):  # the most that a member chooses here
        heads, create = hb.grpc_headers("/etcdserverpb.Watch/Watch"), hb.grpc_message(hb.field(1, hb.field(1, b"k")))
        total = 0
        for connections, streams in ((1000, 6), (1, 200)):
            for _ in range(connections):
                stack.enter_context(hb.connect(member.client)).sendall(hb.opening() + b"".join(
                    hb.frame(hb.HEADERS, hb.END_HEADERS, n, heads) + hb.frame(hb.DATA, 0, n, create)
                    for n in range(1, 2 * streams, 2)))
            total += connections * streams
            wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == total, "%d streams watch" % total)


def a_smaller_window_fails_no_call():
    """As .NET's client, this one has taken the usual window for its calls before it acknowledges the small one."""
    with contained("--client-threads=1") as (member, stack), Client(member) as client:
        window = None
        while window != 4096:
            s = stack.enter_context(hb.connect(member.client))
            s.sendall(hb.opening())
            frames = hb.Frames(s)
            window = dict(struct.iter_unpack(">HI", frames.until(hb.SETTINGS)[3]))[4]
        s.sendall(hb.frame(hb.SETTINGS, hb.ACK, 0))
        for n in range(1, 40, 2):
            put = hb.grpc_message(rpc.PutRequest(key=b"k%d" % n, value=bytes(50_000)).SerializeToString())
            s.sendall(hb.frame(hb.HEADERS, hb.END_HEADERS, n, hb.grpc_headers("/etcdserverpb.KV/Put")) + b"".join(
                hb.frame(hb.DATA, hb.END_STREAM * (at + 16384 >= len(put)), n, put[at:at + 16384])
                for at in range(0, len(put), 16384)))
        ended = 0
        while ended < 20:
            kind, flags, stream, _ = frames.next()
            assert kind != hb.RST_STREAM, stream
            ended += kind == hb.HEADERS and bool(flags & hb.END_STREAM)
        assert client.get(b"k", end=b"l", count_only=True).count == 20


if not can_make_up_a_host():
    skip("no control groups, or no namespaces for this user")
resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
run_cases([small_answers_that_nobody_reads_are_not_copied, calls_wait_behind_unread_answers_of_any_size,
           lists_of_keys_outlast_a_crowd, a_crowd_of_watching_connections_leaves_room_for_streams,
           a_smaller_window_fails_no_call])
leave(0)

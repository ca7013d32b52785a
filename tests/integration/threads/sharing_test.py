#!/usr/bin/env python3
"""With 32 client threads, a client can use as much of the limits as with one, and all clients together no more.

    sharing_test.py ETCD DISK_FAULT [CASE...]
"""
import contextlib
import struct
import sys

from harness import http2
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.faults import SYNC, Fault
from harness.raw import PUT, field
from harness.verdict import leave, run_cases, skip
from harness.waiting import PATIENCE_S, wait_for

THREADS = 32
MIB = 1 << 20
PUTS_READ = 'grpc_server_msg_received_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
AT_REST_KIB = (16 << 10) + THREADS * 256  # as in the manual
LARGE_PUT = rpc.PutRequest(key=b"large", value=bytes(1200000))


def lone(*flags, memory_mib=None, threads=THREADS):
    cluster = Cluster(ETCD, flags=["--client-threads=%d" % threads, "--election-timeout=50000", *flags])
    if memory_mib:
        cluster.members[0].wrapper = made_up_host(cluster.dir, {"memory.max": memory_mib * MIB})
    return cluster, cluster.members[0]


@contextlib.contextmanager
def client_at_each_thread(member):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(member)) for _ in range(THREADS + 1)]
        for client in clients:
            client.status()
        yield clients


def call_all(clients, method, request):
    calls = [getattr(client.kv, method).future(request, timeout=PATIENCE_S) for client in clients]
    return [call.result() for call in calls]


def fill_the_credit(member, clients):
    """Of a member with 256 MiB, whose disk stalls after one Put."""
    puts = []
    for client in clients[:16]:
        puts.append(client.kv.Put.future(LARGE_PUT, timeout=PATIENCE_S))
        wait_for(lambda: member.metric(PUTS_READ) > len(puts), "the write has been read")
    return puts


class StalledPut:
    """Sends all but the last byte of 1.5 MB, which is as much as the slowest sender must send in 90 s."""

    def __init__(self, member, streams=(1,), value_bytes=1500000):
        self.socket = http2.connect(member.client)
        self.frames = http2.Frames(self.socket)
        self.socket.sendall(http2.opening())
        for stream in streams:
            self.send(stream, http2.grpc_message(field(1, b"stalled") + field(2, bytes(value_bytes)))[:-1])

    def send(self, stream, rest):
        self.socket.sendall(http2.frame(http2.HEADERS, http2.END_HEADERS, stream, http2.grpc_headers(PUT)))
        window = 65535
        while rest:
            size = min(window, 16384, len(rest))
            self.socket.sendall(http2.frame(http2.DATA, 0, stream, rest[:size]))
            rest, window = rest[size:], window - size
            while not window:
                _, _, widened, payload = self.frames.until(http2.WINDOW_UPDATE)
                window += struct.unpack(">I", payload)[0] if widened == stream else 0

    def can_finish(self):
        """The failure of any stream would come before the first one's answer."""
        with self.socket:
            self.socket.sendall(http2.frame(http2.DATA, http2.END_STREAM, 1, bytes(1)))
            return not self.frames.until(http2.HEADERS)[1] & http2.END_STREAM


def a_stalled_upload_holds_up_nobody():
    """Even in 128 MiB, where it fills the memory for such messages."""
    cluster, member = lone(memory_mib=128)
    with cluster:
        stalled = StalledPut(member)
        with client_at_each_thread(member) as clients:
            for client in clients:  # in turn, because a queue that lasts for 5 s rightly ends the stalled upload
                client.kv.Put(LARGE_PUT, timeout=PATIENCE_S)
        assert stalled.can_finish()


def one_stalled_upload_of_any_size_is_set_aside():
    cluster, member = lone("--max-request-bytes=%d" % (16 * MIB), memory_mib=128)
    with cluster, Client(member) as client:
        stalled = StalledPut(member, value_bytes=12000000)
        client.kv.Put(LARGE_PUT, timeout=PATIENCE_S)
        assert stalled.can_finish()


def stalled_streams_hold_up_nobody():
    """However few threads there are. Together, the streams leave too little for the large write."""
    cluster, member = lone(memory_mib=128, threads=1)
    with cluster, Client(member) as client:
        stalled = StalledPut(member, streams=(1, 3, 5, 7), value_bytes=270000)
        client.kv.Put(LARGE_PUT, timeout=PATIENCE_S)
        assert stalled.can_finish()


def a_stalled_upload_makes_way_for_other_threads():
    """In 128 MiB, twelve such messages can arrive at a time, however many threads there are."""
    cluster, member = lone(memory_mib=128)
    with cluster:
        stalled = [StalledPut(member) for _ in range(12)]
        with client_at_each_thread(member) as clients:
            call_all(clients, "Put", LARGE_PUT)
        assert not all(upload.can_finish() for upload in stalled)


def large_writes_wait_before_the_core():
    """A write's timeout runs from its proposal on. So an idle thread admits no large request beyond the limit, which
    14 of these writes fill. A read shows when it was admitted."""
    large_read = rpc.RangeRequest(key=LARGE_PUT.key, range_end=b"z" * MIB, serializable=True, count_only=True)
    cluster, member = lone(memory_mib=256)
    fault = Fault(member, DISK_FAULT, "member/wal")
    with cluster, client_at_each_thread(member) as clients:
        clients[0].put(b"k")
        fault.set(stall=SYNC)
        try:
            puts = fill_the_credit(member, clients)
            read = clients[20].kv.Range.future(large_read, timeout=PATIENCE_S)
            wait_for(lambda: member.metric(PUTS_READ.replace("Put", "Range")), "the read has arrived")
        finally:
            fault.clear()
        assert read.result().count == 1
        assert all(put.result() for put in puts)


def short_transactions_pass_the_limit_only_so_far():
    """Each takes over ten times its size once decoded. If all were admitted, none of the places for reads would be left."""
    txn = rpc.TxnRequest(compare=[rpc.Compare(key=b"k")] * 120,
                         failure=[rpc.RequestOp(request_put=rpc.PutRequest(key=bytes([n]))) for n in range(120)])
    cluster, member = lone(memory_mib=128)
    fault = Fault(member, DISK_FAULT, "member/wal")
    with cluster, client_at_each_thread(member) as (reader, *writers):
        reader.put(b"k")
        fault.set(stall=SYNC)
        try:
            txns = [writer.kv.Txn.future(txn, timeout=PATIENCE_S) for _ in range(35) for writer in writers]
            wait_for(lambda: member.metric(PUTS_READ.replace("Put", "Txn")) >= len(txns), "all have been read")
            assert reader.get(b"k", serializable=True).kvs
        finally:
            fault.clear()
        assert all(call.result() for call in txns)


def one_busy_thread_does_not_use_up_the_room_of_small_messages():
    cluster, member = lone(memory_mib=512)
    fault = Fault(member, DISK_FAULT, "member/wal")
    with cluster, client_at_each_thread(member) as (client, *importers):
        client.put(b"k")
        fault.set(stall=SYNC)
        try:
            puts = []
            for writers, count, size in (importers, 640, 60000), ([client], 1200, 1000):
                puts += [writers[n % len(writers)].kv.Put.future(rpc.PutRequest(key=b"i", value=bytes(size)), timeout=PATIENCE_S)
                         for n in range(count)]
                wait_for(lambda: member.metric(PUTS_READ) > len(puts), "all have been read")
            assert not client.get(b"k" * 300, serializable=True).kvs and not any(put.done() for put in puts)
        finally:
            fault.clear()
        assert all(put.result() for put in puts)


def one_connection_gets_more_than_its_threads_part():
    """So its reads do not wait behind its writes."""
    cluster, member = lone()
    fault = Fault(member, DISK_FAULT, "member/wal")
    with cluster, Client(member) as client:
        client.put(b"k")
        fault.set(stall=SYNC)
        try:
            puts = [client.kv.Put.future(LARGE_PUT, timeout=PATIENCE_S) for _ in range(12)]
            wait_for(lambda: member.metric(PUTS_READ) > len(puts), "all writes have been read")
            assert client.get(b"k", serializable=True).kvs
        finally:
            fault.clear()
        assert all(put.result() for put in puts)


def an_overtaken_upload_keeps_its_turn():
    cluster, member = lone(memory_mib=256, threads=1)
    fault = Fault(member, DISK_FAULT, "member/wal")
    with cluster, client_at_each_thread(member) as clients:
        clients[0].put(b"k")
        older, newer = (StalledPut(member, value_bytes=size) for size in (100000, 100001))
        fault.set(stall=SYNC)
        try:
            puts = fill_the_credit(member, clients)
            for count, upload in enumerate([newer, older], len(puts) + 1):
                upload.socket.sendall(http2.frame(http2.DATA, http2.END_STREAM, 1, bytes(1)))
                wait_for(lambda: member.metric(PUTS_READ) > count, "the upload is complete")
        finally:
            fault.clear()
        assert all(put.result() for put in puts)
        last, = wait_for(lambda: [kv for kv in clients[0].get(b"stalled").kvs if kv.version == 2], "both are written")
        assert len(last.value) == 100001


def sorts_take_turns():
    """Each needs more than a third of the memory for sorting, which is 512 KiB here."""
    cluster, member = lone("--max-txn-ops=10000", memory_mib=8)
    with cluster, client_at_each_thread(member) as clients:
        keys = [b"k%04d" % n for n in range(5000)]
        clients[0].txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=key[::-1])) for key in keys))
        request = rpc.RangeRequest(key=b"k", range_end=b"l", sort_target=rpc.RangeRequest.VALUE)
        first, *others = call_all(clients, "Range", request)
        assert [kv.value for kv in first.kvs] == sorted(key[::-1] for key in keys)
        assert all(other == first for other in others)


def an_idle_member_gives_its_spares_back():
    """A sanitizer keeps freed memory, so meson.build has a row for the plain build."""
    cluster, member = lone("--unsafe-no-fsync")
    with cluster, client_at_each_thread(member) as clients:
        for _ in range(2):  # the first trim changes malloc's thresholds
            call_all(clients, "Put", LARGE_PUT)
            call_all(clients, "Range", rpc.RangeRequest(key=LARGE_PUT.key))
            wait_for(lambda: member.memory_kib() < AT_REST_KIB, lambda: "%d KiB are given back" % member.memory_kib())
        return "%d KiB" % member.memory_kib()


ETCD, DISK_FAULT, *ONLY = sys.argv[1:]
if not can_make_up_a_host():
    skip("no control groups, or no namespaces for this user")
leave(run_cases([a_stalled_upload_holds_up_nobody, a_stalled_upload_makes_way_for_other_threads, large_writes_wait_before_the_core,
                 one_connection_gets_more_than_its_threads_part, sorts_take_turns, an_idle_member_gives_its_spares_back,
                 stalled_streams_hold_up_nobody, an_overtaken_upload_keeps_its_turn,
                 one_stalled_upload_of_any_size_is_set_aside, short_transactions_pass_the_limit_only_so_far,
                 one_busy_thread_does_not_use_up_the_room_of_small_messages], only=ONLY))

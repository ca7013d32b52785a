#!/usr/bin/env python3
"""Many large writes at once fit a small container, and hold up no read.

    large_writes_test.py ETCD ETCD_BENCH DISK_FAULT [many]
"""
import contextlib
import json
import select
import socket
import sys

from harness.client import Client, b64, grpc, rpc
from harness.cluster import Cluster, Member
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.faults import SYNC, Fault
from harness.http2 import http1
from harness.programs import bench
from harness.verdict import leave, skip
from harness.waiting import PATIENCE_S, wait_for

MEMORY_KIB = 256 << 10
VALUE_BYTES = 1400000
PUTS_BEGUN = 'grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'


def contained(etcd, *flags):
    cluster = Cluster(etcd, flags=flags)
    member = cluster.members[0]
    before = made_up_host(cluster.dir, {"memory.max": MEMORY_KIB << 10})
    member.args = lambda: [*before, *Member.args(member)]
    return cluster, member


def memory_stays_within_the_container(etcd, generator, threads, connections, streams, value_bytes=VALUE_BYTES):
    cluster, member = contained(etcd, "--client-threads=%d" % threads, "--unsafe-no-fsync")
    if connections > 1000:  # the runner's filler would touch each connection's unused buffers
        member.environment["MALLOC_PERTURB_"] = "0"
    with cluster:
        report = bench(generator, [member], "--connections=%d" % connections, "--streams=%d" % streams,
                       "--total=%d" % (connections * streams), "--value-bytes=%d" % value_bytes, "--key-space=50")
        assert report["errors"] == 0, report
        peak_kib = member.memory_kib("VmHWM") - member.memory_kib("RssFile")
        print("%d connections: %d KiB at most" % (connections, peak_kib))
        assert peak_kib < MEMORY_KIB, (connections, streams, peak_kib)


def writes_before_a_stalled_disk(etcd, library):
    """Bodies in progress get 15.4 MiB. JSON writes beyond that are refused, and other calls still pass."""
    cluster, member = contained(etcd, "--client-threads=0", "--election-timeout=50000")
    fault = Fault(member, library, "member/wal")
    host, port = member.client.split(":")
    body = json.dumps({"key": b64(b"large"), "value": b64(bytes(VALUE_BYTES))}).encode()
    writers = []

    def answered():
        return select.select(writers, [], [], 0)[0]

    with cluster, Client(member) as client, contextlib.ExitStack() as stack:
        client.put(b"k", b"v")
        fault.set(stall=SYNC)
        while not answered() and len(writers) < 30:
            writers.append(stack.enter_context(socket.create_connection((host, int(port)), PATIENCE_S)))
            writers[-1].sendall(http1("POST", "/v3/kv/put", body=body))
            wait_for(lambda: answered() or member.metric(PUTS_BEGUN) > len(writers), "the write is read")
        assert [writer.recv(12) for writer in answered()] == [b"HTTP/1.1 429"]
        assert client.get(b"k", serializable=True).kvs
        assert not client.get(b"long" * 100, serializable=True).kvs
        assert writers[0] not in answered(), "a read has waited for the first write"
        fault.clear()
        assert writers[0].recv(12) == b"HTTP/1.1 200"


def packed_writes_before_a_stalled_disk(etcd, library):
    """Each arrives as a small message on a connection of its own."""
    cluster, member = contained(etcd, "--client-threads=32", "--election-timeout=50000")
    fault = Fault(member, library, "member/wal")
    request = rpc.PutRequest(key=b"large", value=bytes(VALUE_BYTES))
    with cluster, contextlib.ExitStack() as stack:
        stubs = [rpc.KVStub(stack.enter_context(Client(member)).channel) for _ in range(100)]
        fault.set(stall=SYNC)
        puts = [stub.Put.future(request, timeout=PATIENCE_S, compression=grpc.Compression.Gzip) for stub in stubs]
        wait_for(lambda: any(put.done() for put in puts), "a write is refused")
        fault.clear()
        assert {put.exception() and put.details() for put in puts} == {None, "etcdserver: too many requests"}


def main(etcd, generator, library, many_threads=False):
    if not can_make_up_a_host():
        skip("no control groups, or no namespaces for this user")
    if many_threads:  # these need an idle machine, because the generator waits only 15 s for its last answers
        memory_stays_within_the_container(etcd, generator, 32, 1, 250)
        memory_stays_within_the_container(etcd, generator, 32, 250, 1)
        return
    writes_before_a_stalled_disk(etcd, library)
    packed_writes_before_a_stalled_disk(etcd, library)
    memory_stays_within_the_container(etcd, generator, 3, 1, 250)
    memory_stays_within_the_container(etcd, generator, 3, 250, 1)
    # The generator sends before it knows the size of its window.
    memory_stays_within_the_container(etcd, generator, 3, 3200, 1, value_bytes=64000)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

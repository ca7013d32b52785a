#!/usr/bin/env python3
"""A member fits its threads and its limits to what it may use, and spreads its connections over the threads.

    resources_test.py ETCD

Made-up processors and control groups are mounted in a namespace of the member's own.
"""
import base64
import contextlib
import glob
import os
import re
import select
import signal
import socket
import sys

from harness.client import Client, grpc
from harness.cluster import Cluster, Member, http_get
from harness.contend import Contend
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.http2 import http1
from harness.raw import PUT, Side, field
from harness.verdict import leave, skip_part
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream, create

MIB = 1 << 20
LISTENING, ESTABLISHED = "0A", "01"


@contextlib.contextmanager
def running(etcd, flags=(), before=(), variable="", limits=None):
    """A lone member. With `limits`, the files of its control group, it also sees a host of 64 processors."""
    cluster = Cluster(etcd, flags=flags)
    member = cluster.members[0]
    member.environment["CORACLE_FRONTS"] = variable
    if limits is not None:
        before = [*made_up_host(cluster.dir, limits), *before]
    member.args = lambda: [*before, *Member.args(member)]
    with cluster:
        yield member


def connect(member):
    host, port = member.client.split(":")
    return socket.create_connection((host, int(port)), PATIENCE_S)


def sockets_by_loop(member):
    """For each event loop, the states of the client port's sockets that it waits for."""
    port = ":%04X" % int(member.client.split(":")[1])
    states = {}
    for path in glob.glob("/proc/net/tcp*"):
        with open(path) as f:
            states |= {int(row[9]): row[3] for row in map(str.split, f) if row[1].endswith(port)}
    loops = []
    for path in glob.glob("/proc/%d/fdinfo/*" % member.process.pid):
        with contextlib.suppress(FileNotFoundError), open(path) as f:
            inodes = [int(inode, 16) for inode in re.findall(r"^tfd:.* ino:(\w+)", f.read(), re.MULTILINE)]
            loops.append([states[inode] for inode in inodes if inode in states])
    return [loop for loop in loops if loop]


def spread(member, count=48):
    """Of connections that arrive together: how many each thread beside the core's has got."""
    def served():
        return sum(len(loop) - loop.count(LISTENING) for loop in sockets_by_loop(member))

    wait_for(lambda: served() == 0, "the health check's connection has closed")
    member.signal(signal.SIGSTOP)
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            stack.enter_context(connect(member))
        member.signal(signal.SIGCONT)
        wait_for(lambda: served() == count, "all connections are served")
        return [loop.count(ESTABLISHED) for loop in sockets_by_loop(member) if LISTENING not in loop]


def connections_spread_evenly(etcd):
    with running(etcd, variable="6") as member:
        counts = spread(member)
        # The health check's connection may still have counted.
        assert len(counts) == 6 and max(counts) - min(counts) <= 2, counts


def the_flag_sets_the_threads(etcd):
    for threads in 0, 1, 32:
        with running(etcd, ["--client-threads=%d" % threads], variable="3") as member:
            assert len(spread(member)) == threads
    for wrong in "33", "-2":
        member = Cluster(etcd, flags=["--client-threads=" + wrong]).members[0].start()
        member.wait_exit(1, 2)
        member.wait_for_log("--client-threads must be between 0 and 32")


def threads_follow_the_processors(etcd):
    cpus = sorted(os.sched_getaffinity(0))
    with running(etcd, before=["taskset", "-c", str(cpus[0])], limits={}) as member:
        assert spread(member) == []
    if len(cpus) < 4:
        skip_part("a CPU quota changes the number of threads only with four processors or more")
        return
    with running(etcd, limits={"cpu.max": "250000 100000"}) as member:
        assert len(spread(member)) == 1


def streams_until_refused(member, connections):
    """Each observer of this election holds three copies of its name."""
    name = b"n" * (MIB // 6)
    clients = [Contend(member.client) for _ in range(connections)]
    assert clients[0].call("Campaign", PATIENCE_S, name=name)[0]
    streams = []
    try:
        while len(streams) < 200:
            streams.append(clients[len(streams) % connections].observe(name))
            next(streams[-1])
    except grpc.RpcError as e:
        assert e.details() == "etcdserver: too many requests", e
    for stream in streams:
        stream.cancel()
    return len(streams) - 1


def limits_hold_for_the_process_and_fit_its_container(etcd):
    """In 256 MiB, streams get 15.4 MiB: at one thread as well as at all of them."""
    for connections in 1, 8:
        with running(etcd, variable="4", limits={"memory.max": 256 * MIB}) as member:
            count = streams_until_refused(member, connections)
            assert 20 <= count <= 31, "%d streams of 0.5 MiB on %d connections" % (count, connections)
            assert http_get("http://%s/health" % member.client, PATIENCE_S)[0] == 200


def watchers_count_for_the_process(etcd):
    """In 32 MiB and beside four threads, watchers get 5.5 MiB. Each of these has a key of half a MiB."""
    def is_taken(stream, number):
        response = stream.create(b"%d" % number + bytes(MIB // 2))
        assert not response.canceled or response.reason == "etcdserver: too many requests", response
        return not response.canceled

    with running(etcd, variable="4", limits={"memory.max": 32 * MIB}) as member, Client(member) as writer:
        streams = [Stream(Side(member.client)) for _ in range(4)]
        early = streams[0].create(b"k").watch_id
        taken = sum(is_taken(streams[i % 4], i) for i in range(24))
        assert 11 <= taken <= 14, "%d watchers" % taken  # a thread reports its last one a little later
        writer.put(b"k")
        streams[0].wait_events(early, 1)
        for stream in streams[1:]:
            stream.close()
        wait_for(lambda: is_taken(streams[0], 24), "closed streams have made room")
        streams[0].close()


def snapshots_count_for_the_process(etcd):
    """Eight are sent at a time, and one at each other thread."""
    def is_sent(stream):
        try:
            return bool(next(stream))
        except grpc.RpcError as e:
            assert e.details() == "etcdserver: too many requests", e
            return False

    with running(etcd, variable="4") as member, Client(member) as writer:
        writer.put(b"k", bytes(MIB))
        options = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1)]
        channels = [grpc.insecure_channel(member.client, options) for _ in range(4)]
        streams, sent = [], 0
        for channel in channels:
            for _ in range(4):
                streams.append(channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", timeout=PATIENCE_S))
                sent += is_sent(streams[-1])
        assert 8 <= sent <= 10, "%d snapshots" % sent
        for stream in streams:
            stream.cancel()


def paused_streams_hold_up_no_call(etcd):
    """The gRPC proxy pauses up to 64 streams of a connection. Their events are more than a 32nd of the limit."""
    with running(etcd, variable="32") as member, Client(member) as writer:
        side = Side(member.client)
        side.channel = grpc.insecure_channel(member.client, [("grpc.http2.bdp_probe", 0)])  # its windows stay small
        streams = [Stream(side, read=False) for _ in range(64)]
        for stream in streams:
            stream.send(create(b"k"))
        wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == len(streams), "all watch")
        wait_for(lambda: writer.put(b"k", bytes(30000))
                 and member.metric("etcd_debugging_mvcc_slow_watcher_total") == len(streams), "all are behind")
        side.must(PUT, field(1, b"another"))
        for stream in streams:
            stream.close()


def bodies_count_for_the_process(etcd):
    """In 256 MiB, HTTP bodies that are still arriving get 15.4 MiB, although each thread holds only 3 MiB."""
    request = http1("POST", "/v3/kv/put", body=bytes(3 * MIB))
    with running(etcd, variable="8", limits={"memory.max": 256 * MIB}) as member, contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(member)) for _ in range(8)]
        for s in connections:
            with contextlib.suppress(ConnectionError):  # it was refused, and has its answer
                s.sendall(request[:-1])
        refused = select.select(connections, [], [], PATIENCE_S)[0]
        assert refused and refused[0].recv(12) == b"HTTP/1.1 503"


def the_largest_request_passes_the_smallest_limits(etcd):
    value = b"v" * (4 * MIB - 100)
    body = b'{"key":"aw==","value":"%s"}' % base64.b64encode(value)
    with running(etcd, ["--max-request-bytes=%d" % (4 * MIB)], variable="8", limits={"memory.max": 32 * MIB}) as member:
        with Client(member) as client:
            client.put(b"k", value)
            assert client.put(b"k", value, prev_kv=True).prev_kv.value == value
            assert client.get(b"a", end=b"z", sort_target=4, sort_order=1).kvs[0].value == value
        with connect(member) as s:
            s.sendall(http1("POST", "/v3/kv/put", body=body))
            assert s.makefile("rb").readline().split()[1] == b"200"


def main(etcd):
    connections_spread_evenly(etcd)
    the_flag_sets_the_threads(etcd)
    paused_streams_hold_up_no_call(etcd)
    snapshots_count_for_the_process(etcd)
    if not can_make_up_a_host():
        skip_part("containers: no control groups, or no namespaces for this user")
        return
    threads_follow_the_processors(etcd)
    limits_hold_for_the_process_and_fit_its_container(etcd)
    watchers_count_for_the_process(etcd)
    bodies_count_for_the_process(etcd)
    the_largest_request_passes_the_smallest_limits(etcd)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

#!/usr/bin/env python3
"""In a small container, HTTP bodies wait for credit as gRPC messages do, and take turns with them. They give way to
the bounds that share memory with them.

    bodies_test.py ETCD DISK_FAULT
"""
import contextlib
import json
import resource
import select
import sys

from harness.client import Client, b64, post, rpc
from harness.cluster import Cluster
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.faults import SYNC, Fault
from harness.http2 import DATA, END_HEADERS, HEADERS, connect, field, frame, grpc_headers, grpc_message, http1, opening
from harness.verdict import leave, run_cases, skip
from harness.waiting import PATIENCE_S, wait_for

ETCD, LIBRARY = sys.argv[1:3]
MEMORY_BYTES, WRITERS, VALUE = 128 << 20, 1000, bytes(8000)
PUT = '{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'


class Crowd:
    """JSON writers before a stalled disk. They are more than get credit, and more than the bound on waiting."""

    def __init__(self, member, stack, fault):
        self.member, self.stack, self.fault = member, stack, fault
        self.client = stack.enter_context(Client(member))
        self.client.put(b"k")
        self.begun = member.metric("grpc_server_started_total" + PUT)
        fault.set(stall=SYNC)
        self.writers = [self.put(b"crowd/%d" % n) for n in range(WRITERS)]
        self.wait_read()
        assert member.metric("grpc_server_msg_received_total" + PUT) < WRITERS / 2, "most bodies wait undecoded"

    def send(self, request):
        writer = self.stack.enter_context(connect(self.member.client))
        writer.sendall(request)
        return writer

    def put(self, key, headers=(), value=VALUE):
        self.begun += 1
        return self.send(http1("POST", "/v3/kv/put", headers, json.dumps({"key": b64(key), "value": b64(value)}).encode()))

    def wait_read(self):
        wait_for(lambda: self.member.metric("grpc_server_started_total" + PUT) == self.begun, "the writes are read")

    def end(self):
        self.fault.clear()
        assert {status_of(writer) for writer in self.writers} == {200}


@contextlib.contextmanager
def contained(election_ms=50000):
    cluster = Cluster(ETCD, flags=["--election-timeout=%d" % election_ms, "--enable-v2", "--client-threads=0"])
    member, = cluster.members
    member.wrapper = made_up_host(cluster.dir, {"memory.max": MEMORY_BYTES})
    fault = Fault(member, LIBRARY, "member/wal")
    with cluster, cluster.logs_on_failure(), contextlib.ExitStack() as stack:
        yield member, stack, fault


@contextlib.contextmanager
def crowded(**options):
    with contained(**options) as parts:
        yield Crowd(*parts)


def status_of(writer):
    return int(writer.recv(12).split()[1])


def a_burst_waits_and_others_pass_it():
    with crowded() as crowd:
        assert post(crowd.member, "maintenance/status")["version"]
        form = [("Content-Type", "application/x-www-form-urlencoded")]
        v2_writer = crowd.send(http1("PUT", "/v2/keys/old", form, b"value=" + b"v" * 5000))
        modest = crowd.client.kv.Put.future(rpc.PutRequest(key=b"modest", value=bytes(3000)), timeout=PATIENCE_S)
        crowd.begun += 1
        crowd.wait_read()
        assert crowd.client.get(b"k", serializable=True).kvs, "the connection of a waiting call is still read"
        crowd.end()
        assert status_of(v2_writer) == 201
        assert crowd.client.get(b"crowd/", end=b"crowd0", keys_only=True, count_only=True).count == WRITERS
        assert modest.result().header.revision < WRITERS / 2


def a_body_that_is_given_up_is_never_written():
    with crowded() as crowd:
        leaving, late = crowd.put(b"gone/left"), crowd.put(b"gone/late", [("Grpc-Timeout", "300m")])
        crowd.wait_read()
        assert status_of(late) == 504
        leaving.close()
        cancelled = 'grpc_server_handled_total{grpc_code="Canceled",' + PUT[1:]
        wait_for(lambda: crowd.member.metric(cancelled) == 1, "the member drops the body")
        crowd.end()
        assert not crowd.client.get(b"gone/", end=b"gone0").kvs


def calls_that_wait_delay_no_modest_body():
    with contained() as (member, stack, fault):
        request = rpc.PutRequest(key=b"import", value=bytes(60000))
        writers = [stack.enter_context(Client(member)) for _ in range(20)]
        writers[0].put(b"k")
        fault.set(stall=SYNC)
        puts = [writer.kv.Put.future(request, timeout=PATIENCE_S) for writer in writers for _ in range(8)]
        wait_for(lambda: member.metric("grpc_server_msg_received_total" + PUT) > len(puts), "more than get credit are read")
        assert "count" not in post(member, "kv/range", {"key": b64(bytes(5000)), "serializable": True})
        assert not any(put.done() for put in puts)
        fault.clear()
        assert all(put.result() for put in puts)


def a_crowd_takes_no_room_from_large_bodies():
    with crowded() as crowd:
        for _ in range(8):
            crowd.writers.append(crowd.put(b"large", value=bytes(600000)))
            crowd.wait_read()
        crowd.end()


def bodies_that_would_fill_the_container_are_refused():
    with crowded() as crowd:
        large = []
        for _ in range(30):  # or too many would be arriving at once
            large += [crowd.put(b"large", value=bytes(45000)) for _ in range(30)]
            crowd.wait_read()
        assert status_of(large[-1]) == 429
        crowd.writers += [*large[:500], crowd.put(b"smaller")]
        crowd.end()


def watch(client, keys):
    """An open stream, and how many of its watchers were made."""
    requests = [rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key)) for key in keys]
    stream = client.watch.Watch(iter(requests), timeout=PATIENCE_S)
    return stream, sum(not next(stream).canceled for _ in keys)


def large_keys(count):
    """Except the first, which would wait for credit."""
    return [b"%d" % n + bytes(100000 if n else 0) for n in range(count)]


def the_newest_bodies_give_way_to_watchers():
    with crowded() as crowd:
        large = []
        for _ in range(20):
            large += [crowd.put(b"large/%d" % (len(large) + n), value=bytes(45000)) for n in range(30)]
            crowd.wait_read()
        answers = select.poll()
        answers.register(large[-1], select.POLLIN)
        assert not answers.poll(0), "it waits"
        stream, made = watch(crowd.client, large_keys(200))
        assert made == 200 and stream.is_active()
        assert status_of(large[-1]) == 429
        crowd.end()
        statuses = [status_of(writer) for writer in large[:-1]]
        assert statuses[0] == 200 and statuses == sorted(statuses) and set(statuses) == {200, 429}, statuses
        stored = crowd.client.get(b"large/", end=b"large0", keys_only=True).kvs
        assert {kv.key for kv in stored} == {b"large/%d" % n for n in range(statuses.count(200))}


def a_modest_watcher_passes_those_that_have_used_up_the_common_share():
    with contained() as (member, stack, _):
        greedy, modest = (stack.enter_context(Client(member)) for _ in range(2))
        idle = stack.enter_context(connect(member.client))
        heads = grpc_headers("/etcdserverpb.Watch/Watch")
        create = grpc_message(field(1, field(1, b"k")))
        idle.sendall(opening() + b"".join(frame(HEADERS, END_HEADERS, n, heads) + frame(DATA, 0, n, create)
                                          for n in range(1, 8000, 2)))
        wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 4000, "the streams are open")
        stream, made = watch(greedy, large_keys(300))
        assert 120 < made < 180, "watchers get 24 MiB only if they are alone: %d" % made
        idle.sendall(b"".join(frame(HEADERS, END_HEADERS, n, heads) + frame(DATA, 0, n, create) for n in range(8001, 8400, 2)))
        wait_for(lambda: member.calls("Watch") == 4201, "further streams have come")
        assert member.metric("etcd_debugging_mvcc_watcher_total") < 4100 + made
        assert watch(modest, [b"a", b"b", b"c"])[1] == 3 and stream.is_active()


def a_stuck_cluster_fails_the_whole_queue():
    """Otherwise each few hundred would be decoded, and wait for a timeout of their own."""
    with crowded(election_ms=1000) as crowd:
        assert all(status_of(writer) >= 500 for writer in crowd.writers)
        decoded = crowd.member.metric("grpc_server_msg_received_total" + PUT)
        assert decoded < WRITERS * 3 / 4, decoded
        crowd.fault.clear()
        return "%d were decoded" % decoded


if not can_make_up_a_host():
    skip("no control groups, or no namespaces for this user")
resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
run_cases([a_burst_waits_and_others_pass_it, a_body_that_is_given_up_is_never_written, calls_that_wait_delay_no_modest_body,
           a_crowd_takes_no_room_from_large_bodies, bodies_that_would_fill_the_container_are_refused,
           the_newest_bodies_give_way_to_watchers, a_modest_watcher_passes_those_that_have_used_up_the_common_share,
           a_stuck_cluster_fails_the_whole_queue])
leave(0)

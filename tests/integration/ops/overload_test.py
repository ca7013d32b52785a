#!/usr/bin/env python3
"""A member on a narrow link refuses what it cannot take, says so, and recovers.

With the argument "modest": from 30 s on, no write of a modest client fails.
With "bulk": a patient bulk writer fails neither a modest write nor its own. An impatient one
does not fill the link either.
"""
import contextlib
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, rpc, wait_leader
from harness.cluster import Cluster, free_ports, http_get
from harness.verdict import leave
from harness.waiting import wait_for

from ops_common import ETCD

GAUGE, REFUSED = "coracle_overloaded", "coracle_overload_refused_writes_total"
PUTS_READ = 'grpc_server_msg_received_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
BEGAN, ENDED = "this member is overloaded", "this member is no longer overloaded"
LINK_BYTES_PER_S, VALUE_BYTES = 2000000, 100000
WINDOW_PUTS = 32  # of put_large


def in_background(work, *args):
    thread = threading.Thread(target=work, args=args, daemon=True)
    thread.start()
    return thread


def narrow_the_link_to(member):
    def carry(source, sink):
        with contextlib.suppress(OSError), source:
            while data := source.recv(65536):
                time.sleep(len(data) / LINK_BYTES_PER_S)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def accept():
        while True:
            near = listener.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", port))
            except OSError:
                near.close()
                continue
            far.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)  # or the kernel queues seconds of this link
            in_background(carry, near, far)
            in_background(carry, far, near)

    port = free_ports(1)[0]
    member.listen_peer_url = f"http://127.0.0.1:{port}"
    listener = socket.create_server(("127.0.0.1", int(member.peer_url.rsplit(":", 1)[1])))
    in_background(accept)


def offer_too_much(clients, puts, done):
    begin = time.monotonic()
    while not done.wait(begin + len(puts) * VALUE_BYTES / LINK_BYTES_PER_S / 3 - time.monotonic()):
        request = rpc.PutRequest(key=b"%d" % len(puts), value=bytes(VALUE_BYTES))
        puts.append(clients[len(puts) % len(clients)].kv.Put.future(request, timeout=5))


def check_modest_writes(client, from_s):
    def put(number):
        time.sleep(max(0, from_s + number / 2 - time.monotonic()))
        client.kv.Put(rpc.PutRequest(key=b"k"), timeout=5)

    with ThreadPoolExecutor(12) as pool:
        list(pool.map(put, range(40)))


def narrow_cluster(*flags):
    cluster = Cluster(ETCD, 2, list(flags))
    for member in cluster.members:
        narrow_the_link_to(member)
    return cluster


def put_large(member, client, count, timeout=None):
    """Returns once the member has read all of them."""
    read = member.metric(PUTS_READ)
    request = rpc.PutRequest(key=b"large", value=bytes(500000))
    puts = [client.kv.Put.future(request, timeout=timeout) for _ in range(count)]
    wait_for(lambda: member.metric(PUTS_READ) >= read + count, "all writes have been read")
    return puts


def check_patient_writer(member, bulk, modest):
    before = modest.put(b"k").header.revision
    puts = put_large(member, bulk, 48)
    assert modest.put(b"k").header.revision - before < WINDOW_PUTS
    assert all(put.result() for put in puts)


def check_impatient_writer(member, bulk, modest):
    puts = put_large(member, bulk, 48, timeout=10)
    puts[15].exception()  # after 4 s
    before = modest.get(b"k", serializable=True).header.revision
    assert modest.put(b"k").header.revision - before < WINDOW_PUTS * 3 / 4


def check_bulk_writers():
    """The link takes four large writes a second. A write times out after 11 s here."""
    cluster = narrow_cluster("--election-timeout=3000")
    with cluster, Client(member := wait_leader(cluster.members)) as bulk, Client(member) as modest:
        modest.put(b"k")
        check_patient_writer(member, bulk, modest)
        check_impatient_writer(member, bulk, modest)


def check_overload():
    cluster = narrow_cluster()
    with cluster, Client(member := wait_leader(cluster.members)) as modest, contextlib.ExitStack() as stack:
        greedy = [stack.enter_context(Client(member)) for _ in range(16)]
        assert member.metric(GAUGE) == 0 and not member.log_lines(BEGAN)
        puts, done = [], threading.Event()
        begin = time.monotonic()
        load = in_background(offer_too_much, greedy, puts, done)
        wait_for(lambda: member.metric(REFUSED) > 100 and member.metric(GAUGE), "writes are refused")
        member.wait_for_log(BEGAN)
        if "modest" in sys.argv[2:]:
            check_modest_writes(modest, begin + 30)
        wait_for(lambda: http_get(f"http://{member.client}/readyz")[0] == 200 and member.metric(GAUGE),
                 "the overloaded member is ready", timeout_s=120)
        done.set()
        load.join()
        refused = [i for i, put in enumerate(puts) if put.exception() and "too many requests" in put.details()]
        wait_for(lambda: member.metric(GAUGE) == 0, "the overload ends")
        member.wait_for_log(ENDED, count=len(member.log_lines(BEGAN)))
        greedy[0].put(b"k", bytes(VALUE_BYTES))
        assert 0 < len(refused) <= member.metric(REFUSED)
        assert not any(modest.get(b"%d" % i, serializable=True).kvs for i in refused)


if __name__ == "__main__":
    leave(check_bulk_writers() if "bulk" in sys.argv[2:] else check_overload())

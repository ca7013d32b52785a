#!/usr/bin/env python3
"""Answers of the status page that a client asks for all at once, and never reads, take little memory.

    status_unread_test.py BUILD
"""

from harness import http2
from harness.client import Client, post, rpc
from harness.cluster import Cluster
from harness.verdict import leave

from listeners import AUTHORITY, add_tls_listener
from ops_common import ETCD
from status_common import ask, parameter

GROWTH_KIB_MAX = 128 << 10
REQUESTS = 300


def check_unread(member, url, path):
    context = AUTHORITY.client_context()
    context.set_alpn_protocols(["h2"])
    head = http2.header_block([(":method", "GET"), (":scheme", "https"), (":path", path), (":authority", "member")])
    before = member.memory_kib("VmHWM")
    with context.wrap_socket(http2.connect(url.removeprefix("https://")), server_hostname="127.0.0.1") as connection:
        connection.sendall(http2.opening(window=0) + b"".join(
            http2.frame(http2.HEADERS, http2.END_HEADERS | http2.END_STREAM, 2 * i + 1, head) for i in range(REQUESTS)))
        frames = http2.Frames(connection)
        assert all(frames.until(http2.HEADERS) for _ in range(REQUESTS)), path
        growth = member.memory_kib("VmHWM") - before
    assert growth < GROWTH_KIB_MAX, (path, growth)


def put_leased(client, lease, keys):
    for i in range(0, len(keys), 100):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, lease=lease)) for key in keys[i:i + 100]))


def main():
    cluster = Cluster(ETCD)
    [member] = cluster.members
    url = add_tls_listener(member)
    with cluster, Client(member) as client:
        client.put(b"long/" + b"k" * 1400000)
        check_unread(member, url, "/status/keys?prefix=" + parameter(b"long/"))

        # The list of locks is long after its first slice, and the last lease's keys make it take several more.
        for lease in range(1, 7):
            post(member, "lease/grant", {"ID": lease, "TTL": 3600})
        for lease in range(1, 6):
            put_leased(client, lease, [b"%03d%s/%x" % (i, b"n" * 1000, lease) for i in range(100)])
        put_leased(client, 6, [b"other%d" % i for i in range(8000)])
        check_unread(member, url, "/status/locks")
        assert len(ask(member, "locks")["locks"]) == 100


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""A crowd of connections for which many revisions are due gets them in few writes, and each in a response of its own.

    crowd_test.py ETCD [CASE...]

The kernel counts the writes: on loopback each of them is one segment.
"""
import base64
import contextlib
import json
import re
import resource
import signal
import socket
import ssl
import struct
import sys

from harness import http2
from harness.cluster import Cluster, free_ports
from harness.gateway import create
from harness.proxies import Proxy
from harness.raw import field
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import Response

CONNECTIONS, REVISIONS = 800, 40
DATA_SEGS_IN_AT = 152  # in struct tcp_info
CREATE = json.dumps(create("key")).encode()


class Grpc:
    def __init__(self, s):
        self.socket, self.frames = s, http2.Frames(s)
        s.sendall(http2.opening() + http2.frame(http2.HEADERS, http2.END_HEADERS, 1, http2.grpc_headers(
            "/etcdserverpb.Watch/Watch")) + http2.frame(http2.DATA, 0, 1, http2.grpc_message(field(1, field(1, b"key")))))

    def next_revisions(self):
        return [event.revision for event in Response(self.frames.until(http2.DATA)[3][5:]).events]


class Json:
    def __init__(self, s):
        self.socket, self.unread = s, b""
        self.begin()

    def begin(self):
        self.socket.sendall(http2.http1("POST", "/v3/watch", body=CREATE))

    def read_through(self, pattern):
        while not (found := re.search(pattern, self.unread)):
            more = self.socket.recv(1 << 16)
            assert more, self.unread
            self.unread += more
        self.unread = self.unread[found.end():]
        return found[0]

    def next_revisions(self):
        result = json.loads(self.read_through(rb'{"result":.*?(true|\])}}'))["result"]
        return [int(event["kv"]["mod_revision"]) for event in result.get("events", ())]


class WebSocket(Json):
    def begin(self):
        self.socket.sendall(http2.http1("GET", "/v3/watch", [
            ("Connection", "Upgrade"), ("Upgrade", "websocket"), ("Sec-WebSocket-Version", "13"),
            ("Sec-WebSocket-Key", base64.b64encode(bytes(16)).decode())]))
        self.read_through(b"\r\n\r\n")
        self.socket.sendall(bytes([0x81, 0x80 | len(CREATE), 0, 0, 0, 0]) + CREATE)  # text, with a mask of zeros


def writes_to(watchers):
    return sum(struct.unpack_from("I", watcher.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256),
                                  DATA_SEGS_IN_AT)[0] for watcher in watchers)


def check(member, kind, connect):
    with contextlib.ExitStack() as stack:
        watchers = [kind(stack.enter_context(connect())) for _ in range(CONNECTIONS)]
        assert not any(watcher.next_revisions() for watcher in watchers)
        writer, before = stack.enter_context(http2.connect(member.client)), writes_to(watchers)
        member.signal(signal.SIGSTOP)
        writer.sendall(http2.opening() + b"".join(
            http2.grpc_call("/etcdserverpb.KV/Put", field(1, b"key"), 2 * n + 1) for n in range(REVISIONS)))
        member.signal(signal.SIGCONT)
        for watcher in watchers:
            assert [watcher.next_revisions() for _ in range(REVISIONS)] == [[2 + n] for n in range(REVISIONS)]
        writes = (writes_to(watchers) - before) / CONNECTIONS
        assert 1 <= writes <= REVISIONS / 2, writes
        return "%.1f writes" % writes


def plain(kind, *flags):
    with Cluster(sys.argv[1], flags=list(flags)) as cluster:
        member, = cluster.members
        return check(member, kind, lambda: http2.connect(member.client))


def grpc():
    return plain(Grpc, "--client-threads=0")


def grpc_with_threads():
    return plain(Grpc, "--client-threads=2")


def websocket():
    return plain(WebSocket)


def json_with_tls():
    cluster, address = Cluster(sys.argv[1]), "127.0.0.1:%d" % free_ports(1)[0]
    member, = cluster.members
    member.flags = ["--auto-tls", "--listen-client-urls=http://%s,https://%s" % (member.client, address)]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with cluster:
        return check(member, Json, lambda: context.wrap_socket(http2.connect(address)))


def through_the_proxy():
    with Cluster(sys.argv[1]) as cluster, Proxy(cluster) as proxy:
        member, = cluster.members
        result = check(member, Grpc, lambda: http2.connect(proxy.client))
        wait_for(lambda: not member.metric("etcd_debugging_mvcc_watcher_total"), "the watches end")
        return result


resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
run_cases([grpc, grpc_with_threads, websocket, json_with_tls, through_the_proxy], only=sys.argv[2:])
leave(0)

#!/usr/bin/env python3
"""A POST whose body stays open, as Tarantool's client sends it, gets the same from etcd 3.7 and from Coracle. Then
Coracle's bounds on such a body.

    open_body_test.py ETCD ETCDUTL
"""
import contextlib
import http.client
import json
import socket
import ssl
import sys

from harness import foreign, http2
from harness.certificates import make_certificates
from harness.client import as_etcd_3_7
from harness.cluster import Cluster
from harness.gateway import create, enable_users, post, put
from harness.verdict import run_cases
from harness.waiting import PATIENCE_S, wait_for

NO_CLIENT_CERTIFICATES = "--trusted-ca-file="


class Post:
    """send(b"") ends the body."""
    text = b""

    def line(self):
        while b"\n" not in self.text:
            more = self.read()
            if not more:
                return "end"
            self.text += more
        line, self.text = self.text.split(b"\n", 1)
        return json.loads(line, object_hook=lambda o: o.get("revision") if "member_id" in o else as_etcd_3_7(o))

    def ask(self, message):
        self.send(json.dumps(message).encode() + b"\n")
        return self.line()


class Expect(Post):
    header = ("Expect", "100-continue")

    def __init__(self, member, path="/v3/watch", headers=()):
        self.socket = http2.connect(member.client)
        self.socket.sendall(http2.http1("POST", path, [("Transfer-Encoding", "chunked"), self.header, *headers]))
        self.response = http.client.HTTPResponse(self.socket)

    def send(self, piece):
        self.socket.sendall(b"%x\r\n%s\r\n" % (len(piece), piece))

    def read(self):
        with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
            self.response.begin()
            return self.response.read1()
        return b""


class Close(Expect):
    header = ("Connection", "close")


class Whole(Expect):
    def __init__(self, member, body):
        self.socket = http2.connect(member.client)
        self.socket.sendall(http2.http1("POST", "/v3/watch", body=body))
        self.response = http.client.HTTPResponse(self.socket)


class Http2(Post):
    def __init__(self, member, path="/v3/watch", headers=()):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(["h2"])
        self.socket = context.wrap_socket(http2.connect(member.secure_client))
        self.frames = http2.Frames(self.socket)
        self.has_ended = False
        head = [(":method", "POST"), (":scheme", "https"), (":path", path), (":authority", "127.0.0.1"), *headers]
        self.socket.sendall(http2.opening(window=1 << 30) + http2.frame(http2.WINDOW_UPDATE, 0, 0, b"\x40\0\0\0") +
                            http2.frame(http2.HEADERS, http2.END_HEADERS, 1, http2.header_block(head)))

    def send(self, piece):
        self.socket.sendall(http2.frame(http2.DATA, 0 if piece else http2.END_STREAM, 1, piece))

    def read(self):
        while not self.has_ended:
            kind, flags, stream, payload = self.frames.next()
            self.has_ended = stream == 1 and (kind == http2.RST_STREAM or flags & http2.END_STREAM)
            if kind == http2.DATA and payload:
                return payload
        return b""


def watches(member, kind):
    stream = kind(member, "/v3beta/watch")
    yield stream.ask(create("a"))
    text = json.dumps(create("b", unknown='\\"}')).encode()
    stream.send(text)
    yield stream.line()
    for cut in range(1, len(text)):
        stream.send(text + text[:cut])
        yield stream.line()
        stream.send(text[cut:])
        yield stream.line()
    yield stream.ask({"cancel_request": {"watch_id": 1}})
    stream.send(b"")
    put(member, "a")
    yield stream.line()


def renews(member, kind):
    stream = kind(member, "/v3/lease/keepalive")
    yield stream.ask({"ID": 7})
    stream.send(b'{"ID":7}' + b"{}" * 4500)  # more than the member takes without a pause
    stream.send(b"")
    yield list(iter(stream.line, "end"))


def stories(member, expecting):
    post(member, "lease/grant", ID=7, TTL=600)
    for kind in (expecting, Close, Http2):
        yield from watches(member, kind)
        yield from renews(member, kind)
    _, token = enable_users(member)
    for kind in (expecting, Http2):
        for headers in ([], [("authorization", token)]):
            stream = kind(member, headers=headers)
            stream.send((json.dumps(create("closed")) + json.dumps(create("open"))).encode())
            yield stream.line(), stream.line()


def same_as_etcd(program):
    options = {"flags": ["--bcrypt-cost=4", NO_CLIENT_CERTIFICATES], "tls": FOLDER}
    with Cluster(foreign.etcd("3.7"), **options) as theirs, Cluster(program, **options) as ours:
        # Built with Go 1.27, etcd waits for the end of a body that was sent with Expect.
        both = zip(stories(theirs.members[0], Close), stories(ours.members[0], Expect), strict=True)
        for step, (a, b) in enumerate(both):
            assert a == b, "step %d\n  theirs %.900s\n  ours   %.900s" % (step, a, b)


def bad_ends(program):
    with Cluster(program, flags=["--max-request-bytes=200000", NO_CLIENT_CERTIFICATES], tls=FOLDER) as cluster:
        member, = cluster.members
        for kind in (Expect, Http2):
            for garbage in (b"ping", b'\n {"create_request":7}', b'{"create_'):
                whole = Whole(member, b'{"create_request":{}}\n' + garbage)
                stream = kind(member)
                assert stream.ask({"create_request": {}}) == whole.line()
                stream.send(garbage)
                stream.send(b"")
                a, b = list(iter(stream.line, "end")), list(iter(whole.line, "end"))
                assert a == b and a[0]["error"]["code"] == 3, (a, b)
            stream = kind(member)
            assert stream.ask(create("a"))["result"]["created"]
            stream.send(b"{")
            stream.socket.shutdown(socket.SHUT_RDWR)
        stream = Expect(member)
        for _ in range(10):  # the limit is for each object
            assert stream.ask(create("x" * 100_000))["result"]["created"]
        with contextlib.suppress(ConnectionError):
            assert stream.ask(create("x" * 700_000)) == "end"
        wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0, "the watchers end")


def reads_late(program):
    with Cluster(program) as cluster:
        for path, message in (("/v3/watch", create("a", start_revision=-1)), ("/v3/lease/keepalive", {})):
            stream, sent = Expect(cluster.members[0], path), 0
            stream.socket.settimeout(0.5)
            with contextlib.suppress(TimeoutError):
                while True:
                    stream.send(json.dumps(message).encode().ljust(500) * 100)
                    sent += 100
                    assert sent < 500_000, "the member reads on, though its client does not"
            stream.socket.settimeout(PATIENCE_S)
            assert all("result" in stream.line() for _ in range(sent))


if __name__ == "__main__":
    FOLDER = make_certificates(sys.argv[2])
    run_cases([bad_ends, reads_late, same_as_etcd], sys.argv[1], only=sys.argv[3:])

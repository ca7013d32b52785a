#!/usr/bin/env python3
"""What our clients repeat, and what they say of a write's fate, in front of servers that answer as they are told.

    fates_test.py ETCD LIBRARY_SHELL [CASE...]
"""
import concurrent.futures
import contextlib
import http.server
import signal
import subprocess
import sys
import threading

from harness.client import grpc
from harness.cluster import Cluster, free_ports
from harness.programs import Live, clean_environment
from harness.proxies import Proxy, ctl
from harness.raw import PUT, Side, field
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream

from library import EXHAUSTED, NO_EFFECT, OK, OPEN, TIMEOUT, UNAVAILABLE, Library

DECLINED = ("UNAVAILABLE", "there is no connection available")
TIMED_OUT = ("UNAVAILABLE", "etcdserver: request timed out")
NO_ROOM = "etcdserver: too many requests"
NO_SPACE = "etcdserver: mvcc: database space exceeded"
PUT_K = field(1, b"k")
SERVING, NOT_SERVING = 1, 2


class Servers(grpc.GenericRpcHandler):
    """Three endpoints. Whichever gets a Put gives the next of the outcomes, and the last one for ever."""

    def __init__(self):
        self.outcomes, self.puts = [], 0
        self.addresses = ["127.0.0.1:%d" % port for port in free_ports(3)]
        self.endpoints = ",".join(self.addresses)
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [self])
        for address in self.addresses:
            self.server.add_insecure_port(address)

    def answer(self, *outcomes):
        self.outcomes, self.puts = outcomes, 0

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(self.put) if details.method == PUT else None

    def put(self, request, context):
        outcome = self.outcomes[min(self.puts, len(self.outcomes) - 1)]
        self.puts += 1
        if outcome:
            context.abort(grpc.StatusCode[outcome[0]], outcome[1])
        return field(1, field(3, 2))

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *unused):
        self.server.stop(None)


class SickOnPut(Servers):
    """The endpoint that gets the first Put keeps it, and fails its health checks from then on."""

    def __init__(self):
        super().__init__()
        self.sick, self.failed_checks, self.released = None, 0, threading.Event()

    def service(self, details):
        is_check = details.method == "/grpc.health.v1.Health/Check"
        return grpc.unary_unary_rpc_method_handler(self.check) if is_check else super().service(details)

    def check(self, request, context):
        is_sick = context.peer() == self.sick
        self.failed_checks += is_sick
        return field(1, NOT_SERVING if is_sick else SERVING)

    def put(self, request, context):
        self.puts += 1
        if not self.sick:
            self.sick = context.peer()
            self.released.wait(PATIENCE_S)
        return b""


class Crowded(Servers):
    """Each watch gets the next of the outcomes."""

    def service(self, details):
        is_watch = details.method == "/etcdserverpb.Watch/Watch"
        return grpc.stream_stream_rpc_method_handler(self.watch) if is_watch else None

    def watch(self, requests, context):
        next(requests)
        outcome, self.outcomes = self.outcomes[0], self.outcomes[1:] or self.outcomes
        created = field(1, field(3, 1)) + field(3, True)
        if outcome == "no stream":
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, NO_ROOM)
        yield created + (field(4, True) + field(6, NO_ROOM.encode()) if outcome == "no watcher" else b"")
        if outcome == "dies":
            context.abort(grpc.StatusCode.UNAVAILABLE, "")
        if outcome == "serves":
            yield field(1, field(3, 2)) + field(11, field(2, field(1, b"w") + field(3, 2) + field(4, 1)))
        with contextlib.suppress(grpc.RpcError):
            list(requests)


def watches_without_room(etcd, shell):
    """A new watch asks each endpoint once. One that has been in place does not give up."""
    moving = ["dies", "no stream"] + ["no watcher"] * 3 + ["serves"]
    with Crowded() as servers:
        with Library(shell, servers.endpoints) as client:
            servers.answer(*["no watcher"] * 3, "serves")
            assert client.call("watch", "w") == (EXHAUSTED, NO_ROOM)
            servers.answer("no watcher", "no stream", *moving)
            client.must("watch", "w")
            assert client.must("changes", 1, 1) == "1"
        servers.answer(*moving)
        watch = Live(etcd + "ctl", servers.endpoints, ["watch", "w"])
        wait_for(lambda: watch.text() == "PUT\nw\n\n", watch.text)
        watch.end(signal.SIGTERM)
        with Proxy(Cluster(etcd), "--endpoints=" + servers.endpoints) as in_front:
            stream = Stream(Side(in_front.client))
            servers.answer("no watcher", *moving)
            assert stream.create(b"w").reason == NO_ROOM
            assert [e.revision for e in stream.wait_events(stream.create(b"w").watch_id, 1)] == [2]
            stream.close()


def etcdctl(etcd, shell):
    with Servers() as servers:
        def put():
            return ctl(etcd, "--endpoints", servers.endpoints, "--command-timeout=60s", "put", "k", "v")
        servers.answer(DECLINED, DECLINED, None)
        assert (put().stdout, servers.puts) == ("OK\n", 3)
        servers.answer(DECLINED, TIMED_OUT, None)
        said = put().stderr
        assert servers.puts == 2 and OPEN in said and said.endswith("Error: %s\n" % TIMED_OUT[1]), said
    said = ctl(etcd, "--endpoints", servers.endpoints, "--command-timeout=100ms", "put", "k", "v").stderr
    assert NO_EFFECT in said and said.endswith("Error: context deadline exceeded\n"), said


def mirror(etcd, shell):
    """A sick member could apply a write after later ones, and the copy would keep an old value."""
    with Cluster(etcd) as source, SickOnPut() as servers:
        Side(source.members[0].client).must(PUT, PUT_K)
        command = [etcd + "ctl", "--endpoints", source.members[0].client, "make-mirror", servers.endpoints]
        with subprocess.Popen(command, env=clean_environment()) as process:
            try:
                wait_for(lambda: servers.failed_checks >= 4 or servers.puts > 1, "the member is known to be sick")
            finally:
                process.kill()
                servers.released.set()
        assert servers.puts == 1


def library(etcd, shell):
    with Servers() as servers, Library(shell, servers.endpoints) as client:
        servers.answer(DECLINED, DECLINED, None)
        assert (client.call("put", "k"), servers.puts) == ((OK, ""), 3)
        for outcome in [TIMED_OUT, ("CANCELLED", "context canceled"), ("UNKNOWN", "context deadline exceeded"),
                        ("INTERNAL", "input/output error"), ("UNKNOWN", DECLINED[1])]:
            servers.answer(outcome, None)
            assert (client.call("put", "k"), servers.puts) == ((UNAVAILABLE, outcome[1] + "; " + OPEN), 1)
        servers.answer(("RESOURCE_EXHAUSTED", NO_SPACE))
        assert client.call("put", "k") == (EXHAUSTED, NO_SPACE + "; " + OPEN)
        servers.answer(("UNKNOWN", "etcdserver: too many requests"))
        assert client.call("put", "k") == (1, "etcdserver: too many requests")
    with Library(shell, servers.endpoints, 0.1) as client:
        status, text = client.call("put", "k")
        assert status == TIMEOUT and text.endswith(NO_EFFECT), text


def proxy(etcd, shell):
    """Go's client repeats a write that was declined. So the proxy may say that only if all members did."""
    with Servers() as servers, Proxy(Cluster(etcd), "--endpoints=" + servers.endpoints) as in_front:
        side = Side(in_front.client)
        for outcomes, error, puts in [((DECLINED, DECLINED, None), None, 3), ((DECLINED,), DECLINED, 4),
                                      ((DECLINED, TIMED_OUT, DECLINED), TIMED_OUT, 2)]:
            servers.answer(*outcomes)
            assert (side.call(PUT, PUT_K)[1], servers.puts) == (error, puts)


def v2_tool(etcd, shell):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            seen.append(self.path)
            body = b'{"errorCode":300,"message":"Raft Internal Error","cause":"%s"}' % cause.encode()
            self.send_response(500)
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)
        do_GET = do_POST

        def log_message(self, *unused):
            pass

    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Handler)) for _ in range(2)]
        for server in servers:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        endpoints = ",".join("http://127.0.0.1:%d" % server.server_port for server in servers)
        append = ["mk", "--in-order", "/queue", "v"]
        for words, cause, tries in [(append, TIMED_OUT[1], 1), (append, DECLINED[1], 2), (["get", "/k"], TIMED_OUT[1], 2)]:
            seen = []
            ctl(etcd, "--no-sync", "--timeout=60s", "--total-timeout=60s", "--endpoints", endpoints, *words,
                environment={"ETCDCTL_API": "2"}, status=4)
            assert len(seen) == tries, (words, cause, seen)


if __name__ == "__main__":
    leave(run_cases([etcdctl, mirror, library, proxy, watches_without_room, v2_tool], *sys.argv[1:3], only=sys.argv[3:]))

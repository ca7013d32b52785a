#!/usr/bin/env python3
"""Under concurrent writers, a watcher that keeps up gets one response for each revision, from etcd 3.7 and from
Coracle alike. go-micro's registry, for one, reads only the first event of a response.

    watch_test.py ETCD
"""
import contextlib
import json
import signal
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import websocket

from harness import foreign
from harness.cluster import Cluster
from harness.proxies import Proxy, put
from harness.raw import TXN, Side, field, revision_of
from harness.verdict import run_cases
from harness.waiting import PATIENCE_S
from harness.watch_promises import PREFIX
from harness.watching import Stream

CREATE = '{"create_request":{"key":"ay8=","range_end":"azA=","prev_kv":true}}'
WRITES = 100  # etcd buffers 128 responses, so it makes no batch even on a busy machine


# A watcher yields once it is created, and then (header's revision, events' revisions) for each response.

def over_grpc(server):
    with contextlib.closing(Stream(Side(server.client))) as stream:
        stream.create(*PREFIX, prev_kv=True)
        yield
        seen = 0
        for number in range(1, WRITES + 1):
            stream.wait_events(0, seen + 1)
            response = stream.responses[number]
            seen += len(response.events)
            yield response.header, [event.revision for event in response.events]


def over_json(receive):
    while True:
        result = json.loads(receive())["result"]
        yield int(result["header"]["revision"]), [int(event["kv"]["mod_revision"]) for event in result.get("events", [])]


def over_post(member):
    with urllib.request.urlopen("http://%s/v3/watch" % member.client, CREATE.encode(), PATIENCE_S) as answer:
        def next_chunk():
            """Some clients parse each HTTP chunk by itself."""
            return answer.fp.read(int(answer.fp.readline(), 16) + 2).strip() or next_chunk()
        yield from over_json(next_chunk)


def over_websocket(member):
    url = "ws://%s/v3/watch" % member.client
    with contextlib.closing(websocket.create_connection(url, PATIENCE_S, skip_utf8_validation=True)) as ws:
        ws.send(CREATE)
        yield from over_json(ws.recv)


def write_at_once(member, value):
    """Returns the responses that must come. Each tenth write changes three keys."""
    side = Side(member.client)

    def write(number):
        if number % 10:
            return put(side, b"k/%d" % (number % 7), value), 1
        return revision_of(side.must(TXN, b"".join(field(2, field(2, field(1, b"k/%d" % i))) for i in range(3)))), 3
    with ThreadPoolExecutor(25) as pool:
        return [(revision, [revision] * count) for revision, count in sorted(pool.map(write, range(WRITES)))]


def check(member, proxy, write):
    watchers = [over_grpc(member), over_post(member), over_websocket(member), over_grpc(proxy), over_grpc(proxy)]
    for watcher in watchers:
        next(watcher)
    wanted = write()
    for number, watcher in enumerate(watchers):
        for response, got in zip(wanted, watcher):
            assert got == response, (member.binary, number, got, response)
        watcher.close()


def boundaries(program):
    for binary in (foreign.etcd("3.7"), program):
        with Cluster(binary, 3) as cluster:
            follower, other, _ = sorted(cluster.members, key=lambda m: m.metric("etcd_server_is_leader"))

            def write_behind_its_back():
                """The follower then applies more at once than a stream can hold."""
                follower.signal(signal.SIGSTOP)
                wanted = write_at_once(other, b"v" * 5000)
                follower.signal(signal.SIGCONT)
                return wanted
            with Proxy(cluster, "--endpoints=" + follower.client, binary=program) as proxy:
                check(follower, proxy, lambda: write_at_once(other, b"v"))
                check(follower, proxy, write_behind_its_back)


if __name__ == "__main__":
    run_cases([boundaries], sys.argv[1])

#!/usr/bin/env python3
"""What a watch promises, where clients' libraries rely on it: parts of an event stay together,
answers of several revisions stay small, a client can go on behind the header that it has seen, and
a compaction takes nothing from a client that was only slow for a moment.

    promises_test.py OURS [CASE...]
"""
import base64
import json
import sys
import urllib.request

from harness.cluster import Cluster
from harness.raw import TXN, Side, field
from harness.verdict import leave
from harness.waiting import wait_for
from harness.watch_promises import PREFIX, compact, delete, fragments, headers, physical, put
from harness.watching import NO_PUT, Stream, create

# What libraries of Java, Node, Rust and .NET take in one message, unless told otherwise.
MESSAGE_BYTES_MAX = 4 << 20


def sizes(cluster, side):
    """Events with large previous values, several revisions behind."""
    for i in range(10):
        put(side, b"k/%d" % i, b"v" * 700000)
    for i in range(10):
        last = delete(side, b"k/%d" % i)
    stream = Stream(side)
    stream.create(*PREFIX, start=last - 9, prev_kv=True)
    assert len(stream.wait_events(0, 10)) == 10
    largest = max(r.size for r in stream.responses)
    assert largest < MESSAGE_BYTES_MAX, largest
    stream.close()
    return "%d bytes at most" % largest


def stalled(cluster, side):
    """A compaction at the newest revision, while a client does not read."""
    stream = Stream(side, read=False)
    stream.send(create(*PREFIX, prev_kv=True))
    member = cluster.members[0]
    wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1, "it watches")
    first = put(side, b"k/", b"")
    for i in range(300):
        last = put(side, b"k/%d" % (i % 7), b"v" * 50000)
    wait_for(lambda: member.metric("etcd_debugging_mvcc_slow_watcher_total") == 1, "it is behind")
    compact(side, last, physical=False)
    last = put(side, b"k/", b"")
    stream.thread.start()
    wait_for(lambda: any(r.canceled or (r.events and r.events[-1].revision == last)
                         for r in stream.responses), "the last event")
    assert not any(r.canceled for r in stream.responses), stream.responses[-1]
    assert [e.revision for e in stream.events(0)] == list(range(first, last + 1))
    assert all(e.prev_kv or e.kv[3] == 1 for e in stream.events(0)), "a previous value is missing"
    stream.close()
    return "%d events" % len(stream.events(0))


def independent(cluster, side):
    """Fragments and timed progress arrive while another stream reads a long history. That stream's
    ranges all match every change, which is a minute's work, and its filters keep it from filling up."""
    member = cluster.members[0]
    ranges = 4000
    puts = b"".join(field(2, field(2, field(1, b"h/%d" % i))) for i in range(10000))
    for _ in range(10):
        side.must(TXN, puts)
    for i in range(3):
        put(side, b"k/%d" % i, b"v" * 1000000)
    history, stream = Stream(side), Stream(side)  # one connection, so one thread serves both
    for i in range(ranges):
        history.send(create(b"h/", b"i%d" % i, start=1, filters=[NO_PUT]))
    wait_for(lambda: len(history.responses) == ranges, "the watches are created", 120)
    stream.create(*PREFIX, prev_kv=True, fragment=True, progress=True)
    last = delete(side, *PREFIX)
    stream.wait_events(0, 3)
    assert any(r.fragment for r in stream.responses)
    wait_for(lambda: any(r.header == last and not r.events for r in stream.responses), "progress")
    behind = member.metric("etcd_debugging_mvcc_slow_watcher_total")
    assert behind > 0
    history.close()
    stream.close()
    return "%d watchers still behind" % behind


def gateway(cluster, side):
    """A mass deletion reaches each client of the gateway as one line, also if another client leaves
    meanwhile."""
    member = cluster.members[0]
    keys = [b"k/%06d" % i for i in range(50000)]
    for first in range(0, len(keys), 10000):
        side.must(TXN, b"".join(field(2, field(2, field(1, key))) for key in keys[first:first + 10000]))
    body = b'{"create_request":{"key":"ay8=","range_end":"azA=","watch_id":7,"prev_kv":true}}'
    answers = [urllib.request.urlopen("http://%s/v3/watch" % member.client, body, 60) for _ in range(3)]
    assert all(json.loads(answer.readline())["result"]["created"] for answer in answers)
    deleted = delete(side, *PREFIX)
    wait_for(lambda: member.metric("etcd_debugging_mvcc_events_total") > 0, "the first response has begun")
    answers.pop(0).close()
    last = put(side, b"k/", b"")
    for answer in answers:
        result = json.loads(answer.readline())["result"]
        assert (result["watch_id"], int(result["header"]["revision"])) == ("7", deleted)
        assert [base64.b64decode(event["prev_kv"]["key"]) for event in result["events"]] == keys
        assert int(json.loads(answer.readline())["result"]["header"]["revision"]) == last
        answer.close()
    return "%d events" % len(keys)


def gateway_fragments(cluster, side):
    keys = [b"k/%d" % i for i in range(7)]
    for key in keys:
        put(side, key, b"v" * 200000)
    body = b'{"create_request":{"key":"ay8=","range_end":"azA=","prev_kv":true,"fragment":true}}'
    with urllib.request.urlopen("http://%s/v3/watch" % cluster.members[0].client, body, 60) as answer:
        assert json.loads(answer.readline())["result"]["created"]
        delete(side, *PREFIX)
        put(side, b"k/", b"")
        results = [json.loads(answer.readline())["result"] for _ in range(4)]
    assert [result.get("fragment") for result in results] == [True, True, None, None]
    assert [base64.b64decode(event["kv"]["key"]) for result in results for event in result["events"]] == keys + [b"k/"]
    return "3 fragments"


CASES = [fragments, sizes, headers, stalled, physical, independent, gateway, gateway_fragments]
FLAGS = {independent: ["--max-txn-ops=10000", "--watch-progress-notify-interval=100ms"],
         gateway: ["--max-txn-ops=10000"], gateway_fragments: ["--max-request-bytes=210000"]}


def main():
    ours, wanted = sys.argv[1], sys.argv[2:]
    for case in CASES:
        if not wanted or case.__name__ in wanted:
            with Cluster(ours, flags=FLAGS.get(case, ())) as cluster:
                print("%s: %s" % (case.__name__, case(cluster, Side(cluster.members[0].client))))
    return 0


if __name__ == "__main__":
    leave(main())

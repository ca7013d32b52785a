#!/usr/bin/env python3
"""A stranger's request that is past a limit costs little more than its own size, whatever its shape.

    oversized_test.py ETCD [--any-memory]
"""
import functools
import json
import sys
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import Cluster
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.gateway import enable_users
from harness.raw import TXN, Side, field
from harness.verdict import leave, skip_part
from harness.waiting import PATIENCE_S

ETCD, CHECKS_MEMORY = sys.argv[1], "--any-memory" not in sys.argv
THREADS, LIMIT_KIB = 6, 256 << 10
TOO_MANY, TOO_LARGE = "too many operations in txn request", "request is too large"
TOO_DEEP, TOO_DEEP_JSON, NO_LOGIN = "recursion depth", "nested too deeply or has too many parts", "user name is empty"
COMPARE = field(1, field(3, b"k"))


def within(txn):
    """An operation of a success branch."""
    return field(2, field(4, txn))


def deep(levels, wrap, inner):
    return functools.reduce(lambda txn, _: wrap(txn), range(levels), inner)


def wide(branches, compare=COMPARE):
    """Within --max-txn-ops: 32 + 32 + 32 + 32."""
    return within(within(within(compare * 32) * 32) * 32) * branches


def by_grpc(path, message, text):
    return len(message), text, lambda member: Side(member.client).stream_of_one(path, message)[1][1]


def by_json(body, text):
    def send(member):
        try:
            urllib.request.urlopen("http://%s/v3/kv/txn" % member.client, data, PATIENCE_S)
        except urllib.error.HTTPError as e:
            return e.read().decode()
        return "served"
    data = json.dumps(body, separators=(",", ":")).encode()
    return len(data), text, send


def json_within(*txns):
    return {"success": [{"request_txn": txn} for txn in txns]}


def json_wide(branches, compare):
    return [json_within(*[json_within(*[{"compare": [compare] * 32}] * 32)] * 32)] * branches


REFUSED = {
    "flat": by_grpc(TXN, COMPARE * 400000, TOO_MANY),
    "nested, with the fault at its end": by_grpc(TXN, wide(8) + within(COMPARE * 128), TOO_MANY),
    "merged from parts": by_grpc(TXN, field(2, field(4, COMPARE * 100) * 3000), TOO_MANY),
    "too large for the log": by_grpc(TXN, wide(11), TOO_LARGE),
    "too deep at its end": by_grpc(TXN, wide(8) + deep(60, within, b""), TOO_DEEP),
    "of empty parts": by_grpc(TXN, wide(20, field(1, b"")), TOO_DEEP),
    "a watch that is created and cancelled in one message": by_grpc(
        "/etcdserverpb.Watch/Watch", (field(1, b"") + field(2, b"")) * 400000, TOO_DEEP),
    "flat JSON": by_json({"compare": [{"key": "aw=="}] * 200000}, TOO_MANY),
    "nested JSON": by_json(json_within(*json_wide(6, {"key": "aw=="}), {"compare": [{}] * 128}), TOO_MANY),
    "JSON of empty parts": by_json(json_within(*json_wide(24, {})), TOO_DEEP_JSON),
}
VALID = {"valid": by_grpc(TXN, wide(9), NO_LOGIN),
         "valid JSON": by_json(json_within(*json_wide(6, {"key": "aw=="})), NO_LOGIN)}


def peak_kib(member):
    return member.memory_kib("VmHWM") - member.memory_kib("RssFile")


def growth_and_peak_kib(name, text, send, refusals=()):
    cluster = Cluster(ETCD, flags=["--client-threads=%d" % THREADS])
    member, = cluster.members
    if can_make_up_a_host():
        member.wrapper = made_up_host(cluster.dir, {"memory.max": LIMIT_KIB << 10})
    with cluster, cluster.logs_on_failure(), ThreadPoolExecutor(THREADS) as pool:
        enable_users(member)
        rest_kib = peak_kib(member)
        errors = list(pool.map(send, [member] * 3 * THREADS))
        assert any(text in error for error in errors), (name, errors)
        assert all(any(known in error for known in (text, *refusals)) for error in errors), (name, errors)
        print(name, "takes", peak_kib(member) - rest_kib, "KiB", flush=True)
        return peak_kib(member) - rest_kib, peak_kib(member)


def main():
    busy = ["too many requests", "503 Service Unavailable"]  # the limits on large bodies
    for name, (size, text, send) in REFUSED.items():
        growth_kib, _ = growth_and_peak_kib(name, text, send, busy)
        assert not CHECKS_MEMORY or growth_kib << 10 < 5 * THREADS * size, (name, growth_kib, size)
    if not can_make_up_a_host():
        skip_part("a small container: no control groups, or no namespaces for this user")
        return
    for name, (_, text, send) in VALID.items():
        _, most_kib = growth_and_peak_kib(name, text, send, busy)
        assert not CHECKS_MEMORY or most_kib < LIMIT_KIB * 3 / 4, (name, most_kib)


leave(main())

#!/usr/bin/env python3
"""Each kind of call costs what its answer needs, and no loop waits for the disk.

    cost_test.py ETCD [--growth | --evicted DISK_FAULT] [CALL...]

Each call runs on a store that is not in the page cache. With --growth it runs warm too, and at ten times the size,
under a memory cap that is smaller than that store. With --evicted it must end although no fetched page stays.
"""
import base64
import collections
import contextlib
import json
import pathlib
import sys
import urllib.request

from harness.client import Client, b64, post, rpc
from harness.cluster import Cluster
from harness.faults import FETCH, Fault
from harness.memory import Peak, capped, disk_read_bytes, loop_faults, start_cold
from harness.verdict import leave, skip_part
from harness.waiting import PATIENCE_S
from harness.watching import Stream

VALUE_BYTES = 30000
CAP_BYTES = 96 << 20
BATCH = 20
SPARE_SEGMENTS_KIB = 24 << 10
CPU_NOISE_FACTOR, CPU_NOISE_S = 2, 0.02
FLAGS = ["--scrub-interval=0", "--enable-v2"]
SPAN = {"key": b"k/", "range_end": b"k0"}
Cost = collections.namedtuple("Cost", "cpu_s memory_kib disk_kib read_kib faults")


class Store:
    """Two versions of each key. The keys alone are too many bytes for a small answer."""

    def __init__(self, member, count):
        self.member, self.client = member, Client(member)
        self.keys = [b"k/%01000d" % i for i in range(count)]
        self.first = self.old = 0
        self.is_filled = self.has_nodes = False

    def pairs(self, version=b"new"):
        return [(key, (key[-5:] + version) * (VALUE_BYTES // 8)) for key in self.keys]

    def write(self, version):
        puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key, value in self.pairs(version)]
        return [self.client.txn(*puts[i:i + BATCH]).header.revision for i in range(0, len(puts), BATCH)]

    def nodes(self):
        return [("/d/" + key[-5:].decode(), value.decode()) for key, value in self.pairs()]

    def fill(self, call):
        if call in V2_CALLS and not self.has_nodes:
            for path, value in self.nodes():
                v2(self, path[1:], b"value=" + value.encode())
            self.has_nodes = True
        elif call in CALLS and not self.is_filled:
            self.old = self.write(b"old")[-1]
            self.client.compact(self.old, physical=True)
            self.first = self.write(b"new")[0]
            self.client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=PATIENCE_S)
            self.hash = self.client.hash()
            self.is_filled = True

    def make_cold(self):
        self.client.channel.close()
        self.member.stop()
        start_cold(self.member)
        self.client = Client(self.member)

    def range(self, **options):
        return self.client.kv.Range(rpc.RangeRequest(**SPAN | options), timeout=PATIENCE_S)

    def stream(self, **options):
        call = self.client.channel.unary_stream("/etcdserverpb.KV/RangeStream")
        chunks = call(rpc.RangeRequest(**SPAN, **options).SerializeToString(), timeout=PATIENCE_S)
        return [kv for chunk in chunks for kv in rpc.ResponseOp.FromString(chunk).response_range.kvs]

    def expect(self, kvs, version=b"new"):
        assert [(kv.key, kv.value) for kv in kvs] == (self.pairs(version) if version else [(k, b"") for k in self.keys])

    def disk_kib(self):
        sizes = []
        for path in pathlib.Path(self.member.dir).rglob("*.seg"):
            with contextlib.suppress(FileNotFoundError):
                sizes.append(path.stat().st_size)
        return sum(sizes) // 1024


def keys_only(store):
    store.expect(store.range(keys_only=True).kvs, None)
    store.expect(store.stream(keys_only=True), None)
    assert [store.range(key=key, keys_only=True, limit=1).kvs[0].key for key in store.keys] == store.keys
    answer = post(store.member, "kv/range", {"key": b64("k/"), "range_end": b64("k0"), "keys_only": True})
    assert [kv["key"] for kv in answer["kvs"]] == [b64(key) for key in store.keys]


def count_only(store):
    assert store.range(count_only=True, revision=store.old).count == len(store.keys)


def sorted_keys(store):
    store.expect(store.range(keys_only=True, sort_target=rpc.RangeRequest.MOD).kvs, None)


def old_keys(store):
    store.expect(store.range(keys_only=True, revision=store.old).kvs, None)


def old_single(store):
    store.expect([store.client.get(key, revision=store.old).kvs[0] for key in store.keys], b"old")


def old_list(store):
    store.expect(store.range(revision=store.old).kvs, b"old")


def old_stream(store):
    store.expect(store.stream(revision=store.old), b"old")


def sorted_values(store):
    store.expect(store.range(sort_target=rpc.RangeRequest.VALUE).kvs)


def gateway_list(store):
    answer = post(store.member, "kv/range", {"key": b64("k/"), "range_end": b64("k0")})
    assert [(base64.b64decode(kv["key"]), base64.b64decode(kv["value"])) for kv in answer["kvs"]] == store.pairs()


def compare(store, *ops):
    """Only the last key fails it."""
    differs = rpc.Compare(target=rpc.Compare.VALUE, result=rpc.Compare.NOT_EQUAL, value=store.pairs()[-1][1], **SPAN)
    assert not store.client.txn(*ops, compare=[differs]).succeeded


def compare_to_write(store):
    compare(store, rpc.RequestOp(request_put=rpc.PutRequest(key=b"never")))


def hash_kv(store):
    assert store.client.hash() == store.hash


def old_events(store):
    with contextlib.closing(Stream(store.client)) as stream:
        events = stream.wait_events(stream.create(**SPAN, start=store.first, prev_kv=True).watch_id, len(store.keys))
    assert [(e.key, e.kv[4]) for e in events] == store.pairs()
    assert [(e.key, e.prev_kv[4]) for e in events] == store.pairs(b"old")


def gateway_events(store):
    body = json.dumps({"create_request": {"key": b64("k/"), "range_end": b64("k0"), "start_revision": store.first}})
    values = []
    with urllib.request.urlopen("http://%s/v3/watch" % store.member.client, body.encode(), PATIENCE_S) as lines:
        while len(values) < len(store.keys):
            values += [base64.b64decode(e["kv"]["value"]) for e in json.loads(next(lines))["result"].get("events", [])]
    assert values == [value for _, value in store.pairs()]


def ignore_value(store):
    store.is_filled = False
    for key in store.keys:
        store.client.put(key, b"", ignore_value=True)
    store.expect(store.range().kvs)


def watched_deletion(store):
    store.is_filled = False
    with contextlib.closing(Stream(store.client)) as stream:
        ids = [stream.create(**SPAN, prev_kv=True, fragment=fragment).watch_id for fragment in (False, True)]
        store.client.delete(b"k/", end=b"k0")
        for watch_id in ids:
            assert [(e.key, e.prev_kv[4]) for e in stream.wait_events(watch_id, len(store.keys))] == store.pairs()


def v2(store, path, form=None):
    request = urllib.request.Request("http://%s/v2/keys/%s" % (store.member.client, path), form, method="PUT" if form else "GET")
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return json.load(answer)


def v2_list(store):
    assert [(node["key"], node["value"]) for node in v2(store, "d")["node"]["nodes"]] == store.nodes()


def v2_single(store):
    assert [(path, v2(store, path[1:])["node"]["value"]) for path, _ in store.nodes()] == store.nodes()


def v2_overwrite(store):
    store.has_nodes = False
    assert [(path, v2(store, path[1:], b"value=")["prevNode"]["value"]) for path, _ in store.nodes()] == store.nodes()


def compaction(store):
    store.is_filled = False
    store.client.compact(store.hash[1], physical=True)
    store.expect(store.range().kvs)


CALLS = [keys_only, count_only, sorted_keys, old_keys, old_single, old_list, old_stream, sorted_values, gateway_list,
         compare, compare_to_write, hash_kv, old_events, gateway_events, ignore_value, watched_deletion, compaction]
V2_CALLS = [v2_list, v2_single, v2_overwrite]
# How often a call may read all values, if not once. One pass measures a large answer, and another sends it.
READS = {keys_only: 0, count_only: 0, old_keys: 2, old_list: 2, sorted_values: 3, gateway_list: 2, hash_kv: 2,
         old_events: 2, ignore_value: 3, watched_deletion: 4, compaction: 2, v2_list: 2}
# Each of two watchers reads ahead, and does so again if the kernel has dropped the pages (watch/watch_cold.c).
READS_BEYOND_CAP = READS | {watched_deletion: 8}
WRITES = {ignore_value: 1, v2_overwrite: 1}


def cost_of(call, store):
    member = store.member

    def now(memory_kib):
        return member.cpu_seconds(), memory_kib, store.disk_kib(), disk_read_bytes(member) >> 10, loop_faults(member)

    before = now(member.memory_kib())
    with Peak(member) as peak:
        call(store)
    return Cost(*(max(0, round(b - a, 3)) for a, b in zip(before, now(peak.kib), strict=True)))


def check(call, cost, count):
    values_kib = count * (VALUE_BYTES + 1200) / 1024  # with keys and headers
    assert cost.faults < 50 + count / 10  # the program's own pages are evicted too
    reads = READS_BEYOND_CAP if values_kib * 1024 > CAP_BYTES else READS
    assert cost.read_kib < (reads.get(call, 1) + 0.45) * values_kib
    assert cost.disk_kib < WRITES.get(call, 0) * values_kib + SPARE_SEGMENTS_KIB


def costs(etcd, calls, count, growth):
    found = {}
    with Cluster(etcd, flags=FLAGS) as cluster:
        member = cluster.members[0]
        store = Store(member, count)
        with capped(member, CAP_BYTES) if growth else contextlib.nullcontext():
            for call in calls:
                for cache in ["cold", "warm"] if growth else ["cold"]:
                    store.fill(call)
                    if cache == "cold":
                        store.make_cold()
                    cost = found[call.__name__, cache] = cost_of(call, store)
                    print(count, call.__name__, cache, cost, flush=True)
                    check(call, cost, count)
    if ("old_list", "cold") in found and not found["old_list", "cold"].read_kib:
        skip_part("cold pages: this filesystem keeps all files in memory")
    return found


def end_although_evicted(etcd, calls, library):
    with Cluster(etcd, flags=FLAGS) as cluster, cluster.logs_on_failure():
        store = Store(cluster.members[0], 200)
        Fault(store.member, library).set(fail=FETCH)
        for call in calls:
            store.fill(call)
            store.make_cold()
            print(call.__name__, cost_of(call, store), flush=True)


def main(etcd, *words):
    known = CALLS + V2_CALLS if words else CALLS
    calls = [call for call in known if call.__name__ in words] or known
    if "--evicted" in words:
        end_although_evicted(etcd, calls, words[1])
        return
    if "--growth" not in words:
        costs(etcd, calls, 100, False)
        return
    usual, tenfold = costs(etcd, calls, 400, True), costs(etcd, calls, 4000, True)
    for name, large in tenfold.items():
        small = usual[name]
        cold = usual[name[0], "cold"]
        # The larger store never fits the cache, so each pass reads the disk, which counts as the member's CPU.
        growth = max(10, large.read_kib / cold.read_kib) if cold.read_kib > 1024 else 10
        assert large.cpu_s < CPU_NOISE_FACTOR * growth * (cold.cpu_s + CPU_NOISE_S), (name, cold, large)
        assert large.memory_kib < small.memory_kib + (24 << 10), (name, small, large)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

#!/usr/bin/env python3
"""Bits flip in each kind of file under a running member, after it has read them once. Every kind of read then
gives what it gave before, or an error that names the cause.

    flips_test.py ETCD FLIPS --seed N
"""
import base64
import glob
import json
import os
import random
import sys
import threading
import urllib.error
import urllib.request

from harness import damage, raw, rot
from harness.client import Client, attempt, grpc, rpc
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import PATIENCE_S

KEYS, CHANGES = 40, 400
ALL = {"key": b"k", "range_end": b"l"}


def fill(client, rng):
    """Returns the model: for each revision, the values by key."""
    model, now = {}, {}
    for _ in range(CHANGES):
        key = b"k%02d" % rng.randrange(KEYS)
        if key in now and rng.randrange(6) == 0:
            del now[key]
            revision = client.delete(key).header.revision
        else:
            now[key] = rng.randbytes(70000 if rng.randrange(60) == 0 else rng.choice((10, 200, 200, 5000)))
            revision = client.put(key, now[key]).header.revision
        model[revision] = dict(now)
    return model


class Reader:
    """Each method is one kind of read. Each returns something that can be compared, or raises grpc.RpcError."""

    def __init__(self, member, last):
        self.member, self.client, self.last = member, Client(member), last

    def range(self, **more):
        answer = self.client.kv.Range(rpc.RangeRequest(**ALL | more), timeout=PATIENCE_S)
        return list(answer.kvs), answer.count, answer.more

    def stream(self, **more):
        call = self.client.channel.unary_stream("/etcdserverpb.KV/RangeStream")
        chunks = call(rpc.RangeRequest(**ALL | more).SerializeToString(), timeout=PATIENCE_S)
        # A chunk's only field is a RangeResponse: its tag, its length, then its bytes.
        return [kv for chunk in chunks for kv in rpc.RangeResponse.FromString(chunk[raw.read_varint(chunk, 1)[1]:]).kvs]

    def txn(self, revision):
        compare = rpc.Compare(target=rpc.Compare.VALUE, result=rpc.Compare.NOT_EQUAL, value=b"x", **ALL)
        answer = self.client.txn(rpc.RequestOp(request_range=rpc.RangeRequest(revision=revision, **ALL)),
                                 compare=[compare])
        return answer.succeeded, list(answer.responses[0].response_range.kvs)

    def watch(self, revision):
        done, events = threading.Event(), []

        def requests():
            yield rpc.WatchRequest(create_request=rpc.WatchCreateRequest(start_revision=revision, prev_kv=True, **ALL))
            done.wait()
        call = self.client.watch.Watch(requests(), timeout=PATIENCE_S)
        try:
            for response in call:
                events += response.events
                if events and events[-1].kv.mod_revision >= self.last:
                    return events
        finally:
            done.set()
            call.cancel()
        raise AssertionError("the watch has ended without an error")

    def hash(self, revision):
        return self.client.hash(revision)[0]

    def snapshot(self):
        return sum(len(part.blob) for part in self.client.maintenance.Snapshot(rpc.SnapshotRequest(),
                                                                               timeout=PATIENCE_S))

    def gateway(self, revision):
        body = {name: base64.b64encode(key).decode() for name, key in ALL.items()} | {"revision": revision}
        try:
            with urllib.request.urlopen("http://%s/v3/kv/range" % self.member.client, json.dumps(body).encode(),
                                        PATIENCE_S) as answer:
                return json.load(answer)["kvs"]
        except urllib.error.HTTPError as e:
            raise GatewayError(json.load(e)) from None

    def reads(self, revision, key):
        by = rpc.RangeRequest
        return {
            "one key": lambda: self.range(key=key, range_end=b"", revision=revision),
            "list": self.range,
            "old list": lambda: self.range(revision=revision),
            "page": lambda: self.range(revision=revision, limit=5),
            "count": lambda: self.range(revision=revision, count_only=True),
            "keys": lambda: self.range(revision=revision, keys_only=True),
            "by value": lambda: self.range(revision=revision, sort_target=by.VALUE, sort_order=by.ASCEND, limit=9),
            "by creation": lambda: self.range(revision=revision, sort_target=by.CREATE, sort_order=by.DESCEND),
            "stream": lambda: self.stream(revision=revision),
            "txn": lambda: self.txn(revision),
            "watch": lambda: self.watch(revision),
            "hash": lambda: self.hash(revision),
            "gateway": lambda: self.gateway(revision),
        }


class GatewayError(grpc.RpcError):
    def __init__(self, body):
        self.body = body

    def code(self):
        return next(code for code in grpc.StatusCode if code.value[0] == self.body["code"])

    def details(self):
        return self.body["message"]


def pick(member, rng, kind, model):
    """(file, offset, a revision whose reads may meet it)"""
    revision = rng.choice(list(model))
    if kind == "row":
        path, at = rot.row_at(member, revision)
        return path, at - 16 + rng.randrange(rot.ROW_BYTES), revision
    if kind == "record":
        path = rot.store_files(member, "*.seg")[0]
        with open(path, "rb") as f:
            at, revision, _, blob, length = rng.choice([r for r in damage.records(f.read()) if r[1] in model])
        return path, rng.choice((rng.randrange(at, blob), rng.randrange(blob, blob + length))), revision
    if kind == "head of rows":
        return rot.store_files(member, "*.row")[0], rng.randrange(2112), revision
    others = [path for pattern in ("wal/*.wal", "store/*/*") for path in glob.glob(member.dir + "/member/" + pattern)
              if not path.endswith((".seg", ".row", ".tmp")) and os.path.getsize(path)]
    path = rng.choice(sorted(others))
    return path, rng.randrange(min(os.path.getsize(path), 100000)), revision


def main():
    etcd, seed, flips = sys.argv[1], int(sys.argv[-1]), int(sys.argv[2])
    rng = random.Random(seed)
    with Cluster(etcd) as cluster:
        member = cluster.members[0]
        with Client(member) as client:
            model = fill(client, rng)
            last = rot.settle(client, [member])
        rot.stop_with_checkpoint(member, last)
        member.start().wait_healthy()
        reader = Reader(member, max(model))
        failed = set()
        for number in range(flips):
            kind = ("row", "record", "row", "record", "row", "record", "head of rows", "other")[number % 8]
            path, offset, revision = pick(member, rng, kind, model)
            changed = model[revision].items() ^ model.get(revision - 1, {}).items()
            reads = reader.reads(revision, min(changed)[0])
            before = {name: read() for name, read in reads.items()}
            assert {kv.key: kv.value for kv in before["old list"][0]} == model[revision]
            assert before["stream"] == before["old list"][0]
            assert [e.kv.mod_revision for e in before["watch"]] == [r for r in model if r >= revision]
            with rot.flipped(path, offset, rng.randrange(8)):
                for name, read in reads.items():
                    answer, error = attempt(read)
                    assert error == rot.DATA_LOSS or (not error and answer == before[name]), \
                        (seed, number, kind, path, offset, name, error)
                    if error:
                        failed.add(name)
                if kind == "record":
                    rot.assert_lost(reader.snapshot)
        assert failed >= set(reads) - {"list"}, "reads that never met damage: %s" % (set(reads) - failed)
        assert rot.page(member, "/readyz")[0] == 503
    print("ok")


main()
leave(0)

#!/usr/bin/env python3
"""A member whose pages keep leaving the page cache gives the same answers as its warm peer, while a client writes.

    cold_answers_test.py ETCD DISK_FAULT [--reads N] [--seed N]
"""
import argparse
import itertools
import json
import random
import threading
import urllib.request

from harness import v2
from harness.client import Client, b64, post, rpc
from harness.cluster import STEADY_LEADER, Cluster
from harness.faults import EVICT, Fault
from harness.proxies import Proxy
from harness.raw import Side
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream

# After harness.client, which skips the test if the libraries are missing.
from google.protobuf import json_format

KEYS = 400  # a list of more than 64 finds its items again when it sends them
V2_KEYS = 120
TAIL_BYTES = 8 << 20  # the newest changes stay in memory


def key_of(number):
    """Long, so that a list of keys alone is too large to be sent in one piece."""
    return b"k/%04d" % number + b"x" * (200 + number % 7)


class Store:
    def __init__(self, member, seed):
        self.client, self.chance = Client(member), random.Random(seed)
        self.stopping = threading.Event()
        self.first = self.last = 0

    def change(self, numbers):
        ops = [rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key_of(number)))
               if self.chance.random() < 0.1 else
               rpc.RequestOp(request_put=rpc.PutRequest(
                   key=key_of(number), value=self.chance.randbytes(self.chance.choice([0, 20, 300, 300, 6000]))))
               for number in numbers]
        return self.client.txn(*ops).header.revision

    def fill(self):
        for first in range(0, KEYS, 100):
            self.first = self.change(range(first, first + 100))
        for _ in range(30):
            self.last = self.change(self.chance.sample(range(KEYS), 30))
        for number in range(V2_KEYS):
            v2.call(self.client.member.client, "PUT", "/d%d/%d" % (number % 5, number), value="v" * 20 * number)
        for _ in range(TAIL_BYTES // 1000000 + 3):
            self.client.put(b"z", bytes(1000000))

    def keep_writing(self):
        while not self.stopping.wait(0.02):  # the pace of writes
            self.change(self.chance.sample(range(KEYS), 5))


def random_range(chance, store):
    begin, end = sorted(chance.sample(range(KEYS), 2)) if chance.random() < 0.5 else (0, KEYS)
    request = rpc.RangeRequest(key=key_of(begin), range_end=key_of(end) if chance.random() < 0.9 else b"",
                               revision=chance.randint(store.first, store.last), keys_only=chance.random() < 0.4,
                               count_only=chance.random() < 0.05, limit=chance.choice([0, 0, 0, 10, 200]))
    if chance.random() < 0.4:
        request.sort_order, request.sort_target = chance.randint(0, 2), chance.randint(0, 4)
    if chance.random() < 0.3:
        setattr(request, chance.choice(["min_mod_revision", "max_mod_revision", "min_create_revision"]),
                chance.randint(1, store.last))
    return request


def as_json(request):
    return json_format.MessageToDict(request, preserving_proto_field_name=True)


def without_header(answer):
    return {name: value for name, value in answer.items() if name != "header"}


# Each makes a random question, as a function that asks a member or its proxy.

def grpc_range(chance, store):
    request = random_range(chance, store)
    return lambda server: without_header(as_json(Client(server).kv.Range(request, timeout=PATIENCE_S)))


def json_range(chance, store):
    request = as_json(random_range(chance, store))
    return lambda server: without_header(post(server, "kv/range", request))


def range_stream(chance, store):
    request = random_range(chance, store)
    for unsupported in "sort_order", "min_mod_revision", "max_mod_revision", "min_create_revision":
        request.ClearField(unsupported)
    request = request.SerializeToString()

    def ask(server):
        chunks = Client(server).channel.unary_stream("/etcdserverpb.KV/RangeStream")(request, timeout=PATIENCE_S)
        # A RangeStreamResponse has its RangeResponse in field 1, as a ResponseOp has.
        return [kv for chunk in chunks for kv in rpc.ResponseOp.FromString(chunk).response_range.kvs]
    return ask


def json_txn(chance, store):
    """The comparison reads the values of the v2 keys, which do not change."""
    compare = rpc.Compare(key=b"\0v2/d", range_end=b"\0v2/e", target=rpc.Compare.VALUE, result=rpc.Compare.NOT_EQUAL,
                          value=b"?")
    reads = [rpc.RequestOp(request_range=random_range(chance, store)) for _ in range(2)]
    request = as_json(rpc.TxnRequest(compare=[compare], success=reads))
    return lambda server: [without_header(op["response_range"]) for op in post(server, "kv/txn", request)["responses"]]


def grpc_watch(chance, store):
    start = chance.randint(store.first, store.last)

    def ask(server):
        stream = Stream(Side(server.client))
        stream.create(b"k/", b"k0", start=start, prev_kv=True)
        wait_for(lambda: any(event.revision >= store.last for event in stream.events(0)), "the history")
        stream.close()
        return [event.all for event in stream.events(0) if event.revision <= store.last]
    return ask


def json_watch(chance, store):
    create = {"key": b64("k/"), "range_end": b64("k0"), "start_revision": chance.randint(store.first, store.last),
              "prev_kv": True}

    def ask(server):
        with urllib.request.urlopen("http://%s/v3/watch" % server.client, json.dumps({"create_request": create}).encode(),
                                    timeout=PATIENCE_S) as lines:
            events = (event for line in lines for event in json.loads(line)["result"].get("events", ()))
            return list(itertools.takewhile(lambda event: int(event["kv"]["mod_revision"]) <= store.last, events))
    return ask


def v2_get(chance, _):
    number = chance.randrange(V2_KEYS)
    path = chance.choice(["/", "/d%d" % (number % 5), "/d%d/%d" % (number % 5, number)])
    return lambda server: v2.call(server.client, "GET", path, recursive="true", sorted="true")[::2]


def hash_kv(chance, store):
    revision = chance.randint(store.first, store.last)
    return lambda server: Client(server).hash(revision)[0]


DIRECT = [json_range, json_range, json_range, grpc_range, range_stream, json_txn, grpc_watch, json_watch, v2_get, hash_kv]
PROXIED = [grpc_range, grpc_watch]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("library")
    parser.add_argument("--reads", type=int, default=36)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    chance = random.Random(args.seed)
    cluster = Cluster(args.etcd, 2, flags=["--enable-v2", *STEADY_LEADER])
    warm, cold = cluster.members
    fault = Fault(cold, args.library)
    with cluster, cluster.logs_on_failure(), Proxy(cluster, "--endpoints=" + cold.client) as proxy:
        store = Store(warm, args.seed)
        store.fill()
        Client(cold).get(b"k")  # it has applied all
        fault.set(fail=EVICT)
        writer = threading.Thread(target=store.keep_writing, daemon=True)
        writer.start()
        ways = [(make, cold) for make in DIRECT] + [(make, proxy) for make in PROXIED]
        for number, (make, server) in enumerate(itertools.islice(itertools.cycle(ways), args.reads)):
            ask = make(chance, store)
            assert ask(server) == ask(warm), "read %d of seed %d: %s at %s" % (number, args.seed, make.__name__, server.name)
        store.stopping.set()
        writer.join()
        assert fault.get("met") > args.reads, "the member has hardly looked for a page"
        print(fault.get("met"), "looks")


if __name__ == "__main__":
    leave(main())

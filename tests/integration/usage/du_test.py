#!/usr/bin/env python3
"""etcdctl du and Inspect.DiskUsage, against what a client can work out from ranges and events.

    du_test.py ETCD [--seed FIRST] [--seeds N] [CASE...]
"""
import argparse
import collections
import contextlib
import json
import queue
import random

from harness import foreign
from harness.client import Client, b64, error_of, post, rpc, try_post
from harness.cluster import Cluster
from harness.connection import RawConnection
from harness.programs import etcdctl
from harness.proxies import Proxy
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

from common import NASTY, NASTY_SHOWN, assert_harmless, bytes_in, numbers

NAME_BYTES = 256
PARTS = [b"", b"a", b"ab", b"b", b"\0", b"\xff", b"x" * 254, b"x" * 300]


def ctl(endpoints, *words, **options):
    return etcdctl(OPTIONS.etcd + "ctl", endpoints, "--command-timeout=60s", *words, **options)


def stored_bytes(kv):
    return (48 + kv.ByteSize() + 7) // 8 * 8


def names_of(key, prefix, depth):
    """The rows that a key counts for, as (name, cut)."""
    rest = key[len(prefix):][:NAME_BYTES]
    start = int(rest.startswith(b"/"))
    names = [(prefix + rest[:at + 1], False) for at in range(start, len(rest)) if rest[at:at + 1] == b"/"]
    if rest and not rest.endswith(b"/"):
        names.append((prefix + rest, len(rest) == NAME_BYTES))
    return names[:depth]


def expected(client, history=(), prefix=b"", depth=2, limit=20):
    """As summary() gives it. The live figures come from a range over all keys."""
    rows = collections.defaultdict(lambda: (0, 0, 0))
    usages = [(kv.key, (1, stored_bytes(kv), 0)) for kv in client.get(b"\0", end=b"\0").kvs]
    for key, usage in usages + [(key, (0, 0, size)) for key, size in history]:
        for name in [None] + names_of(key, prefix, depth) if key.startswith(prefix) else []:
            rows[name] = tuple(map(sum, zip(rows[name], usage)))
    total = rows.pop(None, (0, 0, 0))
    ranked = sorted(rows.items(), key=lambda row: (-row[1][1] - row[1][2], row[0]))
    return total, ranked[:limit], len(ranked[limit:])


def summary(answer):
    def usage(row):
        return numbers(row, "keys", "live_bytes", "history_bytes")
    rows = [((bytes_in(row, "prefix"), row.get("cut", False)), usage(row)) for row in answer.get("rows", [])]
    return usage(answer["total"]), rows, int(answer.get("omitted_rows", 0))


def measured(member, prefix=b"", depth=2, limit=20):
    return summary(post(member, "coracle/du", {"prefix": b64(prefix), "depth": depth, "limit": limit}))


def difference(want, got):
    return "\n".join(map(str, [want[::2], got[::2], *sorted(set(want[1]) ^ set(got[1]))]))


def put_all(client, keys, value=b"v"):
    for at in range(0, len(keys), 128):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key in keys[at:at + 128]))


class History:
    """The changes that compactions have left, by a watch."""

    def __init__(self, client):
        self.client = client
        self.changes = collections.defaultdict(list)  # key: [(revision, is a put, bytes)]
        self.revision = 1

    def catch_up(self):
        revision = self.client.put(b"end").header.revision
        requests = queue.Queue()
        requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(
            key=b"\0", range_end=b"\0", start_revision=self.revision + 1)))
        answers = self.client.watch.Watch(iter(requests.get, None))
        while self.revision < revision:
            for event in next(answers).events:
                is_put, self.revision = event.type == event.PUT, event.kv.mod_revision
                stored = event.kv if is_put else type(event.kv)(key=event.kv.key)
                self.changes[event.kv.key].append((self.revision, is_put, stored_bytes(stored)))
        answers.cancel()
        requests.put(None)

    def compact(self, revision):
        self.client.compact(revision, physical=True)
        for changes in self.changes.values():
            old = [change for change in changes if change[0] <= revision]
            changes[:len(old)] = [change for change in old[-1:] if change[1] or change[0] == revision]

    def sizes(self):
        return [(key, size) for key, changes in self.changes.items() if changes
                for _, _, size in (changes[:-1] if changes[-1][1] else changes)]


def change_at_random(client, rng):
    def key():
        return rng.choice([b"", b"/"]) + b"/".join(rng.choices(PARTS, k=rng.randint(1, 4))) or b"k"
    hot, lease = key(), client.grant(600)
    for _ in range(150):
        choice = rng.random()
        if choice < 0.55:
            client.put(key(), b"v" * rng.choice([0, 10, 3000]), lease=rng.choice([0, 0, lease]))
        elif choice < 0.85:
            client.put(hot, b"v" * rng.randrange(100))
        elif choice < 0.97:
            client.delete(rng.choice([hot, key()]))
        else:
            client.delete(key(), end=key())
    client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))


def random_history(seed):
    rng = random.Random(seed)
    with Cluster(OPTIONS.etcd, flags=["--unsafe-no-fsync"]) as cluster, Client(cluster.members[0]) as client:
        member, history, compacted = cluster.members[0], History(client), 0

        def compare(when):
            queries = [(b"", 2, 1000)] + [(rng.choice([b"", b"/", b"a", b"/a/", b"\xff", b"none"]), rng.randint(1, 5),
                                           rng.choice([1, 3, 50])) for _ in range(2)]
            for query in queries:
                want = expected(client, history.sizes(), *query)
                # After a restart the sweep is repeated.
                wait_for(lambda: measured(member, *query) == want,
                         lambda: "seed %d, %s, %s: %s" % (seed, when, query,
                                                          difference(want, measured(member, *query))))

        for step in rng.sample(["many keys", "long history", "restart", "defragment"], 4):
            change_at_random(client, rng)
            if step == "many keys":  # more than one slice takes, and deleted as whole subtrees of the index
                put_all(client, [b"/many/%d" % i for i in range(4500)])
                client.delete(b"/many/0", end=b"/many/95")
            for _ in range(300 if step == "long history" else 0):
                client.put(b"/long")
            history.catch_up()
            compare(step)
            compacted = rng.randint(compacted + 1, history.revision)
            history.compact(compacted)
            if step == "restart":
                member.stop()
                member.start().wait_healthy()
                wait_for(lambda: not error_of(client.get, b"k", wait=True), "the client has a new connection")
            if step == "defragment":
                client.maintenance.Defragment(rpc.DefragmentRequest())
            compare(step + ", compacted")


def random_histories():
    for seed in range(OPTIONS.seed, OPTIONS.seed + OPTIONS.seeds):
        random_history(seed)


def output_and_bad_input():
    with Cluster(OPTIONS.etcd) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        assert ctl(member, "du").stdout == "SIZE  LIVE  HISTORY  KEYS  PREFIX\n 0 B   0 B      0 B     0  (all)\n"
        for key, size in (b"/app/a/1", 5000), (b"/app/a/1", 2000), (b"(all)", 1000), (NASTY + b"/k", 500), (b"z", 0):
            client.put(key, b"secret".ljust(size))
        assert ctl(member, "du", "--depth=1", "--limit=3").stdout.splitlines() == [
            "  SIZE    LIVE  HISTORY  KEYS  PREFIX",
            "8.9 kB  3.8 kB   5.1 kB     4  (all)",
            "7.1 kB  2.1 kB   5.1 kB     1  /app/",
            '1.1 kB  1.1 kB      0 B     1  "(all)"',
            ' 584 B   584 B      0 B     1  "%s/"' % NASTY_SHOWN,
            "Smaller rows not shown: 1"], ctl(member, "du", "--depth=1", "--limit=3").stdout
        assert NASTY_SHOWN in ctl(member, "du", "-w", "table").stdout
        assert summary(json.loads(ctl(member, "du", "/app/", "-w", "json").stdout)) == measured(member, b"/app/")
        assert measured(member, depth=2**32 - 1, limit=2**32 - 1) == measured(member, depth=16, limit=1000)
        assert try_post(member, "coracle/du", {"prefix": b64(b"x" * 1025)})[0] == 400


def callers_that_leave():
    """Calls beyond the limit are refused, and neither a caller that has gone nor a stop leaves anything behind."""
    with Cluster(OPTIONS.etcd) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        put_all(client, [b"/k/%d" % i for i in range(3000)])

        def flood():
            connection = RawConnection(member)
            connection.send(b"".join(connection.call_bytes("/coraclepb.Inspect/" + method, rpc.StatusRequest())
                                     for method in ["DiskUsage", "Top"] * 30))
            return contextlib.closing(connection)

        for _ in range(3):
            with flood() as connection:
                connection.read_frame()
        wait_for(lambda: try_post(member, "coracle/du")[0] == 200, "there is room again")
        with flood():
            member.stop()


def alarm_names_the_largest():
    with Cluster(OPTIONS.etcd, flags=["--quota-backend-bytes=2000000"]) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        put_all(client, [b"/small/%d" % i for i in range(20)])
        client.put(NASTY + b"/", b"v" * 100000)
        wait_for(lambda: error_of(client.put, b"/registry/events/e", b"v" * 100000), "the quota is reached")
        member.wait_for_log("largest prefixes", '"rank":5')
        lines = member.log_lines("largest prefixes")
        assert_harmless("\n".join(lines))
        records = [json.loads(line) for line in lines]
        assert [record["prefix"] for record in records[:2]] == ["/registry/", "/registry/events/"], records
        assert records[2]["prefix"].startswith(r"\x1b]0;x\x07") and len(records) == 5, records
        assert records[0]["keys"] == 1 and records[0]["history-bytes"] > 10 * records[0]["live-bytes"], records
        assert "/registry/events/" in ctl(member, "du").stdout


def fill_for_pages(client):
    put_all(client, [b"/app/%d/%d" % (i % 7, i) for i in range(300)] + [b"\xff\xff", b"\0"])
    put_all(client, [b"/app/large/%d" % i for i in range(10)], b"v" * 50000)


def assert_read_in_pages(endpoint, client):
    for words, query in ([], {}), (["/app/", "--depth=1", "--max-recv-bytes=120000"], {"prefix": b"/app/", "depth": 1}):
        done = ctl(endpoint, "du", "-w", "json", *words)
        assert summary(json.loads(done.stdout)) == expected(client, **query), done
        assert "without history" in done.stderr and len(done.stderr.splitlines()) == 1, done
    assert ctl(endpoint, "du").stdout.splitlines()[1].split()[4] == "-"


def against_etcd():
    try:
        etcd = foreign.build("etcd-3.7")
    except foreign.Unavailable as reason:
        skip_part("du against etcd 3.7: %s" % reason)
        return
    with Cluster(etcd) as cluster, Client(cluster.members[0]) as client:
        fill_for_pages(client)
        assert_read_in_pages(cluster.members[0], client)


def behind_a_proxy():
    """A proxy with a namespace shows no key from outside of it."""
    with Cluster(OPTIONS.etcd) as cluster, Proxy(cluster) as plain, Proxy(cluster, "--namespace=inner/") as inner, \
            Client(inner) as client:
        ctl(plain, "put", "/outside/k", "v")
        fill_for_pages(client)
        assert summary(json.loads(ctl(plain, "du", "-w", "json").stdout)) == measured(cluster.members[0])
        assert_read_in_pages(inner, client)
        assert ctl(inner, "top", "--by=prefix", status=1).stdout == ""


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("cases", nargs="*")
    OPTIONS = parser.parse_intermixed_args()
    run_cases([random_histories, output_and_bad_input, callers_that_leave, alarm_names_the_largest, against_etcd,
               behind_a_proxy], only=OPTIONS.cases)
    leave()

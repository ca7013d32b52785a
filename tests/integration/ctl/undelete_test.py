#!/usr/bin/env python3
"""etcdctl undelete brings back what a deletion took, and nothing else. Arguments: etcdctl, and our etcd or a version."""
import os
import random
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import foreign
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.programs import etcdctl
from harness.verdict import leave, run_cases

ETCDCTL, SERVER = sys.argv[1:3]
FINDS_DELETIONS = SERVER != "3.4"
REQUEST_BYTES = 2_300_000


class Store(Client):
    def ctl(self, *words, status=0):
        done = etcdctl(ETCDCTL, self.member, "--dial-timeout=60s", "--command-timeout=60s", *words, status=status)
        return done.stdout + done.stderr

    def undelete(self, prefix, *words, status=0):
        return self.ctl("undelete", prefix, "--prefix", *words, status=status)

    def fill(self, pairs):
        items = list(pairs.items())
        for at in range(0, len(items), 20):
            self.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=k, value=v)) for k, v in items[at:at + 20]))

    def read(self, prefix):
        return {kv.key: kv.value for kv in self.get(prefix, end=prefix[:-1] + b"0").kvs}

    def wipe(self, prefix):
        """Returns the flag that names this deletion."""
        return "--rev=%d" % self.delete(prefix, end=prefix[:-1] + b"0").header.revision


def shows_then_restores(store):
    alive, ended = store.grant(3600), store.grant(3600)
    store.fill({b"/a/plain": b"old", b"/a/odd\x1b\xff\0": b"\0\xff", b"/a/empty": b"", b"/a/again": b"old", b"/a0": b""})
    store.put(b"/a/plain", b"last")
    store.put(b"/a/held", lease=alive)
    store.put(b"/a/lock", lease=ended)
    before = store.read(b"/a/")
    deletion = "--rev=%d" % store.delete(b"/a/", end=b"/a1").header.revision
    store.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=ended))
    revision = store.put(b"/a/again", b"newer").header.revision

    said = store.undelete("/a/", *([] if FINDS_DELETIONS else [deletion]))
    assert 'absent      "/a/odd\\x1b\\xff\\x00"' in said and 'exists      "/a/again"' in said, said
    assert "deleted 6 keys: 4 absent, 1 existing, 1 with an ended lease" in said, said
    assert store.get(b"/a0").header.revision == revision, "nothing is written without --apply"
    if FINDS_DELETIONS:
        assert "add %s --apply" % deletion.replace("=", " ") in said, said
    else:
        assert "--rev" in store.undelete("/a/", status=1)

    assert "4 restored" in store.undelete("/a/", deletion, "--apply")
    del before[b"/a/lock"]
    assert store.read(b"/a/") == before | {b"/a/again": b"newer"} and not store.get(b"/a0").kvs
    assert store.get(b"/a/held").kvs[0].lease == alive
    assert "0 restored, 5 existing" in store.undelete("/a/", deletion, "--apply")
    assert store.get(b"/a0").header.revision == revision + 1, "one transaction, and none the second time"
    assert "1 restored" in store.ctl("undelete", "/a0", deletion, "--apply")
    for wrong, words in (revision, "deleted no key"), (1, "deleted no key"), (10**9, "future revision"):
        assert words in store.undelete("/a/", "--rev=%d" % wrong, status=1)


def finds_the_newest(store):
    if not FINDS_DELETIONS:
        return
    assert "no key of this range" in store.undelete("/b/", status=1)
    store.fill({b"/b/%d" % i: b"v" for i in range(3)})
    mistake = store.wipe(b"/b/")
    with ThreadPoolExecutor(16) as pool:  # more than etcd sends at once
        list(pool.map(lambda i: store.put(b"/b/busy"), range(1100)))
    for i in range(6):
        store.put(b"/b/lock%d" % i)
        store.delete(b"/b/lock%d" % i)
    store.put(b"elsewhere")
    said = store.undelete("/b/", "--apply")
    assert "The largest:\n  %s: 3 keys" % mistake.replace("=", " ") in said, said
    assert set(store.read(b"/b/")) == {b"/b/busy", b"/b/lock5"}


def large_deletion_beside_a_writer(store):
    """The cluster takes fewer operations in a transaction than by default."""
    rng = random.Random(1)
    old = {b"/c/%04d" % i: rng.randbytes(300_000 if i % 100 == 0 else 20) for i in range(1000)}
    store.fill(old)
    deletion = store.wipe(b"/c/")
    newer = {}
    with ThreadPoolExecutor(1) as pool:
        undeleting = pool.submit(store.undelete, "/c/", deletion, "--apply", "--max-recv-bytes=700000")
        for key in rng.sample(sorted(old), 500):
            if not undeleting.done():
                newer[key] = b"newer"
                store.put(key, b"newer")
        undeleting.result()
    assert store.read(b"/c/") == old | newer


def values_near_the_limit(store):
    """The limit is above the client's usual one. A key that fits only into a plain put holds up no other."""
    old = {b"/g/b": bytes(REQUEST_BYTES - 100_000), b"/g/c": b"v"}
    tight = b"/g/a" + 2000 * b"a"
    for key, value in (old | {tight: bytes(REQUEST_BYTES - 3000)}).items():
        store.put(key, value)
    said = store.undelete("/g/", store.wipe(b"/g/"), "--apply", status=1)
    assert 'too large   "/g/aaa' in said and "2 restored" in said and "--max-request-bytes" in said, said
    assert store.read(b"/g/") == old

    old = {b"/h/%03d" % i: bytes(9000 if i < 5 else 1) for i in range(200)}
    store.fill(old)
    deletion = store.wipe(b"/h/")
    store.undelete("/h/", deletion, "--apply", "--max-request-bytes=10000")
    assert store.read(b"/h/") == old
    assert store.get(b"/h/").header.revision < int(deletion.split("=")[1]) + 20, "small keys still share transactions"


def after_a_compaction(store):
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as folder:
        early, late = Path(folder, "early.db"), Path(folder, "late.db")
        store.fill({b"/d/1": b"first", b"/d/2": b"first", b"/d/unwanted": b"", b"/d0": b""})
        store.put(b"/d/1", b"second")
        store.delete(b"/d/unwanted")
        store.ctl("snapshot", "save", early)
        store.put(b"/d/3", b"third")
        deletion = store.wipe(b"/d/")
        store.delete(b"/d0")
        revision = store.put(b"/d/2", b"newer").header.revision
        store.ctl("snapshot", "save", late)
        store.compact(revision, physical=True)
        assert "--from" in store.undelete("/d/", deletion, status=1)
        assert not FINDS_DELETIONS or "--from" in store.undelete("/d/", status=1)
        assert "deleted no key" in store.undelete("/d/", "--from", early, deletion, status=1)
        store.undelete("/d/", "--from", early, "--apply")
        assert store.read(b"/d/") == {b"/d/1": b"second", b"/d/2": b"newer"} and not store.get(b"/d0").kvs
        assert "deleted 3 keys: 1 restored" in store.undelete("/d/", "--from", late, deletion, "--apply")
        assert store.read(b"/d/")[b"/d/3"] == b"third"
        early.write_bytes(early.read_bytes().replace(b"second", b"sec0nd"))
        for bad in early, Path(os.devnull), Path(folder, "missing"):
            assert str(bad) in store.undelete("/d/", "--from", bad, status=1)
    if FINDS_DELETIONS:
        store.wipe(b"/d/")
        assert "3 restored" in store.undelete("/d/", "--apply")


def many_single_deletions(store):
    """As Kubernetes deletes a namespace."""
    old = {b"/i/%02d" % i: b"%d" % i for i in range(30)}
    store.fill(old | {b"/i/before": b"", b"/i/after": b""})
    first = store.delete(b"/i/before").header.revision + 1
    for key in reversed(old):
        store.delete(key)
    store.fill({b"/i/00": b"second life", b"/i/01": b"exists", b"/i/born": b"later"})
    store.delete(b"/i/00")
    last = store.delete(b"/i/born").header.revision
    wanted = old | {b"/i/00": b"second life", b"/i/01": b"exists", b"/i/born": b"later"}
    span = "--since=%d" % first, "--until=%d" % last
    if FINDS_DELETIONS:
        said = store.undelete("/i/", span[0])
        assert 'absent      "/i/29" (deleted at %d)' % first in said and "add --until %d --apply" % last in said, said
        assert "Revisions %d to %d deleted 31 keys: 30 absent, 1 existing" % (first, last) in said, said
        store.delete(b"/i/after")
        store.undelete("/i/", *span, "--apply")
        assert store.read(b"/i/") == wanted
        assert "future" in store.undelete("/i/", "--since=1000000000", status=1)
    store.wipe(b"/i/")
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as folder:
        store.ctl("snapshot", "save", folder + "/late.db")
        store.compact(first, physical=True)
        if FINDS_DELETIONS:
            assert "only to --since %d" % (first + 1) in store.undelete("/i/", *span, "--apply", status=1)
            assert "deleted 30 keys" in store.undelete("/i/", "--since=%d" % (first + 1), span[1])
        assert "31 restored" in store.undelete("/i/", *span, "--from", folder + "/late.db", "--apply")
    assert store.read(b"/i/") == wanted | {b"/i/01": b"1"}
    for words in ["--since=10m"], ["--since="], ["--until=5"], ["--since=5", "--rev=5"]:
        assert "--since" in store.undelete("/i/", *words, status=128)


def as_a_user_of_one_prefix(store):
    store.fill({b"/e/1": b"v", b"/e/2": b"v", b"/f/1": b"v"})
    deletion = "--rev=%d" % store.delete(b"/e/", end=b"/g").header.revision
    for words in ("user add root:pw", "user add app:pw", "role add app", "role grant-permission app readwrite /e/ --prefix",
                  "role grant-permission app read /f/ --prefix", "u grant-role app app", "auth enable"):
        store.ctl(*words.split())
    which = [] if FINDS_DELETIONS else [deletion]
    assert "2 restored" in store.undelete("/e/", *which, "--user=app:pw", "--apply")
    said = store.undelete("/f/", *which, "--user=app:pw", "--apply", status=1)
    assert "permission denied" in said and "0 restored" in said, said
    assert "permission denied" in store.undelete("/", *which, "--user=app:pw", status=1)


def main():
    server = SERVER if os.path.exists(SERVER) else foreign.etcd(SERVER)
    flags = ["--max-txn-ops=50", "--max-request-bytes=%d" % REQUEST_BYTES, "--bcrypt-cost=4"]
    with Cluster(server, flags=flags) as cluster, Store(cluster.members[0]) as store:
        run_cases([shows_then_restores, finds_the_newest, large_deletion_beside_a_writer, after_a_compaction,
                   values_near_the_limit, many_single_deletions, as_a_user_of_one_prefix], store)


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""etcdctl revert makes a range equal to an earlier state, and overwrites nothing that its user has not seen.

    revert_test.py ETCDCTL ETCD|VERSION [memory]"""
import base64
import json
import os
import random
import subprocess
import sys
import threading
from pathlib import Path

from harness import foreign, programs
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCDCTL, SERVER = os.path.abspath(sys.argv[1]), sys.argv[2]
IS_OURS = SERVER not in ("3.4", "3.7")
ETCD = SERVER if IS_OURS else foreign.etcd(SERVER)
SEED = int(os.environ.get("CORACLE_TEST_SEED", 0))


class Store(Client):
    def ctl(self, *words, status=0):
        done = programs.etcdctl(ETCDCTL, self.member, "--dial-timeout=60s", "--command-timeout=60s", *words,
                                status=status)
        return done.stdout + done.stderr

    def plan(self, *words):
        return json.loads(self.ctl("revert", "-w", "json", *words))

    def read(self, prefix, revision=0):
        kvs = self.get(prefix, end=prefix[:-1] + b"0", revision=revision).kvs
        return {kv.key: (kv.value, kv.lease) for kv in kvs}

    def revision(self):
        return self.get(b"none").header.revision

    def fill(self, keys, value):
        for at in range(0, len(keys), 100):
            self.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key in keys[at:at + 100]))

    def save(self, name):
        path = os.path.join(self.member.cluster.dir, name)
        self.ctl("snapshot", "save", path)
        return path


def paste(command, status=0):
    """Runs a command that revert has printed."""
    done = programs.run("bash", "-c", command, status=status,
                        environment={"PATH": os.path.dirname(ETCDCTL) + ":" + os.environ["PATH"]})
    return done.stdout + done.stderr


def printed(text):
    return next(line for line in text.split("\n") if line.startswith("  etcdctl "))


def actions(report):
    return {base64.b64decode(entry["key"]): entry["action"] for entry in report["keys"]}


def shows_applies_and_undoes(store):
    alive, ended = store.grant(3600), store.grant(3600)
    for key in b"same", b"changed", b"deleted", b"emptied", b"taken", b"odd\x1b\xff\0":
        store.put(b"/a/" + key, b"old")
    store.put(b"/a/registered", lease=alive)
    store.put(b"/a/lock", lease=ended)
    good = store.revision()
    before = store.read(b"/a/")
    store.put(b"/a/changed", b"Hidden")
    store.put(b"/a/emptied", b"")
    store.put(b"/a/same", b"old")
    store.put(b"/a/taken", lease=alive)
    store.put(b"/a/added")
    store.put(b"/a/new-lock", lease=alive)
    store.put(b"/a0", b"outside")
    for key in b"deleted", b"registered", b"odd\x1b\xff\0":
        store.delete(b"/a/" + key)
    store.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=ended))
    bad, spoilt = store.revision(), store.read(b"/a/")

    said = store.ctl("revert", "/a/", "--prefix", "--rev", good)
    assert said.startswith('''delete      "/a/added"
update      "/a/changed"
create      "/a/deleted"
update      "/a/emptied"
lease ended "/a/lock"
leased      "/a/new-lock"
create      "/a/odd\\x1b\\xff\\x00"
leased      "/a/registered"
leased      "/a/taken"
2 to create, 2 to update, 1 to delete; left alone: 3 leased, 1 lease ended.
'''), said
    assert "Hidden" not in said and store.revision() == bad
    assert 'update      "/a/changed"\n  now       "Hidden"\n  target    "old"\n' in store.ctl(
        "revert", "/a/", "--prefix", "--rev", good, "--values")
    assert {"action": "update", "key": "L2EvZW1wdGllZA==", "now": "", "target": "b2xk"} in store.plan(
        "/a/", "--prefix", "--rev", good, "--values")["keys"]

    done = paste(printed(said))
    assert "2 created, 2 updated, 1 deleted" in done, done
    kept = {key: spoilt[key] for key in (b"/a/taken", b"/a/new-lock")}
    assert store.read(b"/a/") == {k: v for k, v in before.items() if k not in (b"/a/lock", b"/a/registered")} | kept
    assert "0 created, 0 updated, 0 deleted" in paste(printed(said)) and store.revision() == bad + 1
    paste(printed(paste(printed(done))))
    assert store.read(b"/a/") == spoilt

    paste(store.plan("/a/", "/a0", "--rev", good, "--leased")["apply"])
    del before[b"/a/lock"]
    assert store.read(b"/a/") == before and store.get(b"/a0").kvs[0].value == b"outside"


def prints_a_command_for_any_key(store):
    for key in "-dash", "it's $HOME `x` \"q\"", "line\n\x1b[2J\n", "\udcff é":
        raw = os.fsencode(key)
        good = store.put(raw, b"old").header.revision
        store.put(raw, b"new")
        said = programs.etcdctl(ETCDCTL, store.member, "revert", "--rev", good, "--", key).stdout
        assert "\x1b" not in said, said
        paste(printed(said))
        assert store.get(raw).kvs[0].value == b"old", said


def leaves_what_has_changed_since_the_preview(store):
    for key in b"abcde":
        store.put(b"/b/%c" % key, b"old")
    good = store.revision()
    for key in b"abc":
        store.put(b"/b/%c" % key, b"bad")
    store.delete(b"/b/d")
    command = store.plan("/b/", "--prefix", "--rev", good)["apply"]
    store.put(b"/b/a", b"mended")
    store.delete(b"/b/b")
    store.put(b"/b/d", b"old")
    store.put(b"/b/e", b"later")
    store.put(b"/b/f", b"later")
    report = json.loads(paste(command + " -w json 2>/dev/null", status=1))
    assert actions(report) == {b"/b/a": "changed", b"/b/b": "changed", b"/b/c": "update", b"/b/e": "changed",
                               b"/b/f": "changed"}, report
    assert {key[-1:]: value for key, (value, _) in store.read(b"/b/").items()} == {
        b"a": b"mended", b"c": b"old", b"d": b"old", b"e": b"later", b"f": b"later"}


def applies_the_snapshot_that_was_seen(store):
    store.put(b"/g/key", b"seen")
    snapshot = store.save("nightly.db")
    store.put(b"/g/key", b"unseen")
    newer = store.save("newer.db")
    store.put(b"/g/key", b"bad")
    command = store.plan("/g/", "--prefix", "--from", snapshot)["apply"]
    os.replace(newer, snapshot)
    paste(command)
    assert store.read(b"/g/") == {b"/g/key": (b"seen", 0)}


def keeps_the_order_within_a_transaction(store):
    store.txn(rpc.RequestOp(request_put=rpc.PutRequest(key=b"~/key", value=b"gone")),
              rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"~/key", range_end=b"\0")))
    snapshot = store.save("deleted.db")
    store.put(b"~/key", b"bad")
    paste(store.plan("~/", "--prefix", "--from", snapshot)["apply"])
    assert store.read(b"~/") == {}


def scribble(store, rng, keys, count, tag, touched):
    for number in range(count):
        key = rng.choice(keys)
        if rng.random() < 0.65:
            touched[key] = b"%s-%d" % (tag, number)
            store.put(key, touched[key])
        elif store.delete(key).deleted:
            touched[key] = None


def races_with_writers(store):
    """The model: a key ends as its last writer since the preview left it, and else as the target. Only a key that was
    absent in the preview, and is so again, cannot be told from one that nobody has touched."""
    for seed in range(SEED * 6, SEED * 6 + 6):
        rng, prefix = random.Random(seed), b"/race%d/" % seed
        keys = [prefix + b"%03d" % number for number in range(400)]
        store.fill(rng.sample(keys, 250), b"good")
        good = store.revision()
        target = store.read(prefix)
        store.fill(rng.sample(keys, 250), b"bad")
        scribble(store, rng, keys, 100, b"bad", {})
        source = ["--from", store.save("race.db")] if seed % 2 else []
        plan = store.plan(prefix.decode(), "--prefix", "--rev", good, *source)
        seen = store.read(prefix, plan["seen"])
        assert set(actions(plan)) == {key for key in keys if seen.get(key) != target.get(key)}, seed

        touched, is_over = {}, threading.Event()

        def write(rng=rng, keys=keys, touched=touched, is_over=is_over):
            while not is_over.is_set():
                scribble(store, rng, keys, 1, b"racer%d" % len(touched), touched)

        writer = threading.Thread(target=write)
        writer.start()
        wait_for(lambda touched=touched: len(touched) > seed % 3 * 20, "the writer has begun")
        done = programs.run("bash", "-c", plan["apply"].replace("etcdctl", ETCDCTL, 1) + " -w json", status=None)
        is_over.set()
        writer.join()
        reported, after = actions(json.loads(done.stdout)), store.read(prefix)
        assert done.returncode == ("changed" in reported.values()), done
        for key in keys:
            if key not in touched:
                assert after.get(key) == target.get(key), (seed, key)
            elif touched[key] is not None:
                assert after[key][0] == touched[key], (seed, key)
            else:
                assert key not in after or (key not in seen and after[key] == target[key]), (seed, key)
        for key, action in reported.items():
            assert action == "changed" and key in touched or action == actions(plan)[key], (seed, key, action)


def finishes_an_interrupted_job(store):
    keys = [b"/c/%05d" % number for number in range(20_000)]
    store.fill(keys, b"old")
    good = store.revision()
    store.fill(keys[::2], b"bad")
    store.delete(keys[10_000], end=b"/c0")
    command = store.plan("/c/", "--prefix", "--rev", good)["apply"]
    cut = subprocess.Popen(["bash", "-c", "exec " + command.replace("etcdctl", ETCDCTL, 1)], stdout=subprocess.PIPE)
    assert cut.stdout.readline().startswith(b"updated")  # it now waits for its reader
    cut.kill()
    cut.communicate()
    assert store.get(keys[-1]).count == 0
    paste(command)
    assert store.get(b"/c/", end=b"/c0", count_only=True).count == len(keys)
    assert not store.plan("/c/", "--prefix", "--rev", good)["keys"]


def refuses_before_it_writes(store):
    good = store.put(b"/d/key", b"old").header.revision
    snapshot = store.save("good.db")
    store.put(b"/d/key", b"bad")
    seen = store.put(b"/d/added").header.revision
    apply = ["revert", "/d/", "--prefix", "--seen", seen, "--apply"]
    content = bytearray(Path(snapshot).read_bytes())
    content[content.rindex(b"old")] ^= 1
    Path(snapshot + ".damaged").write_bytes(content)
    for words, status, text in (
            (["revert", "/d/", "--rev", good, "--apply"], 128, "--apply and --seen go together"),
            (["revert", "/d/"], 128, "--rev or --from"),
            (["revert", "/d/", "--rev", seen + 1], 1, "future revision"),
            (["revert", "/d/", "--rev", good, "--seen", seen + 1, "--apply"], 1, "future revision"),
            ([*apply, "--from", snapshot + ".damaged"], 1, "cannot use"),
            ([*apply, "--from", snapshot, "--rev", seen], 1, "the snapshot holds the revisions"),
            ([*apply, "--from", snapshot, "--shared", good + 1], 1, "above the snapshot's revision")):
        assert text in store.ctl(*words, status=status), words
    last = store.put(b"other").header.revision
    store.compact(last)
    assert "compacted; name a snapshot with --from" in store.ctl(*apply, "--rev", good, status=1)
    assert "compacted; preview again" in store.ctl(*apply, "--from", snapshot, status=1)
    assert store.revision() == last
    paste(store.plan("/d/", "--prefix", "--from", snapshot)["apply"])
    assert store.read(b"/d/") == {b"/d/key": (b"old", 0)}


def needs_permission_for_the_whole_range():
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, Store(cluster.members[0]) as store:
        keys = [b"/e/%04d" % number for number in range(5000)]
        good = store.put(b"other").header.revision
        store.fill(keys, b"bad")
        for words in ("user add root:Secret", "user add ann:Secret", "role add half", "user grant-role ann half",
                      "role grant-permission half read /e/ --prefix", "role grant-permission half readwrite /e/ /e/4500",
                      "user grant-role root root", "auth enable"):
            store.ctl(*words.split(), status=None)
        said = store.ctl("--user=ann:Secret", "revert", "/e/", "--prefix", "--rev", good)
        assert "--user=ann " in said and "Secret" not in said, printed(said)
        assert "permission denied" in paste("echo Secret | " + printed(said), status=1)
        assert "permission denied" in store.ctl("--user=ann:Secret", "revert", "/", "--prefix", "--rev", good, status=1)
        assert "5000 deleted" in paste("echo Secret | " + printed(said).replace("=ann", "=root"))


def never_touches_the_v2_api():
    with Cluster(ETCD, flags=["--enable-v2"]) as cluster, Store(cluster.members[0]) as store:
        def v2(*words):
            return programs.run(ETCDCTL, "--endpoints", "http://" + store.member.client, *words,
                                environment={"ETCDCTL_API": "2"}).stdout

        v2("set", "/old", "before")
        store.put(b"\0low", b"old")
        good = store.put(b"high", b"old").header.revision
        snapshot = store.save("good.db")
        for source in (["--rev", good], ["--from", snapshot]):
            v2("set", "/old", "after")
            v2("set", "/new", "after")
            store.fill([b"\0low", b"high"], b"bad")
            plan = store.plan("", "--prefix", *source)
            assert actions(plan) == {b"\0low": "update", b"high": "update"}, plan
            paste(plan["apply"])
            assert v2("get", "/old") == v2("get", "/new") == "after\n"
            assert store.get(b"\0low").kvs[0].value == store.get(b"high").kvs[0].value == b"old"


def recovers_the_writes_of_a_lost_site():
    for seed in (SEED * 2, SEED * 2 + 1):
        rng, keys = random.Random(seed), [b"/f/%03d" % number for number in range(200)]
        with Cluster(ETCD) as first, Store(first.members[0]) as old:
            old.fill(keys[:130], b"shared")
            shared, at_first = old.revision(), old.read(b"/f/")
            second = Cluster(ETCD)
            member = second.members[0]
            programs.run(ETCDCTL[:-3] + "utl", "snapshot", "restore", old.save("shared.db"), "--data-dir", member.dir,
                         "--name", member.name, "--initial-cluster", second.initial_cluster(),
                         "--initial-advertise-peer-urls", member.peer_url, *([] if IS_OURS else ["--for-etcd"]))
            with second, Store(member) as new:
                theirs, ours = {}, {}
                scribble(old, rng, keys, 120, b"old", theirs)
                scribble(new, rng, keys, 60, b"new", ours)
                if seed % 2:
                    old.compact(old.revision(), physical=True)
                new.compact(new.revision())
                lost, before, snapshot = old.read(b"/f/"), new.read(b"/f/"), old.save("lost.db")
                plan = new.plan("/f/", "--prefix", "--from", snapshot, "--shared", shared)
                paste(plan["apply"])
                listed, after = actions(plan), new.read(b"/f/")
                assert {"create", "update", "delete", "conflict"} == set(listed.values()), plan["counts"]
                for key in keys:
                    if key not in ours:
                        assert after.get(key) == lost.get(key), (seed, key)
                    elif key in before or (key in at_first and not seed % 2):  # else no trace of our deletion may stay
                        assert after.get(key) == before.get(key), (seed, key)
                        if key in theirs and lost.get(key) != before.get(key) and (key in lost or not seed % 2):
                            assert listed[key] == "conflict", (seed, key)
                assert set(listed) <= set(theirs), seed
                assert "0 created, 0 updated, 0 deleted" in paste(plan["apply"])


def memory():
    """Three times the values need no more memory."""
    with Cluster(ETCD) as cluster, Store(cluster.members[0]) as store:
        peaks = []
        for prefix, count in ((b"/small/", 200), (b"/large/", 600)):
            for number in range(count):
                store.put(prefix + b"%03d" % number, bytes(250_000))
            good = store.revision()
            store.delete(prefix, end=prefix[:-1] + b"0")
            command = store.plan(prefix.decode(), "--prefix", "--rev", good)["apply"]
            process = subprocess.Popen(["bash", "-c", "exec " + command.replace("etcdctl", ETCDCTL, 1)],
                                       stdout=subprocess.DEVNULL)
            _, status, usage = os.wait4(process.pid, 0)
            assert status == 0 and store.get(prefix, end=prefix[:-1] + b"0", count_only=True).count == count
            peaks.append(usage.ru_maxrss)
        assert peaks[1] < peaks[0] + 25_000, peaks
        return peaks


if sys.argv[3:] == ["memory"]:
    run_cases([memory])
    leave()
with Cluster(ETCD) as shared_cluster, Store(shared_cluster.members[0]) as shared_store:
    run_cases([shows_applies_and_undoes, prints_a_command_for_any_key, leaves_what_has_changed_since_the_preview,
               applies_the_snapshot_that_was_seen, races_with_writers, finishes_an_interrupted_job,
               refuses_before_it_writes, keeps_the_order_within_a_transaction], shared_store)
run_cases([needs_permission_for_the_whole_range, recovers_the_writes_of_a_lost_site] + [never_touches_the_v2_api] * IS_OURS)
leave()

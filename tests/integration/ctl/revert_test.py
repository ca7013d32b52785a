#!/usr/bin/env python3
"""etcdctl revert makes a range equal to an earlier state, and overwrites nothing that its user has not seen.

    revert_test.py ETCDCTL ETCD|VERSION [memory]"""
import base64
import contextlib
import fcntl
import itertools
import json
import os
import random
import select
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import foreign, programs
from harness.client import Client, error_of, rpc
from harness.cluster import Cluster
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCDCTL, SERVER = os.path.abspath(sys.argv[1]), sys.argv[2]
IS_OURS = SERVER not in ("3.4", "3.7")
ETCD = SERVER if IS_OURS else foreign.etcd(SERVER)
# Debian's etcd cannot tell where its history ends, so it is as if each revision were compacted at once.
HAS_HISTORY = SERVER != "3.4"
UNKNOWN = [] if HAS_HISTORY else ["--unknown"]
SEED = int(os.environ.get("CORACLE_TEST_SEED", 0))


class Store(Client):
    def ctl(self, *words, status=0):
        done = programs.etcdctl(ETCDCTL, self.member, "--dial-timeout=60s", "--command-timeout=60s", *words,
                                status=status)
        return done.stdout + done.stderr

    def plan(self, *words):
        return report_of([ETCDCTL, "--endpoints", self.member.client, "--dial-timeout=60s", "--command-timeout=60s",
                          "revert", "-w", "json", *words, *UNKNOWN])

    def read(self, prefix, revision=0):
        kvs = self.get(prefix, end=prefix[:-1] + b"0", revision=revision).kvs
        return {kv.key: (kv.value, kv.lease) for kv in kvs}

    def revision(self):
        return self.get(b"none").header.revision

    def fill(self, keys, value):
        step = 100 if len(value) < 1000 else 20
        for at in range(0, len(keys), step):
            self.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key in keys[at:at + step]))

    def save(self, name):
        path = os.path.join(self.member.cluster.dir, name)
        self.ctl("snapshot", "save", path)
        return path


def paste(command, status=0):
    """Runs a command that revert has printed."""
    done = programs.run("bash", "-c", command, status=status,
                        environment={"PATH": os.path.dirname(ETCDCTL) + ":" + os.environ["PATH"]})
    return done.stdout + done.stderr


def shell(command):
    return ["bash", "-c", "exec " + command.replace("etcdctl", ETCDCTL, 1)]


def report_of(words):
    """Checks the exit code too: keys that are left alone fail the last command of a revert."""
    done = programs.run(*words, status=None)
    assert done.stdout, done
    report = json.loads(done.stdout)
    listed = set(actions(report).values())
    is_last = "undo" in report or not listed & {"create", "update", "delete"}
    assert done.returncode == (is_last and bool(listed & {"changed", "conflict", "unknown"})), (report["counts"], done.stderr)
    return report


def follow(command, *flags):
    return report_of(shell(" ".join([command, "-w json", *flags])))


@contextlib.contextmanager
def held(command):
    """Runs a revert until it has written its first round, whose list does not fit into the pipe."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    with subprocess.Popen(shell(command), stdout=writer) as process, open(reader, "rb") as output:
        os.close(writer)
        wait_for(lambda: select.select([output], [], [], 0)[0], "the revert has written")
        yield process, output
        process.kill()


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
    assert "0 created, 0 updated, 0 deleted" in paste(" ".join([printed(said), *UNKNOWN])) and store.revision() == bad + 1
    paste(printed(paste(" ".join([printed(done), *UNKNOWN]))))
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


@contextlib.contextmanager
def beside(step):
    """Repeats a step in another thread."""
    has_begun, is_over = threading.Event(), threading.Event()

    def repeat():
        while not is_over.is_set():
            step()
            has_begun.set()

    with ThreadPoolExecutor(1) as pool:
        repeating = pool.submit(repeat)
        try:
            wait_for(lambda: has_begun.is_set() or repeating.done(), "the writer has begun")
            yield
        finally:
            is_over.set()
        repeating.result()


def race(store, seed):
    rng, prefix, tags = random.Random(seed), b"/race%d/" % seed, itertools.count()
    keys = [prefix + b"%03d" % number + b"." * 200 for number in range(300)]
    touched = {}

    def write(count=1):
        scribble(store, rng, keys, count, b"racer%d" % next(tags), touched)
        if rng.random() < 0.3:  # a short job
            key = rng.choice(keys)
            store.put(key, b"job")
            store.delete(key)
            touched[key] = None

    def check(untouched):
        found = store.read(prefix)
        for key in keys:
            wanted = untouched(key) if key not in touched else touched[key] and (touched[key], 0)
            assert found.get(key) == wanted, (seed, key[:12], key in touched)

    store.fill(rng.sample(keys, 200), b"good" * 4000)  # so that it takes several rounds
    good = store.revision()
    target = store.read(prefix)
    store.fill(rng.sample(keys, 150), b"bad")
    scribble(store, rng, keys, 150, b"bad", {})
    plan = store.plan(prefix.decode(), "--prefix", "--rev", good, *(["--from", store.save("race.db")] if seed % 2 else []))
    seen = store.read(prefix, plan["seen"])
    assert set(actions(plan)) == {key for key in keys if seen.get(key) != target.get(key)}, seed

    for _ in range(seed % 3):
        with held(plan["apply"]):
            pass
        for _ in range(10):
            write(2)
    half_done = store.read(prefix)
    with beside(write):
        done = follow(plan["apply"])
    check(target.get)
    for key, action in actions(done).items():
        assert action == "changed" and key in touched or action == actions(plan)[key], (seed, key, action)
    for _ in range(10):
        write()
    assert set(actions(follow(plan["apply"])).values()) <= {"changed"}, seed
    check(target.get)

    undo = follow(done["undo"])
    with beside(write):
        undone = follow(undo["apply"])
    check(half_done.get)
    assert all(key in touched or actions(undone)[key] == "unknown" for key in keys if half_done.get(key) != seen.get(key))
    if seed % 3:
        rest = follow(done["undo"], "--unknown")
        follow(rest["apply"])
        found = store.read(prefix)
        assert all(found.get(key) == seen.get(key) for key in keys if key not in touched), seed
    elif "apply" in (redo := follow(undone["undo"])):
        follow(redo["apply"])
        check(target.get)


def races_with_writers(store):
    """The model: through a revert, its interruptions, its repeats, its undo and the undo of that, a key stays as its
    last writer since the preview has left it. Each other key is as the last command wanted it."""
    for seed in range(SEED * 6, SEED * 6 + 6):
        race(store, seed)


def leaves_keys_that_come_and_go_while_it_runs(store):
    keys = [b"/h/%03d" % number + b"." * 200 for number in range(300)]
    store.fill(keys, b"good" * 4000)
    good = store.revision()
    store.delete(b"/h/", end=b"/h0")
    with held(store.plan("/h/", "--prefix", "--rev", good)["apply"]) as (process, output):
        store.put(keys[-1])
        deleted = store.delete(keys[-1]).header.revision
        assert b'changed     "%s"' % keys[-1] in output.read() and process.wait() == 1
    assert not any(store.get(keys[-1], revision=revision).count for revision in range(deleted, store.revision() + 1))

    # Some of these jobs fall between the revert's last look at the history and its transaction.
    keys = [b"/i/%04d" % number for number in range(4000)]
    store.fill(keys, b"good")
    good, waiting, finished = store.revision(), itertools.cycle(reversed(keys)), set()
    store.delete(b"/i/", end=b"/i0")
    command = store.plan("/i/", "--prefix", "--rev", good)["apply"]

    def work():
        finished.add(key := next(waiting))
        store.put(key, b"job")
        store.delete(key)

    with beside(work):
        follow(command)
    assert set(store.read(b"/i/")) == set(keys) - finished


def lists_what_no_history_tells(store):
    store.fill([b"/j/gone", b"/j/job", b"/j/spoilt"], b"old")
    snapshot = store.save("old.db")
    store.delete(b"/j/", end=b"/j/k")
    store.put(b"/j/spoilt", b"bad")
    command = store.plan("/j/", "--prefix", "--from", snapshot)["apply"].replace(" --unknown", "")
    store.put(b"/j/job")
    store.compact(store.delete(b"/j/job").header.revision, physical=True)
    said = paste(command, status=1)
    assert 'unknown     "/j/gone"' in said and 'unknown     "/j/job"' in said and "--unknown includes" in said, said
    assert store.read(b"/j/") == {b"/j/spoilt": (b"old", 0)}
    assert "2 created" in paste(command + " --unknown")


def hints_at_a_prefix(store):
    good = store.put(b"/k/key").header.revision
    assert "add --prefix" in store.ctl("revert", "/k/", "--rev", good)
    assert "No key matches" in store.ctl("revert", "/kk/", "--prefix", "--rev", good)
    assert "No key matches" not in store.ctl("revert", "/k/", "--prefix", "--rev", good)
    assert "add --prefix" in store.ctl("undelete", "/k/", "--rev", store.delete(b"/k/key").header.revision, status=1)


def finds_a_way_through_a_full_quota():
    def steps(said):
        return [line for line in said[said.index("Error: "):].split("\n") if line.startswith("  etcdctl ")]

    def fill_up():
        number = next(number for number in itertools.count() if error_of(store.put, b"/q/junk%d" % number, bytes(100_000)))
        assert number > 10 and error_of(store.put, b"other")

    with Cluster(ETCD, flags=["--quota-backend-bytes=4000000"]) as cluster, Store(cluster.members[0]) as store, \
            contextlib.chdir(cluster.dir):
        store.fill([b"/q/deleted", b"/q/spoilt"], b"old")
        good, wanted = store.revision(), store.read(b"/q/")
        store.delete(b"/q/deleted")
        store.put(b"/q/spoilt", b"bad")
        fill_up()
        full = store.revision()
        save, revert = steps(paste(store.plan("/q/", "--prefix", "--rev", good)["apply"], status=1))
        assert "snapshot save" in save and store.revision() == full
        paste(save)
        *freeing, preview = steps(paste(revert, status=1))
        assert set(store.read(b"/q/")) == {b"/q/spoilt"}
        for command in freeing:
            paste(command)
        paste(printed(paste(preview)))
        assert store.read(b"/q/") == wanted

        good = store.revision()
        fill_up()
        paste(store.plan("/q/", "--prefix", "--rev", good)["apply"])  # deletions alone need no space
        assert store.read(b"/q/") == wanted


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
            (["revert", "/d/", "--rev", good, "--undo", "9,5"], 128, "--undo takes"),
            (["revert", "/d/", "--rev", good, "--undo", "5-"], 128, "--undo takes"),
            (["revert", "/d/", "--rev", good, "--undo", seen + 9], 1, "future revision"),
            ([*apply, "--from", snapshot + ".damaged"], 1, "cannot use"),
            ([*apply, "--from", snapshot, "--rev", seen], 1, "the snapshot holds the revisions"),
            ([*apply, "--from", snapshot, "--shared", good + 1], 1, "above the snapshot's revision")):
        assert text in store.ctl(*words, status=status), words
    last = store.put(b"other").header.revision
    store.compact(last)
    assert "compacted; name a snapshot with --from" in store.ctl(*apply, "--rev", good, status=1)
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
        programs.etcdctl(ETCDCTL, store.member, "--user=root:Secret", "put", "other", "so that it reads the history")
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


@contextlib.contextmanager
def second_site(old):
    second = Cluster(ETCD)
    member = second.members[0]
    programs.run(ETCDCTL[:-3] + "utl", "snapshot", "restore", old.save("shared.db"), "--data-dir", member.dir,
                 "--name", member.name, "--initial-cluster", second.initial_cluster(),
                 "--initial-advertise-peer-urls", member.peer_url, *([] if IS_OURS else ["--for-etcd"]))
    with second, Store(member) as new:
        yield new


def recovers_the_writes_of_a_lost_site():
    """The new cluster has compacted its history, and the lost site has in each second run."""
    for seed in (SEED * 2, SEED * 2 + 1):
        rng, keys = random.Random(seed), [b"/f/%03d" % number for number in range(200)]
        with Cluster(ETCD) as first, Store(first.members[0]) as old:
            old.fill(keys[:130], b"shared")
            shared = old.revision()
            with second_site(old) as new:
                theirs, ours = {}, {}
                scribble(old, rng, keys, 120, b"old", theirs)
                scribble(new, rng, keys, 60, b"new", ours)
                if seed % 2:
                    old.compact(old.revision(), physical=True)
                new.compact(new.put(b"other").header.revision)
                lost, before, snapshot = old.read(b"/f/"), new.read(b"/f/"), old.save("lost.db")
                words = "/f/", "--prefix", "--from", snapshot, "--shared", shared
                listed = actions(follow(new.plan(*words)["apply"].replace(" --unknown", "")))
                after = new.read(b"/f/")
                assert {"unknown", "update", "delete", "conflict"} == set(listed.values()) and set(listed) <= set(theirs)
                for key in keys:
                    is_left = key in ours or listed.get(key) == "unknown"
                    assert after.get(key) == (before if is_left else lost).get(key), (seed, key)
                    if key in theirs and lost.get(key) != after.get(key) and (key in lost or not seed % 2):
                        assert key in listed, (seed, key)
                follow(new.plan(*words, "--unknown")["apply"])
                after = new.read(b"/f/")
                assert all(after.get(key) == lost.get(key) for key in keys if key not in ours), seed
                assert all(after[key] == before[key] for key in ours if key in before), seed
                follow(new.plan(*words, "--unknown", "--conflicts")["apply"])
                after = new.read(b"/f/")
                assert all(after[key] == lost[key] for key in theirs if key in lost), seed


def recovers_from_two_sources_in_turn():
    """The model: a key that a client of the new cluster has written stays, and each other ends as in the newer source."""
    for seed in (SEED * 2, SEED * 2 + 1):
        rng, keys = random.Random(seed), [b"/f/%03d" % number for number in range(120)]
        with Cluster(ETCD) as first, Store(first.members[0]) as old:
            old.fill(keys[:60], b"shared")
            shared, sources, deleted = old.revision(), [], set()
            with second_site(old) as new:
                for name in ("older.db", "newer.db"):
                    for number in range(150):
                        theirs = {}
                        scribble(old, rng, keys, 1, b"%s%d" % (name.encode(), number), theirs)
                        deleted |= {key for key, value in theirs.items() if value is None}
                    sources.append(old.save(name))
                ours, lost = {}, old.read(b"/f/")
                for source in sources:
                    scribble(new, rng, keys, 25, source.encode(), ours)
                    before = new.read(b"/f/")
                    done = follow(new.plan("/f/", "--prefix", "--from", source, "--shared", shared)["apply"])
                after = new.read(b"/f/")
                for key in keys:
                    if key not in ours:
                        assert after.get(key) == lost.get(key), (seed, key)
                    elif ours[key] or key not in deleted:  # a deletion that both have made is like a recovered one
                        assert after.get(key) == before.get(key), (seed, key)
                assert "unknown" not in actions(done).values()
                new.put(keys[0], b"later")
                follow(follow(done["undo"])["apply"])
                assert new.read(b"/f/") == before | {keys[0]: (b"later", 0)}, seed


def asks_the_forced_member_for_the_shared_revision():
    """Also if the last release has forced it, which compacts the history."""
    for forcing in (ETCD, foreign.previous()):
        with Cluster(ETCD, 3) as cluster, cluster.logs_on_failure():
            standby, *first = cluster.members
            with Store(first[0]) as old, Store(standby) as new:
                old.fill([b"/l/balance", b"/l/done"], b"100")
                shared = old.delete(b"/l/done").header.revision
                new.get(b"/l/done")
                standby.stop()
                wait_for(lambda old=old: not error_of(old.get, b"/l/"), "the first site has a leader")
                old.put(b"/l/balance", b"90")
                old.put(b"/l/job")
                older = old.save("older.db")
                old.put(b"/l/balance", b"80")
                old.put(b"/l/late")
                newer = old.save("newer.db")
                assert "--shared" in old.ctl("revert", "/l/", "--prefix", "--from", newer, "--lost-writes", status=1)
                for member in first:
                    member.kill()
                standby.binary, standby.flags = forcing, ["--force-new-cluster"]
                standby.start().wait_healthy()
                standby.stop()
                standby.binary, standby.flags = ETCD, []
                standby.start().wait_healthy()
            with Store(standby) as new:
                words = "/l/", "--prefix", "--lost-writes", "--from"
                assert "forced at revision %d" % shared in new.ctl("revert", *words, older, "--shared", shared - 1, status=1)
                assert actions(follow(new.plan(*words, older)["apply"])) == {b"/l/balance": "update", b"/l/job": "create"}
                new.delete(b"/l/job")
                assert actions(follow(new.plan(*words, newer)["apply"])) == {
                    b"/l/balance": "update", b"/l/job": "conflict", b"/l/late": "create"}
                new.compact(new.delete(b"/l/late").header.revision)
                assert actions(new.plan(*words, newer)) == {b"/l/job": "unknown", b"/l/late": "unknown"}
                assert new.read(b"/l/") == {b"/l/balance": (b"80", 0)}


def memory():
    """Twice the values need no more memory, in a revert and in each kind of undelete."""
    with Cluster(ETCD) as cluster, Store(cluster.members[0]) as store:
        peaks = []
        for prefix, count in ((b"/small/", 200), (b"/large/", 400)):
            keys, end = [prefix + b"%03d" % number for number in range(count)], prefix[:-1] + b"0"
            for key in keys:
                store.put(key, key * 25_000)
            undelete = "etcdctl --endpoints %s --command-timeout 60s undelete %s --prefix --apply " % (
                store.member.client, prefix.decode())
            for way in ("revert", "--rev", "--since"):
                good = store.revision()
                if way == "--since":
                    store.put(keys[-1], keys[-1] * 25_000)  # so that revision `good` lacks this version
                    for key in keys:
                        store.delete(key)
                else:
                    store.delete(prefix, end=end)
                command = store.plan(prefix.decode(), "--prefix", "--rev", good)["apply"] if way == "revert" else \
                    undelete + "%s %d" % (way, good + 1)
                with subprocess.Popen(shell(command), stdout=subprocess.DEVNULL) as process:
                    _, process.returncode, usage = os.wait4(process.pid, 0)
                assert process.returncode == 0 and store.get(prefix, end=end, count_only=True).count == count
                assert all(store.get(key).kvs[0].value == key * 25_000 for key in keys[-3:])
                peaks.append(usage.ru_maxrss)
            store.compact(store.delete(prefix, end=end).header.revision)
        assert all(large < small + 25_000 for small, large in zip(peaks, peaks[3:])), peaks
        return peaks


if sys.argv[3:] == ["memory"]:
    run_cases([memory])
    leave()
with Cluster(ETCD) as shared_cluster, Store(shared_cluster.members[0]) as shared_store:
    run_cases([shows_applies_and_undoes, prints_a_command_for_any_key, leaves_what_has_changed_since_the_preview,
               applies_the_snapshot_that_was_seen, finishes_an_interrupted_job, hints_at_a_prefix,
               *[races_with_writers, leaves_keys_that_come_and_go_while_it_runs] * HAS_HISTORY,
               lists_what_no_history_tells, refuses_before_it_writes, keeps_the_order_within_a_transaction], shared_store)
run_cases([needs_permission_for_the_whole_range, recovers_the_writes_of_a_lost_site,
           *[recovers_from_two_sources_in_turn, finds_a_way_through_a_full_quota] * HAS_HISTORY,
           *[never_touches_the_v2_api, asks_the_forced_member_for_the_shared_revision] * IS_OURS])
leave()

#!/usr/bin/env python3
"""What earlier releases wrote opens whole. Each folder tests/data/format-* holds the data directory of a member that
was killed, a snapshot of it, and what both must give back.

    kept_test.py ETCD                   opens them all
    kept_test.py ETCD --make FOLDER     writes a new folder, with that release's programs
"""
import argparse
import base64
import hashlib
import json
import lzma
import os
import subprocess
import tarfile
import urllib.parse
import urllib.request
from pathlib import Path

from harness.client import b64, try_post
from harness.cluster import Cluster
from harness.kept import DATA
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

RELEASES = {"cedb421": "format-1", "8ee299e": "format-1-users", "14e6a3c": "format-1-origin",
            "b46ba1e": "format-1-history", "6631ab3": "format-1-0.4.0", "9ad6997": "format-1-0.5.0",
            "8e56dcf": "format-1-0.6.0", "8dfdf80": "format-1-0.6.1", "3c01424": "format-1-0.7.0",
            "730cf17": "format-1-0.8.0", "557d77c": "format-1-0.9.0"}
HISTORY_IDS = {"format-1-history": 0x913547efd4358473}
FLAGS = ["--enable-v2", "--bcrypt-cost=4"]
PASSWORDS = {"root": "root's", "reader": "pässword", "writer": "changed"}


class Refused(OSError):
    pass


def ask(member, path, token=None, **body):
    token = token or member.token
    status, answer = try_post(member, path, body, {"Authorization": token} if token else {})
    if status != 200:
        raise Refused(answer["message"])
    return answer


def outcome(call, *args, **more):
    try:
        return call(*args, **more)
    except Refused as refusal:
        return str(refusal)


def log_in(member, name, password):
    return ask(member, "auth/authenticate", name=name, password=password)["token"]


def everything(member, revision=0):
    # Keys of the v2 API are asked for by that API: where they lie is nobody's business.
    answer = ask(member, "kv/range", key=b64("a"), range_end=b64("\0"), revision=revision)
    return {"revision": answer["header"]["revision"],
            "kvs": [" ".join([base64.b64decode(kv["key"]).decode(), kv["create_revision"],
                              kv["mod_revision"], kv["version"], kv.get("lease", "0"),
                              hashlib.sha256(kv["value"].encode()).hexdigest()[:16]])
                    for kv in answer.get("kvs", [])]}


def access(member):
    """Users and roles, and what each user may read."""
    def reads(token):
        return [outcome(lambda: ask(member, "kv/range", token, key=b64(key))["count"]) for key in ("key-001", "late-1")]

    return {
        "users": {name: ask(member, "auth/user/get", name=name).get("roles") for name in ask(member, "auth/user/list")["users"]},
        "roles": {name: ask(member, "auth/role/get", role=name).get("perm") for name in ask(member, "auth/role/list")["roles"]},
        "revision": ask(member, "auth/status")["authRevision"],
        "reads": {name: reads(log_in(member, name, password)) for name, password in PASSWORDS.items()},
        "refused": [outcome(log_in, member, name, "first") for name in ("writer", "gone", "keyless")],
    }


def contents(member, revisions, has_users):
    leases = []
    for lease in ask(member, "lease/leases")["leases"]:
        answer = ask(member, "lease/timetolive", ID=lease["ID"], keys=True)
        leases.append([answer["ID"], answer["grantedTTL"], answer["keys"]])
    digest = ask(member, "maintenance/hashkv", revision=revisions[-1])
    request = urllib.request.Request("http://%s/v2/keys/?recursive=true&sorted=true" % member.client)
    if has_users:
        request.add_header("Authorization", "Basic " + b64("root:" + PASSWORDS["root"]))
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        v2 = answer.read()
    return {
        "now": everything(member),
        "then": [outcome(everything, member, revision) for revision in revisions],
        "hash": [digest["hash"], digest["compact_revision"]],
        "leases": sorted(leases),
        "alarms": ask(member, "maintenance/alarm", action="GET")["alarms"],
        "members": [[m["ID"], m["name"]] for m in ask(member, "cluster/member/list")["members"]],
        "v2": json.loads(v2)["node"],
    } | ({"access": access(member)} if has_users else {})


def answers(member, has_users):
    """Not by its health: an alarm is among what it has kept."""
    def check():
        assert member.alive(), member.log_tail()
        try:
            member.token = None
            if has_users:
                member.token = log_in(member, "root", PASSWORDS["root"])
            return everything(member)
        except OSError:
            return None
    wait_for(check, "the member answers")


def v2_put(member, path, **fields):
    request = urllib.request.Request("http://%s/v2/keys%s" % (member.client, path),
                                     urllib.parse.urlencode(fields).encode(), method="PUT")
    urllib.request.urlopen(request, timeout=20).close()


def add_users(member):
    for role, kind, key, end in ("old-keys", "READ", "key-", "key."), ("one-key", "READWRITE", "late-1", ""):
        ask(member, "auth/role/add", name=role)
        ask(member, "auth/role/grant", name=role, perm={"permType": kind, "key": b64(key), "range_end": b64(end)})
    ask(member, "auth/role/add", name="root")
    for name, role in ("root", "root"), ("reader", "old-keys"), ("writer", "one-key"), ("gone", "one-key"):
        ask(member, "auth/user/add", name=name, password="first" if role == "one-key" else PASSWORDS[name])
        ask(member, "auth/user/grant", user=name, role=role)
    ask(member, "auth/user/add", name="keyless", options={"no_password": True})
    ask(member, "auth/enable")


def fill(member):
    """Changes, deletions, a compaction, leases, v2 keys and users, in two segments and more log than a stop
    leaves without a checkpoint; then, in a second life, what has to be replayed, and an alarm."""
    for i in range(900):
        ask(member, "kv/put", key=b64("key-%03d" % (i % 120)), value=b64(("%04d " % i) * 300))
    ask(member, "kv/deleterange", key=b64("key-03"), range_end=b64("key-06"))
    for i in range(4):
        ask(member, "lease/grant", ID=1000 + i, TTL=1000000000)
        ask(member, "kv/put", key=b64("leased-%d" % i), value=b64("v"), lease=1000 + i)
    ask(member, "lease/revoke", ID=1001)
    ask(member, "kv/compaction", revision=850, physical=True)
    ask(member, "maintenance/defragment")
    v2_put(member, "/dir/a", value="1")
    v2_put(member, "/dir/b", value="2")
    v2_put(member, "/dir/a", value="3")
    revisions = [800, 860, int(everything(member)["revision"])]
    add_users(member)
    member.stop()
    answers(member.start(), True)
    ask(member, "auth/user/changepw", name="writer", password=PASSWORDS["writer"])
    ask(member, "auth/user/delete", name="gone")
    for i in range(20):
        ask(member, "kv/put", key=b64("late-%d" % (i % 15)), value=b64("after the stop %d" % i))
    ask(member, "kv/deleterange", key=b64("late-3"))
    ask(member, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE",
        memberID=ask(member, "cluster/member/list")["members"][0]["ID"])
    return revisions


def make(tools, folder):
    folder.mkdir()
    with Cluster(tools.etcd, flags=FLAGS) as cluster:
        member, = cluster.members
        answers(member, False)
        revisions = fill(member)
        kept = {"revisions": revisions, "contents": contents(member, revisions, True)}
        snapshot = Path(cluster.dir, "snapshot.db")
        tools.at(member, "--user", "root:" + PASSWORDS["root"], "snapshot", "save", snapshot)
        member.kill()
        (folder / "contents.json").write_text(json.dumps(kept, indent=1, sort_keys=True))
        (folder / "snapshot.db.xz").write_bytes(lzma.compress(snapshot.read_bytes()))
        subprocess.run(["tar", "--sparse", "--owner=0", "--group=0", "-C", member.dir, "-cJf", folder / "data.tar.xz",
                        "member"], check=True)


def check(tools, folder, from_snapshot):
    kept = json.loads((folder / "contents.json").read_text())
    wanted = kept["contents"]
    cluster = Cluster(tools.etcd, flags=FLAGS)
    member, = cluster.members
    if from_snapshot:
        snapshot = Path(cluster.dir, "snapshot.db")
        snapshot.write_bytes(lzma.decompress((folder / "snapshot.db.xz").read_bytes()))
        tools.restore(snapshot, member.dir, member.name, cluster.initial_cluster(), member.peer_url)
        del wanted["members"]
    else:
        with tarfile.open(folder / "data.tar.xz") as archive:
            archive.extractall(member.dir)
    for life in range(2):  # as it was written, and as this release leaves it
        answers(member.start(), "access" in wanted)
        found = contents(member, kept["revisions"], "access" in wanted)
        for what in wanted:
            assert found[what] == wanted[what], "%s in life %d:\n%s\nnot\n%s" % (what, life, found[what], wanted[what])
        if folder.name in HISTORY_IDS:
            history = wait_for(lambda: int(ask(member, "coracle/history").get("id", 0)), "it knows its history")
            assert (history != HISTORY_IDS[folder.name]) == from_snapshot, "only a restore begins another history"
        member.stop()
    cluster.stop()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--make", type=Path)
    args = parser.parse_args()
    tools = Tools(*(os.path.join(os.path.dirname(args.etcd), name) for name in ("etcd", "etcdctl", "etcdutl")))
    if args.make:
        make(tools, args.make)
        return
    for release, folder in RELEASES.items():
        for from_snapshot in False, True:
            print("the", "snapshot" if from_snapshot else "directory", "of", release, flush=True)
            check(tools, DATA / folder, from_snapshot)


if __name__ == "__main__":
    leave(main())

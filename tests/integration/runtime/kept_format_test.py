#!/usr/bin/env python3
"""A data directory as the first release wrote it opens whole: tests/data/format-1 holds one whose
process was killed, with what it must give back. --make BINARY writes it anew, by that binary."""
import argparse
import base64
import hashlib
import json
import os
import subprocess
import sys
import tarfile
import urllib.parse
import urllib.request

from harness.cluster import Cluster, http_get
from harness.waiting import wait_for

DATA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "data", "format-1")
FLAGS = ["--enable-v2"]


def text(value):
    return base64.b64encode(value.encode()).decode()


def ask(member, path, **body):
    request = urllib.request.Request("http://%s/v3/%s" % (member.client, path), json.dumps(body).encode())
    with urllib.request.urlopen(request, timeout=20) as answer:
        return json.load(answer)


def everything(member, revision=0):
    # Keys of the v2 API are asked for by that API: where they lie is nobody's business.
    answer = ask(member, "kv/range", key=text("a"), range_end=text("\0"), revision=revision)
    return {"revision": answer["header"]["revision"],
            "kvs": [" ".join([base64.b64decode(kv["key"]).decode(), kv["create_revision"],
                              kv["mod_revision"], kv["version"], kv.get("lease", "0"),
                              hashlib.sha256(kv["value"].encode()).hexdigest()[:16]])
                    for kv in answer.get("kvs", [])]}


def refusal(member, revision):
    try:
        return everything(member, revision)
    except urllib.error.HTTPError as e:
        return json.load(e)["message"]


def contents(member, revisions):
    leases = []
    for lease in ask(member, "lease/leases")["leases"]:
        answer = ask(member, "lease/timetolive", ID=lease["ID"], keys=True)
        leases.append([answer["ID"], answer["grantedTTL"], answer["keys"]])
    digest = ask(member, "maintenance/hashkv", revision=revisions[-1])
    status, v2 = http_get("http://%s/v2/keys/?recursive=true&sorted=true" % member.client)
    assert status == 200, v2
    return {
        "now": everything(member),
        "then": [refusal(member, revision) for revision in revisions],
        "hash": [digest["hash"], digest["compact_revision"]],
        "leases": sorted(leases),
        "alarms": ask(member, "maintenance/alarm", action="GET")["alarms"],
        "members": [[m["ID"], m["name"]] for m in ask(member, "cluster/member/list")["members"]],
        "v2": json.loads(v2)["node"],
    }


def answers(member):
    """Not by its health: an alarm is among what it has kept."""
    def check():
        assert member.alive(), member.log_tail()
        try:
            return everything(member)
        except OSError:
            return None
    wait_for(check, "the member answers")


def v2_put(member, path, **fields):
    request = urllib.request.Request("http://%s/v2/keys%s" % (member.client, path),
                                     urllib.parse.urlencode(fields).encode(), method="PUT")
    urllib.request.urlopen(request, timeout=20).close()


def fill(member):
    """Changes, deletions, a compaction, leases and v2 keys, in two segments and more log than a stop
    leaves without a checkpoint; then, in a second life, what has to be replayed, and an alarm."""
    for i in range(900):
        ask(member, "kv/put", key=text("key-%03d" % (i % 120)), value=text(("%04d " % i) * 300))
    ask(member, "kv/deleterange", key=text("key-03"), range_end=text("key-06"))
    for i in range(4):
        ask(member, "lease/grant", ID=1000 + i, TTL=1000000000)
        ask(member, "kv/put", key=text("leased-%d" % i), value=text("v"), lease=1000 + i)
    ask(member, "lease/revoke", ID=1001)
    ask(member, "kv/compaction", revision=850, physical=True)
    ask(member, "maintenance/defragment")
    v2_put(member, "/dir/a", value="1")
    v2_put(member, "/dir/b", value="2")
    v2_put(member, "/dir/a", value="3")
    revisions = [800, 860, int(everything(member)["revision"])]
    member.stop()
    member.start().wait_healthy()
    for i in range(20):
        ask(member, "kv/put", key=text("late-%d" % (i % 15)), value=text("after the stop %d" % i))
    ask(member, "kv/deleterange", key=text("late-3"))
    ask(member, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE",
        memberID=ask(member, "cluster/member/list")["members"][0]["ID"])
    return revisions


def make(binary):
    with Cluster(binary, flags=FLAGS) as cluster:
        member, = cluster.members
        revisions = fill(member)
        kept = {"revisions": revisions, "contents": contents(member, revisions)}
        member.kill()
        with open(os.path.join(DATA, "contents.json"), "w") as f:
            json.dump(kept, f, indent=1, sort_keys=True)
        subprocess.run(["tar", "--sparse", "--owner=0", "--group=0", "-C", member.dir, "-cJf",
                        os.path.join(DATA, "data.tar.xz"), "member"], check=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--make", action="store_true")
    args = parser.parse_args()
    if args.make:
        return make(args.etcd)
    with open(os.path.join(DATA, "contents.json")) as f:
        kept = json.load(f)
    cluster = Cluster(args.etcd, flags=FLAGS)
    member, = cluster.members
    with tarfile.open(os.path.join(DATA, "data.tar.xz")) as archive:
        archive.extractall(member.dir)
    for life in range(2):  # as it was written, and as this one leaves it
        member.start()
        answers(member)
        found = contents(member, kept["revisions"])
        for what, wanted in kept["contents"].items():
            assert found[what] == wanted, "%s in life %d:\n%s\nnot\n%s" % (what, life, found[what], wanted)
        member.stop()
    cluster.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""The preflight names exactly the changes that a client finds after the migration, and has each store hashed once."""
import json
import threading
import urllib.request

import grpc
from harness.client import b64, channel_to

from moving import PATIENCE_S, parser
from pasts import Past

KEY = b64("k")


def habits(cluster, member):
    """{words of the preflight's warning: whether the member behaves in the old way}"""
    def login(name, password):
        return cluster.allows(member, None, "auth/authenticate", name=name, password=password)["token"]

    def ask(token, path, body):
        return member.http("POST", "/v3/" + path, body, {"Authorization": token})

    def watches(token, **request):
        call = urllib.request.Request("http://%s/v3/watch" % member.client, json.dumps({"create_request": request}).encode(),
                                      {"Authorization": token})
        with urllib.request.urlopen(call, timeout=PATIENCE_S) as stream:
            return not json.loads(stream.readline())["result"].get("canceled")

    def peer_port_serves_grpc():
        with channel_to(member.peer_url.removeprefix("http://")) as channel:
            call = channel.unary_unary("/etcdserverpb.KV/Put").future(b"", timeout=10)
            return call.code() == grpc.StatusCode.INVALID_ARGUMENT

    root, ann = login("root", "secret"), login("ann", "one")
    inverted = {"key": KEY, "range_end": b64("a")}
    return {
        "need a login": cluster.allows(member, None, "cluster/member/list"),
        "only root may compact": ask(ann, "kv/compaction", '{"revision": 1000}')[0] == 400,
        "a lease's keys": cluster.allows(member, ann, "lease/leases"),
        "nested transactions": cluster.allows(member, ann, "kv/txn", success=[{"request_put": {"key": b64("a"), "lease": 7}}]),
        "from a key to the end": watches(ann, key=b64("a"), range_end=b64("\0")),
        "inverted range": ask(root, "auth/role/grant", json.dumps({"name": "root", "perm": inverted}))[0] == 200,
        "a JSON request": ask(root, "lease/leases", "null")[0] == 200,
        "not 412": ask(root, "lease/grant", '{"ID": 7, "TTL": 9}')[0] == 412,
        "negative revision": watches(root, key=KEY, start_revision=-1),
        "peer port": peer_port_serves_grpc(),
        "range_total": "etcd_debugging_mvcc_range_total" in member.metrics(),
    }


def names_the_changes(args, version):
    with Past(args, version, 1) as cluster:
        member, = cluster.members
        member.once("lease/grant", ID=7, TTL=5000)
        member.put("k", lease=7)
        member.once("auth/user/add", name="ann", password="one")
        member.once("auth/role/add", name="app")
        member.once("auth/user/grant", user="ann", role="app")
        cluster.grant("app", "a")
        report = cluster.preflight(member)
        assert not report.has("warn", "change", "need a login")
        assert report.has("warn", "change", "member list needs a quorum") == (cluster.minor in ("3.3", "3.4")), report
        cluster.enable_authentication()
        before = habits(cluster, member)
        cluster.snapshot(member)  # etcd writes its db first
        report = cluster.preflight(member)
        cluster.swap(member, cluster.ours)
        for words, is_kept in habits(cluster, member).items():
            assert not is_kept and report.has("warn", "change", words) == bool(before[words]), (words, before, report)


def hashes_once(args, version):
    with Past(args, version, 3) as cluster:
        first, stop = cluster.members[0], threading.Event()

        def hashes():
            return [member.metric("etcd_mvcc_hash_rev_duration_seconds_count") for member in cluster.members]

        def check():
            before, report = hashes(), cluster.preflight(first)
            assert not report.of("fail", "unknown"), report
            assert hashes() == [count + 1 for count in before], (before, hashes())

        def write():
            while not stop.is_set():
                first.put("k")

        first.put("k")
        check()
        first.call("kv/compaction", "compacted", revision=cluster.settle(), physical=True)
        cluster.settle()
        check()
        first.put("k")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            check()
        finally:
            stop.set()
            writer.join()


def main():
    options = parser()
    options.add_argument("versions", nargs="+")
    args = options.parse_args()
    for version in args.versions:
        names_the_changes(args, version)
        hashes_once(args, version)
        print("ok", version, flush=True)


if __name__ == "__main__":
    main()

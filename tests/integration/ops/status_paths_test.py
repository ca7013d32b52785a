#!/usr/bin/env python3
"""What the status page asks, without a browser: its lists against a model, and every path for every kind of caller.

    status_paths_test.py BUILD [SEED]
"""
import contextlib
import http.client
import random
import re
import sys
from base64 import b64decode

from harness.client import Client, b64, rpc
from harness.cluster import Cluster, http_get
from harness.pki import Cert, file_of
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

from listeners import AUTHORITY, add_tls_listener
from ops_common import ETCD, ROOT, enable_auth
from status_common import PASSWORD, add_user, as_root, ask, dial, fetch, log_in, parameter, put_all

SEED = int(sys.argv[2]) if len(sys.argv) > 2 else 1
CUT, LONG_CUT = 1024, 6000  # the second holds below a prefix that was cut
# Two roles whose ranges overlap, touch and leave gaps. The right to write shows nothing.
ROLES = [[("READ", b"a/", b"a/b"), ("READ", b"b", b""), ("READ", b"lock/", b"lock0"), ("WRITE", b"/", b"0")],
         [("READ", b"a/a", b"a/b/b"), ("READ", b"a/b/b", b"a/b0"), ("READ", b"many/1", b"many/3"), ("READ", b"\xff/", b"\0")]]

SECRET = {"key": b64("secret")}
CALLERS = ("anonymous", "invalid", "stranger", "reader", "root")
# A path, its query, and the status for each of CALLERS. A watch is refused inside its answer.
MATRIX = [
    ("data", {}, 401, 401, 200, 200, 200),
    ("history", {}, 401, 401, 200, 200, 200),
    ("events", {}, 401, 401, 200, 200, 200),
    ("keys", {}, 401, 401, 200, 200, 200),
    ("leases", {}, 401, 401, 200, 200, 200),
    ("locks", {}, 401, 401, 200, 200, 200),
    ("lease", {"id": 7}, 401, 401, 403, 403, 200),
    ("lease", {"id": 9}, 401, 401, 403, 200, 200),
    ("lock", {"folder": b"lock/x/"}, 401, 401, 403, 200, 200),
    ("lock", {"folder": b"secrets/"}, 401, 401, 403, 403, 200),
    ("versions", {"key": b"b"}, 401, 401, 403, 200, 200),
    ("versions", {"key": b"secret"}, 401, 401, 403, 403, 200),
    ("range", {"q": {"key": b64("b")}}, 401, 401, 403, 200, 200),
    ("range", {"q": SECRET}, 401, 401, 403, 403, 200),
    ("watch", {"q": {"create_request": {"key": b64("b")}}}, 401, 401, 403, 200, 200),
    ("watch", {"q": {"create_request": SECRET}}, 401, 401, 403, 403, 200),
    ("timetolive", {"q": {"ID": 7}}, 401, 401, 200, 200, 200),
    ("timetolive", {"q": {"ID": 7, "keys": True}}, 401, 401, 403, 403, 200),
    ("top", {}, 401, 401, 403, 403, 200),
    ("du", {}, 401, 401, 403, 403, 200),
]
WITHOUT_GATEWAY = ("data", "history", "events")


def may_read(key):
    return any(kind == "READ" and (key == begin if not end else begin <= key and (end == b"\0" or key < end))
               for role in ROLES for kind, begin, end in role)


def all_pages(member, path, field, cursor, headers=(), decode=str, **query):
    rows = []
    while True:
        page = ask(member, path, headers, **query)
        rows += page[field]
        if "next" not in page:
            return rows
        query[cursor] = decode(page["next"])


def make_keys(client):
    """Returns the length of each key's value."""
    rng = random.Random(SEED)
    keys = {b"".join(rng.choices([b"a", b"b", b"/", b"/", b"\0", b"\xff"], k=rng.randint(1, 6))) for _ in range(600)}
    keys |= {b"many/%d" % i for i in range(500)} | {b"b", b"secret", b"a/" + b"x" * (CUT - 3)}
    keys |= {start + b"\xff" * CUT + tail for start in (b"", b"a/") for tail in (b"", b"1", b"/2", b"3" * 300000)}
    put_all(client, sorted(keys))
    sizes = dict.fromkeys(keys, 1)
    for size in (0, 126, 127, 128, 129, 16383, 16384, 16385):
        client.put(b"size/%d" % size, b"x" * size)
        sizes[b"size/%d" % size] = size
    for begin, end in ((b"many/20", b"many/25"), (b"a/a/", b"a/a0"), (b"//", b"/0")):
        client.delete(begin, end=end)
        sizes = {key: size for key, size in sizes.items() if not begin <= key < end}
    return sizes


def check_keys(member, sizes, headers=()):
    for prefix in (b"", b"/", b"a", b"a/", b"a/b/", b"a/a/", b"\0", b"\xff", b"\xff/", b"many/", b"size/", b"\xff" * CUT, b"z"):
        expected, cut = {}, CUT if len(prefix) < CUT else LONG_CUT
        for key in sorted(key for key in sizes if key.startswith(prefix)):
            slash = key.find(b"/", len(prefix), cut)
            if slash < 0 and len(key) < cut:
                expected[key, "bytes"] = sizes[key]
            else:
                folder = key[:slash + 1 if slash >= 0 else cut], "count"
                expected[folder] = expected.get(folder, 0) + 1
        rows = all_pages(member, "keys", "rows", "from", headers, b64decode, prefix=prefix)
        got = [((b64decode(row["key"]), field), row[field]) for row in rows for field in ("bytes", "count") if field in row]
        assert got == list(expected.items()), prefix
        assert ask(member, "keys", headers, prefix=prefix)["count"] == sum(key.startswith(prefix) for key in sizes), prefix


def check_versions(member, client):
    changes, alive = [], False
    for i in range(130):
        deletes = i % 3 == 2 and i % 7 != 0
        revision = (client.delete(b"story", end=b"storz") if deletes else client.put(b"story")).header.revision
        changes.insert(0, (revision, "deleted" if deletes else "changed" if alive else "created"))
        alive = not deletes

    def versions():
        return [(int(v["revision"]), v["change"]) for v in all_pages(member, "versions", "versions", "revision", key=b"story")]
    assert versions() == changes
    for at in (110, 109, 108, 50, 49, 0):
        client.compact(changes[at][0], physical=True)
        assert versions() == changes[:at + (changes[at][1] != "deleted")], at
    assert fetch(dial(member), "versions", key=b"story", revision=2)[0] == 400
    client.delete(b"story")
    assert versions()[0][1] == "deleted"


def make_leases(client):
    """Returns the keys of each lease. More of them are secret, and more keys have one, than a slice takes."""
    leases = {7: [b"secret"], 9: [b"lock/x/9"], 8: [b"lock/x/8"], -5: [b"lock/x/-5"], 10: [b"hidden/a", b"lock/y/a"],
              11: [b"lock/z/c"], 12: [b"lock/many/%d" % i for i in range(2500)]}
    leases |= {i: [] for i in range(100, 130)} | {i: [b"secrets/%d" % i] for i in range(1000, 2100)}
    for done in [client.lease.LeaseGrant.future(rpc.LeaseGrantRequest(TTL=3600, ID=i), timeout=PATIENCE_S) for i in leases]:
        done.result()
    puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=b"v", lease=i)) for i in leases for key in leases[i]]
    for batch in [puts[i:i + 1] for i in range(4)] + [puts[i:i + 128] for i in range(4, len(puts), 128)]:
        client.txn(*batch)
    client.put(b"lock/last/7d0", lease=2000)
    leases[2000].append(b"lock/last/7d0")
    return leases


def check_leases(member, leases, readable, headers=()):
    got = [(int(row["id"]), row["count"], [b64decode(key["key"]) for key in row["keys"]])
           for row in all_pages(member, "leases", "leases", "from", headers)]
    assert got == [(i, len(leases[i]), sorted(leases[i])[:3]) for i in sorted(leases, key=lambda i: i % 2**64)
                   if all(map(readable, leases[i]))]

    def locks(prefix):
        return {b64decode(lock["name"]): [int(place["lease"]) for place in lock["queue"]]
                for lock in ask(member, "locks", headers, prefix=prefix)["locks"]}
    expected = {b"lock/x": [9, 8, -5], b"lock/y": [10], b"hidden": [10], b"lock/last": [2000]}
    assert locks(b"") == {name: queue for name, queue in expected.items() if readable(name + b"/")}
    assert list(locks(b"lock/y")) == [b"lock/y"]


def counted_pages(member, path, field, **query):
    rows = []
    while page := ask(member, path, **query, **{"from": len(rows)})[field]:
        rows += page
    return [b64decode(row["key"]) for row in rows]


def check_long_lists(member, client, leases):
    """All keys of a lease, all places of a queue and all locks can be reached."""
    for i in 12, -5, 100:
        assert counted_pages(member, "lease", "keys", id=i % 2**64) == sorted(leases[i])
    assert [ask(member, "lease", id=i)["exists"] for i in (100, 99, 2**64 - 1)] == [True, False, False]

    names = [b"queue/%d" % i for i in random.Random(SEED).sample(range(1000), 250)]
    for at in range(0, len(names), 50):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=name + b"/64", lease=100)) for name in names[at:at + 50]))
    assert counted_pages(member, "lock", "queue", folder=b"queue/") == [
        key for at in range(0, len(names), 50) for key in sorted(name + b"/64" for name in names[at:at + 50])]
    locks = all_pages(member, "locks", "locks", "from", (), b64decode, prefix=b"queue/")
    assert [b64decode(lock["name"]) for lock in locks] == sorted(names)
    client.delete(b"queue/", end=b"queue0")

    # Neither the order of their leases nor that of their keys is the order of these names.
    holders = {name + tail: 100 + i % 30 for i, name in enumerate(names[:120]) for tail in (b"", b"-b")}
    for at in range(0, len(holders), 60):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=b"%s/%x" % pair, lease=pair[1]))
                     for pair in list(holders.items())[at:at + 60]))
    locks = all_pages(member, "locks", "locks", "from", (), b64decode, prefix=b"queue/")
    assert [b64decode(lock["name"]) for lock in locks] == sorted(holders)
    client.delete(b"queue/", end=b"queue0")


def status_of(answer):
    return 403 if "permission denied" in answer[1] else answer[0]


def by_certificate(url, name):
    context = AUTHORITY.client_context()
    cert = Cert(name, AUTHORITY)
    context.load_cert_chain(cert.file, cert.key_file)
    return lambda: http.client.HTTPSConnection(url.removeprefix("https://"), context=context, timeout=PATIENCE_S)


def check_certificate_shows_no_keys(connect, root_token):
    for path, query, *_ in MATRIX:
        assert fetch(connect(), path, **query)[0] == (200 if path in WITHOUT_GATEWAY else 403), path
    assert fetch(connect(), "keys", root_token)[0] == 200


def check_matrix(member, tls_url):
    paths = re.findall(r'^ +X\("(\w+)"', (ROOT / "src/serving/status/status_page.c").read_text(), re.MULTILINE)
    assert set(paths) == {row[0] for row in MATRIX}, "each path needs a row"

    tokens = {"anonymous": {}, "invalid": {"Authorization": "x"}} | {name: log_in(member, name) for name in CALLERS[2:]}
    certified = {name: by_certificate(tls_url, name) for name in CALLERS[2:]}
    for path, query, *statuses in MATRIX:
        for caller, expected in zip(CALLERS, statuses, strict=True):
            answers = [fetch(dial(member), path, tokens[caller], **query)]
            if caller in certified and path in WITHOUT_GATEWAY:
                answers.append(fetch(certified[caller](), path, **query))
            for answer in answers:
                assert status_of(answer) == expected, (path, query, caller, answer)
                assert caller == "root" or not re.search("secret|c2VjcmV0", answer[1]), answer
        for headers in ({"Origin": "https://other.example"}, {"Sec-Fetch-Site": "cross-site"}):
            assert fetch(certified["root"](), path, headers, **query)[0] == 403, (path, headers)
        assert fetch(dial(member), path, tokens["root"], "POST", **query)[0] == 405
    assert fetch(by_certificate(tls_url, "nobody")(), "keys")[0] == 401
    check_certificate_shows_no_keys(certified["root"], tokens["root"])
    for path in ("", "web/app.js", "web/style.css"):
        assert fetch(dial(member), path)[0] == 200


def check_events(member):
    def details(user):
        return {event["message"]: {d["key"]: d["value"] for d in event["details"]}
                for event in ask(member, "events", log_in(member, user))["events"]}
    as_root(member, "snapshot", "save", member.cluster.dir + "/saved.db")
    of_root, of_reader = details("root"), details("reader")
    assert {"this member started for the first time", "a leader was elected", "compacted the history"} <= set(of_reader)
    assert of_root["sent a snapshot to a client"]["user"] == "root"
    assert list(of_reader["sent a snapshot to a client"]) == ["size-bytes"]


def check_bad_queries(member):
    for path, query in [("keys", {"prefix": "!"}), ("keys", {"prefix": b"x" * (LONG_CUT + 1)}), ("versions", {}),
                        ("lock", {}), ("lock", {"folder": b"lock"}), ("lock", {"folder": b"/" * (CUT + 1)}),
                        ("versions", {"key": b"b", "revision": 2**63}), ("versions", {"key": b"b", "revision": 10**9}),
                        ("leases", {"from": -1}), ("history", {"after": "x"}), ("range", {"q": b"{"}), ("range", {"q": "!"})]:
        assert fetch(dial(member), path, **query)[0] == 400, (path, query)
    for path in ("web", "web/", "web/none.js", "web/../data", "put"):
        assert http_get(f"http://{member.client}/status/{path}")[0] == 404, path
    assert fetch(dial(member), "watch", verb="HEAD")[0] == fetch(dial(member), "login")[0] == 405


def check_body_is_refused(member):
    """A request that was held with its body, and then again with its longer query, overran the member's buffer."""
    with contextlib.closing(dial(member)) as connection:
        connection.request("GET", "/status/range?q=" + parameter(SECRET), body=b"{}")
        assert connection.getresponse().status == 400


def check_history(member):
    rows = wait_for(lambda: ask(member, "history")["rows"], "a sample")
    assert all(row[0] > rows[0][0] for row in ask(member, "history", after=rows[0][0])["rows"])


def main():
    cluster = Cluster(ETCD, flags=["--bcrypt-cost=4", "--max-request-bytes=5000000"])
    [member] = cluster.members
    tls_url = add_tls_listener(member)
    member.flags += ["--client-cert-auth", "--trusted-ca-file", file_of(AUTHORITY.pem)]
    with cluster, Client(member) as client:
        check_versions(member, client)
        sizes = make_keys(client)
        check_keys(member, sizes)
        leases = make_leases(client)
        sizes |= {key: 1 for keys in leases.values() for key in keys}
        check_leases(member, leases, lambda key: True)
        check_long_lists(member, client, leases)
        check_bad_queries(member)
        check_body_is_refused(member)
        check_history(member)

        add_user(member, "reader", *ROLES)
        add_user(member, "stranger")
        enable_auth(member, PASSWORD)
        reader = log_in(member, "reader")
        check_keys(member, {key: size for key, size in sizes.items() if may_read(key)}, reader)
        check_keys(member, {}, log_in(member, "stranger"))
        check_leases(member, leases, may_read, reader)
        check_matrix(member, tls_url)
        check_events(member)

        as_root(member, "auth", "disable")
        member.stop()
        member.flags.append("--enable-grpc-gateway=false")
        member.start().wait_healthy()
        for path, query, *_ in MATRIX:
            assert fetch(dial(member), path, **query)[0] == (200 if path in WITHOUT_GATEWAY else 404), path
        assert "this member restarted" in str(ask(member, "events"))


if __name__ == "__main__":
    leave(main())

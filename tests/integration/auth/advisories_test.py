"""The holes that etcd has published advisories for, each as a test.
Those about certificates are in certificates_test.py and ../tls/verification_test.py.

    advisories_test.py ETCD
"""
import base64
import glob
import hmac
import json
import os
import sys
import tempfile
import urllib.request

from harness.cluster import Cluster, http_get
from harness.raw import field, number_of
from harness.verdict import leave
from harness.waiting import wait_for

from callers import BAD_TOKEN, DENIED, FLAGS, NOBODY, READ, READWRITE, WRITE, Caller, expect, lock_up, message
from memory import in_memory

RANGE_OP, PUT_OP, DELETE_OP, TXN_OP = 1, 2, 3, 4


def transactions(root, user):
    """CVE-2026-33343, and prev_kv and leases in a transaction's puts: any depth, either branch."""
    foreign = root.lease("secret/leased")
    for op, outcome in [
            (field(PUT_OP, message("own/a", "v", None, True)), None),
            (field(PUT_OP, message("inbox", "v")), None),
            (field(RANGE_OP, message("secret")), DENIED),
            (field(PUT_OP, message("secret", "v")), DENIED),
            (field(DELETE_OP, message("own/", "\0")), DENIED),
            (field(PUT_OP, message("inbox", "v", None, True)), DENIED),
            (field(DELETE_OP, message("inbox", None, True)), DENIED),
            (field(PUT_OP, message("own/a", "v", foreign)), DENIED),
            (field(TXN_OP, message(message(None, None, "secret"))), DENIED)]:
        for depth in range(6):
            expect(user.error("KV/Txn", None, op), outcome)
            expect(user.error("KV/Txn", None, None, op), outcome)
            op = field(TXN_OP, field(2 + depth % 2, op))
    expect(root.get("secret"), b"hidden")


def largest_nested_write(root, user):
    """The member repeats a nested key in the entry, so that an old etcd checks the author. Without etcd, that must not
    lower the limit on size."""
    def error(value_bytes):
        put = field(PUT_OP, message("own/" + "k" * 2000, "v" * value_bytes))
        return user.error("KV/Txn", None, field(TXN_OP, message(None, put)))

    room = 1572864 - 2000  # --max-request-bytes
    expect(error(room - 100), None)
    expect(error(room), "etcdserver: request is too large")


def calls_without_credentials(root, user):
    """CVE-2026-33413."""
    for call in [("Cluster/MemberList",), ("Maintenance/Alarm",), ("Lease/LeaseGrant", 60),
                 ("Lease/LeaseTimeToLive", 1), ("Lease/LeaseRevoke", root.lease())]:
        expect(Caller(root.member).error(*call), NOBODY)
        expect(user.error(*call), None)
    for call in [("KV/Compact", 1), ("Maintenance/Alarm", 2, 1, 1)]:
        expect(Caller(root.member).error(*call), NOBODY)
        expect(user.error(*call), DENIED)
        expect(root.error(*call), None)
    url = "http://%s/v2/members" % root.member.client
    token = {"Authorization": user.token}
    assert NOBODY in http_get(url, 30)[1]
    expect(http_get(urllib.request.Request(url, headers=token), 30)[0], 200)
    assert DENIED in http_get(urllib.request.Request(url + "/1", headers=token, method="DELETE"), 30)[1]


def open_ended_watch(root, user):
    """GHSA-xg4h-6gfc-h4m8."""
    stream = user.watch()
    for key in (b"news", b""):
        expect(stream.create(key, b"\0").reason, "rpc error: code = PermissionDenied desc = " + DENIED)
    assert not stream.create(b"news").canceled


def range_end_of_length_zero(root, user):
    """etcd-io/etcd#23024. It is on the wire, and still means one key."""
    root.must("KV/Put", "news", "v")
    root.must("KV/Put", "own/z", "v")
    expect(number_of(user.must("KV/Range", "news", b""), 4), 1)
    expect(number_of(user.must("KV/DeleteRange", "own/z", b""), 2), 1)
    answer = user.must("KV/Txn", None, field(RANGE_OP, message("news", b"")), None)
    assert b"news" in answer and b"hidden" not in answer
    stream = user.watch()
    stream.send(field(1, message("news", b"")))
    wait_for(lambda: stream.responses, "the watch is created")
    body = json.dumps({"create_request": {"key": "bmV3cw==", "range_end": ""}}).encode()
    request = urllib.request.Request("http://%s/v3/watch" % root.member.client, body, {"Authorization": user.token})
    with urllib.request.urlopen(request, timeout=60) as lines:
        assert json.loads(next(lines))["result"]["created"]
        root.must("KV/Put", "secret", "hidden")
        root.must("KV/Put", "news", "last")
        expect([event["kv"]["key"] for event in json.loads(next(lines))["result"]["events"]], ["bmV3cw=="])
    expect([event.key for event in wait_for(lambda: stream.events(0), "an event")], [b"news"])


def keys_of_leases(root, user):
    """CVE-2023-32082."""
    for keys, outcome in [(["own/b", "news"], None), (["own/c", "own/d", "own0"], DENIED), (["inbox"], DENIED)]:
        lease = root.lease(*keys)
        expect(user.error("Lease/LeaseTimeToLive", lease), None)
        expect(user.error("Lease/LeaseTimeToLive", lease, True), outcome)
    expect(user.error("Lease/LeaseLeases"), DENIED)


def passwords_are_not_kept(root, user):
    """CVE-2021-28235. The mark lies behind the bytes that free() overwrites."""
    member, mark = root.member, "correct-horse"
    first, second, wrong = (letter * 32 + mark for letter in "abc")
    root.must("Auth/UserAdd", "careful-user", first)
    root.must("Auth/UserAdd", "by-certificate", first, message(True))
    root.must("Auth/UserChangePassword", "careful-user", second)
    expect(user.error("Auth/UserAdd", "other", first), DENIED)
    assert mark not in root.error("Auth/Authenticate", "careful-user", wrong)
    token = root.log_in("careful-user", second).token
    login = json.dumps({"name": "careful-user", "password": second}).encode()
    expect(http_get(urllib.request.Request("http://%s/v3/auth/authenticate" % member.client, login), 30)[0], 200)
    assert in_memory(member, "careful-user")
    wait_for(lambda: not in_memory(member, mark), "no password is left in the member's memory")
    for path in filter(os.path.isfile, glob.glob(member.dir + "/**", recursive=True) + [member.log_path]):
        with open(path, "rb") as file:
            assert mark.encode() not in file.read(), path
    assert token[:16] not in member.log_text()


def short_passwords(root, user):
    """CVE-2020-15115: the server sets no minimum. It refuses what bcrypt would cut short."""
    root.must("Auth/UserAdd", "brief", "x")
    root.log_in("brief", "x")
    expect(root.error("Auth/UserAdd", "wordy", "x" * 73), "bcrypt: password length exceeds 72 bytes")


def jwt_without_claims(etcd):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    def signed(**claims):
        text = encode(b'{"alg":"HS256","typ":"JWT"}') + b"." + encode(json.dumps(claims).encode())
        return (text + b"." + encode(hmac.digest(b"k" * 32, text, "sha256"))).decode()

    with tempfile.NamedTemporaryFile(buffering=0) as key:
        key.write(b"k" * 32)
        with Cluster(etcd, flags=FLAGS + ["--auth-token=jwt,sign-method=HS256,priv-key=" + key.name]) as cluster:
            root = lock_up(cluster.members[0])
            root.must("KV/Put", "k", "v")
            for token, outcome in [(signed(username="root", revision=4), None), (signed(revision=4), BAD_TOKEN),
                                   (signed(username="root"), BAD_TOKEN), (signed(username=1, revision="4"), BAD_TOKEN)]:
                expect(Caller(root.member, token).error("KV/Range", "k"), outcome)


def main(etcd):
    with Cluster(etcd, flags=FLAGS + ["--log-level=debug"]) as cluster:
        root = lock_up(cluster.members[0])
        root.must("KV/Put", "secret", "hidden")
        root.add_user("user", (READWRITE, "own/", "own0"), (READ, "news"), (WRITE, "inbox"))
        for test in (transactions, calls_without_credentials, open_ended_watch, keys_of_leases, short_passwords,
                     range_end_of_length_zero, passwords_are_not_kept, largest_nested_write):
            test(root, root.log_in("user"))
    jwt_without_claims(etcd)


if __name__ == "__main__":
    leave(main(sys.argv[1]))

#!/usr/bin/env python3
"""Every method, called by every kind of caller, over gRPC and the gateway, at the leader and at a
follower, with both kinds of tokens. The expected answers are in tests/facts/auth_matrix.tsv. If
etcd 3.7 can be built, it gets the same calls, and each status code and error text must be the same.

    matrix_test.py ETCD SCHEMA
"""
import base64
import hmac
import json
import sys
import tempfile

from harness import foreign
from harness.cluster import Cluster
from harness.schema import OWN_SERVICE, facts, name_of
from harness.verdict import leave, skip_part

from calls import METHODS, Gateway, Grpc, load_schema
from common import CHEAP_PASSWORDS, equal

SECRET = b"the secret of this test"
LEASE, LOCK_LEASE = 1, 2
DEADLINE_EXCEEDED = 4
REFUSALS = {"etcdserver: user name is empty": "no_user", "etcdserver: invalid auth token": "bad_token",
            "etcdserver: permission denied": "denied", "etcdserver: revision of auth store is old": "old"}
EXPECTED = {name_of(row): row for row in facts("auth_matrix.tsv")}
# Once these pass the check, their error depends on how long the members have been connected.
DEPEND_ON_TIME = {"MemberAdd", "MemberRemove", "MemberPromote"}


def requests(cluster):
    """Those that would change users, roles or members fail after the check, so the cases stay independent."""
    key = {"key": b"k"}
    leader = {"leader": {"name": b"kelection", "key": b"kelection/9", "rev": 1, "lease": LOCK_LEASE}}
    return {
        "Range": key, "RangeStream": key, "Put": {"key": b"k2"}, "DeleteRange": {"key": b"k2"},
        "Txn": {"failure": [{"request_put": key}]},
        "Compact": {"revision": 10**9},
        "Watch": {"create_request": key},
        "LeaseGrant": {"TTL": 3600}, "LeaseRevoke": {"ID": LEASE}, "LeaseKeepAlive": {"ID": LEASE},
        "LeaseTimeToLive": {"ID": LEASE, "keys": True},
        "MemberAdd": {"peerURLs": [cluster.members[0].peer_url], "isLearner": True},
        "MemberRemove": {"ID": 1}, "MemberPromote": {"ID": 1},
        "MemberUpdate": {"ID": 1, "peerURLs": [cluster.members[0].peer_url]},
        "MoveLeader": {"targetID": 1},
        "Downgrade": {"version": "1.0"},
        "Authenticate": {"name": "stranger", "password": "stranger"},
        "UserAdd": {"name": "stranger", "password": "x"}, "UserGet": {"name": "permitted"},
        "UserDelete": {"name": "nobody"}, "UserChangePassword": {"name": "nobody", "password": "x"},
        "UserGrantRole": {"user": "nobody", "role": "keys"}, "UserRevokeRole": {"name": "nobody", "role": "keys"},
        "RoleAdd": {"name": "keys"}, "RoleGet": {"role": "keys"}, "RoleDelete": {"role": "none"},
        "RoleGrantPermission": {"name": "none", "perm": key}, "RoleRevokePermission": {"role": "none", **key},
        "Lock": {"name": b"klock", "lease": LOCK_LEASE}, "Unlock": {"key": b"klock/2"},
        "Campaign": {"name": b"kelection", "lease": LOCK_LEASE}, "Proclaim": leader, "Resign": leader,
        "Leader": {"name": b"kelection"}, "Observe": {"name": b"kelection"},
    }


def expired_jwt(revision):
    encode = lambda data: base64.urlsafe_b64encode(data).rstrip(b"=")
    parts = {"alg": "HS256", "typ": "JWT"}, {"username": "root", "revision": revision, "exp": 1}
    text = b".".join(encode(json.dumps(part).encode()) for part in parts)
    return (text + b"." + encode(hmac.digest(SECRET, text, "sha256"))).decode()


class Matrix:
    def __init__(self, cluster, kind):
        self.kind = kind
        self.theirs = cluster.members[0].theirs
        self.methods = [name for name, row in EXPECTED.items()
                        if row["service"] != OWN_SERVICE or not cluster.members[0].theirs]
        self.requests = requests(cluster)
        self.outcomes = {}
        self.failures = []
        self.tokens = {"anonymous": None, "invalid": "x"}
        self.members = [Grpc(member) for member in cluster.members]
        self.admin = self.members[0]
        self.doors = {}
        for member, door in zip(cluster.members, self.members):
            status = door.must("Status")
            place = "leader" if status["leader"] == status["header"]["member_id"] else "follower"
            self.doors.update({(place, "grpc"): door, (place, "gateway"): Gateway(member)})
        self.admin.must("RoleAdd", name="keys")
        self.admin.must("RoleGrantPermission", name="keys",
                        perm={"permType": "READWRITE", "key": b"k", "range_end": b"l"})
        self.admin.add_user("stranger")
        self.admin.add_user("permitted", "keys")
        self.admin.must("LeaseGrant", ID=LOCK_LEASE, TTL=3600)
        self.attach_key()

    def settle(self):
        """A linearizable read returns only when its member has applied all that went before."""
        for member in self.members:
            member.call("Range", {"key": b"k"})

    def attach_key(self):
        self.admin.must("LeaseGrant", self.tokens.get("root"), ID=LEASE, TTL=3600)
        self.admin.must("Put", self.tokens.get("root"), key=b"k", lease=LEASE)
        self.settle()

    def enable(self):
        self.settle()
        self.admin.must("AuthEnable")
        ended = self.admin.log_in("root")
        self.admin.must("UserChangePassword", ended, name="root", password="root")
        if self.kind == "jwt":
            ended = expired_jwt(int(self.admin.must("AuthStatus")["authRevision"]))
        self.tokens.update({name: self.admin.log_in(name) for name in ("stranger", "permitted", "root")},
                           expired=ended)
        self.settle()

    def call(self, method, caller, where):
        """On a busy machine, etcd's gateway can leave a call unanswered, and its leader drops a change of members that
        comes before it has applied the last one. Only etcd gets a second try."""
        arguments = method, self.requests.get(method, {}), self.tokens[caller]
        try:
            answer = self.doors[where].call(*arguments)
            if not (self.theirs and method.startswith("Member") and answer.code == DEADLINE_EXCEEDED):
                return answer
        except TimeoutError:
            print("no answer:", method, caller, *where)
            if not self.theirs:
                raise
        return self.doors[where].call(*arguments)

    def try_case(self, enabled, method, caller, where):
        answer = self.call(method, caller, where)
        text = answer.text or (answer.message or {}).get("cancel_reason", "")
        got = "silent" if answer == (0, "", None) else REFUSALS.get(text.split("desc = ")[-1], "ok")
        expected = EXPECTED[method][caller.replace("expired", "invalid")] if enabled else "ok"
        case = (self.kind, "on" if enabled else "off", method, caller, *where)
        if got != expected:
            self.failures.append("%s: expected %s, got %s" % (case, expected, answer[:2]))
        self.outcomes[case] = got if got == "ok" and method in DEPEND_ON_TIME else (answer.code, text)
        if answer.code == 0 and method == "LeaseRevoke":
            self.attach_key()
        if answer.code == 0 and method == "AuthDisable" and enabled:
            self.enable()

    def try_all(self, enabled):
        for method in self.methods:
            for where, door in sorted(self.doors.items()):
                for caller in list(self.tokens) if door.serves(method) else []:
                    self.try_case(enabled, method, caller, where)


def run(program):
    outcomes = {}
    with tempfile.NamedTemporaryFile(buffering=0) as secret:
        secret.write(SECRET)
        for option in "simple", "jwt,sign-method=HS256,ttl=1h,priv-key=" + secret.name:
            flags = [CHEAP_PASSWORDS, "--auth-token=" + option, "--election-timeout=5000"]
            with Cluster(program, members=2, flags=flags) as cluster:
                matrix = Matrix(cluster, option.split(",")[0])
                matrix.try_all(enabled=False)
                matrix.admin.add_user("root", "root")
                matrix.enable()
                matrix.try_all(enabled=True)
                for member in cluster.members:
                    member.kill()
            assert not matrix.failures, "\n".join([program] + matrix.failures)
            outcomes.update(matrix.outcomes)
    return outcomes


def main():
    program, schema = sys.argv[1:]
    load_schema(schema, own=True)
    equal(sorted(EXPECTED), sorted(METHODS), "each method needs a row in auth_matrix.tsv")
    ours = run(program)
    try:
        theirs = run(foreign.build("etcd-3.7"))
    except foreign.Unavailable as reason:
        skip_part("the comparison with etcd 3.7: %s" % reason)
        return
    differences = ["%s: ours %s, etcd's %s" % (case, ours[case], theirs[case])
                   for case in theirs if ours[case] != theirs[case]]
    assert not differences, "\n".join(differences)
    print(len(ours), "cases;", len(theirs), "of them the same as in etcd 3.7, which lacks the others")


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""Random users, roles and requests go to our member and to etcd 3.7. All answers must be equal."""
import argparse
import base64
import collections
import json
import random
import tempfile

from harness import foreign
from harness.cluster import Cluster
from harness.verdict import leave

from calls import Grpc, load_schema
from common import CHEAP_PASSWORDS

USERS = ["root", "ann", "bob", "zoë"]
ROLES = ["r1", "r2", "r3", "zone"]
KEYS = [b"\0", b"a", b"a\0", b"ab", b"b", b"c", b"d", b"\xff"]
ADMINISTRATIVE = ("User", "Role", "AuthEnable", "AuthDisable")
# With more than 12 permissions in a role, etcd's order among those with equal keys is arbitrary.
GRANTS_MAX = 12


def names_a_key(txn):
    return bool(txn["compare"]) or any("request_txn" not in op or names_a_key(op["request_txn"])
                                       for op in txn["success"] + txn["failure"])


class Requests:
    def __init__(self, rng, uses_jwt):
        self.rng, self.uses_jwt = rng, uses_jwt
        self.pick = rng.choice
        self.grants = collections.defaultdict(list)

    def chance(self, share):
        return self.rng.random() < share

    def user(self):
        return self.pick(USERS * 8 + ["", "nobody"])

    def role(self):
        return self.pick(ROLES * 8 + ["", "root"])

    def lease(self):
        return self.rng.randint(1, 3)

    def span(self):
        key = self.pick(KEYS)
        return {"key": key, "range_end": self.pick([b"", b"", b"\0"] + [end for end in KEYS if end > key])}

    def put(self):
        return {"key": self.pick(KEYS), "value": self.rng.randbytes(2), "prev_kv": self.chance(0.3),
                "lease": self.lease() if self.chance(0.3) else 0}

    def delete(self):
        return dict(self.span(), prev_kv=self.chance(0.4))

    def operations(self, depth):
        kinds = [("request_range", self.span), ("request_put", self.put), ("request_delete_range", self.delete)]
        if depth < 2:
            kinds.append(("request_txn", lambda: self.txn(depth + 1)))
        return [{name: make()} for name, make in self.rng.choices(kinds, k=self.pick([0, 1, 1, 2]))]

    def txn(self, depth=0):
        txn = {"compare": [dict(self.span(), version=0) for _ in range(self.pick([0, 1]))],
               "success": self.operations(depth), "failure": self.operations(depth)}
        # With an old JWT, the servers differ on one that names no key (docs/reference/differences.md).
        return txn if depth or not self.uses_jwt or names_a_key(txn) else self.txn()

    def grant(self):
        role = self.role()
        if len(self.grants[role]) == GRANTS_MAX or self.chance(0.02):
            return {"name": role}
        span = self.span() if self.chance(0.9) else {"key": self.pick(KEYS + [b""]), "range_end": self.pick(KEYS)}
        return {"name": role, "perm": dict(span, permType=self.pick([0, 1, 2, 2, 2, 7]))}

    def revoke(self):
        role = self.role()
        return dict(self.pick(self.grants[role] + [self.span()]), role=role)

    def password(self):
        name = self.user()
        return {"name": name, "password": name if name == "root" else self.pick([name] * 12 + ["", "x" * 73])}

    def new_user(self):
        user = self.password()
        return dict(user, options={"no_password": user["name"] != "root" and self.chance(0.05)})

    def note_success(self, method, message):
        if method == "RoleGrantPermission":
            self.grants[message["name"]].append({name: message["perm"][name] for name in ("key", "range_end")})
        elif method == "RoleRevokePermission":
            role = message["role"]
            self.grants[role] = [span for span in self.grants[role] if dict(span, role=role) != message]
        elif method == "RoleDelete":
            self.grants[message["role"]] = []

    def about_keys(self):
        return [
            (6, "Range", lambda: dict(self.span(), serializable=self.chance(0.5))),
            (6, "Put", self.put),
            (3, "DeleteRange", self.delete),
            (9, "Txn", self.txn),
            (1, "Watch", lambda: {"create_request": self.span()}),
            (2, "LeaseGrant", lambda: {"ID": self.lease(), "TTL": 10**6}),
            (1, "LeaseRevoke", lambda: {"ID": self.lease()}),
            (1, "LeaseKeepAlive", lambda: {"ID": self.lease()}),
            (1, "LeaseTimeToLive", lambda: {"ID": self.lease(), "keys": self.chance(0.7)}),
            (1, "LeaseLeases", dict),
            (1, "UserGet", lambda: {"name": self.user()}),
            (1, "RoleGet", lambda: {"role": self.role()}),
            (1, "AuthStatus", dict),
            (1, "Authenticate", self.password),
        ]

    def about_users(self):
        return [
            (6, "UserAdd", self.new_user),
            (1, "UserDelete", lambda: {"name": self.user()}),
            (2, "UserChangePassword", self.password),
            (12, "UserGrantRole", lambda: {"user": self.user(), "role": self.role()}),
            (3, "UserGrantRole", lambda: {"user": "root", "role": "root"}),
            (3, "UserRevokeRole", lambda: {"name": self.user(), "role": self.role()}),
            (5, "RoleAdd", lambda: {"name": self.role()}),
            (1, "RoleDelete", lambda: {"role": self.role()}),
            (16, "RoleGrantPermission", self.grant),
            (4, "RoleRevokePermission", self.revoke),
            (1, "UserList", dict),
            (1, "RoleList", dict),
            (6, "AuthEnable", dict),
            (0.3, "AuthDisable", dict),
        ]

    def opening(self):
        """Users and roles to begin with, so that even a short run meets permissions of all kinds."""
        steps = [("UserAdd", {"name": name, "password": name}) for name in USERS]
        steps += [("RoleAdd", {"name": name}) for name in ROLES]
        steps += [("RoleGrantPermission", self.grant()) for _ in range(GRANTS_MAX)]
        steps += [("UserGrantRole", {"user": name, "role": self.pick(ROLES)}) for name in USERS * 2]
        steps += [("UserGrantRole", {"user": "root", "role": "root"})]
        return [("root", *step) for step in steps]

    def next(self):
        """(caller, method, message)"""
        administers = self.chance(0.2)
        table = self.about_users() if administers else self.about_keys()
        _, method, make = self.rng.choices(table, [row[0] for row in table])[0]
        return "root" if administers and self.chance(0.85) else self.user(), method, make()


def comparable(value):
    """Without what differs between any two clusters, and with sets in one order."""
    if isinstance(value, list):
        return [comparable(item) for item in value]
    if not isinstance(value, dict):
        return value
    return {name: sorted(item, key=str) if name in ("keys", "leases") else comparable(item)
            for name, item in value.items() if name not in ("cluster_id", "member_id", "raft_term", "token", "TTL")}


class Side:
    def __init__(self, cluster):
        self.door = Grpc(cluster.members[0])
        self.tokens = {"nobody": "x"}

    def ask(self, caller, method, message):
        answer = self.door.call(method, message, self.tokens.get(caller))
        if method == "Authenticate" and answer.code == 0:
            self.tokens[message["name"]] = answer.message["token"]
        return answer._replace(message=comparable(answer.message))

    def has_old_jwt(self, caller):
        claims = json.loads(base64.urlsafe_b64decode(self.tokens[caller].split(".")[1] + "=="))
        return claims["revision"] < int(self.door.must("AuthStatus")["authRevision"])


def compare(ours, theirs, requests, count):
    seen = collections.Counter()
    planned = requests.opening()[::-1]
    for number in range(count):
        repeated = bool(planned)
        caller, method, message = request = planned.pop() if planned else requests.next()
        got = ours.ask(*request)
        # Only etcd lets an old JWT administer (docs/reference/differences.md).
        differs = got.text.endswith("is old") and method.startswith(ADMINISTRATIVE) and theirs.has_old_jwt(caller)
        expected = got if differs else theirs.ask(*request)
        assert got == expected, "request %d: %s\n  ours: %s\netcd's: %s" % (number, request, got, expected)
        seen[got.text or "ok"] += 1
        if got.code == 0:
            requests.note_success(method, message)
        elif got.text.endswith(("auth token", "is old", "name is empty")) and caller in USERS and not repeated:
            planned = [request, (caller, "Authenticate", {"name": caller, "password": caller})]
    print(dict(seen.most_common()))
    assert seen["etcdserver: permission denied"] > count // 50, "the requests hardly met a permission check"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("etcd")
    parser.add_argument("schema")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=int, default=3000, help="half with simple tokens, half with JWT")
    options = parser.parse_args()
    load_schema(options.schema)
    etcd = foreign.etcd("3.7")
    rng = random.Random(options.seed)
    with tempfile.NamedTemporaryFile(buffering=0) as secret:
        secret.write(b"the secret of this test")
        for tokens in "--auth-token-ttl=86400", "--auth-token=jwt,sign-method=HS256,ttl=24h,priv-key=" + secret.name:
            flags = [CHEAP_PASSWORDS, tokens, "--log-level=error", "--unsafe-no-fsync"]
            with Cluster(options.etcd, flags=flags) as ours, Cluster(etcd, flags=flags) as theirs:
                compare(Side(ours), Side(theirs), Requests(rng, "=jwt" in tokens), options.requests // 2)


if __name__ == "__main__":
    leave(main())

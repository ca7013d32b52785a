"""A cluster of etcd with a past: the steps that make one, and what each caller can see and do afterwards.

There is no model. A step may fail, as an operator's command may; what etcd serves after the last step is the truth."""
import base64
import contextlib
import json
import os
import re
import shutil
import tempfile
import urllib.request
from pathlib import Path

from harness import foreign
from harness.client import b64
from harness.cluster import debian_etcdctl
from harness.findings import Report
from harness.programs import run

from moving import PATIENCE_S, MovingCluster, Refused, eventually

USERS, ROLES, PASSWORDS = ["ann", "bob"], ["readers", "writers"], ["one", "two"]
KEYS = ["a/1", "a/2", "b/1", "c"]
V2_KEYS = ["/open/k", "/app/k"]
ROOT = "root:secret"
EVERY_KEY = {"key": b64("\0"), "range_end": b64("\0")}


def basic(login):
    return {"Authorization": "Basic " + b64(login)} if login else {}


class Past(MovingCluster):
    def __init__(self, args, version, size, rng=None, snapshot_count=100000, tls=None):
        super().__init__(args, version, size, ["--snapshot-count=%d" % snapshot_count, "--heartbeat-interval=40",
                                               "--election-timeout=300", *["--bcrypt-cost=4"] * (version != "3.3")], tls)
        self.rng, self.password = rng, "secret"

    def start(self, program=None):
        super().start(program)
        self.await_version(self.minor)
        return self

    def await_joined(self, member):
        """Old etcd that learns of authentication from a snapshot accepts no token until it restarts."""
        if not member.call("kv/range", "invalid auth token" if member.theirs else None, key=b64("k")):
            member.stop()
            member.start().revision()

    def attempt(self, path, **request):
        with contextlib.suppress(Refused):
            self.members[0].once(path, **request)

    def grant(self, role, key, kind="READWRITE"):
        self.attempt("auth/role/grant", name=role, perm={"permType": kind, "key": b64(key), "range_end": b64(key + "~")})

    def revoke(self, role, key):
        text = str if self.minor == "3.3" else b64
        self.attempt("auth/role/revoke", role=role, key=text(key), range_end=text(key + "~"))

    def alarm(self, action):
        self.members[0].call("maintenance/alarm", action=action, alarm="NOSPACE", memberID=1)

    def disable_authentication(self):
        self.members[0].call("auth/disable")
        for member in self.members:
            member.token = None

    def raise_users_revision(self, member):
        """As a restart of etcd 3.3.11 does after a grant."""
        member.revision()
        revision, db = self.users_revision(member), Path(member.dir, "member/snap/db")
        member.stop()
        old, new = (b"authRevision" + n.to_bytes(8, "big") for n in (revision, revision + 1))
        db.write_bytes(db.read_bytes().replace(old, new))
        member.start().revision()

    def replace(self, member, program):
        """Returns the new member. Only a lone member stays until its successor has joined."""
        if len(self.members) > 1:
            self.remove(member)
        new = self.add(program)
        if member in self.members:
            self.remove(member)
        return new

    def etcdctl(self):
        return self.theirs + "ctl" if self.minor == "3.3" else debian_etcdctl()

    # Steps

    def write_keys(self):
        for n in range(self.rng.randint(1, 20)):
            self.attempt("kv/put", key=b64(self.rng.choice(KEYS)), value=b64(str(n)))
        self.attempt("kv/deleterange", key=b64(self.rng.choice(KEYS)))

    def use_lease(self):
        lease = self.rng.randint(1, 3)
        calls = [("lease/grant", {"ID": lease, "TTL": 5000}), ("kv/lease/revoke", {"ID": self.rng.randint(1, 3)}),
                 ("kv/put", {"key": b64(self.rng.choice(KEYS)), "lease": lease})]
        for path, request in self.rng.choices(calls, [3, 1, 2], k=4):
            self.attempt(path, **request)

    def compact(self):
        self.attempt("kv/compaction", revision=max(1, self.settle() - self.rng.randrange(3)), physical=True)

    def run_out_of_space(self):
        self.alarm("ACTIVATE")
        self.attempt("kv/deleterange", key=b64(self.rng.choice(KEYS)))
        self.attempt("kv/put", key=b64("refused"))
        if self.rng.random() < 0.8:
            self.alarm("DEACTIVATE")

    def add_user(self):
        user, role = self.rng.choice(USERS), self.rng.choice(ROLES)
        self.attempt("auth/user/add", name=user, password=PASSWORDS[0])
        self.attempt("auth/role/add", name=role)
        self.attempt("auth/user/grant", user=user, role=role)
        self.grant(role, self.rng.choice("ab"))

    def change_user(self):
        user, role, key = self.rng.choice(USERS), self.rng.choice(ROLES), self.rng.choice("ab")
        changes = [lambda: self.grant(role, key, self.rng.choice(["READ", "WRITE", "READWRITE"])),
                   lambda: self.revoke(role, key),
                   lambda: self.attempt("auth/user/changepw", name=user, password=self.rng.choice(PASSWORDS)),
                   lambda: self.attempt("auth/user/grant", user=user, role=role),
                   lambda: self.attempt("auth/user/revoke", name=user, role=role),
                   lambda: self.attempt("auth/user/delete", name=user),
                   lambda: self.attempt("auth/role/add", name=role),
                   lambda: self.attempt("auth/role/delete", role=role)]
        for change in self.rng.choices(changes, k=4):
            change()

    def switch_authentication(self):
        self.enable_authentication()
        self.allows(self.members[0], None, "kv/put", key=b64("refused"))
        if self.rng.random() < 0.25:
            self.disable_authentication()

    def write_v2_keys(self):
        for key in V2_KEYS:
            eventually(lambda key=key: self.members[0].v2("PUT", key, value=self.rng.randrange(100)))

    def add_v2_users(self):
        def role(name, path):
            return "roles/" + name, {"role": name, "permissions": {"kv": {"read": [path], "write": [path]}}}
        if self.has_v2_users():
            return
        self.write_v2_keys()
        for path, body in [role("guest", "/open/*"), role("app", "/app/*"),
                           ("users/root", {"user": "root", "password": self.password}),
                           ("users/app", {"user": "app", "password": "app", "roles": ["app"]}), ("enable", {})]:
            with contextlib.suppress(Refused):
                self.members[0].http("PUT", "/v2/auth/" + path, json.dumps(body))

    def change_members(self):
        if len(self.members) < 3 or self.rng.random() < 0.5:
            self.add(self.theirs, as_learner=self.minor >= "3.5" and self.rng.random() < 0.5)
        if len(self.members) > 2:
            self.remove(self.rng.choice(self.members))

    def crash(self):
        victims = self.rng.choice([self.members, self.members[-1:]])
        for member in victims:
            member.kill()
        for member in victims:
            member.start()

    def restore_snapshot(self):
        saved = Path(self.dir, "saved.db")
        saved.write_bytes(self.snapshot(self.members[0]))
        tools = [[self.etcdctl() if self.minor < "3.6" else foreign.program("etcdutl-3.7")]]
        tools += [[self.ours + "utl", "--for-etcd", "--bump-revision=0"]]
        tool, *more = self.rng.choice(tools)
        self.halt(kill=True)
        self.token += "+"
        for member in self.members:
            shutil.rmtree(member.dir)
            run(tool, "snapshot", "restore", saved, *more, "--data-dir", member.dir, "--name", member.name,
                "--initial-cluster", self.initial_cluster(), "--initial-cluster-token", self.token,
                "--initial-advertise-peer-urls", member.peer_url, environment={"ETCDCTL_API": "3"})
        self.start()

    def keep_one(self):
        member = self.members[0]
        for other in self.members[1:]:
            other.kill()
        member.stop()
        self.members = [member]
        return member

    def start_forced(self, member):
        member.flags = ["--force-new-cluster"]
        member.start().flags = []

    def force(self):
        self.start_forced(self.keep_one())

    def restore_v2_backup(self, with_v3=None):
        member, folder = self.keep_one(), os.path.join(tempfile.mkdtemp(dir=self.dir), "backup")
        with_v3 = self.rng.random() < 0.7 if with_v3 is None else with_v3
        done = run(self.etcdctl(), "backup", "--data-dir", member.dir, "--backup-dir", folder, *["--with-v3"] * with_v3,
                   environment={"ETCDCTL_API": "2"})
        member.dir = folder
        self.start_forced(member)
        # The tool drops entries but keeps the db's index, and etcd ignores v3 entries until the log is as long again.
        for _ in range(done.stderr.count("ignoring") * with_v3):
            eventually(lambda: member.http("GET", "/v2/keys/open/k?quorum=true"))
        own_id = member.call("maintenance/status")["header"]["member_id"]
        member.call("cluster/member/update", ID=own_id, peerURLs=[member.peer_url])

    def draw_steps(self):
        weights = {self.write_keys: 3, self.use_lease: 2, self.compact: 2, self.run_out_of_space: 1.5, self.add_user: 4,
                   self.change_user: 3, self.switch_authentication: 4, self.write_v2_keys: self.has_v2,
                   self.add_v2_users: 2 * self.has_v2, self.change_members: 1.5, self.crash: 1.5, self.restore_snapshot: 1.5,
                   self.force: 1, self.restore_v2_backup: 1.5 * (self.minor < "3.5")}
        return self.rng.choices(list(weights), list(weights.values()), k=self.rng.randint(1, 16))

    # Questions. None changes a key, which would make etcd store its index.

    def snapshot(self, member):
        member.revision()
        request = urllib.request.Request("http://%s%smaintenance/snapshot" % (member.client, self.gateway), b"{}",
                                         {"Authorization": member.token} if member.token else {})
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return b"".join(map(base64.b64decode, re.findall(rb'"blob": ?"([^"]*)"', answer.read())))

    def users_revision(self, member):
        if not member.theirs or self.minor != "3.3":
            return int(member.metric("etcd_debugging_auth_revision"))
        # Free pages hold earlier values.
        return int.from_bytes(max(re.findall(rb"authRevision(\0{6}..)", self.snapshot(member), re.S)), "big")

    def has_v2_users(self):
        return self.has_v2 and eventually(lambda: self.members[0].http("GET", "/v2/auth/enable"))[1].get("enabled")

    def state(self, member):
        """What root sees at one member, apart from the keys of v2 and of the writers during a move."""
        def named(kind, field, part):
            return {name: member.call("auth/%s/get" % kind, **{field: name}).get(part)
                    for name in member.call("auth/%s/list" % kind).get(kind + "s", []) if name != "root"}
        return {"keys": member.call("kv/range", key=b64("a"), range_end=b64("w")).get("kvs"),
                "users": named("user", "name", "roles"), "roles": named("role", "role", "perm"),
                "users' revision": self.users_revision(member),
                "leases": sorted(lease["ID"] for lease in member.call("kv/lease/leases").get("leases", [])),
                "alarms": member.call("maintenance/alarm").get("alarms"),
                "members": sorted((m["ID"], m["peerURLs"], m.get("isLearner"))
                                  for m in member.call("cluster/member/list")["members"])}

    def allows(self, member, token, path, **request):
        """The answer, or None if the caller is turned away."""
        def ask():
            status, answer = member.http("POST", self.gateway + path, json.dumps(request), token and {"Authorization": token})
            assert status == 200 or re.search("denied|user name|authentication|space exceeded", str(answer)), answer
            return answer if status == 200 else None
        return eventually(ask)

    def v3_rights(self, member):
        tokens, rights = {"stranger": None}, {}
        for user in USERS:
            for password in PASSWORDS:
                if login := self.allows(member, None, "auth/authenticate", name=user, password=password):
                    tokens[user, password] = login["token"]
                    break
        for caller, token in tokens.items():
            for key in KEYS:
                idle_write = [{"request_put": {"key": b64(key)}}]
                rights[caller, key] = (bool(self.allows(member, token, "kv/range", key=b64(key))),
                                       bool(self.allows(member, token, "kv/txn", failure=idle_write)))
        if self.has_v2_users():
            seen = (self.allows(member, None, "kv/range", **EVERY_KEY) or {}).get("kvs", [])
            rights["v2 through v3"] = [kv for kv in seen if base64.b64decode(kv["key"]) < b"a"]
        return rights

    def v2_rights(self, member):
        def ask(method, path, login):
            status, answer = member.http(method, "/v2/keys" + path, headers=basic(login))
            assert status < 500, answer
            return status, answer.get("node")
        return {(login, key, method): eventually(lambda how=(method, key + query, login): ask(*how))
                for login in (None, "app:app") for key in V2_KEYS
                for method, query in (("GET", "?quorum=true"), ("PUT", "?prevValue=never&value=x"))}

    def preflight(self, member, *flags, login=ROOT, **variables):
        done = run(self.ours, "doctor", "--preflight", "-w", "json", *member.args()[1:], *flags, status=None,
                   environment={"ETCDCTL_USER": login, **variables})
        return Report(done.returncode, done.stdout, done.stderr)

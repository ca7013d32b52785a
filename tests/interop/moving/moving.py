"""What the tests of moving share: a cluster whose members change their program, asked through the
JSON gateway, which every version has."""
import argparse
import contextlib
import http.client
import json
import os
import urllib.parse

from harness import foreign, kept, v2
from harness.client import b64
from harness.cluster import Cluster, Member, free_ports, is_go_program
from harness.programs import run
from harness.waiting import wait_for

VERSIONS = ["3.4", "3.5.1", "3.5.19", "3.5", "3.6", "3.7", "3.3"]
INDICES = ("createdIndex", "modifiedIndex")
PATIENCE_S = 120


def parser():
    made = argparse.ArgumentParser()
    made.add_argument("programs", help="the folder with our etcd, etcdctl and etcdutl")
    return made


def run_named(*cases):
    """Runs the cases that the command line names after a version of etcd, or all."""
    options, by_name = parser(), {case.__name__: case for case in cases}
    options.add_argument("version")
    options.add_argument("cases", nargs="*", default=by_name)
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--requests", type=int, default=200)
    args = options.parse_args()
    for name in args.cases:
        by_name[name](args)
        print("ok", name, flush=True)


class Refused(Exception):
    """No answer, or an error."""


def eventually(action):
    """The result of the action, once it is neither refused nor fails an assertion."""
    outcome = []

    def attempt():
        try:
            outcome[:] = [action()]
            return True
        except (Refused, v2.Unreached, AssertionError) as e:
            outcome[:] = [e]
            return False
    wait_for(attempt, lambda: repr(outcome[0]), PATIENCE_S)
    return outcome[0]


def random_v2_request(rng, indices):
    """A method, a path and a form. `indices` holds what the caller knows of each path."""
    path = "".join("/" + rng.choice(["a", "a-b", "c", "a", "c", "_h"]) for _ in range(rng.randint(1, 3)))
    choices = {"value": (0.7, rng.choice(["x", "y", "\0<é>"])), "dir": (0.2, "true"), "recursive": (0.2, "true"),
               "ttl": (0.3, 5000), "refresh": (0.15, "true"), "prevValue": (0.15, "x"),
               "prevExist": (0.25, rng.choice(["true", "false"])), "prevIndex": (0.15, indices.get(path, 1))}
    form = {name: value for name, (chance, value) in choices.items() if rng.random() < chance}
    return rng.choice(["PUT", "PUT", "PUT", "POST", "DELETE"]), path, form


class MovingMember(Member):
    def __init__(self, cluster, name, state):
        super().__init__(cluster, name, cluster.theirs, *free_ports(2))
        self.state, self.token = state, None

    def args(self):
        line = super().args()
        line[line.index("--initial-cluster-state") + 1] = self.state
        if not is_go_program(self.binary):
            return line + self.cluster.v2_flags + self.cluster.our_flags
        return line + self.cluster.v2_flags * self.cluster.has_v2

    def http(self, method, path, body=None, headers=None):
        connection = http.client.HTTPConnection(self.client, timeout=10)
        try:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read() or "{}")
        except (OSError, ValueError, http.client.HTTPException) as e:
            raise Refused(self.name, path, e) from e
        finally:
            connection.close()

    def once(self, path, **request):
        if self.cluster.password and not self.token:
            login = json.dumps({"name": "root", "password": self.cluster.password})
            self.token = self.http("POST", self.cluster.gateway + "auth/authenticate", login)[1].get("token")
        token, self.token = self.token, None
        status, answer = self.http("POST", self.cluster.gateway + path, json.dumps(request),
                                   token and {"Authorization": token})
        if status != 200:
            raise Refused(self.name, path, answer)
        self.token = token
        return answer

    def call(self, path, done_if=None, **request):
        """Tries until it works. done_if: the error which says that an earlier try has worked."""
        def attempt():
            if not self.alive():
                raise RuntimeError("%s has ended:\n%s" % (self.name, self.log_tail()))
            try:
                return self.once(path, **request)
            except Refused as e:
                if done_if is None or done_if not in str(e):
                    raise
        return eventually(attempt)

    def start(self):
        self.token = None
        return super().start()

    def put(self, key, value="v", **more):
        return self.call("kv/put", key=b64(key), value=b64(value), **more)

    def revision(self):
        """By a linearizable read."""
        return int(self.call("kv/range", key=b64("k"))["header"]["revision"])

    def v2(self, method, path, **form):
        login = self.cluster.password and {"Authorization": "Basic " + b64("root:" + self.cluster.password)}
        status, answer = self.http(method, "/v2/keys%s?%s" % (path, urllib.parse.urlencode(form)), headers=login)
        if status >= 500:
            raise Refused(self.name, path, answer)
        return answer

    def v2_nodes(self, *fields):
        """{path: (value, expiration, *fields)}"""
        def walk(node):
            for child in node.get("nodes", []):
                yield child["key"], tuple(map(child.get, ("value", "expiration", *fields)))
                yield from walk(child)
        return dict(walk(eventually(lambda: self.v2("GET", "/", recursive="true", quorum="true"))["node"]))


class MovingCluster(Cluster):
    def __init__(self, args, version, size, flags=(), tls=None):
        super().__init__([], flags=["--strict-reconfig-check=false", "--heartbeat-interval=50",
                                    "--election-timeout=500", *flags], tls=tls)
        self.programs, self.ours = args.programs, os.path.abspath(os.path.join(args.programs, "etcd"))
        self.theirs, self.minor = foreign.etcd(version), version[:3]
        self.has_v2 = self.minor < "3.6"
        self.gateway, self.v2_flags = ("/v3beta/", []) if version == "3.3" else ("/v3/", ["--enable-v2"])
        self.our_flags, self.password, self.made = [], None, size
        self.members = [MovingMember(self, "m%d" % n, "new") for n in range(size)]

    def start(self, program=None):
        for member in self.members:
            member.binary = program or member.binary
            member.start()
        self.settle()
        return self

    @contextlib.contextmanager
    def resumed(self, name):
        """In place of `with`: runs our program on the members of tests/data/moved-1/NAME."""
        self.members = [MovingMember(self, each, "existing") for each in kept.unpack("moved-1/" + name, self.dir)]
        self.made = int(self.members[-1].name[1:]) + 1
        with contextlib.ExitStack() as stack:
            yield MovingCluster.start(stack.push(kept.use_sockets(self)), self.ours)

    def __exit__(self, kind, *unused):
        if kind:
            print(self.log_tails())
        self.halt(kill=True)
        self.stop()

    def settle(self):
        """All members have applied what was acknowledged."""
        return max(member.revision() for member in self.members)

    def leader(self):
        def find():
            for member in filter(Member.alive, self.members):
                status = member.once("maintenance/status")
                if status.get("leader") == status["header"]["member_id"]:
                    return member
            raise Refused("no leader")
        return eventually(find)

    def lead(self, member):
        def hand_over():
            self.leader().once("maintenance/transfer-leadership", targetID=self.id_of(member))
            assert self.leader() is member
        eventually(hand_over)

    def enable_authentication(self):
        member = self.members[0]
        member.call("auth/user/add", "already exists", name="root", password="secret")
        member.call("auth/role/add", "already exists", name="root")
        member.call("auth/user/grant", user="root", role="root")
        member.call("auth/enable", "user name is empty")
        self.password = "secret"

    def halt(self, kill):
        # The leader last: it would wait for a stopping member to take over.
        leader = None if kill else self.leader()
        for member in sorted(filter(Member.alive, self.members), key=lambda m: m is leader):
            member.kill() if kill else member.stop(PATIENCE_S)

    def tool(self, name, *words):
        """Its result, with both streams in stdout."""
        done = run(os.path.join(self.programs, name), *words, status=None)
        done.stdout += done.stderr
        return done

    def export(self, member, *more):
        done = self.tool("etcdutl", "export", "--data-dir", member.dir, "--target-version", self.minor, *more)
        assert done.returncode == 0, done.stdout

    def swap(self, member, program):
        """One member changes its program and keeps its directory."""
        member.stop(PATIENCE_S)
        if program == self.theirs:
            self.export(member)
        member.binary = program
        member.start().revision()

    def await_version(self, minor):
        def check():
            told = [m.http("GET", "/version")[1]["etcdcluster"] for m in self.members if m.alive()]
            assert set(told) == {minor + ".0"}, told
        eventually(check)

    def id_of(self, member):
        def find():
            for other in filter(Member.alive, self.members):
                ids = [m["ID"] for m in other.once("cluster/member/list")["members"]
                       if member.peer_url in m["peerURLs"]]
                assert ids, other.name
            return ids[0]
        return eventually(find)

    def add(self, program, as_learner=False):
        new = MovingMember(self, "m%d" % self.made, "existing")
        new.binary = program
        self.made += 1
        self.members[0].call("cluster/member/add", "already exists", peerURLs=[new.peer_url], isLearner=as_learner)
        new_id = self.id_of(new)
        leader = self.leader() if as_learner else None
        self.members.append(new)
        new.start()
        if as_learner:
            leader.call("cluster/member/promote", "only promote a learner member'", ID=new_id)
        self.await_joined(new)
        return new

    def await_joined(self, member):
        member.revision()

    def remove(self, member):
        member_id = self.id_of(member)
        heir = next(m for m in self.members if m is not member)
        heir_id = self.id_of(heir)
        eventually(lambda: self.leader() is not member or
                   member.once("maintenance/transfer-leadership", targetID=heir_id))
        member.may_exit(0)
        heir.call("cluster/member/remove", "not found", ID=member_id)
        member.kill()
        self.members.remove(member)

    def facts(self, revision):
        """What all members agree on."""
        def of(member):
            done = self.tool("etcdctl", "--endpoints", member.client, "endpoint", "hashkv", "-w", "json",
                             "--rev", str(revision), *(["--user", "root:" + self.password] if self.password else []))
            assert done.returncode == 0, done.stdout
            hashed = json.loads(done.stdout)[0]["HashKV"]
            return {"hash": (hashed["hash"], hashed.get("compact_revision")),
                    "members": sorted(member.once("cluster/member/list")["members"], key=lambda m: m["ID"]),
                    "leases": {lease["ID"] for lease in member.once("kv/lease/leases").get("leases", [])},
                    "alarms": member.once("maintenance/alarm").get("alarms")}

        def agreed():
            first, *others = map(of, self.members)
            assert all(other == first for other in others), (first, others)
            return first
        return eventually(agreed)

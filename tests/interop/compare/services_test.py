#!/usr/bin/env python3
"""Random requests of all services, valid and invalid, over gRPC and the JSON gateway, to a member of etcd 3.7
and to one of ours. Answers, status codes and error texts must be equal, except where
docs/reference/differences.md says otherwise.

    services_test.py ETCD SCHEMA [--seed N] [--calls N] [--seconds S]

A round is --calls requests on two new members. Rounds with the next seeds follow until --seconds are over;
--seconds 3600 makes it the comparison of an hour.
"""
import argparse
import collections
import http.client
import json
import re
import shutil
import time

from google.protobuf import json_format

from harness import foreign, raw, schema
from harness.client import as_etcd_3_7
from harness.cluster import Cluster, free_ports, http_get
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

from random_requests import WEIGHTS, Requests

FLAGS = ["--bcrypt-cost=4", "--unsafe-no-fsync", "--heartbeat-interval=20", "--election-timeout=200"]
# Each member has its own values for these; only their presence is compared.
OWN = {"cluster_id", "member_id", "raft_term", "dbSize", "dbSizeInUse", "raftIndex", "raftTerm", "raftAppliedIndex",
       "clientURLs", "token", "blob"}
OWN_IN = {"Status": {"leader", "version"}, "Hash": {"hash"}, "LeaseTimeToLive": {"TTL"}}
UNORDERED = {"leases", "keys", "alarms", "errors", "members"}
NEVER_ENDING = {"Watch", "Observe", "HealthWatch", "LeaseKeepAlive", "Snapshot"}  # or long: the first answer counts
# Whatever a spoiled request of these comes to mean, it is safe to send.
SPOILABLE = re.compile("Put|DeleteRange|LeaseRevoke|LeaseTimeToLive|Unlock|Leader|UserGet|RoleGet|MemberList")


class Unequal(Exception):
    pass


def plain_text(text):
    """Go's protobuf varies its blanks from build to build on purpose."""
    return re.sub("[ \u00a0]+", " ", text)


class Side:
    def __init__(self, member):
        self.member = member
        self.channel = raw.Side(member.client).channel
        self.tokens = {"nobody": "", "forger": "abc.1"}

    def grpc(self, method, request, user, is_last):
        metadata = [("token", self.tokens[user])] if self.tokens[user] else []
        call = self.channel.unary_stream(method.path)(request.SerializeToString(), timeout=PATIENCE_S,
                                                      metadata=metadata, wait_for_ready=True)
        answers = []
        try:
            for data in call:
                answers.append(json_format.MessageToDict(method.response.FromString(data),
                                                         preserving_proto_field_name=True))
                if is_last(answers[-1]):
                    break
        except raw.grpc.RpcError as e:
            return answers, (e.code().name, plain_text(e.details()))
        call.cancel()
        return answers, None

    def gateway(self, path, text, user, is_last):
        connection = http.client.HTTPConnection(self.member.client, timeout=PATIENCE_S)
        connection.request("POST", path, text, {"Authorization": self.tokens[user]} if self.tokens[user] else {})
        answers = []
        with connection.getresponse() as response:
            for line in response:
                answer = json.loads(line, object_hook=as_etcd_3_7)
                if response.status != 200:
                    return answers, (response.status, plain_text(json.dumps(answer, ensure_ascii=False)))
                answers.append(answer.get("result", answer))
                if is_last(answers[-1]):
                    break
        connection.close()
        return answers, None

    def comparable(self, name, value, key=None):
        if key in OWN or key in OWN_IN.get(name, ()) or (key == "ID" and name.startswith("Member")):
            return "own"
        if isinstance(value, dict):
            return {k: self.comparable(name, v, k) for k, v in value.items() if k != "remaining_bytes"}
        if isinstance(value, list):
            items = [self.comparable(name, item) for item in value]
            return sorted(items, key=str) if key in UNORDERED else items
        return plain_text(value).replace(self.member.peer_url, "own") if isinstance(value, str) else value


def joined(answers):
    """A streamed range as one answer: each server cuts it in its own places."""
    parts = [answer["range_response"] for answer in answers]
    return [dict(parts[-1], kvs=[kv for part in parts for kv in part.get("kvs", [])])] if parts else []


def without_leases(value):
    """etcd 3.7 gives none for keys without their values. The test lease-history compares ours with 3.4's."""
    if isinstance(value, dict):
        return {key: without_leases(inner) for key, inner in value.items() if key != "lease" or "value" in value}
    return [without_leases(item) for item in value] if isinstance(value, list | tuple) else value


def operations(txn):
    for op in list(txn.success) + list(txn.failure):
        yield op
        yield from operations(op.request_txn)


def drop_reversed_ends(message):
    """Whether etcd permits a range that ends before its key depends on the shape of its tree of permissions."""
    for field, value in message.ListFields():
        if field.name == "range_end" and b"\0" < value < message.key:
            message.ClearField("range_end")
        elif field.message_type:
            for inner in value if field.is_repeated else [value]:
                drop_reversed_ends(inner)


class Round:
    def __init__(self, seed, methods, members, peer_url, counts):
        self.methods, self.counts = methods, counts
        self.sides = [Side(member) for member in members]
        self.requests = Requests(seed, methods, peer_url)
        self.random = self.requests.random
        self.user = "nobody"
        self.leader = None  # of the last campaign
        self.never_compacted = {0}

    def compare(self, name, request, is_last=None, may_spoil=False):
        """Sends it to both; returns their answers, or None if both refuse."""
        method = self.methods[name]
        if self.user not in ("root", "nobody"):
            drop_reversed_ends(request)
        hides_leases = "keys_only: true" in str(request)
        is_last = is_last or (lambda answer: name in NEVER_ENDING)
        if method.gateway_paths and self.random.random() < 0.5:
            path, request = self.random.choice(method.gateway_paths), self.requests.as_json(request, may_spoil)
            results = [side.gateway(path, request, self.user, is_last) for side in self.sides]
        else:
            results = [side.grpc(method, request, self.user, is_last) for side in self.sides]
        theirs, ours = [(side.comparable(name, joined(answers) if name == "RangeStream" else answers), error)
                        for side, (answers, error) in zip(self.sides, results, strict=True)]
        if hides_leases:
            theirs, ours = without_leases(theirs), without_leases(ours)
        if theirs != ours:
            raise Unequal("%s as %s: %s\ntheirs: %s\nours:   %s" % (
                name, self.user, " ".join(str(request).split()), theirs, ours))
        self.counts[name, "refused" if theirs[1] else "answered"] += 1
        for answer in results[0][0]:
            self.requests.revision = max(self.requests.revision, int(answer.get("header", {}).get("revision", 0)))
        return None if theirs[1] else [answers[0] if answers else {} for answers, _ in results]

    def ask(self, name, /, **fields):
        return self.compare(name, self.methods[name].request(**fields))

    def enable_authentication(self):
        self.ask("UserAdd", name="root", password="pw")
        self.ask("UserGrantRole", user="root", role="root")
        self.change_access("AuthEnable", self.methods["AuthEnable"].request())

    def step(self):
        method = self.requests.method()
        request = self.requests.fill(method.request())
        users = sorted(self.sides[0].tokens)
        self.user = "root" if "root" in users and self.random.random() < 0.6 else self.random.choice(users)
        special = SPECIAL.get(method.name)
        if special:
            special(self, method.name, request)
        else:
            self.compare(method.name, request, may_spoil=bool(SPOILABLE.fullmatch(method.name)))

    # The methods below keep out requests whose outcome depends on time or chance, that would wait for ever,
    # or that end etcd, and the differences that are documented.

    def count_keys(self, key, end):
        found = self.ask("Range", key=key, range_end=end, count_only=True)
        return int(found[0].get("count", 0)) if found else None

    def range_stream(self, name, request):
        is_cut = request.limit or request.revision or (self.count_keys(b"\0", b"\0") or 99) > 10
        if request.sort_order == 0 and is_cut:
            request.sort_target = 0  # etcd sorts a chunk, then reads and counts on from its last key
        self.compare(name, request)

    def range(self, name, request):
        if (self.count_keys(b"\0", b"\0") or 99) > 12 or request.revision:
            request.sort_target = 0  # Go's sort is stable for up to 12 items only
        self.compare(name, request)

    def txn(self, name, request):
        kinds = {op.WhichOneof("request") for op in operations(request)}
        for op in operations(request):
            if op.request_range.sort_target in range(1, 5) and op.request_range.range_end in (b"\0", b"\xff"):
                op.request_range.sort_target = 0
        if self.compare(name, request) and {"request_put", "request_delete_range"} <= kinds:
            self.never_compacted.add(self.requests.revision)  # see is_fatal in kv_test.py

    def compact(self, name, request):
        request.revision = self.requests.revision + self.random.randint(-30, 1)
        request.physical = True  # etcd's hashes depend on how far a compaction has come
        if request.revision not in self.never_compacted:
            self.compare(name, request)

    def grant(self, name, request):
        request.ID, request.TTL = request.ID or 1, request.TTL or 100000
        self.compare(name, request)

    def watch(self, name, request):
        """Its creation; and for one key, its history up to the present."""
        create = self.requests.fill(request.create_request)
        create.SetInParent()
        self.compare(name, request)
        create.ClearField("range_end")
        create.ClearField("filters")
        create.start_revision = max(1, self.requests.revision - self.random.randrange(30))
        if self.ask("Put", key=create.key):
            self.compare(name, request, lambda answer: "events" in answer or "canceled" in answer)

    def contend(self, name, request):
        request.lease = request.lease or 1
        if self.ask("DeleteRange", key=request.name + b"/", range_end=request.name + b"0"):
            won = self.compare(name, request)
            self.leader = won[0]["leader"] if won and name == "Campaign" else self.leader

    def lead(self, name, request):
        if self.leader and self.random.random() < 0.7:
            json_format.ParseDict(self.leader, request.leader)
        if request.HasField("leader"):
            request.leader.lease = request.leader.lease or 1
        self.compare(name, request)

    def observe(self, name, request):
        if self.count_keys(request.name + b"/", request.name + b"0"):
            self.compare(name, request)

    def add_member(self, name, request):
        request.isLearner = True  # a voter that never starts would cost the quorum
        self.compare(name, request)

    def alarm(self, name, request):
        request.action %= 3
        if self.compare(name, request) and request.action == 1:
            for other in ("Status", "Put", "DeleteRange", "LeaseRevoke"):
                self.compare(other, self.requests.fill(self.methods[other].request()))
            request.action = 2
            self.compare(name, request)

    def downgrade(self, name, request):
        """Never ENABLE, which takes effect some time later. Ours refuses while a member is not started."""
        listed = self.ask("MemberList")
        if request.action != 1 and listed and len(listed[0]["members"]) == 1:
            self.compare(name, request)

    def log_in(self, name, request):
        answers = self.compare(name, request)
        for side, answer in zip(self.sides, answers or (), strict=False):
            side.tokens[request.name] = answer["token"]

    def change_access(self, name, request):
        """Logs in again, so that a round does not spend the rest of its calls locked out."""
        if self.compare(name, request):
            self.user = "nobody"
            for password in ("pw", "other"):
                self.log_in("Authenticate", self.methods["Authenticate"].request(name="root", password=password))


SPECIAL = {"Range": Round.range, "RangeStream": Round.range_stream, "Txn": Round.txn, "Compact": Round.compact,
           "LeaseGrant": Round.grant, "Watch": Round.watch, "Lock": Round.contend, "Campaign": Round.contend,
           "Proclaim": Round.lead, "Resign": Round.lead, "Observe": Round.observe, "MemberAdd": Round.add_member,
           "Alarm": Round.alarm, "Downgrade": Round.downgrade, "Authenticate": Round.log_in,
           "AuthEnable": Round.change_access, "UserChangePassword": Round.change_access}


def run_round(args, seed, methods, clusters, peer_url, counts):
    """True if the two agree."""
    members = [cluster.members[0] for cluster in clusters]
    for member in members:
        shutil.rmtree(member.dir, ignore_errors=True)
        member.start()
    for member in members:
        member.wait_healthy()
        wait_for(lambda m=member: '"storage":"3.7' in http_get("http://%s/version" % m.client)[1], "a storage version")
    game = Round(seed, methods, members, peer_url, counts)
    try:
        for n in range(args.calls):
            if n == args.calls // 2:
                game.enable_authentication()
            game.step()
    except (Unequal, OSError) as e:
        print("FAIL: seed %d: %s" % (seed, e), *[m.log_tail() for m in members if not m.alive()], flush=True)
        return False
    finally:
        for side in game.sides:
            side.channel.close()
            side.member.kill()
    return True


def main():
    parser = argparse.ArgumentParser()
    for name in ("ours", "schema"):
        parser.add_argument(name)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--calls", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=0)
    parser.add_argument("--only", default=".", help="a pattern for the names of methods")
    args = parser.parse_args()
    methods = schema.methods(args.schema)
    WEIGHTS.update({name: 0 for name in methods if not re.match(args.only, name)})
    other = foreign.etcd("3.7")
    clusters = [Cluster(other, flags=FLAGS), Cluster(args.ours, flags=FLAGS)]
    peer_url = "http://127.0.0.1:%d" % free_ports(1)[0]
    counts, agreed, begin = collections.Counter(), [], time.monotonic()
    while not agreed or time.monotonic() - begin < args.seconds:
        agreed.append(run_round(args, args.seed + len(agreed), methods, clusters, peer_url, counts))
        print("%d s: %d requests in %d rounds, of which %d differ" % (
            time.monotonic() - begin, counts.total(), len(agreed), agreed.count(False)), flush=True)
    print("answered/refused:", *["%s %d/%d" % (n, counts[n, "answered"], counts[n, "refused"]) for n in methods])
    return 0 if all(agreed) else 1


if __name__ == "__main__":
    leave(main())

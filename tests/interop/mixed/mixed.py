"""A running cluster with members of etcd and of ours, and the checks that all of them agree."""
import json

from harness import foreign, raw
from harness.client import rpc, wait_leader
from harness.cluster import http_get
from harness.waiting import PATIENCE_S, wait_for

APPLIED_INDEX = 7  # of StatusResponse; older stubs do not know it
RAFT_INDEX = 5  # etcd 3.3 has its applied index here
# What a call through a member may meet while leadership moves: tried again.
PASSING = ("UNAVAILABLE", "DEADLINE_EXCEEDED")


def binary_of(kind, ours):
    return ours if kind == "ours" else foreign.etcd(kind)


class Mixed:
    """A running cluster, who is of which kind, and a connection to each member."""

    def __init__(self, cluster, kinds):
        self.cluster = cluster
        self.members = cluster.members
        self.kinds = kinds
        self.sides = [raw.Side(m.client) for m in self.members]
        self.counts = {}

    def count(self, what, n=1):
        self.counts[what] = self.counts.get(what, 0) + n

    def check_alive(self):
        for member, kind in zip(self.members, self.kinds):
            if not member.alive():
                raise AssertionError("%s (%s) ended by itself:\n%s" % (
                    member.name, kind, member.log_tail(20000)))

    def status(self, n, timeout_s=10.0):
        answer, error = self.sides[n].call(raw.STATUS, b"", timeout_s)
        return None if error else rpc.StatusResponse.FromString(answer)

    def call(self, n, path, request, timeout_s=2 * PATIENCE_S):
        """Through member n, again while leadership is on its way; (answer, error)."""
        def attempt():
            self.check_alive()
            answer, error = self.sides[n].call(path, request.SerializeToString())
            return None if error and error[0] in PASSING else (answer, error)
        return wait_for(attempt, "%s through %s" % (path, self.members[n].name), timeout_s)

    def must(self, n, path, request, reply):
        answer, error = self.call(n, path, request)
        assert not error, "%s through %s (%s): %s" % (path, self.members[n].name, self.kinds[n], error)
        return reply.FromString(answer)

    # ── Who leads ────────────────────────────────────────────────────────────────────────────

    def wait_leader(self):
        return self.members.index(wait_leader(self.members))

    def make_leader(self, target):
        def leads():
            self.check_alive()
            leader, status = self.wait_leader(), self.status(target)
            if leader != target and status:
                self.sides[leader].call(raw.MOVE_LEADER, raw.field(1, status.header.member_id), 5.0)
            return leader == target
        wait_for(leads, "%s leads" % self.members[target].name, 2 * PATIENCE_S)
        self.count("leaders")

    # ── What all must agree on ───────────────────────────────────────────────────────────────

    def applied(self):
        """The one applied index of all members; None while they differ."""
        answers = [self.sides[n].call(raw.STATUS, b"", 10.0)[0] for n in range(len(self.members))]
        indexes = {raw.number_of(a, RAFT_INDEX if kind == "3.3" else APPLIED_INDEX) if a else None
                   for a, kind in zip(answers, self.kinds)}
        return indexes.pop() if len(indexes) == 1 else None

    def check_hashes(self, what):
        """Entries come without clients too (a version, attributes), so all three have to stand still
        at once."""
        wait_for(self.applied, "%s: one applied index on all members" % what, 60)
        newest = self.must(0, raw.HASH_KV, rpc.HashKVRequest(), rpc.HashKVResponse)
        compacted, current = newest.compact_revision, newest.header.revision
        revisions = {0, current, max(compacted, 1), max(compacted, (compacted + current) // 2),
                     max(compacted, current - 1), max(compacted, 1) + 1}
        for revision in sorted(r for r in revisions if r <= current):
            seen = {}
            for n, member in enumerate(self.members):
                answer, error = self.call(n, raw.HASH_KV, rpc.HashKVRequest(revision=revision))
                # A member of 3.4 refuses the compacted revision itself.
                if error and self.kinds[n] in ("3.3", "3.4") and revision == compacted:
                    continue
                assert not error, (what, member.name, self.kinds[n], revision, error)
                answer = rpc.HashKVResponse.FromString(answer)
                seen.setdefault((answer.hash, answer.compact_revision, answer.header.revision),
                                []).append("%s (%s)" % (member.name, self.kinds[n]))
            if len(seen) != 1 and revision == compacted:
                # What its compaction left is lost with a restart, and C is then another.
                continue
            assert len(seen) == 1, "%s: hashes of revision %d differ: %s" % (what, revision, seen)
            self.count("hashes")
        self.check_alive()

    def check_members(self):
        lists = set()
        for n in range(len(self.members)):
            reply = self.must(n, raw.MEMBER_LIST, rpc.MemberListRequest(), rpc.MemberListResponse)
            lists.add(tuple(sorted((m.ID, m.name, tuple(m.peerURLs), tuple(m.clientURLs))
                                   for m in reply.members)))
        assert len(lists) == 1, lists
        assert all(name and clients for _, name, _, clients in lists.pop())

    def versions(self):
        """The cluster version that all members name; None while they differ."""
        seen = set()
        for member in self.members:
            status, body = http_get("http://%s/version" % member.client)
            seen.add(json.loads(body)["etcdcluster"] if status == 200 else None)
        return seen.pop() if len(seen) == 1 else None


def through_each(mixed, what):
    """Writes through each member, each read through all."""
    for n in range(len(mixed.members)):
        key, value = b"each/%d" % n, ("%s through %d" % (what, n)).encode()
        mixed.must(n, raw.PUT, rpc.PutRequest(key=key, value=value), rpc.PutResponse)
        for reader in range(len(mixed.members)):
            reply = mixed.must(reader, raw.RANGE, rpc.RangeRequest(key=key), rpc.RangeResponse)
            assert len(reply.kvs) == 1 and reply.kvs[0].value == value, (what, n, reader, reply)
            mixed.count("reads")

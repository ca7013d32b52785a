#!/usr/bin/env python3
"""Members of ours beside members of real etcd, in one cluster of three.

    calls_test.py ETCD KINDS [--calls N] [--hostile N] [--rounds N] [--seed N]

KINDS names who stands in it, such as "3.7,ours,ours" or "3.6,3.7,ours"; 3.4 is Debian's. In each
round every kind leads in turn, and under each leader: writes, linearizable reads and leases through
every member; a random history through members drawn at random; hostile but legal requests through
every member; one of each kind is killed and comes back. At the end of each turn all members have
equal hashes at several revisions and none has ended by itself.
"""
import argparse
import itertools
import random

from harness import odd_requests, raw
from harness.client import rpc
from harness.cluster import Cluster
from harness.kv_calls import History
from harness.verdict import leave
from harness.waiting import wait_for

from mixed import Mixed, binary_of, through_each

LEASE_GRANT = "/etcdserverpb.Lease/LeaseGrant"
LEASE_REVOKE = "/etcdserverpb.Lease/LeaseRevoke"
LEASE_TIME_TO_LIVE = "/etcdserverpb.Lease/LeaseTimeToLive"
LEASE_KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
PATHS = {"Put": raw.PUT, "DeleteRange": raw.DELETE_RANGE, "Range": raw.RANGE, "Txn": raw.TXN,
         "Compact": raw.COMPACT, "HashKV": raw.HASH_KV}


def lowest_version(kinds):
    return min("3.7" if k == "ours" else k for k in kinds)


# ── What is done under each leader ───────────────────────────────────────────────────────────


def leases(mixed, what):
    """Granted through each member, with a key through the next, asked through the one after."""
    count = len(mixed.members)
    for n in range(count):
        lease = mixed.must(n, LEASE_GRANT, rpc.LeaseGrantRequest(TTL=600), rpc.LeaseGrantResponse)
        assert lease.ID > 0 and lease.TTL == 600, lease
        key = b"leased/%d" % n
        mixed.must((n + 1) % count, raw.PUT,
                   rpc.PutRequest(key=key, value=what.encode(), lease=lease.ID), rpc.PutResponse)

        def told():
            answer, error = mixed.call((n + 2) % count, LEASE_TIME_TO_LIVE,
                                       rpc.LeaseTimeToLiveRequest(ID=lease.ID, keys=True))
            assert not error, (what, n, error)
            reply = rpc.LeaseTimeToLiveResponse.FromString(answer)
            return reply if list(reply.keys) == [key] else None
        reply = wait_for(told, "the lease's key")
        assert 0 < reply.TTL <= 600 and reply.grantedTTL == 600, reply
        answers, error = mixed.sides[n].stream_of_one(
            LEASE_KEEP_ALIVE, rpc.LeaseKeepAliveRequest(ID=lease.ID).SerializeToString())
        assert not error and rpc.LeaseKeepAliveResponse.FromString(answers[0]).TTL == 600, (error, answers)
        if n:
            mixed.must((n + 2) % count, LEASE_REVOKE, rpc.LeaseRevokeRequest(ID=lease.ID),
                       rpc.LeaseRevokeResponse)
            reply = mixed.must(n, raw.RANGE, rpc.RangeRequest(key=key), rpc.RangeResponse)
            assert not reply.kvs, reply
        mixed.count("leases")


def is_fatal(request):
    """Compacted at its revision real etcd loses a key (see ../compare/kv_test.py)."""
    text = str(request)
    return "request_delete_range" in text and "request_put" in text


def reads_the_past(request):
    """A transaction that reads at a revision. Up to 3.6 a member through which it did not come leaves
    its reads out before it checks them, so that one which is refused there is applied elsewhere:
    etcd's own members then differ from one another."""
    if request.DESCRIPTOR.name == "RangeRequest":
        return request.revision != 0
    if request.DESCRIPTOR.name != "TxnRequest":
        return False
    ops = [op for op in itertools.chain(request.success, request.failure) if op.WhichOneof("request")]
    return any(reads_the_past(getattr(op, op.WhichOneof("request"))) for op in ops)


class Histories:
    """One random history that goes on under each leader, through members drawn at random."""

    def __init__(self, mixed, seed):
        self.mixed = mixed
        self.history = History(seed)
        self.random = random.Random(seed)
        self.never_compacted = {0}
        self.has_old = bool(set(mixed.kinds) - {"ours", "3.7"})

    def run(self, calls):
        history, mixed = self.history, self.mixed
        for _ in range(calls):
            name, request = history.next()
            if name == "Compact" and (request.revision in self.never_compacted or
                                      self.random.random() < 0.7):
                continue
            if name == "Txn" and self.has_old and reads_the_past(request):
                continue
            answer, error = mixed.call(self.random.randrange(len(mixed.members)), PATHS[name], request)
            mixed.count("calls")
            if error:
                mixed.count("errors")
                continue
            revision = raw.number_of(raw.number_of(answer, 1, b""), 3)
            history.revision = max(history.revision, revision)
            if name == "Txn" and is_fatal(request):
                self.never_compacted.add(revision)
            if name == "Compact":
                history.compacted = request.revision


def hostile_cases(mixed, n, suffix, seed, count):
    """All of them through a member of ours; through one of theirs those that its like in the cluster
    survives."""
    kind, others = mixed.kinds[n], set(mixed.kinds) - {"ours"}
    old, new = others - {"3.7"}, others & {"3.7"}
    left_out = set()
    if kind != "ours":
        left_out = (odd_requests.ONLY_OLD if new else set()) | (odd_requests.ONLY_NEW if old else set())
    bent = kind == "ours" or (kind not in ("3.3", "3.4") and not (old and new))
    cases = odd_requests.cases(suffix)
    more = odd_requests.random_cases(seed, count, suffix, bent, 2 if kind in ("3.3", "3.4") else 3)
    for name, path, request in itertools.chain(cases, more):
        if path not in (raw.COMPACT, raw.RANGE, raw.HASH_KV) and name not in left_out:
            yield name, path, request


def run_hostile(mixed, what, seed, count):
    for n in range(len(mixed.members)):
        suffix = ("/%s/%d" % (what, n)).encode()
        for _, path, request in hostile_cases(mixed, n, suffix, seed + n, count):
            mixed.sides[n].call(path, request)
            mixed.count("hostile")
        mixed.check_alive()


def kill_one(mixed, victim):
    """While it is away the others go on; it comes back and has all."""
    member = mixed.members[victim]
    member.kill()
    other = (victim + 1) % len(mixed.members)

    def others():
        answer, error = mixed.sides[other].call(
            raw.PUT, rpc.PutRequest(key=b"away", value=member.name.encode()).SerializeToString(), 5.0)
        return not error
    wait_for(others, "writes while %s is away" % member.name)
    member.start()
    member.wait_healthy(60)
    reply = mixed.must(victim, raw.RANGE, rpc.RangeRequest(key=b"away"), rpc.RangeResponse)
    assert reply.kvs[0].value == member.name.encode()
    mixed.count("kills")


def first_of_each(kinds):
    return [kinds.index(kind) for kind in dict.fromkeys(kinds)]


def run_turn(mixed, histories, leader, number, args):
    what = "%d led by %s" % (number, mixed.kinds[leader])
    mixed.make_leader(leader)
    through_each(mixed, what)
    leases(mixed, what)
    histories.run(args.calls)
    mixed.make_leader(leader)
    run_hostile(mixed, what.replace(" ", "-"), args.seed + 1000 * number, args.hostile)
    mixed.check_hashes(what)
    # The leader itself and one follower of each other kind.
    for victim in dict.fromkeys([leader] + first_of_each(mixed.kinds)):
        kill_one(mixed, victim)
    mixed.check_hashes(what + ", after kills")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("kinds")
    parser.add_argument("--calls", type=int, default=200)
    parser.add_argument("--hostile", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    kinds = args.kinds.split(",")
    binaries = [binary_of(kind, args.ours) for kind in kinds]
    with Cluster(binaries) as cluster:
        mixed = Mixed(cluster, kinds)
        lowest = lowest_version(kinds)
        wait_for(lambda: (mixed.versions() or "").startswith(lowest + "."),
                 "cluster version %s on all members" % lowest, 60)
        wait_for(lambda: mixed.applied() and not mixed.check_members(), "members' names everywhere")
        histories = Histories(mixed, args.seed)
        for number in range(args.rounds):
            for leader in first_of_each(kinds):
                run_turn(mixed, histories, leader, number, args)
        mixed.check_members()
    print("%s: %s" % (args.kinds, mixed.counts))
    return 0


if __name__ == "__main__":
    leave(main())

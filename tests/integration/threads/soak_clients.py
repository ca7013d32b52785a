"""The clients of the soak. Each call is checked at once against real time, and later against the model.

Real time: a linearizable answer is not older than any answer that came before its call began. Any other answer is
not older than those that the same run of the same member has given, on whichever connection.
"""
import collections
import contextlib
import hashlib
import http.client
import random
import threading
import time
import zlib

from harness.client import Client, grpc, rpc
from harness.cluster import http_get
from harness.contend import Contend
from harness.waiting import PATIENCE_S

from soak_model import Model, by_revision, kv_of

REGISTERS, MASS, LEASED, LOCKS = b"register/", b"mass/", b"leased/", b"lock/"
LEASE_TTL_S = 4
OPS_MAX = 128
# A member is away, has no leader, or has compacted or expired what was asked for. Locks report these as UNKNOWN.
EXPECTED_CODES = {"UNAVAILABLE", "DEADLINE_EXCEEDED", "OUT_OF_RANGE", "NOT_FOUND", "UNKNOWN"}


class Soak:
    """What all clients share."""

    def __init__(self, members):
        self.members = members
        self.model = Model()
        self.lock = threading.Lock()
        self.newest = 1  # the newest revision in any answer
        self.newest_of = collections.defaultdict(int)  # the same for each run of a member
        self.claims = []  # (what, answer, function of the model that gives the right answer)
        self.tried = set()  # (key, checksum) of each put that was sent
        self.hashes = {}
        self.done = collections.Counter()
        self.calls_go, self.calls_end, self.watches_end = threading.Event(), threading.Event(), threading.Event()
        self.calls_go.set()

    def told(self, run, revision):
        with self.lock:
            self.newest = max(self.newest, revision)
            self.newest_of[run] = max(self.newest_of[run], revision)

    def check(self):
        """Once the model has all revisions."""
        for what, answer, right in self.claims:
            expected = right(self.model)
            assert answer == expected, "%s:\n%.2000r\nbut the history has\n%.2000r" % (what, answer, expected)
        puts = collections.Counter((key, kv.checksum) for events in self.model.changes for key, kv in events
                                   if kv and not key.startswith(LOCKS))
        assert puts.keys() <= self.tried, "nobody has put %s" % list(puts.keys() - self.tried)[:5]
        assert max(puts.values()) == 1, "applied more than once: %s" % puts.most_common(3)


def check_failure(code, text):
    assert text != "Deadline Exceeded", "a call hangs"  # the text of the client's own library
    assert code in EXPECTED_CODES, (code, text)


class Recorder(threading.Thread):
    """Watches all keys at one member for the model, and resumes whenever the watch ends."""

    def __init__(self, soak, member):
        super().__init__(daemon=True)
        self.soak, self.member, self.next = soak, member, 2

    def follow(self, client):
        create = rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=self.next)
        for response in client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]), wait_for_ready=True):
            if response.canceled:
                assert response.compact_revision > self.next, response
                self.next = response.compact_revision + 1  # the model has it, or it would not be compacted
                return
            for revision, events in by_revision(response.events):
                assert revision == self.next, "%s sends %d, not %d" % (self.member.name, revision, self.next)
                self.soak.model.record(revision, events)
                self.next += 1

    def run(self):
        client = Client(self.member)
        while not self.soak.watches_end.is_set():
            try:
                self.follow(client)
            except grpc.RpcError as e:
                check_failure(e.code().name, e.details())


class Worker(threading.Thread):
    """Makes the named kinds of calls in turn, each at a random member."""

    def __init__(self, soak, seed, kinds):
        super().__init__(daemon=True)
        self.soak, self.seed, self.kinds = soak, seed, kinds
        self.random = random.Random(seed)
        self.clients = {member: (Client(member), Contend(member.client)) for member in soak.members}
        self.values = 0

    def run(self):
        while not self.soak.calls_end.is_set():
            for kind in self.kinds:
                self.soak.calls_go.wait()
                self.member = self.random.choice(self.soak.members)
                self.client, self.contend = self.clients[self.member]
                try:
                    getattr(self, kind)()
                    self.soak.done[kind] += 1
                except grpc.RpcError as e:
                    check_failure(e.code().name, e.details())
                    time.sleep(0.02)  # the pace of tries while a member is away

    # What all kinds use

    @contextlib.contextmanager
    def timed(self, linearizable=True):
        """Around one call. Yields a function that takes the answer's header, and returns its revision."""
        run = self.member.process
        floor = self.soak.newest if linearizable else self.soak.newest_of[run]

        def answered(header, changes=False):
            if linearizable or self.member.process is run:
                assert header.revision >= floor + changes, "%s answers at %d after %d was seen" % (
                    self.member.name, header.revision, floor)
                self.soak.told(run, header.revision)
            return header.revision
        yield answered

    def claim(self, what, answer, right):
        self.soak.claims.append(("%s at %s" % (what, self.member.name), answer, right))

    def new_put(self, key, size=0, **more):
        self.values += 1
        value = (b"%s/%d" % (self.seed.encode(), self.values)).ljust(size)
        self.soak.tried.add((key, zlib.crc32(value)))
        return rpc.PutRequest(key=key, value=value, **more)

    def claim_puts(self, revision, puts):
        self.claim("puts of revision %d" % revision, [(put.key, zlib.crc32(put.value), put.lease) for put in puts],
                   lambda model: [(key, kv.checksum, kv.lease) for key, kv in model.changes[revision]])

    def put_all(self, puts):
        with self.timed() as answered:
            revision = answered(self.client.txn(*(rpc.RequestOp(request_put=put) for put in puts)).header, True)
        self.claim_puts(revision, puts)

    def list(self, prefix, serializable=False, revision=0):
        with self.timed(not serializable) as answered:
            answer = self.client.get(prefix, end=prefix + b"\xff", serializable=serializable, revision=revision)
            now = answered(answer.header)
        kvs = [kv_of(kv) for kv in answer.kvs]
        self.claim("list of %r at %d" % (prefix, revision or now), kvs, lambda m: m.range(prefix, revision or now))
        return kvs

    def register(self):
        return REGISTERS + b"%d" % self.random.randrange(8)

    def past(self):
        return max(2, self.soak.newest - self.random.randrange(40))

    # The kinds

    def put(self):
        put = self.new_put(self.register(), self.random.choice((0, 0, 0, 40000)), prev_kv=True)
        with self.timed() as answered:
            answer = self.client.kv.Put(put, timeout=PATIENCE_S)
            revision = answered(answer.header, True)
        self.claim_puts(revision, [put])
        self.claim("the value before %d" % revision, kv_of(answer.prev_kv) if answer.HasField("prev_kv") else None,
                   lambda model: model.get(put.key, revision - 1))

    def read(self):
        self.list(self.random.choice((REGISTERS, self.register())))

    def read_local(self):
        self.list(self.register(), serializable=True)

    def read_past(self):
        self.list(self.random.choice((REGISTERS, MASS)), self.random.random() < 0.5, self.past())

    def swap(self):
        put = self.new_put(self.register())
        mod = sum(kv.mod for kv in self.list(put.key))
        same = rpc.Compare(key=put.key, target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=mod)
        with self.timed() as answered:
            answer = self.client.txn(rpc.RequestOp(request_put=put), compare=[same])
            revision = answered(answer.header, answer.succeeded)
        self.claim("comparison at %d" % revision, answer.succeeded,
                   lambda model: sum(kv.mod for kv in model.range(put.key, revision - answer.succeeded)) == mod)
        if answer.succeeded:
            self.claim_puts(revision, [put])

    def delete_many(self):
        """More keys than one pass of the core applies."""
        for first in range(0, 6 * OPS_MAX, OPS_MAX):
            self.put_all([self.new_put(MASS + b"%04d" % number) for number in range(first, first + OPS_MAX)])
        with self.timed() as answered:
            answer = self.client.delete(MASS, end=MASS + b"\xff", prev_kv=True)
            revision = answered(answer.header, True)
        self.claim("keys deleted at %d" % revision, (answer.deleted, [kv_of(kv) for kv in answer.prev_kvs], []),
                   lambda m: (len(m.changes[revision]), m.range(MASS, revision - 1), m.range(MASS, revision)))

    def watch(self):
        """From the past or from now, until a put of its own. Then it leaves without a word."""
        start = self.random.choice((0, self.past()))
        create = rpc.WatchCreateRequest(key=REGISTERS, range_end=REGISTERS + b"\xff", start_revision=start)
        with self.timed(False) as answered:
            stream = self.client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]), timeout=PATIENCE_S)
            created = answered(next(stream).header)
        try:
            self.put()
            seen = []
            for response in stream:
                if response.canceled:
                    assert response.compact_revision > (start or created), response
                    return
                seen += by_revision(response.events)
                if seen and seen[-1][0] > created:
                    break
        finally:
            stream.cancel()
        first, last = start or created + 1, seen[-1][0]
        self.claim("watch from %d" % first, seen, lambda model: model.watch(REGISTERS, first, last))

    def lease(self):
        """Its keys go in one revision: when it is revoked or, if it is left alone, when it expires."""
        lease = self.client.grant(LEASE_TTL_S)
        prefix = LEASED + b"%x/" % lease
        self.put_all([self.new_put(prefix + b"%d" % number, lease=lease) for number in range(3)])
        self.claim("revisions that delete the keys of %r" % prefix, 1,
                   lambda model: len({model.versions[prefix + b"%d" % number][-1][0] for number in range(3)}))
        list(self.client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]), timeout=PATIENCE_S))
        if self.random.random() < 0.7:
            with self.timed() as answered:
                revision = answered(self.client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), PATIENCE_S).header)
            self.claim("keys of a lease revoked at %d" % revision, [], lambda model: model.range(prefix, revision))

    def lock(self):
        """As long as the holder's key exists, it is the oldest. Campaign and Lock share their queue."""
        method = self.random.choice(("Lock", "Campaign"))
        answer = self.contend.begin(method, PATIENCE_S, name=LOCKS[:-1], lease=self.client.grant(LEASE_TTL_S)).result()
        key = answer.key if method == "Lock" else answer.leader.key
        queue = [kv.key for kv in sorted(self.list(LOCKS), key=lambda kv: kv.create)]
        assert key not in queue[1:], "%r holds the lock, but the queue is %s" % (key, queue)
        self.contend.begin("Unlock", PATIENCE_S, key=key).result()

    def compact(self):
        behind = self.random.choice((0, 5, 50))
        self.client.compact(max(1, self.soak.model.revision() - behind), physical=self.random.random() < 0.3)

    def hash(self):
        revision = max(2, self.soak.newest // 8 * 8)
        digest, _, compacted = self.client.hash(revision)
        assert self.soak.hashes.setdefault((revision, compacted), digest) == digest, "hashes differ at %d" % revision

    def backup(self):
        stream = self.client.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=PATIENCE_S)
        if self.random.random() < 0.5:
            next(stream)
            stream.cancel()
            return
        data = b"".join(response.blob for response in stream)
        assert hashlib.sha256(data[:-32]).digest() == data[-32:]

    def look(self):
        self.client.status()
        self.client.cluster.MemberList(rpc.MemberListRequest(), timeout=PATIENCE_S)
        page = self.random.choice(("metrics", "health", "readyz", "version", "status/data"))
        with contextlib.suppress(http.client.HTTPException):  # the member ends in the middle of the page
            http_get("http://%s/%s" % (self.member.client, page), PATIENCE_S)

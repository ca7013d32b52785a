"""Clients whose every change is remembered, to be compared with what members and backups hold.

Each writer changes keys of its own, some at a time in one transaction. A key has its acknowledged
changes, by revision; a transaction that failed may have been carried out or not, now or a little
later, so that its keys are left alone from then on and may be either way. What a store shows at some
revision must be just that.
"""
import os
import random
import tempfile
import threading
import time

from harness.client import Client, grpc, rpc, wait_same
from harness.programs import etcdctl
from harness.waiting import wait_for

PREFIX = b"history/"
PAGE = 20000


def keys_at(address):
    """(revision, {key: revision of its last change}), as of one revision."""
    seen, key, revision = {}, PREFIX, 0
    with Client(address) as client:
        while True:
            page = client.get(key, end=PREFIX[:-1] + b"0", keys_only=True, limit=PAGE, revision=revision, wait=True)
            revision = revision or page.header.revision
            seen.update((kv.key, kv.mod_revision) for kv in page.kvs)
            if not page.more:
                return revision, seen
            key = page.kvs[-1].key + b"\0"


class Writer(threading.Thread):
    def __init__(self, history, number):
        super().__init__(daemon=True)
        self.history, self.number = history, number
        self.random = random.Random("%s/%d" % (history.seed, number))
        self.changes = {}   # key: [(revision, whether it is there)]
        self.open = {}      # key: whether a try that failed puts it
        self.live = []
        self.made = 0
        self.acknowledged = self.failed = 0
        self.busy = False

    def pick(self):
        """Some keys, new ones and old ones, each with what becomes of it."""
        wanted = {}
        for _ in range(self.random.randint(1, self.history.ops)):
            if self.live and (len(self.live) > self.history.keys or self.random.random() < 0.6):
                key = self.random.choice(self.live)
                wanted[key] = self.random.random() < 0.5 and len(self.live) <= self.history.keys
            else:
                self.made += 1
                wanted[b"%s%d/%08d" % (PREFIX, self.number, self.made)] = True
        return wanted

    def request(self, wanted):
        ops = []
        for key, there in wanted.items():
            size = self.random.choice((16, 300, self.history.value_bytes))
            ops.append(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=b"v" * size))
                       if there else
                       rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key)))
        return rpc.TxnRequest(success=ops)

    def write(self, clients):
        wanted = self.pick()
        try:
            answer = self.random.choice(clients).kv.Txn(self.request(wanted), timeout=3)
        except grpc.RpcError as e:
            self.failed += 1
            self.history.note(e)
            self.open.update(wanted)
            self.live = [key for key in self.live if key not in wanted]
            time.sleep(0.01)  # the pace of tries while nobody answers
            return
        self.acknowledged += 1
        self.history.revision = max(self.history.revision, answer.header.revision)
        for key, there in wanted.items():
            if there and not self.was_there(key):
                self.live.append(key)
            self.changes.setdefault(key, []).append((answer.header.revision, there))
        self.live = [key for key in self.live if wanted.get(key, True)]

    def was_there(self, key):
        return key in self.changes and self.changes[key][-1][1]

    def run(self):
        clients = [Client(address) for address in self.history.addresses]
        while not self.history.stopping.is_set():
            self.busy = True
            if self.history.going.is_set():
                self.write(clients)
                time.sleep(self.history.pause_s)
                continue
            self.busy = False
            self.history.going.wait(0.1)


class History:
    """keys: so many are there at most of each writer; ops: in one transaction at most; pause_s: after each."""

    def __init__(self, members, seed, writers=4, keys=300, ops=12, value_bytes=32000, pause_s=0):
        self.pause_s = pause_s
        self.addresses = [m.client for m in members]
        self.seed, self.keys, self.ops, self.value_bytes = seed, keys, ops, value_bytes
        self.stopping, self.going = threading.Event(), threading.Event()
        self.revision = 0
        self.errors = {}
        self.upkeep = []
        self.writers = [Writer(self, n) for n in range(writers)]

    def start(self):
        self.going.set()
        for writer in self.writers:
            writer.start()
        return self

    def note(self, error):
        seen = "%s %s" % (error.code().name, error.details()[:60])
        self.errors[seen] = self.errors.get(seen, 0) + 1

    def acknowledged(self):
        return sum(w.acknowledged for w in self.writers)

    def wait_more(self, count, what="writes go on"):
        goal = self.acknowledged() + count
        wait_for(lambda: self.acknowledged() >= goal, lambda: "%s: %s" % (what, self.errors))

    def check_all(self, members):
        """The members are equal, and hold just what was acknowledged. The writers must rest."""
        wait_same(members)
        return [self.check(member.client, member.name) for member in members][0]

    def rest(self):
        """Until resume no writer has anything under way."""
        self.going.clear()
        wait_for(lambda: not any(w.busy for w in self.writers + self.upkeep), "writers rest")

    def resume(self):
        self.going.set()

    def stop(self):
        self.stopping.set()
        self.going.set()
        for writer in self.writers:
            writer.join()

    def wrong(self, revision, keys):
        """What a store that shows these keys at this revision has lost or kept; writers rest."""
        found, known = [], set()
        for writer in self.writers:
            for key in writer.changes.keys() | writer.open.keys():
                known.add(key)
                before = [c for c in writer.changes.get(key, ()) if c[0] <= revision]
                last, there = before[-1] if before else (0, False)
                seen = keys.get(key, 0)
                as_known = seen == (last if there else 0)
                tried = key in writer.open and (
                    seen > last if writer.open[key] else seen == 0)
                if not as_known and not tried:
                    found.append("%s: changed at %d, %s, shown as of %d" % (
                        key.decode(), last, "put" if there else "deleted", seen))
        found += ["%s: nobody wrote it" % key.decode() for key in keys if key not in known]
        return found

    def check(self, address, what):
        revision, keys = keys_at(address)
        wrong = self.wrong(revision, keys)
        assert not wrong, "%s at revision %d, %d wrong: %s" % (
            what, revision, len(wrong), "; ".join(wrong[:8]))
        return len(keys)


class Upkeep(threading.Thread):
    """Compacts, cleans and backs up one member all the time. Backups that the tool called good are
    kept."""

    def __init__(self, history, tools, member, seed, backups=True):
        super().__init__(daemon=True)
        self.history, self.tools, self.member, self.backups = history, tools, member, backups
        self.random = random.Random("%s/%s" % (member.name, seed))
        self.compactions = self.cleanings = self.refused = 0
        self.busy = False
        history.upkeep.append(self)
        self.fresh()

    def fresh(self):
        self.folder = tempfile.mkdtemp(prefix="backups-", dir=self.member.cluster.dir)
        self.good = []

    def save(self):
        path = os.path.join(self.folder, "%d.db" % (len(self.good) + self.refused))
        # Without a limit the tool would wait for a member that stays down while the writers rest.
        if etcdctl(self.tools.ctl, self.member, "--command-timeout=30s", "snapshot", "save", path, status=None).returncode:
            self.refused += 1  # the member ended, say: the tool has told so
        else:
            self.good.append(path)

    def once(self):
        client = Client(self.member)
        what = self.random.random()
        try:
            if what < 0.6:
                behind = self.random.choice((0, 0, 20, 200))
                client.kv.Compact(rpc.CompactionRequest(revision=max(1, self.history.revision - behind),
                                                       physical=what < 0.2), timeout=3)
                self.compactions += 1
            elif what < 0.9:
                client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=5)
                self.cleanings += 1
        except grpc.RpcError:
            pass  # compacted already, or the member is gone
        client.channel.close()
        if what >= 0.9 and self.backups:
            self.save()

    def run(self):
        while not self.history.stopping.is_set():
            self.busy = True
            if self.history.going.is_set():
                self.once()
            self.busy = False
            time.sleep(self.random.uniform(0, 0.1))  # the pace of upkeep

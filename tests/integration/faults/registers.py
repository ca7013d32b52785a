"""Writers that each own a register, and check every read of it."""
import random
import threading
import time

from harness.client import Client, attempt, grpc, rpc, wait_same
from harness.verdict import fail
from harness.waiting import wait_for

PAUSE_S = 0.02  # after each write and read
# Calls wait for a connection: a channel of this library connects only while some call polls it, so
# calls that fail at once would never let it.
CALL = {"timeout": 3, "wait_for_ready": True}


class Writer(threading.Thread):
    def __init__(self, number, members, stop):
        super().__init__(daemon=True)
        self.register = b"register/%d" % number
        self.prefix = b"kept/%d/" % number
        self.clients = [Client(member) for member in members]
        self.random = random.Random(number)
        self.stop = stop
        self.revision = 0   # of the register, as the last of its writes left it
        self.tried = 0
        self.acknowledged = 0
        self.kept = []      # numbers whose key must be there
        self.reads = 0
        self.failed = 0

    def as_it_was(self, revision):
        return rpc.Compare(result=rpc.Compare.EQUAL, target=rpc.Compare.MOD, key=self.register,
                           mod_revision=revision)

    def write(self):
        """Demands that the register is as it was left: a try that the network held back for long
        must not land on a later one."""
        self.tried += 1
        value = b"%d" % self.tried
        request = rpc.TxnRequest(compare=[self.as_it_was(self.revision)], success=[
            rpc.RequestOp(request_put=rpc.PutRequest(key=self.register, value=value)),
            rpc.RequestOp(request_put=rpc.PutRequest(key=self.prefix + value, value=value))])
        kv = self.random.choice(self.clients).kv
        try:
            answer = kv.Txn(request, **CALL)
        except grpc.RpcError:
            self.failed += 1
            # The try may still take effect, later than the next one: wait until it cannot.
            self.settle()
            return
        if not answer.succeeded:
            self.fail("%s is not as revision %d left it" % (self.register, self.revision))
            return
        self.revision = answer.header.revision
        self.acknowledged = self.tried
        self.kept.append(self.tried)

    def settle(self):
        """After an unknown outcome the write is still in flight, or has happened. A write of what is
        there gives the register another revision, so that from then on it cannot happen."""
        while not self.stop.is_set():
            kv = self.random.choice(self.clients).kv
            try:
                seen = kv.Range(rpc.RangeRequest(key=self.register), **CALL)
                revision = seen.kvs[0].mod_revision if seen.kvs else 0
                value = seen.kvs[0].value if seen.kvs else b"0"
                fence = rpc.TxnRequest(
                    compare=[self.as_it_was(revision)],
                    success=[rpc.RequestOp(request_put=rpc.PutRequest(
                        key=self.register, value=value))])
                answer = kv.Txn(fence, **CALL)
                if answer.succeeded:
                    self.revision = answer.header.revision
                    self.check(int(value))
                    return
            except grpc.RpcError:
                time.sleep(0.05)  # the pace of retries; what is waited for is the fence above

    def fail(self, error):
        fail(error)
        self.stop.set()

    def check(self, seen):
        if not self.acknowledged <= seen <= self.tried:
            self.fail("%s read %d, acknowledged before: %d, tried: %d" % (
                self.register, seen, self.acknowledged, self.tried))

    def read(self):
        kv = self.random.choice(self.clients).kv
        try:
            answer = kv.Range(rpc.RangeRequest(key=self.register), **CALL)
        except grpc.RpcError:
            self.failed += 1
            return
        self.reads += 1
        self.check(int(answer.kvs[0].value) if answer.kvs else 0)

    def run(self):
        while not self.stop.is_set():
            self.write()
            self.read()
            time.sleep(PAUSE_S)


class Registers:
    """Its writers start at once. A stale read or a lost write fails the test, and sets `stop`."""

    def __init__(self, members, count):
        self.members, self.stop = members, threading.Event()
        self.writers = [Writer(number, members, self.stop) for number in range(count)]
        for writer in self.writers:
            writer.start()

    def written(self):
        return sum(len(writer.kept) for writer in self.writers)

    def wait_more(self, what):
        goal = self.written() + 20
        wait_for(lambda: self.stop.is_set() or self.written() >= goal, "writes go on after " + what)
        assert not self.stop.is_set(), "a writer has found a fault after " + what

    def finish(self):
        self.stop.set()
        for writer in self.writers:
            writer.join()
        wait_same(self.members)
        client = Client(self.members[0])
        listed = wait_for(lambda: attempt(client.get, b"kept/", end=b"kept0", keys_only=True)[0], "a list")
        missing = {w.prefix + b"%d" % n for w in self.writers for n in w.kept} - {kv.key for kv in listed.kvs}
        assert not missing, "acknowledged and gone: %s" % sorted(missing)[:10]
        reads = sum(writer.reads for writer in self.writers)
        assert reads
        print("%d writes acknowledged, %d reads checked, %d calls failed" % (
            self.written(), reads, sum(writer.failed for writer in self.writers)))

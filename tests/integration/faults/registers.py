"""Writers that each own a register, and check every read of it."""
import random
import threading
import time

from harness.client import grpc, rpc

CALL_TIMEOUT_S = 2.0
# Calls wait for a connection: a channel of this library connects only while some call polls it, so
# calls that fail at once would never let it.
CALL = {"timeout": CALL_TIMEOUT_S, "wait_for_ready": True}


class Client:
    """Stubs to every member, reconnecting quickly."""

    def __init__(self, members):
        options = [("grpc.initial_reconnect_backoff_ms", 50), ("grpc.max_reconnect_backoff_ms", 200),
                   ("grpc.use_local_subchannel_pool", 1)]
        self.kv, self.maintenance = [], []
        for member in members:
            channel = grpc.insecure_channel(member.client, options=options)
            self.kv.append(rpc.KVStub(channel))
            self.maintenance.append(rpc.MaintenanceStub(channel))


class Writer(threading.Thread):
    def __init__(self, number, members, stop):
        super().__init__(daemon=True)
        self.register = b"register/%d" % number
        self.prefix = b"kept/%d/" % number
        self.client = Client(members)
        self.random = random.Random(number)
        self.stop = stop
        self.revision = 0   # of the register, as the last of its writes left it
        self.tried = 0
        self.acknowledged = 0
        self.kept = []      # numbers whose key must be there
        self.reads = 0
        self.failed = 0
        self.error = None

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
        kv = self.random.choice(self.client.kv)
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
            kv = self.random.choice(self.client.kv)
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
        self.error = error
        self.stop.set()

    def check(self, seen):
        if not self.acknowledged <= seen <= self.tried:
            self.fail("%s read %d, acknowledged before: %d, tried: %d" % (
                self.register, seen, self.acknowledged, self.tried))

    def read(self):
        kv = self.random.choice(self.client.kv)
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


def leader_of(client, members):
    for i, member in enumerate(members):
        try:
            status = client.maintenance[i].Status(rpc.StatusRequest(), timeout=1)
        except grpc.RpcError:
            continue
        if status.leader == status.header.member_id:
            return member
    return None


def hashes(client, members):
    """Equal (hash, revision) of all members, or None while they differ or lag."""
    seen = set()
    for i in range(len(members)):
        try:
            answer = client.maintenance[i].HashKV(rpc.HashKVRequest(), timeout=5)
        except grpc.RpcError:
            return None
        seen.add((answer.hash, answer.header.revision, answer.compact_revision))
    return seen.pop() if len(seen) == 1 else None

"""Makes a running follower receive a snapshot. For tests of a member's life."""
import contextlib
import os
import signal

from harness.client import Client, attempt, rpc
from harness.waiting import PATIENCE_S, wait_for

FLAGS = ["--snapshot-count=10", "--snapshot-catchup-entries=5", "--unsafe-no-fsync"]
IN_FLIGHT_MIB = 17  # a leader sends less than this to a follower that does not answer


def leading(members):
    """The leader among these members. Asks in a way that needs no login."""
    return wait_for(lambda: next((m for m in members if m.metric("etcd_server_is_leader")), None), "a leader")


def log_files(member):
    return {name for name in os.listdir(os.path.join(member.dir, "member", "wal")) if name.endswith(".wal")}


def filler(size):
    """A write that takes room in the log, but none in the store."""
    never = rpc.Compare(key=b"never", target=rpc.Compare.VERSION, result=rpc.Compare.EQUAL, version=1)
    return rpc.TxnRequest(compare=[never],
                          success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"never", value=bytes(size)))])


@contextlib.contextmanager
def frozen_until_snapshot(member, others, metadata=tuple):
    """Freezes the member. It learns of what the block writes only through a snapshot, which it has installed when
    the block has ended. metadata() gives the token for writes."""
    member.wait_healthy()  # a leader keeps its log for a member that has not confirmed its last snapshot
    since = member.log_size()
    member.signal(signal.SIGSTOP)
    try:
        with Client(leading(others)) as client:
            def write(size):
                return attempt(client.kv.Txn, filler(size), timeout=PATIENCE_S, metadata=metadata())[0]

            for _ in range(IN_FLIGHT_MIB):
                wait_for(lambda: write(1 << 20), "a write")
            yield
            needed = {m: log_files(m) for m in others}

            def released():
                write(0 if all(log_files(m) - needed[m] for m in others) else 1 << 20)
                return not any(log_files(m) & needed[m] for m in others)
            wait_for(released, "the others release their logs", 5 * PATIENCE_S)
    finally:
        member.signal(signal.SIGCONT)
    member.wait_for_log("applied snapshot", since=since)

#!/usr/bin/env python3
"""Values that are not in the page cache are answered correctly, and the loop does not wait for them.

    cold_reads_test.py ETCD [log]
"""
import contextlib
import glob
import mmap
import os
import pathlib
import platform
import random
import signal
import sys

from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.seccomp import ALLOW, CALL_AT, EQUAL, KILL, LOAD, RETURN, install
from harness.verdict import leave, skip, skip_part
from harness.waiting import wait_for

KEYS = 150  # under each prefix: more than one fetch takes
VALUE_BYTES = 12000
PAGES = KEYS * VALUE_BYTES // mmap.PAGESIZE
SMALL_KEYS = 12000  # enough for a start on two threads
TIMEOUT_S = 60
MINCORE = {"x86_64": 27, "aarch64": 232}.get(platform.machine())


def key_of(prefix, number):
    return b"%s/%05d" % (prefix, number)


def value_of(key):
    return random.Random(key).randbytes(VALUE_BYTES)


def span(prefix):
    return {"key": prefix + b"/", "range_end": prefix + b"0"}


def put_all(stubs, pairs):
    ops = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key, value in pairs]
    stubs.kv.Txn(rpc.TxnRequest(success=ops), timeout=TIMEOUT_S)


def single(stubs, prefix):
    calls = [stubs.kv.Range.future(rpc.RangeRequest(key=key_of(prefix, i)), timeout=TIMEOUT_S) for i in range(KEYS)]
    return [call.result().kvs[0] for call in calls]


def listed(stubs, prefix):
    return stubs.kv.Range(rpc.RangeRequest(**span(prefix)), timeout=TIMEOUT_S).kvs


def streamed(stubs, prefix):
    call = stubs.channel.unary_stream("/etcdserverpb.KV/RangeStream")
    chunks = call(rpc.RangeRequest(**span(prefix)).SerializeToString(), timeout=TIMEOUT_S)
    # A RangeStreamResponse has its RangeResponse in field 1, as a ResponseOp has.
    return [kv for chunk in chunks for kv in rpc.ResponseOp.FromString(chunk).response_range.kvs]


def after_long_compare(stubs, prefix):
    """Both the comparison and the answer take several slices."""
    compare = rpc.Compare(target=rpc.Compare.VERSION, version=1, **span(b"small"))
    read = rpc.RequestOp(request_range=rpc.RangeRequest(**span(prefix)))
    answer = stubs.kv.Txn(rpc.TxnRequest(compare=[compare], success=[read]), timeout=TIMEOUT_S)
    return answer.responses[0].response_range.kvs


def deleted(stubs, prefix):
    return stubs.kv.DeleteRange(rpc.DeleteRangeRequest(prev_kv=True, **span(prefix)), timeout=TIMEOUT_S).prev_kvs


def after_cancelled(stubs, prefix):
    for i in range(KEYS):
        stubs.kv.Range.future(rpc.RangeRequest(key=key_of(prefix, i), serializable=True)).cancel()
    return listed(stubs, prefix)

READS = {read.__name__.encode(): read
         for read in (single, listed, streamed, after_long_compare, deleted, after_cancelled)}


def loop_faults(member):
    with open("/proc/{0}/task/{0}/stat".format(member.process.pid)) as f:
        return int(f.read().rsplit(")", 1)[1].split()[9])


def store_files(member, pattern):
    return glob.glob(member.dir + "/member/store/*/" + pattern)


def evict_file(path):
    with contextlib.suppress(FileNotFoundError), open(path) as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def evict(member):
    """The kernel drops the pages that the member has not read since its start."""
    for path in store_files(member, "*.seg"):
        evict_file(path)


def appends_to_cold_log(etcd):
    """A commit does not wait for the kernel to read the zeros that it overwrites."""
    if mmap.PAGESIZE > 4096 or not os.path.exists("/proc/thread-self/io"):
        skip("pages of 4 KiB and the kernel's counts of I/O are needed")
    with Cluster(etcd) as cluster:
        member = cluster.members[0]
        stubs = Client(member)
        for _ in range(20):  # only the later segments are written ahead
            stubs.put(b"filler", bytes(1000000), timeout=TIMEOUT_S)
        tasks = [task for task in pathlib.Path("/proc/%d/task" % member.process.pid).iterdir()
                 if (task / "comm").read_text() == "log\n"]
        assert tasks, "no thread of the log"

        def bytes_read():
            return sum(int((task / "io").read_text().split("read_bytes:")[1].split()[0]) for task in tasks)

        for path in glob.glob(member.dir + "/member/wal/*"):
            evict_file(path)
        before = bytes_read()
        for _ in range(KEYS):
            stubs.put(b"appended", bytes(4096), timeout=TIMEOUT_S)
        assert bytes_read() - before < KEYS * 4096 / 2
    return 0


def hashes(member):
    """The corruption check leaves cold values alone, and HashKV leaves them to a worker."""
    if not os.path.exists("/proc/thread-self/io"):
        skip_part("hashes of cold values: the kernel's counts of I/O are needed")
        return

    def read_by_loop(checks_first):
        member.environment["ETCD_FEATURE_GATES"] = "InitialCorruptCheck=%s" % checks_first
        evict(member)
        member.start().wait_healthy()
        if checks_first == "true":
            Client(member).hash()
        io = pathlib.Path("/proc/{0}/task/{0}/io".format(member.process.pid)).read_text()
        member.stop()
        del member.environment["ETCD_FEATURE_GATES"]
        return int(io.split("read_bytes:")[1].split()[0])

    plain, hashing = read_by_loop("false"), read_by_loop("true")
    print("the loop read", plain, "bytes for a start, and", hashing, "with hashes")
    assert hashing - plain < len(READS) * KEYS * VALUE_BYTES / 2


def without_mincore(member):
    """A hardened systemd unit kills a process that calls it."""
    if not MINCORE or not install(
            [(LOAD, 0, 0, CALL_AT), (EQUAL, 0, 1, MINCORE), (RETURN, 0, 0, KILL), (RETURN, 0, 0, ALLOW)]):
        skip_part("reads without mincore: no filter of system calls here")
        return
    member.start().wait_healthy()
    evict(member)
    key = key_of(b"last", 0)
    assert Client(member).get(key, timeout=TIMEOUT_S, wait=True).kvs[0].value == value_of(key)


def main():
    with Cluster(sys.argv[1], flags=["--max-txn-ops=20000", "--max-request-bytes=8000000"]) as cluster:
        member = cluster.members[0]
        stubs = Client(member)
        put_all(stubs, [(key_of(b"small", i), b"") for i in range(SMALL_KEYS)])
        for prefix in [*READS, b"last"]:
            put_all(stubs, [(key_of(prefix, i), value_of(key_of(prefix, i))) for i in range(KEYS)])
        stubs.put(b"filler", bytes(5000000), timeout=TIMEOUT_S)
        wait_for(lambda: store_files(member, "*.checkpoint"), "a checkpoint, so that no value is replayed", TIMEOUT_S)
        member.stop()
        member.environment["CORACLE_FRONTS"] = os.environ.get("CORACLE_FRONTS", "0")
        install([(RETURN, 0, 0, ALLOW)])  # as in a container: a filter that permits mincore
        member.start().wait_healthy()
        stubs = Client(member)
        stubs.get(b"none", timeout=TIMEOUT_S, wait=True)
        for prefix, read in READS.items():
            evict(member)
            before = loop_faults(member)
            kvs = read(stubs, prefix)
            faults = loop_faults(member) - before
            print(prefix.decode(), faults, "faults of", PAGES, "pages")
            assert [kv.key for kv in kvs] == [key_of(prefix, i) for i in range(KEYS)]
            assert all(kv.value == value_of(kv.key) for kv in kvs)
            assert faults < PAGES / 2
        calls = [stubs.kv.Range.future(rpc.RangeRequest(key=key_of(b"last", i))) for i in range(KEYS)]
        calls[0].result(TIMEOUT_S)
        member.stop()
        assert member.process.returncode == -signal.SIGTERM, member.log_tail()
        hashes(member)
        without_mincore(member)


if __name__ == "__main__":
    leave(appends_to_cold_log(sys.argv[1]) if sys.argv[2:] == ["log"] else main())

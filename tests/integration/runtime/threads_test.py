#!/usr/bin/python3
"""Under the thread sanitizer: both maps of roles to loops under mixed load, members killed, stopped
and started meanwhile.

    threads_test.py ETCD [--turns N]
"""
import argparse
import os
import threading

from harness.client import Client, grpc, rpc
from harness.cluster import Cluster, http_get
from harness.connection import RawConnection
from harness.verdict import leave
from harness.waiting import wait_for


class Mixed(threading.Thread):
    def __init__(self, number, cluster, stop):
        super().__init__(daemon=True)
        self.number, self.cluster, self.stop = number, cluster, stop
        self.done = 0

    def calls(self, stubs, member, i):
        key = b"key/%d/%d" % (self.number, i % 300)
        everything = rpc.RangeRequest(key=b"key/", range_end=b"key0", serializable=bool(i % 2))
        last = stubs.put(key, b"v" * (40000 if i % 9 == 0 else 100))
        stubs.get(key)
        stubs.kv.Range(everything, timeout=5)
        if i % 5 == 0:
            stubs.kv.Txn(rpc.TxnRequest(success=[
                rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key, prev_kv=True)),
                rpc.RequestOp(request_put=rpc.PutRequest(key=key + b"+", value=b"v")),
                rpc.RequestOp(request_range=everything)]), timeout=5)
        if i % 20 == 0 and last.header.revision > 200:
            stubs.kv.Compact(rpc.CompactionRequest(revision=last.header.revision - 100), timeout=5)
        if i % 4 == 0:
            stubs.status()
            stubs.maintenance.HashKV(rpc.HashKVRequest(), timeout=5)
            stubs.cluster.MemberList(rpc.MemberListRequest(), timeout=5)
            for page in "metrics", "health", "readyz", "version":
                http_get("http://%s/%s" % (member.client, page))
        if i % 6 == 0:  # leaves in the middle of a list
            raw = RawConnection(member, receive_buffer=4096)
            raw.call(b"/etcdserverpb.KV/Range", everything)
            raw.read_frame(5)
            raw.close()

    def run(self):
        all_stubs = [Client(m) for m in self.cluster.members]
        i = self.number
        while not self.stop.is_set():
            i += 1
            try:
                self.calls(all_stubs[i % 3], self.cluster.members[i % 3], i)
                self.done += 1
            except (grpc.RpcError, OSError):
                pass  # its member is away


def run(binary, fronts, turns):
    os.environ["CORACLE_FRONTS"] = str(fronts)
    with Cluster(binary, members=3) as cluster:
        stop = threading.Event()
        load = [Mixed(n, cluster, stop) for n in range(6)]
        for thread in load:
            thread.start()
        for turn in range(turns):
            member = cluster.members[turn % 3]
            done = sum(t.done for t in load)
            wait_for(lambda: sum(t.done for t in load) > done + 30, "load")
            member.kill() if turn % 2 else member.stop()
            member.start().wait_healthy()
        for member in cluster.members:  # all of them under load
            member.stop()
        stop.set()
        for thread in load:
            thread.join()
        print("%d fronts: %d rounds of calls" % (fronts, sum(t.done for t in load)))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--turns", type=int, default=3)
    args = parser.parse_args()
    for fronts in 0, 2:
        run(args.etcd, fronts, args.turns)
    return 0


if __name__ == "__main__":
    leave(main())

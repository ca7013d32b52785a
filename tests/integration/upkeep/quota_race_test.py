#!/usr/bin/env python3
"""Many writes reach the quota together. Each is stored if it succeeds, and only then.

    quota_race_test.py ETCD DISK_FAULT
"""
import sys

from harness.client import Client, error_of, rpc
from harness.cluster import Cluster
from harness.faults import SYNC, Fault
from harness.verdict import leave
from harness.waiting import PATIENCE_S

NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")
WRITES = 200


def begin_write(client, key):
    put = rpc.PutRequest(key=key, value=bytes(30000))
    if key[-1] % 2:
        return client.kv.Put.future(put, timeout=PATIENCE_S)
    return client.kv.Txn.future(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put)]), timeout=PATIENCE_S)


def main():
    cluster = Cluster(sys.argv[1], flags=["--quota-backend-bytes=1000000"])
    fault = Fault(cluster.members[0], sys.argv[2], "/wal/")
    with cluster:
        client = Client(cluster.members[0])
        fault.set(stall=SYNC)  # so that many pass the member's check of the quota before any is applied
        calls = {key: begin_write(client, key) for key in map(b"k/%03d".__mod__, range(WRITES))}
        client.get(b"k", serializable=True)
        fault.clear()
        errors = {key: error_of(call.result) for key, call in calls.items()}
        assert set(errors.values()) <= {None, NO_SPACE}, set(errors.values())
        stored = {kv.key for kv in client.get(b"k/", end=b"k0", keys_only=True).kvs}
        assert stored == {key for key, error in errors.items() if not error}, sorted(key for key in stored if errors[key])
        assert error_of(client.put, b"k", bytes(30000)) == NO_SPACE and client.alarms()
        print(len(stored), "stored")


if __name__ == "__main__":
    leave(main())

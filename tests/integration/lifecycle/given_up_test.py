#!/usr/bin/env python3
"""Writes that lay in a member's sockets while it opened a snapshot, and were given up there, take no effect.

    given_up_test.py ETCD DISK_FAULT
"""
import sys
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, rpc, wait_leader
from harness.cluster import Cluster
from harness.falling_behind import FLAGS, frozen_until_snapshot
from harness.faults import IS_SLOW, Fault
from harness.verdict import leave
from harness.waiting import PATIENCE_S

WRITES = 40


def give_up_writes(member, clients, fault, since):
    """Returns the keys of those that ended before the installation did."""
    member.wait_for_log("applying snapshot", since=since, timeout_s=5 * PATIENCE_S)
    ended = []
    for turn in range(5):
        keys = [b"late/%d/%d" % (turn, i) for i in range(WRITES)]
        calls = [clients[i % len(clients)].kv.Put.future(rpc.PutRequest(key=key, value=bytes(20000)), timeout=0.3)
                 for i, key in enumerate(keys)]
        failed = [key for key, call in zip(keys, calls, strict=True) if call.exception()]
        if not member.log_lines("applied snapshot", since=since):
            ended += failed
    fault.clear()
    return ended


def main(etcd, library):
    cluster = Cluster(etcd, 3, FLAGS)
    faults = {member: Fault(member, library, "member/store") for member in cluster.members}
    with cluster, ThreadPoolExecutor() as pool:
        leader = wait_leader(cluster.members)
        member = next(m for m in cluster.members if m is not leader)
        clients = [Client(member) for _ in range(4)]
        for client in clients:
            client.put(b"early", bytes(20000))
        ended = pool.submit(give_up_writes, member, clients, faults[member], member.log_size())
        with frozen_until_snapshot(member, [m for m in cluster.members if m is not member]):
            faults[member].strike("openat64", IS_SLOW, 1000, count=1000)
        assert ended.result(), "the installation was over before any write was given up"
        clients[0].put(b"after")
        written = {kv.key for kv in clients[0].get(b"late/", end=b"late0", keys_only=True).kvs}
        assert not written & set(ended.result()), sorted(written)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

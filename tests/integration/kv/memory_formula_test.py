#!/usr/bin/env python3
"""The formula of docs/deploying/requirements.md holds through a restart, snapshots, a repair and a compaction, under a real cap.

    memory_formula_test.py ETCD ETCD-BENCH KEYS
"""
import contextlib
import pathlib
import sys

from harness.client import Client, rpc, wait_same
from harness.cluster import Cluster
from harness.falling_behind import FLAGS, frozen_until_snapshot, leading
from harness.memory import Peak, capped
from harness.programs import bench
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

KEY_BYTES = 64
FILL_KEYS = 125  # in each transaction of etcd-bench
RESTING_BYTES = 16 << 20
WORKING_BYTES = 64 << 20


def main(etcd, generator, keys):
    resting_kib = (RESTING_BYTES + keys * (KEY_BYTES + 76) + 2 * keys * 2) // 1024
    working_kib = resting_kib + WORKING_BYTES // 1024
    with Cluster(etcd, 3, FLAGS) as cluster:
        leader = leading(cluster.members)
        follower = next(m for m in cluster.members if m is not leader)
        others = [m for m in cluster.members if m is not follower]

        @contextlib.contextmanager
        def within_formula(what):
            with Peak(leader) as sender, Peak(follower) as receiver:
                yield receiver
                wait_same(cluster.members, 10 * PATIENCE_S)
            print(what, "KiB:", sender.kib, receiver.kib, "of", working_kib, flush=True)
            assert max(sender.kib, receiver.kib) < working_kib

        def comes_back(member, kib):
            wait_for(lambda: member.memory_kib() < kib, lambda: "%d KiB, not %d" % (kib, member.memory_kib()))

        for _ in range(2):
            bench(generator, [leader], "--kind=fill", "--key-space=%d" % keys, "--total=%d" % (keys // FILL_KEYS),
                  "--key-bytes=%d" % KEY_BYTES, "--value-bytes=32", "--connections=1", "--streams=4", "--duration=600")
        wait_same(cluster.members)
        comes_back(leader, resting_kib)
        follower.stop()
        with capped(follower, working_kib * 1024):
            follower.start()
            with within_formula("a restart"):
                follower.wait_healthy()
            usual_kib = follower.memory_kib()
            print("usual KiB:", usual_kib)
            for _ in range(3):
                with within_formula("a snapshot"), frozen_until_snapshot(follower, others):
                    pass
            comes_back(follower, usual_kib + RESTING_BYTES // 1024)
            with within_formula("a repair") as peak:
                since = follower.log_size()
                with open(min(pathlib.Path(follower.dir).rglob("*.seg")), "r+b") as f:
                    f.seek(1 << 20)
                    f.write(b"damage")
                assert Client(follower).call("HashKV", rpc.HashKVRequest())[1]
                follower.wait_for_log("applied snapshot", since=since, timeout_s=10 * PATIENCE_S)
            assert peak.kib < usual_kib + (32 << 10), "a second index"
            with within_formula("a compaction"), Client(follower) as client:
                client.compact(client.put(b"last").header.revision, physical=True)
                client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=10 * PATIENCE_S)
            comes_back(follower, usual_kib + RESTING_BYTES // 1024)
            comes_back(leader, resting_kib)


if __name__ == "__main__":
    leave(main(sys.argv[1], sys.argv[2], int(sys.argv[3])))

#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Shows whether memory, disk space or the CPU time of a write grow on three members that never restart.

    bench/soak.py [--writes N] [--minutes M] [--programs FOLDER]

Each round follows Kubernetes' pattern, and prints a line. Every few rounds, the members and a new cluster take the same
fixed rate at the same time: the ratio of their CPU times does not depend on what else the machine does.
Exit status 1: a figure has grown by over a tenth since the first fifth of the writes, or the hashes differ.
"""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from measure import MEGABYTE_KIB, ROOT, Cluster, Figures, Member, Report, memory_kib

from harness.client import Client, rpc, wait_same
from harness.verdict import leave

FLAGS = ["--heartbeat-interval=500", "--election-timeout=20000"]  # a busy machine must not cause elections
PATIENCE_S = 600
UPDATES = 50_000  # of node leases in a round, and of Pods
NODES = 5000
PODS = 5000  # new ones in each round
POD_ROUNDS = 4  # until they are deleted
EVENTS = 128  # in each round, on a lease that expires
PROBE_ROUNDS = 10
PROBE_RATE = 5000
PROBE_S = 10


def update(programs: str, cluster: Cluster, prefix: str, keys: int, *pace: str) -> Report:
    """Transactions that compare and put 256 B, through all members, beside a watcher of the prefix."""
    pids = ",".join(str(member.process.pid) for member in cluster.members)
    done = subprocess.run(
        [programs + "/etcd-bench", "--json", "--kind=txn", "--warm-up=0", "--connections=6", "--streams=200",
         "--watchers=1", "--watch-connections=1", "--watch-prefix", "--key-bytes=48", "--key-prefix=" + prefix,
         "--key-space=%d" % keys, "--endpoints=" + cluster.endpoints(), "--pids=" + pids, "--sample-ms=1000", *pace],
        stdout=subprocess.PIPE, check=False)
    report: Report = json.loads(done.stdout)  # it counts failed writes
    return report


def follow(client: Client, prefix: bytes) -> None:
    """A watch with previous values that lasts for the whole run."""
    create = rpc.WatchCreateRequest(key=prefix, range_end=prefix + b"~", prev_kv=True)
    with contextlib.suppress(Exception):
        for _ in client.watch.Watch(iter([rpc.WatchRequest(create_request=create)])):
            pass


def play_round(programs: str, cluster: Cluster, client: Client, number: int) -> list[Report]:
    revision = client.get(b"/", PATIENCE_S).header.revision
    reports = [update(programs, cluster, prefix, keys, "--total=%d" % UPDATES)
               for prefix, keys in (("/registry/leases/", NODES), ("/registry/pods/%08d/" % number, PODS))]
    # The list also waits until this member has caught up. One that lags would refuse the next writes.
    client.get(b"/registry/pods/", PATIENCE_S, end=b"/registry/pods0", limit=500)
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=60), PATIENCE_S).ID
    keys = [b"/registry/events/%d.%d" % (number, i) for i in range(EVENTS)]
    puts = [rpc.PutRequest(key=key, value=b"e" * 256, lease=lease) for key in keys]
    client.txn(*[rpc.RequestOp(request_put=put) for put in puts], timeout=PATIENCE_S)
    if number >= POD_ROUNDS:
        client.delete(b"/registry/pods/", PATIENCE_S, end=b"/registry/pods/%08d0" % (number - POD_ROUNDS))
    client.compact(revision, timeout=PATIENCE_S)
    return reports


def probe(programs: str, cluster: Cluster) -> float:
    """The CPU time of a write, against that in a new cluster."""
    def cpu_us(one: Cluster) -> float:
        pace = "--rate=%d" % PROBE_RATE, "--duration=%d" % PROBE_S
        return update(programs, one, "/registry/leases/", NODES, *pace)["cpu_us"]

    with Cluster(programs + "/etcd", 3, FLAGS) as control, ThreadPoolExecutor() as pool:
        update(programs, control, "/registry/leases/", NODES, "--total=%d" % NODES, "--sequential")
        old, new = pool.map(cpu_us, [cluster, control])
    return old / new


def disk_bytes(member: Member) -> int:
    total = 0
    for path in pathlib.Path(member.dir).rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def soak(programs: str, cluster: Cluster, writes_max: int, seconds: float) -> list[Figures]:
    members, samples = cluster.members, list[Figures]()
    clients = [Client(member) for member in members]
    watches = [threading.Thread(target=follow, args=(client, b"/registry/events/"), daemon=True) for client in clients]
    for watch in watches:
        watch.start()
    begin, writes = time.monotonic(), 0.0
    while writes < writes_max and time.monotonic() - begin < seconds:
        cpu_s = sum(member.cpu_seconds() for member in members)
        reports = play_round(programs, cluster, clients[len(samples) % 3], len(samples))
        done = sum(report["requests"] for report in reports)
        writes += done
        descriptors = [len(os.listdir("/proc/%d/fd" % member.process.pid)) for member in members]
        sample = {"s": time.monotonic() - begin, "writes": writes,
                  "failed": sum(report["errors"] for report in reports),
                  "cpu_us": (sum(member.cpu_seconds() for member in members) - cpu_s) / done * 1e6,
                  "memory_mb": statistics.mean(map(memory_kib, members)) / MEGABYTE_KIB,
                  "disk_mb": statistics.mean(map(disk_bytes, members)) / 1e6,
                  "descriptors": statistics.mean(descriptors)}
        if len(samples) % PROBE_ROUNDS == PROBE_ROUNDS - 1:
            sample["cpu_ratio"] = probe(programs, cluster)
        samples.append(sample)
        print(json.dumps({name: round(value, 3) for name, value in sample.items()}), flush=True)
    assert all(watch.is_alive() for watch in watches), "a watch has ended"
    return samples


def has_grown(samples: list[Figures], name: str) -> bool:
    """Compares the second fifth with the last. Single rounds would compare phases of the files."""
    fifth = len(samples) // 5
    parts = samples[fifth:2 * fifth], samples[-fifth:]
    early, late = ([sample[name] for sample in part if name in sample] for part in parts)
    assert early and late, "the run was too short"
    print("%s: %.2f, then %.2f" % (name, statistics.mean(early), statistics.mean(late)))
    return statistics.mean(late) > 1.1 * statistics.mean(early)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--writes", type=int, default=100_000_000)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--programs", default=os.path.join(ROOT, "build/src/cmd"))
    options = parser.parse_args()
    with Cluster(options.programs + "/etcd", 3, FLAGS) as cluster:
        samples = soak(options.programs, cluster, options.writes, options.minutes * 60)
        print("the hashes agree at revision %d" % wait_same(cluster.members, PATIENCE_S))
    return int(any([has_grown(samples, name) for name in ("memory_mb", "disk_mb", "cpu_ratio")]))


if __name__ == "__main__":
    leave(main())

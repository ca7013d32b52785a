#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Plays the Lease objects of a Kubernetes with a million nodes, on Coracle and then on etcd.

    bench/nodes.py [--nodes N] [--history N] [--minutes M] [--ours BINARY] [--other BINARY] [--in-order]

Three members use mutual TLS. Each has one connection, as from an API server, which updates leases of 480 bytes by
transactions on their mod_revision, and watches all of them with prev_kv. The writes come as fast as they are answered.

An API server compacts at intervals, to the revision that it noted one interval before. Here an interval ends when
half of the history has been written, or half of the minutes have passed. So the second compaction meets the whole
history, and drops its older half. The writes go on through it, and for a while after it.

Each second gives a line on stderr. The members' files lie in TMPDIR, and the history takes at most half of its free
space.
"""
import argparse
import collections
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from busiest import LEASES, empty_cluster, thread_times_ns
from compare import figure, newest_etcd, release
from live import revision_of
from measure import MEGABYTE_KIB, ROOT, Cluster, Figures, Member, Report, leader, memory_kib, post

from harness import foreign
from harness.certificates import make_certificates
from harness.verdict import leave

HISTORY = 30_000_000  # five minutes of a million nodes, each of which renews every ten seconds
REVISION_BYTES = 600  # in the files of one member
CALLERS = 2000
STRIDE = 611_953  # a prime: nodes do not renew in the order of their names
FLAGS = ["--quota-backend-bytes=%d" % (64 << 30), "--log-level=error"]  # etcd would log each slow call
SWEEPS = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count"
PHASES = "first tenth of the history", "its last tenth", "during the compaction", "after it", "all"
COLUMNS = [("time", "duration", "s"), ("rate", "writes", "/s"), ("cpu", "CPU of the leader for a write", "µs"),
           ("busiest", "its busiest thread", "µs"), ("memory", "its memory, at most", "MB"),
           ("gap", "longest time without an answer", "ms"), ("longest", "longest write", "ms"),
           ("unseen", "events outstanding, at most", ""), ("failed", "calls failed and repeated", "")]


@dataclass
class Second:
    report: Report  # of the load
    took_s: float
    cpu_s: float  # of the leader
    threads_ns: collections.Counter[str]
    memory_mb: float


def history_that_fits(wanted: int) -> int:
    return min(wanted, shutil.disk_usage(tempfile.gettempdir()).free // 2 // (3 * REVISION_BYTES))


def seconds_of(load: subprocess.Popen[bytes], member: Member) -> Iterator[Second]:
    assert load.stdout
    begin, cpu_s, threads_ns = time.monotonic(), member.cpu_seconds(), thread_times_ns(member)
    for line in load.stdout:
        before = begin, cpu_s, threads_ns
        begin, cpu_s, threads_ns = time.monotonic(), member.cpu_seconds(), thread_times_ns(member)
        second = Second(json.loads(line), begin - before[0], cpu_s - before[1], threads_ns - before[2],
                        memory_kib(member) / MEGABYTE_KIB)
        shown = second.report | {"cpu_s": second.cpu_s, "memory_mb": second.memory_mb}
        print(time.strftime("%T"), *("%s=%.6g" % pair for pair in shown.items()), file=sys.stderr)
        yield second
    raise AssertionError("the load has failed; " + member.cluster.log_tails())


def writes_in(seconds: list[Second]) -> float:
    return sum(second.report["calls"] for second in seconds)


def time_of(seconds: list[Second]) -> float:
    return sum(second.took_s for second in seconds)


def take_until(clock: Iterator[Second], is_over: Callable[[list[Second]], bool]) -> list[Second]:
    seconds = [next(clock)]
    while not is_over(seconds):
        seconds.append(next(clock))
    return seconds


def summary(seconds: list[Second], has_threads: bool) -> Figures:
    """Goroutines move among threads, so etcd has no busiest thread."""
    writes = max(1, writes_in(seconds))
    threads_ns = sum((second.threads_ns for second in seconds), collections.Counter[str]())
    return {"rate": writes / time_of(seconds), "time": time_of(seconds),
            "cpu": sum(second.cpu_s for second in seconds) * 1e6 / writes,
            **({"busiest": max(threads_ns.values()) / 1e3 / writes} if has_threads else {}),
            "memory": max(second.memory_mb for second in seconds),
            "gap": max(second.report["gap_ms"] for second in seconds),
            "longest": max(second.report["longest_ms"] for second in seconds),
            "failed": sum(second.report["failed"] for second in seconds),
            "unseen": max(second.report["unseen_events"] for second in seconds)}


def size_gb(member: Member) -> float:
    return member.metric("etcd_mvcc_db_total_size_in_bytes") / 1e9


def table(parts: list[list[Second]], has_threads: bool) -> None:
    print("| phase | %s |\n| --- |%s" % (" | ".join(name for _, name, _ in COLUMNS), " ---: |" * len(COLUMNS)))
    for phase, part in zip(PHASES, parts, strict=True):
        figures = summary(part, has_threads)
        cells = (figure(figures.get(key), unit).strip() for key, _, unit in COLUMNS)
        print("| %s | %s |" % (phase, " | ".join(cells)))
    print(flush=True)


def play(cluster: Cluster, load: subprocess.Popen[bytes], history: int, seconds: float) -> None:
    first = leader(cluster)
    clock, filling, noted = seconds_of(load, first), list[Second](), revision_of(first)
    for _ in range(2):
        filling += take_until(clock, lambda part: writes_in(part) >= history / 2 or time_of(part) >= seconds / 2)
        largest_gb = size_gb(first)
        print("compaction to revision", noted, file=sys.stderr)
        noted = int(post(first, "kv/compaction", revision=noted)["header"]["revision"])
    during = take_until(clock, lambda _: all(member.metric(SWEEPS) >= 2 for member in cluster.members))
    print("the compaction is done", file=sys.stderr)
    tenth = max(1, len(filling) // 10)
    after = take_until(clock, lambda part: len(part) >= 2 * tenth)
    print(f"{release(first.binary)} reached a history of {writes_in(filling):,.0f} revisions. Its store had"
          f" {largest_gb:.3g} GB then, and {size_gb(first):.3g} GB at the end.\n")
    table([filling[:tenth], filling[-tenth:], during, after, filling + during + after], not first.theirs)
    assert leader(cluster) is first, "the leader has changed, so these are partly a follower's figures"


def measure(binary: str, options: argparse.Namespace, history: int) -> None:
    folder = make_certificates(options.utl)
    with empty_cluster(binary, folder, "3", FLAGS) as cluster:
        flags = LEASES | {"kind": "swap", "keys": options.nodes, "callers": CALLERS, "connections": 3,
                          "endpoints": ",".join(str(member.secure_client) for member in cluster.members),
                          "identity": folder + "/root", "stride": 1 if options.in_order else STRIDE}
        command = [foreign.build("load"), "-endless", *("-%s=%s" % flag for flag in flags.items())]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as load:
            assert load.stdin and load.stdout and load.stdout.readline(), "the load did not begin"
            load.stdin.write(b"\n")
            play(cluster, load, history, options.minutes * 60)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=1_000_000, help="a multiple of %d" % CALLERS)
    parser.add_argument("--history", type=int, default=HISTORY, help="revisions, if the disk has room for them")
    parser.add_argument("--minutes", type=float, default=20, help="for each server to write the history")
    parser.add_argument("--in-order", action="store_true", help="the nodes renew in the order of their names")
    parser.add_argument("--ours", default=os.path.join(ROOT, "build/src/cmd/etcd"), help="empty: the other alone")
    parser.add_argument("--other", help="default: etcd 3.7 where Go is found, else Debian's; empty: ours alone")
    parser.add_argument("--utl", default=os.path.join(ROOT, "build/src/cmd/etcdutl"), help="makes the certificates")
    options = parser.parse_args()
    if options.nodes <= 0 or options.nodes % CALLERS:
        parser.error("--nodes must be a multiple of %d" % CALLERS)
    history = history_that_fits(options.history)
    print(f"{options.nodes:,} nodes; a history of {history:,} revisions, or of {options.minutes:g} minutes\n")
    for binary in options.ours, newest_etcd() if options.other is None else options.other:
        if binary:
            measure(binary, options, history)
    return 0


if __name__ == "__main__":
    leave(main())

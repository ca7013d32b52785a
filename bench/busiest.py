"""The CPU time of the leader's busiest thread, or of etcd's busiest goroutine. No number of cores makes a member
faster than that allows. It is only a bound: it ignores locks, disks and the garbage collector.

Three members with mutual TLS. The reads come after the writes, so their keys have been updated."""
import collections
import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from calls import make_calls
from live import BIG_QUOTA
from measure import Bench, Cluster, Figures, Group, Member, Row, leader
from secure import certificates

from harness.cluster import free_ports, is_go_program


class Work(NamedTuple):
    name: str
    calls: int
    flags: dict[str, object]
    at_all_members: bool = False


PATIENT = ["--election-timeout=8000", "--heartbeat-interval=500"]  # the first also sets the timeout of a call
LEASES = {"prefix": "/registry/leases/kube-node-lease/n", "keys": 10000, "size": 480}
PODS = {"prefix": "/registry/pods/default/p", "keys": 2000, "size": 10000}
WORK = {
    "lease": Work("Kubernetes' lease transaction, watched, a connection to each member", 20000,
                  LEASES | {"kind": "swap", "callers": 1000}, at_all_members=True),
    "pod": Work("Write a Pod of 10 KB, watched with `prev_kv`", 4000, PODS | {"kind": "swap", "callers": 200}),
    "get": Work("Get a Pod", 20000, PODS | {"kind": "get", "callers": 200}),
    "page": Work("A page of 500 Pods", 96, PODS | {"kind": "list", "limit": 500, "callers": 16}),
    "list": Work("List 10,000 leases", 64, LEASES | {"kind": "list", "callers": 16}),
    "keys": Work("The same, keys only", 256, LEASES | {"kind": "keys", "callers": 16}),
}
ROWS = [row for key, work in WORK.items() for row in (
    Row("busiest_" + key, work.name + ": the leader's busiest thread", "µs"),
    Row("busiest_%s_all" % key, "… all its threads", "µs"))]

# The goroutines that all calls of a connection pass, by a function on their stacks, and how many share that work.
GOROUTINES = {"schedule.(*fifo).run": 1, "v3.(*node).run": 1, "(*raftNode).start": 1, "(*backend).run": 1,
              "(*loopyWriter).run": 1, "(*http2Server).HandleStreams": 1, ").sendLoop": 1, "(*watchableStore).sync": 1,
              "(*streamWriter).run": 2, "(*streamReader).run": 2}


def thread_times_ns(member: Member) -> collections.Counter[str]:
    times: collections.Counter[str] = collections.Counter()
    for task in Path("/proc/%d/task" % member.process.pid).iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            times[task.name] = int((task / "schedstat").read_text().split()[0])
    return times


@contextlib.contextmanager
def by_thread(member: Member, seconds: Figures) -> Iterator[None]:
    before, all_before = thread_times_ns(member), member.cpu_seconds()
    yield
    seconds.update(busiest=max((thread_times_ns(member) - before).values()) / 1e9,
                   all=member.cpu_seconds() - all_before)


@contextlib.contextmanager
def by_goroutine(member: Member, seconds: Figures) -> Iterator[None]:
    """From perf's samples. A goroutine's help for the garbage collector is left out: idle cores would do it."""
    assert shutil.which("perf"), "perf is not installed"
    with tempfile.TemporaryDirectory() as folder:
        samples = os.path.join(folder, "samples")
        command = ["perf", "record", "-qgNB", "--no-bpf-event", "-e", "cpu-clock", "-F", "1000", "-o", samples,
                   "-p", str(member.process.pid), "--", "sh", "-c", "echo; cat"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
            assert perf.stdout and perf.stdout.readline(), "perf cannot record"
            with by_thread(member, seconds):
                yield
        text = subprocess.check_output(["perf", "script", "--no-inline", "-F", "ip,sym", "-i", samples], text=True)
    stacks = text.strip().split("\n\n")
    most = max(sum(function in stack and "gcAssist" not in stack for stack in stacks) / count
               for function, count in GOROUTINES.items())
    assert most, "this etcd has no symbols"
    seconds["busiest"] = seconds["all"] * most / len(stacks)


@contextlib.contextmanager
def new_cluster(binary: str, folder: str) -> Iterator[Cluster]:
    """Without a separate port for HTTP, etcd would serve gRPC under TLS through Go's slower HTTP/2 server."""
    cluster = Cluster(binary, 3, BIG_QUOTA + PATIENT, tls=folder)
    try:
        for member, port in zip(cluster.members, free_ports(3), strict=True):
            member.flags = ["--listen-client-http-urls=http://127.0.0.1:%d" % port]
            member.environment = {"CORACLE_FRONTS": os.environ.get("CORACLE_FRONTS") or "3"}
            member.start()
            member.client = "127.0.0.1:%d" % port  # for health and metrics
        for member in cluster.members:
            member.wait_healthy()
        yield cluster
    finally:
        cluster.stop()


def group_busiest(binary: str, bench: Bench, quick: bool) -> Figures:
    assert os.geteuid() == 0, "only root sees the kernel's share of a goroutine"
    folder, figures = certificates(bench), {}
    meter = by_goroutine if is_go_program(binary) else by_thread
    with new_cluster(binary, folder) as cluster:
        for key, work in WORK.items():
            first = leader(cluster)
            called = cluster.members if work.at_all_members else [first]
            seconds: Figures = {}
            report = make_calls(meter(first, seconds), endpoints=",".join(str(m.secure_client) for m in called),
                                connections=len(called), identity=folder + "/root",
                                total=work.calls // 2 if quick else work.calls, **work.flags)
            figures["busiest_" + key] = seconds["busiest"] * 1e6 / report["calls"]
            figures["busiest_%s_all" % key] = seconds["all"] * 1e6 / report["calls"]
    return figures


GROUPS: dict[str, Group] = {"busiest": group_busiest}

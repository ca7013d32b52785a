"""Work as most clusters have it: Kubernetes' calls, and few calls at a time from etcd's Go client."""
import math
from collections.abc import Iterator
from contextlib import contextmanager

from crowd import crowd
from large import FILL_KEYS
from live import BIG_QUOTA
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Report, Row, memory_kib
from secure import certificates

ROWS = [
    Row("mix_cpu", "Kubernetes' mix, three members with TLS, 1,000 calls a second: CPU a call", "µs", ratio=0.12),
    Row("mix_memory", "… memory not backed by files, each", "MB"),
    Row("mix_full_cpu", "… with 500 calls outstanding: CPU a call", "µs", ratio=0.12),
    Row("mix_full_rate", "… throughput", "/s"),
    Row("few_puts_cpu", "Go's client, 50 callers on 20 connections, Puts among a million keys: CPU", "µs", ratio=0.12),
    Row("few_gets_cpu", "Go's client, 100 connections with one Get each, three members: CPU", "µs", ratio=0.15),
    Row("few_watches_cpu", "1,000 keys, a watcher each, 2,000 Puts a second: CPU an event", "µs", ratio=0.2),
]


@contextmanager
def calling(cluster: Cluster, load: str, **flags: object) -> Iterator[Report]:
    endpoints = ",".join(m.secure_client or m.client for m in cluster.members)
    with crowd(load, endpoint=endpoints, pids=",".join(str(m.process.pid) for m in cluster.members), **flags) as report:
        yield report


def mix(binary: str, bench: Bench, rate: int) -> Report:
    """tests/interop/programs/client37/crowd/kubernetes.go describes the calls. A round of them takes five
    seconds at the lower rate."""
    folder = certificates(bench)
    with Cluster(binary, 3, tls=folder) as cluster, calling(cluster, "kubernetes", identity=folder + "/root", rate=rate,
                                                            seconds=5 * math.ceil(bench.seconds / 5)) as report:
        return report | {"memory": sum(map(memory_kib, cluster.members)) / 3 / MEGABYTE_KIB}


def group_mix(binary: str, bench: Bench, quick: bool) -> Figures:
    report = mix(binary, bench, 1000)
    return {"mix_cpu": report["cpu_us"], "mix_memory": report["memory"]}


def group_mix_full(binary: str, bench: Bench, quick: bool) -> Figures:
    report = mix(binary, bench, 1_000_000)
    return {"mix_full_cpu": report["cpu_us"], "mix_full_rate": report["per_second"]}


def group_few_puts(binary: str, bench: Bench, quick: bool) -> Figures:
    keys = 100_000 if quick else 1_000_000
    with Cluster(binary, 1, BIG_QUOTA) as cluster:
        bench.run(cluster.members, kind="fill", total=keys // FILL_KEYS, key_space=keys, value_bytes=16, connections=2,
                  streams=8, warm_up=0)
        with calling(cluster, "puts", count=20, callers=50, keys=keys, seconds=bench.seconds) as report:
            return {"few_puts_cpu": report["cpu_us"]}


def group_few_gets(binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 3) as cluster:
        bench.run(cluster.members, kind="put", sequential=True, total=1000, key_space=1000, warm_up=0)
        with calling(cluster, "gets", count=100, callers=100, keys=1000, seconds=bench.seconds) as report:
            return {"few_gets_cpu": report["cpu_us"]}


def group_few_watches(binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 1) as cluster:
        report = bench.run(cluster.members, kind="put", watchers=1000, key_space=1000, rate=2000, connections=1,
                           streams=100)
        return {"few_watches_cpu": report["event_cpu_us"]}


GROUPS: dict[str, Group] = {"mix": group_mix, "mix-full": group_mix_full, "few-puts": group_few_puts,
                            "few-gets": group_few_gets, "few-watches": group_few_watches}

"""Plain reads and writes on one and on three members, lists, an idle member, and a million keys."""
import time
from functools import partial
from pathlib import Path

from live import BIG_QUOTA, revision_of
from measure import (MEGABYTE_KIB, Bench, Cluster, Figures, Group, Member, Row, Turns, healthy_since, leader,
                     memory_kib)

ROWS = [
    Row("put_cpu", "Put, one member, 50 × 20, 256 B: CPU", "µs", ratio=1 / 5),
    Row("put_rate", "… throughput", "/s"),
    Row("put_p99", "… p99", "ms"),
    Row("range_cpu", "Range of one key, linearizable, 50 × 20: CPU", "µs", ratio=1 / 15),
    Row("range_rate", "… throughput", "/s"),
    Row("serial_cpu", "Range of one key, serializable, 50 × 20: CPU", "µs", ratio=1 / 15),
    Row("serial_rate", "… throughput", "/s"),
    Row("txn_cpu", "Txn (compare, put), one member, 50 × 20: CPU", "µs"),
    Row("mixed_cpu", "1 Put to 4 Ranges, one member, 50 × 20: CPU", "µs"),
    Row("three_rate", "Put, three members, 1,000 outstanding: throughput", "/s", ratio=5,
        more_is_better=True),
    Row("three_cpu", "… CPU of all three", "µs", ratio=1 / 5),
    Row("three_core", "… of the leader's consensus thread, with separate fronts", "µs", limit=3.1),
    Row("three_memory", "… memory not backed by files right after it, each", "MB", ratio=0.4),
    Row("hundred_rate", "Put, three members, 100 outstanding: throughput", "/s", ratio=5,
        more_is_better=True),
    Row("hundred_p99", "… p99", "ms", ratio=1 / 3),
    Row("paced_p99", "Put, three members, 2,000 a second: p99", "ms", ratio=1 / 3),
    Row("paced_p50", "… p50", "ms"),
    Row("single_p50", "Put, three members, one at a time: p50", "ms", ratio=0.4),
    Row("single_cpu", "… CPU of all three", "µs", ratio=0.25),
    Row("follower_rate", "Range at a follower, linearizable, 10 × 10: throughput", "/s", ratio=10,
        more_is_better=True),
    Row("follower_cpu", "… CPU of all three", "µs"),
    Row("follower_tenfold_rate", "… 10 × 100: throughput", "/s"),
    Row("list_cpu", "10,000 keys × 1 KiB listed: CPU a list", "ms", ratio=0.15),
    Row("list_memory", "… memory above base, 20 at once", "MB", limit=64),
    Row("million_memory", "1,000,000 keys (64 B, 256 B): memory not backed by files", "MB",
        limit=155),
    Row("million_restart", "… restart to healthy", "s", limit=0.5),
    Row("million_cpu", "… its CPU until then", "s"),
    Row("idle_memory", "Idle member: memory not backed by files", "MB", limit=5),
    Row("idle_start", "… start to healthy", "ms", limit=100),
    Row("idle_stop", "… stop", "ms", limit=50),
]


def group_one(binary: str, bench: Bench, quick: bool) -> Turns:
    # Reads first: what a long history costs the other's reads is no part of this figure.
    loads: dict[str, dict[str, object]] = {
        "range": {"kind": "range"}, "serial": {"kind": "range", "serializable": True},
        "put": {"kind": "put"}, "txn": {"kind": "txn"}, "mixed": {"kind": "mixed"}}
    with Cluster(binary, 1, BIG_QUOTA) as cluster:
        bench.run(cluster.members, kind="put", sequential=True, total=10000, warm_up=0)
        for key, options in loads.items():
            for report in bench.turns(cluster.members, **options):
                yield {key + "_cpu": report["cpu_us"], key + "_rate": report["per_second"],
                       key + "_p99": report["p99_us"] / 1e3}


def has_separate_fronts(member: Member) -> bool:
    return any(path.read_text() == "front\n" for path in Path("/proc/%d/task" % member.process.pid).glob("*/comm"))


def main_thread_cpu_us(member: Member) -> float:
    with open("/proc/%d/schedstat" % member.process.pid) as f:
        return int(f.read().split()[0]) / 1e3


def group_three(binary: str, bench: Bench, quick: bool) -> Turns:
    load = {"kind": "put", "connections": 51, "streams": 20}
    with Cluster(binary, 3, BIG_QUOTA) as cluster:
        leading = leader(cluster)
        before_us = main_thread_cpu_us(leading)
        bench.run(cluster.members, **load)
        figures = {"three_memory": sum(map(memory_kib, cluster.members)) / 3 / MEGABYTE_KIB}
        if has_separate_fronts(leading):
            figures["three_core"] = (main_thread_cpu_us(leading) - before_us) / revision_of(leading)
        yield figures
        for report in bench.turns(cluster.members, **load):
            yield {"three_rate": report["per_second"], "three_cpu": report["cpu_us"]}


def group_hundred(binary: str, bench: Bench, quick: bool) -> Turns:
    with Cluster(binary, 3, BIG_QUOTA) as cluster:
        turns = partial(bench.turns, cluster.members, kind="put", connections=9, streams=11)
        for report in turns():
            yield {"hundred_rate": report["per_second"], "hundred_p99": report["p99_us"] / 1e3}
        for report in turns(rate=2000):
            yield {"paced_p99": report["p99_us"] / 1e3, "paced_p50": report["p50_us"] / 1e3}


def group_single(binary: str, bench: Bench, quick: bool) -> Turns:
    with Cluster(binary, 3) as cluster:
        for report in bench.turns([leader(cluster)], watch=cluster.members, kind="put", connections=1, streams=1):
            yield {"single_p50": report["p50_us"] / 1e3, "single_cpu": report["cpu_us"]}


def group_follower(binary: str, bench: Bench, quick: bool) -> Turns:
    with Cluster(binary, 3) as cluster:
        bench.run(cluster.members, kind="put", sequential=True, total=10000, warm_up=0)
        leading = leader(cluster)
        follower = next(m for m in cluster.members if m is not leading)
        turns = partial(bench.turns, [follower], watch=cluster.members, kind="range", connections=10)
        for report in turns(streams=10):
            yield {"follower_rate": report["per_second"], "follower_cpu": report["cpu_us"]}
        for report in turns(streams=100):
            yield {"follower_tenfold_rate": report["per_second"]}


def list_cpu_ms(binary: str, bench: Bench, keys: int) -> float:
    with Cluster(binary, 1) as cluster:
        load = partial(bench.run, cluster.members, value_bytes=1024, key_space=keys)
        load(kind="put", sequential=True, total=keys, warm_up=0)
        report = load(kind="list", list_keys=keys, connections=2, streams=1)
        assert report["answer_bytes"] > keys * 1024, "keys are missing from the list"
        return report["cpu_us"] / 1e3


def group_list(binary: str, bench: Bench, quick: bool) -> Figures:
    figures = {"list_cpu": list_cpu_ms(binary, bench, 10000)}
    with Cluster(binary, 1) as cluster:
        load = partial(bench.run, cluster.members, value_bytes=1024)
        load(kind="put", sequential=True, total=10000, warm_up=0)
        base_kib = memory_kib(cluster.members[0])
        report = load(kind="list", list_keys=10000, connections=20, streams=1, warm_up=0,
                      sample_ms=10)
        figures["list_memory"] = (report["anon_kib_peak"] - base_kib) / MEGABYTE_KIB
    return figures


def group_idle(binary: str, bench: Bench, quick: bool) -> Figures:
    cluster = Cluster(binary, 1)
    try:
        member = cluster.members[0]
        begin = time.monotonic()
        member.start()
        start_s = healthy_since(member, begin)
        time.sleep(2)  # what "idle" means here, not a wait for something
        memory = memory_kib(member) / MEGABYTE_KIB
        return {"idle_start": start_s * 1e3, "idle_memory": memory,
                "idle_stop": member.stop() * 1e3}
    finally:
        cluster.stop()


def group_million(binary: str, bench: Bench, quick: bool) -> Figures:
    keys = 100000 if quick else 1000000
    with Cluster(binary, 1) as cluster:
        member = cluster.members[0]
        bench.run([member], kind="put", sequential=True, total=keys, key_space=keys, key_bytes=64,
                  warm_up=0)
        time.sleep(3)  # what it does behind the answers
        memory = memory_kib(member) / MEGABYTE_KIB
        member.stop(60)
        begin = time.monotonic()
        member.start()
        restart_s = healthy_since(member, begin)
        restart_cpu_s = member.cpu_seconds()
        report = bench.run([member], kind="range", key_space=keys, key_bytes=64, duration=1)
        assert report["answer_bytes"] > 320, "keys are missing after the restart"
        return {"million_memory": memory, "million_restart": restart_s,
                "million_cpu": restart_cpu_s}


GROUPS: dict[str, Group] = {"one": group_one, "three": group_three, "hundred": group_hundred,
                            "single": group_single, "follower": group_follower,
                            "list": group_list,
                            "idle": group_idle, "million": group_million}

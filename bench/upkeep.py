"""What a cluster does for itself: the scrub, the repair of a flipped bit or an emptied disk, and compaction before the
quota fills. etcd does none of it, so it has figures only for the quota."""
import json
import os
import signal
import time
from typing import Any, Callable

from live import ALONE_S, BIG_QUOTA, PACE, PUTS_A_SECOND, over_turns
from measure import Bench, Cluster, Figures, Group, Load, Member, Report, Row, leader, wait_for_disk

from harness import rot
from harness.client import try_post
from harness.cluster import is_go_program
from harness.replacing import ALL, forget_last_repair, lose_disk, wait_ready

REPAIR_S_MAX = 500
VALUE_BYTES = 100_000
QUOTA_BYTES = 64 << 20
SCRUB_DELAY_S = 4  # after a start: an eighth of the interval
PUTS: dict[str, Any] = dict(PACE, kind="put", rate=PUTS_A_SECOND)
ROWS = [
    Row("scrub_rate", "A scrub at the pace of 1 GB in ten minutes, or faster: each member reads", "MB/s"),
    Row("scrub_p99", "… p99 of 2,000 Puts a second meanwhile", "ms"),
    Row("scrub_moved", "… the same / without a scrub", "×", limit=1.1),
    Row("flipped_time", "A bit flips in 1 GB: from discovery to full redundancy", "s", limit=30),
    Row("flipped_failed", "… of 2,000 Puts a second at the other members, those that fail", "", limit=0),
    Row("flipped_p99", "… their p99", "ms"),
    Row("flipped_moved", "… the same / before", "×", limit=2),
    Row("emptied_time", "A follower with 1 GB is emptied: from its start until it votes", "s", limit=30),
    Row("emptied_failed", "… of 2,000 Puts a second at the other members, those that fail", "", limit=0),
    Row("emptied_p99", "… their p99", "ms"),
    Row("emptied_moved", "… the same / before", "×", limit=2),
    Row("quota_failed", "100 times a quota of 64 MiB written to ten keys, at 20 MB/s: writes that fail", "", limit=0),
]


def report_of(load: Load) -> Report:
    """Also if calls have failed, which Bench.wait takes for a failure of the measurement."""
    report: Report = json.loads(load.process.communicate(timeout=600)[0])
    return report


def fill(cluster: Cluster, bench: Bench, keys: int) -> None:
    bench.run([leader(cluster)], kind="put", sequential=True, total=keys, key_space=keys, key_bytes=64,
              value_bytes=VALUE_BYTES, connections=1, streams=4, warm_up=0)


def group_scrub(binary: str, bench: Bench, quick: bool) -> Figures:
    """The scrub reads from the device, so only its pace matters to writers, and not the size of the store."""
    if is_go_program(binary):
        return {}
    with Cluster(binary, 3) as cluster:
        fill(cluster, bench, 300)
        wait_for_disk()

        def p99_ms(interval_s: int) -> float:
            for member in cluster.members:
                member.stop()
                member.flags = ["--scrub-interval=%ds" % interval_s]
            cluster.start()
            return bench.run(cluster.members, warm_up=SCRUB_DELAY_S, duration=ALONE_S, **PUTS)["p99_us"] / 1e3

        def turn() -> Figures:
            alone, p99 = p99_ms(0), p99_ms(8 * SCRUB_DELAY_S)
            member, begin = cluster.members[0], time.monotonic()
            before = member.metric("coracle_scrub_bytes_total")
            time.sleep(1)
            read = member.metric("coracle_scrub_bytes_total") - before
            return {"alone": alone, "p99": p99, "rate": read / (time.monotonic() - begin) / 1e6}

        return over_turns("scrub", quick, turn)


def over_repairs(name: str, cluster: Cluster, bench: Bench, quick: bool, harm: Callable[[Member], None],
                 repair: Callable[[Member], None]) -> Figures:
    """In turns: Puts alone, and Puts while a follower with 1 GB recovers from the harm."""
    fill(cluster, bench, 1_000 if quick else 10_000)

    def turn() -> Figures:
        first = leader(cluster)
        sick = next(member for member in cluster.members if member is not first)
        others = [member for member in cluster.members if member is not sick]
        wait_for_disk()
        alone = bench.run(others, warm_up=0.3, duration=ALONE_S, **PUTS)
        harm(sick)
        load = bench.begin(others, warm_up=0.3, duration=600, **PUTS)
        try:
            time.sleep(0.4)
            begin = time.monotonic()
            repair(sick)
            took_s = time.monotonic() - begin
        finally:
            load.process.send_signal(signal.SIGINT)
            during = report_of(load)
        return {"time": took_s, "failed": during["errors"],
                "alone": alone["p99_us"] / 1e3, "p99": during["p99_us"] / 1e3}

    return over_turns(name, quick, turn)


def group_flipped(binary: str, bench: Bench, quick: bool) -> Figures:
    def flip(member: Member) -> None:
        forget_last_repair(member)
        path = rot.store_files(member, "*.seg")[0]
        rot.flip(path, os.path.getsize(path) // 2)

    def repair(member: Member) -> None:
        since = member.log_size()
        try_post(member, "maintenance/hashkv")  # reads the value, as the scrub would one day
        member.wait_for_log("replaced the damaged store", since=since, timeout_s=REPAIR_S_MAX)
        wait_ready(member, REPAIR_S_MAX)

    if is_go_program(binary):
        return {}
    with Cluster(binary, 3, [*BIG_QUOTA, "--scrub-interval=0"]) as cluster:
        return over_repairs("flipped", cluster, bench, quick, flip, repair)


def group_emptied(binary: str, bench: Bench, quick: bool) -> Figures:
    def empty(member: Member) -> None:
        lose_disk(member)
        wait_for_disk()

    if is_go_program(binary):
        return {}
    with Cluster(binary, 3, [*BIG_QUOTA, ALL]) as cluster:
        return over_repairs("emptied", cluster, bench, quick, empty,
                            lambda member: wait_ready(member.start(), REPAIR_S_MAX))


def group_quota(binary: str, bench: Bench, quick: bool) -> Figures:
    flags = [] if is_go_program(binary) else ["--auto-compaction-at-quota=80", "--auto-compaction-keep=1s"]
    with Cluster(binary, 3, ["--quota-backend-bytes=%d" % QUOTA_BYTES, *flags]) as cluster:
        rate, quotas = (40, 3) if quick else (200, 100)
        seconds = quotas * QUOTA_BYTES // (rate * VALUE_BYTES) + 1
        load = bench.begin(cluster.members, kind="put", rate=rate, duration=seconds, key_space=10,
                           value_bytes=VALUE_BYTES, warm_up=0, **PACE)
        return {"quota_failed": report_of(load)["errors"]}


GROUPS: dict[str, Group] = {"scrub": group_scrub, "flipped": group_flipped, "emptied": group_emptied,
                            "quota": group_quota}

"""What a cluster does for itself: the scrub, the repair of a flipped bit, and compaction before the quota fills.
etcd does none of it, so it has figures only for the quota."""
import json
import os
import signal
import time

from live import BIG_QUOTA, PACE
from measure import Bench, Cluster, Figures, Group, Load, Member, Report, Row, http_get, leader, wait_for, wait_for_disk

from harness import rot
from harness.client import try_post
from harness.cluster import is_go_program

VALUE_BYTES = 100_000
QUOTA_BYTES = 64 << 20
ROWS = [
    Row("scrub_rate", "A scrub of 1 GB every ten minutes: each member reads", "MB/s"),
    Row("scrub_p99", "… p99 of 2,000 Puts a second, against no scrub", "×", limit=1.1),
    Row("flipped", "A bit flips in 1 GB, beside 2,000 Puts a second: from discovery to full redundancy", "s", limit=30),
    Row("flipped_failed", "… calls that fail at the other members", "", limit=0),
    Row("flipped_p99", "… their p99 against that before", "×", limit=2),
    Row("quota_failed", "100 times a quota of 64 MiB written to ten keys, at 20 MB/s: writes that fail", "", limit=0),
]


def report_of(load: Load) -> Report:
    """Also if calls have failed, which Bench.wait takes for a failure of the measurement."""
    report: Report = json.loads(load.process.communicate(timeout=600)[0])
    return report


def fill(cluster: Cluster, bench: Bench, quick: bool) -> None:
    keys = 1_000 if quick else 10_000
    bench.run([leader(cluster)], kind="put", sequential=True, total=keys, key_space=keys, key_bytes=64,
              value_bytes=VALUE_BYTES, connections=1, streams=4, warm_up=0)


def restart_with(cluster: Cluster, flag: str) -> None:
    for member in cluster.members:
        member.stop()
        member.flags = [flag]
        member.start().wait_healthy()
    wait_for_disk()


def group_scrub(binary: str, bench: Bench, quick: bool) -> Figures:
    """At 144 times the usual pace."""
    if is_go_program(binary):
        return {}
    seconds, counter = (5 if quick else 30), "coracle_scrub_bytes_total"
    with Cluster(binary, 3, BIG_QUOTA) as cluster:
        fill(cluster, bench, quick)
        restart_with(cluster, "--scrub-interval=0")
        without = bench.run(cluster.members, kind="put", rate=2000, duration=seconds, **PACE)
        restart_with(cluster, "--scrub-interval=%ds" % (60 if quick else 600))
        wait_for(lambda: all(member.metric(counter) for member in cluster.members), "the scrubs begin", 120)
        begin, before = time.monotonic(), cluster.members[0].metric(counter)
        during = bench.run(cluster.members, kind="put", rate=2000, duration=seconds, **PACE)
        rate = (cluster.members[0].metric(counter) - before) / (time.monotonic() - begin) / 1e6
    return {"scrub_rate": rate, "scrub_p99": during["p99_us"] / without["p99_us"]}


def is_repaired(member: Member) -> bool:
    assert member.alive(), "it has ended: " + member.log_tail()
    has_store = bool(member.log_lines("replaced the damaged store"))
    return has_store and http_get("http://%s/readyz" % member.client)[0] == 200


def group_flipped(binary: str, bench: Bench, quick: bool) -> Figures:
    if is_go_program(binary):
        return {}
    with Cluster(binary, 3, BIG_QUOTA) as cluster:
        fill(cluster, bench, quick)
        first = leader(cluster)
        sick = next(member for member in cluster.members if member is not first)
        others = [member for member in cluster.members if member is not sick]
        wait_for_disk()
        before = bench.run(others, kind="put", rate=2000, duration=10, **PACE)
        path = rot.store_files(sick, "*.seg")[0]
        rot.flip(path, os.path.getsize(path) // 2)
        load = bench.begin(others, kind="put", rate=2000, warm_up=0, duration=600, **PACE)
        try:
            begin = time.monotonic()
            try_post(sick, "maintenance/hashkv")  # reads the value, as the scrub would one day
            wait_for(lambda: is_repaired(sick), "the repair", 500)
            took_s = time.monotonic() - begin
        finally:
            load.process.send_signal(signal.SIGINT)
            during = report_of(load)
    return {"flipped": took_s, "flipped_failed": during["errors"], "flipped_p99": during["p99_us"] / before["p99_us"]}


def group_quota(binary: str, bench: Bench, quick: bool) -> Figures:
    flags = [] if is_go_program(binary) else ["--auto-compaction-at-quota=80", "--auto-compaction-keep=1s"]
    with Cluster(binary, 3, ["--quota-backend-bytes=%d" % QUOTA_BYTES, *flags]) as cluster:
        rate, quotas = (40, 3) if quick else (200, 100)
        seconds = quotas * QUOTA_BYTES // (rate * VALUE_BYTES) + 1
        load = bench.begin(cluster.members, kind="put", rate=rate, duration=seconds, key_space=10,
                           value_bytes=VALUE_BYTES, warm_up=0, **PACE)
        return {"quota_failed": report_of(load)["errors"]}


GROUPS: dict[str, Group] = {"scrub": group_scrub, "flipped": group_flipped, "quota": group_quota}

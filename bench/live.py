"""What goes on beside reads and writes: leases, compaction, snapshots, a new member. Each group starts a
member of its own and gives back its figures, which compare.py puts into its table."""
import json
import os
import re
import time
import urllib.request
from typing import Any, Callable

from large import fill_and_release_log, save_snapshot, settle
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Member, Row, http_get, wait_for
from cluster import free_ports

ROWS = [
    Row("grant_rate", "Leases granted, 50 × 20: throughput", "/s"),
    Row("grant_cpu", "… CPU a grant", "µs", ratio=1 / 5),
    Row("expiry_late", "10,000 leases due at once: the last is gone after", "s"),
    Row("expiry_p99", "… p99 of 2,000 Puts a second meanwhile", "ms", ratio=1 / 3),
    Row("expiry_moved", "… the same / before", "×", limit=1.2),
    Row("expiry_longest", "… the longest of them", "ms", limit=50),
    Row("compaction_time", "500,000 changes compacted to 100,000 in ten pieces: time", "s"),
    Row("compaction_moved", "… p99 of 2,000 Puts a second meanwhile / before", "×", limit=1.2),
    Row("compaction_longest", "… the longest of them", "ms", limit=50),
    Row("compaction_sync", "… the slowest sync of the log meanwhile, at most", "ms"),
    Row("snapshot_time", "Snapshot of 1,000,000 keys (64 B, 256 B): time", "s"),
    Row("snapshot_size", "… its size", "MB"),
    Row("snapshot_memory", "… the member's memory grows by", "MB", limit=64),
    Row("snapshot_moved", "… p99 of 2,000 Puts a second meanwhile / before", "×", limit=1.2),
    Row("snapshot_longest", "… the longest of them", "ms", limit=50),
    Row("snapshot_sync", "… the slowest sync of the log meanwhile, at most", "ms"),
    Row("join_time", "A learner receives 1,000,000 keys (64 B, 256 B): time", "s"),
    Row("join_moved", "… p99 of 2,000 Puts a second meanwhile / before", "×", limit=1.2),
    Row("join_longest", "… the longest of them", "ms", limit=50),
]

PACE = {"connections": 9, "streams": 11}  # of Puts that fall due at a rate
LARGE = {"key_bytes": 64, "value_bytes": 256}
PUTS_A_SECOND = 2000
COMPACTIONS = 10
BIG_QUOTA = ["--quota-backend-bytes", str(8 << 30)]


class Observing:
    """While it lasts, this process runs only where nobody else wants the processor: it looks on at
    a load that is measured in milliseconds, on the same few cores. No process is to be started in
    it, which would run the same way."""

    def __enter__(self) -> None:
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))

    def __exit__(self, *error: object) -> None:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


# ── Leases ───────────────────────────────────────────────────────────────────────────────────


def leases(member: Member) -> float:
    """Granted and not gone; by one page of metrics, which is work for a member too."""
    status, body = http_get("http://%s/metrics" % member.client, 20)
    assert status == 200
    granted, gone = (float(re.findall(r"^etcd_debugging_lease_%s_total (\S+)$" % what, body, re.M)[0])
                     for what in ("granted", "revoked"))
    return granted - gone


def group_lease(binary: str, bench: Bench, quick: bool) -> Figures:
    figures = {}
    with Cluster(binary, 1) as cluster:
        report = bench.run(cluster.members, kind="grant", lease_ttl=3600)
        figures["grant_rate"] = report["per_second"]
        figures["grant_cpu"] = report["cpu_us"]
    with Cluster(binary, 1) as cluster:
        figures.update(mass_expiry(cluster.members[0], bench, 3000 if quick else 10000))
    return figures


def mass_expiry(member: Member, bench: Bench, count: int, ttl_s: int = 5) -> Figures:
    """All are due within the time that granting took; Puts go on meanwhile, and are measured from
    the first one's end to the last one's. It is looked at rarely, so as not to measure the looking.
    """
    alone = bench.run([member], kind="put", rate=PUTS_A_SECOND, **PACE)
    begin = time.monotonic()
    bench.run([member], kind="grant", total=count, lease_ttl=ttl_s, warm_up=0)
    granted = time.monotonic()
    assert leases(member) >= count
    time.sleep(max(0, begin + ttl_s - 1.2 - time.monotonic()))
    load = bench.begin([member], kind="put", rate=PUTS_A_SECOND, warm_up=1, duration=120, **PACE)
    with Observing():
        time.sleep(1.2)
        while leases(member):
            assert time.monotonic() < granted + 100
            time.sleep(0.1)
        over = time.monotonic()
    report = bench.end(load)
    return {"expiry_late": over - granted - ttl_s, "expiry_p99": report["p99_us"] / 1e3,
            "expiry_moved": report["p99_us"] / alone["p99_us"], "expiry_longest": report["max_us"] / 1e3}


# ── Compaction and snapshots, and what writers notice ────────────────────────────────────────


def sync_counts(member: Member) -> dict[float, float]:
    """Of each bucket of the log's syncs, how many came no later."""
    status, body = http_get("http://%s/metrics" % member.client, 20)
    assert status == 200
    counts = {}
    for bound, count in re.findall(
            r'^etcd_disk_wal_fsync_duration_seconds_bucket\{le="([^"]+)"\} (\S+)$', body, re.M):
        counts[float(bound.replace("+Inf", "inf"))] = float(count)
    return counts


def slowest_bucket_ms(before: dict[float, float], after: dict[float, float]) -> float:
    """The upper bound of the slowest sync between two looks."""
    slowest, below = 0.0, 0.0
    for bound in sorted(after):
        so_far = after[bound] - before[bound]
        if so_far > below:
            slowest, below = bound, so_far
    return slowest * 1e3


def beside_writes(member: Member, bench: Bench, key_space: int,
                  work: Callable[[float], None]) -> tuple[float, float, float, float]:
    """Puts at a steady rate, alone and then while work(end) runs, where end is when it may have
    taken as long: (p99 meanwhile / p99 alone, the longest meanwhile in ms, memory grown in MB, the
    slowest sync's bucket in ms)."""
    options = dict(PACE, kind="put", rate=PUTS_A_SECOND, key_space=key_space, sample_ms=10, **LARGE)
    settle(member)
    alone = bench.run([member], **options)
    syncs = sync_counts(member)
    puts = member.metric("etcd_mvcc_put_total")
    load = bench.begin([member], warm_up=1, duration=300, **options)
    wait_for(lambda: member.metric("etcd_mvcc_put_total") > puts, "writes have begun")
    time.sleep(1)
    work(time.monotonic() + bench.seconds)
    report = bench.end(load)
    return (report["p99_us"] / alone["p99_us"], report["max_us"] / 1e3,
            (report["anon_kib_peak"] - report["anon_kib_before"]) / MEGABYTE_KIB,
            slowest_bucket_ms(syncs, sync_counts(member)))


def post(member: Member, path: str, body: object, timeout_s: float = 120) -> Any:
    request = urllib.request.Request("http://%s%s" % (member.client, path),
                                     json.dumps(body).encode())
    with urllib.request.urlopen(request, timeout=timeout_s) as answer:
        return json.load(answer)


def revision(member: Member) -> int:
    return int(member.metric("etcd_debugging_mvcc_current_revision"))


def group_compaction(binary: str, bench: Bench, quick: bool) -> Figures:
    keys, versions = (20000, 5) if quick else (100000, 5)
    with Cluster(binary, 1, flags=BIG_QUOTA) as cluster:
        member = cluster.members[0]
        bench.run([member], kind="put", sequential=True, total=keys * versions, key_space=keys,
                  warm_up=0, **LARGE)
        took: list[float] = []

        def compact(end: float) -> None:
            """In pieces, spread over the time; what is cleaned behind them counts too."""
            first, last = 1, revision(member)
            with Observing():
                for piece in range(COMPACTIONS):
                    begin = time.monotonic()
                    upto = first + (last - first) * (piece + 1) // COMPACTIONS
                    post(member, "/v3/kv/compaction", {"revision": upto, "physical": True})
                    took.append(time.monotonic() - begin)
                    pause_s = (end - time.monotonic()) / (COMPACTIONS - piece)
                    time.sleep(max(0, pause_s))
        moved, longest, _, sync_ms = beside_writes(member, bench, keys, compact)
        return {"compaction_time": sum(took), "compaction_moved": moved,
                "compaction_longest": longest, "compaction_sync": sync_ms}


def group_snapshot(binary: str, bench: Bench, quick: bool) -> Figures:
    keys = 100000 if quick else 1000000
    with Cluster(binary, 1, flags=BIG_QUOTA) as cluster:
        member = cluster.members[0]
        fill_and_release_log(member, bench, keys)
        path = os.path.join(cluster.dir, "large.db")
        took: list[float] = []

        def save(end: float) -> None:
            while not took or time.monotonic() < end:
                begin = time.monotonic()
                save_snapshot(member, bench, path)
                took.append(time.monotonic() - begin)
        moved, longest, grown, sync_ms = beside_writes(member, bench, keys, save)
        return {"snapshot_time": min(took), "snapshot_size": os.path.getsize(path) / 1e6,
                "snapshot_memory": grown, "snapshot_moved": moved, "snapshot_longest": longest,
                "snapshot_sync": sync_ms}


def group_join(binary: str, bench: Bench, quick: bool) -> Figures:
    """The learner shares processors and disk with the leader, which it would not in production."""
    keys = 100000 if quick else 1000000
    with Cluster(binary, 1, flags=BIG_QUOTA) as cluster:
        member = cluster.members[0]
        fill_and_release_log(member, bench, keys)
        learner = Member(cluster, "learner", binary, *free_ports(2))
        cluster.members.append(learner)
        cluster.flags.append("--initial-cluster-state=existing")
        filled = revision(member)
        took: list[float] = []

        def has_arrived() -> bool:
            try:
                return int(post(learner, "/v3/maintenance/status", {}, 5)["header"]["revision"]) >= filled
            except OSError:
                return False

        def join(end: float) -> None:
            begin = time.monotonic()
            post(member, "/v3/cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True})
            learner.start()
            with Observing():
                while not has_arrived():
                    assert learner.alive() and time.monotonic() < begin + 200, learner.log_tail()
                    time.sleep(0.1)
            took.append(time.monotonic() - begin)
        moved, longest, _, _ = beside_writes(member, bench, keys, join)
        return {"join_time": took[0], "join_moved": moved, "join_longest": longest}


GROUPS: dict[str, Group] = {"lease": group_lease, "compaction": group_compaction,
                            "snapshot": group_snapshot,
                            "join": group_join}

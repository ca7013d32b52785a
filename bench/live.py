"""What goes on beside reads and writes: leases, compaction, snapshots, a new member. Each group starts a
member of its own and gives back its figures, which compare.py puts into its table."""
import contextlib
import os
import re
import shutil
import statistics
import tempfile
import time
from functools import partial
from typing import Callable

from large import fill, fill_and_release_log, save_snapshot, settle
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Member, Row, http_get, post, wait_for, wait_for_disk
from harness.cluster import free_ports

ROWS = [
    Row("grant_rate", "Leases granted, 50 × 20: throughput", "/s"),
    Row("grant_cpu", "… CPU a grant", "µs", ratio=1 / 5),
    Row("expiry_late", "10,000 leases due at once: the last is gone after", "s"),
    Row("expiry_p99", "… p99 of 2,000 Puts a second meanwhile", "ms", ratio=1 / 3),
    Row("expiry_moved", "… the same / before", "×", limit=1.2),
    Row("expiry_longest", "… the longest of them", "ms", limit=50),
    Row("compaction_time", "500,000 changes compacted to 100,000 in ten pieces: time", "s"),
    Row("compaction_p99", "… p99 of 2,000 Puts a second meanwhile", "ms"),
    Row("compaction_moved", "… the same / before", "×", limit=1.2),
    Row("compaction_longest", "… the longest of them", "ms", limit=50),
    Row("compaction_sync", "… the slowest sync of the log meanwhile, at most", "ms"),
    Row("snapshot_time", "Snapshot of 1,000,000 keys (64 B, 256 B): time", "s"),
    Row("snapshot_size", "… its size", "MB"),
    Row("snapshot_memory", "… the member's memory grows by", "MB", limit=64),
    Row("snapshot_p99", "… p99 of 2,000 Puts a second meanwhile", "ms"),
    Row("snapshot_moved", "… the same / before", "×", limit=1.2),
    Row("snapshot_longest", "… the longest of them", "ms", limit=50),
    Row("snapshot_sync", "… the slowest sync of the log meanwhile, at most", "ms"),
    Row("snapshot_apart_moved", "… p99 / before, if it is not saved to the member's disk", "×", limit=1.2),
    Row("join_time", "A learner receives 1,000,000 keys (64 B, 256 B): time", "s"),
    Row("join_p99", "… p99 of 2,000 Puts a second meanwhile", "ms"),
    Row("join_moved", "… the same / before", "×", limit=1.2),
    Row("join_longest", "… the longest of them", "ms", limit=50),
    Row("join_apart_moved", "… p99 / before, if the learner is in memory and yields the cores", "×", limit=1.2),
]

PACE = {"connections": 9, "streams": 11}  # of Puts that fall due at a rate
LARGE = {"key_bytes": 64, "value_bytes": 256}
PUTS_A_SECOND = 2000
COMPACTIONS = 10
TURNS = 3
ALONE_S = 3
MEMORY_DIR = "/dev/shm"
BIG_QUOTA = ["--quota-backend-bytes", str(8 << 30)]


class Observing:
    """While it lasts, this process runs only where nobody else wants the processor: it looks on at
    a load that is measured in milliseconds, on the same few cores. A process that is started in it
    runs the same way."""

    def __enter__(self) -> None:
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))

    def __exit__(self, *error: object) -> None:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


def over_turns(name: str, quick: bool, turn: Callable[[], Figures]) -> Figures:
    """One stall of a virtual machine decides a turn's p99, and stalls only ever add. So each p99 is that of the
    calmest turn, with the work and without it. Peaks are those of all turns, and the rest are medians."""
    turns = [turn() for _ in range(1 if quick else TURNS)]
    figures = {key: statistics.median(t[key] for t in turns) for key in turns[0]}
    figures |= {key: max(t[key] for t in turns) for key in figures.keys() & {"longest", "sync", "memory", "failed"}}
    figures |= {key: min(t[key] for t in turns) for key in ("p99", "alone")}
    figures["moved"] = figures["p99"] / figures["alone"]
    return {name + "_" + key: value for key, value in figures.items()}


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
        expiry = partial(mass_expiry, cluster.members[0], bench, 3000 if quick else 10000)
        return figures | over_turns("expiry", quick, expiry)


def mass_expiry(member: Member, bench: Bench, count: int, ttl_s: int = 3) -> Figures:
    """All are due within the time that granting took; Puts go on meanwhile, and are measured from
    the first one's end to the last one's. The end shows in the key of one more lease, because reading
    the metrics meanwhile would delay one Put in a hundred."""
    wait_for_disk()
    alone = bench.run([member], kind="put", rate=PUTS_A_SECOND, duration=ALONE_S, **PACE)
    begin = time.monotonic()
    bench.run([member], kind="grant", total=count, lease_ttl=ttl_s, warm_up=0)
    granted = time.monotonic()
    post(member, "kv/put", key=b"last", lease=post(member, "lease/grant", TTL=ttl_s)["ID"])
    assert leases(member) > count
    time.sleep(max(0, begin + ttl_s - 1.2 - time.monotonic()))
    load = bench.begin([member], kind="put", rate=PUTS_A_SECOND, warm_up=1, duration=120, **PACE)
    with Observing():
        time.sleep(1.2)
        while "kvs" in post(member, "kv/range", key=b"last"):
            assert time.monotonic() < granted + 100
            time.sleep(0.1)
        over = time.monotonic()
    report = bench.end(load)
    assert leases(member) < count / 100, "the last lease did not end last"
    return {"late": over - granted - ttl_s, "p99": report["p99_us"] / 1e3,
            "alone": alone["p99_us"] / 1e3, "longest": report["max_us"] / 1e3}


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


def beside_writes(member: Member, bench: Bench, key_space: int, work: Callable[[], float]) -> Figures:
    """Puts at a steady rate, alone and then while work() runs, which returns the seconds that it took."""
    options = dict(PACE, kind="put", rate=PUTS_A_SECOND, key_space=key_space, sample_ms=10, warm_up=0.3, **LARGE)
    settle(member)
    wait_for_disk()
    alone = bench.run([member], duration=ALONE_S, **options)
    syncs = sync_counts(member)
    puts = member.metric("etcd_mvcc_put_total")
    load = bench.begin([member], duration=300, **options)
    wait_for(lambda: member.metric("etcd_mvcc_put_total") > puts, "writes have begun")
    time.sleep(0.3)
    took_s = work()
    report = bench.end(load)
    return {"time": took_s, "alone": alone["p99_us"] / 1e3, "p99": report["p99_us"] / 1e3,
            "longest": report["max_us"] / 1e3, "sync": slowest_bucket_ms(syncs, sync_counts(member)),
            "memory": (report["anon_kib_peak"] - report["anon_kib_before"]) / MEGABYTE_KIB}


def revision_of(member: Member) -> int:
    return int(member.metric("etcd_debugging_mvcc_current_revision"))


def group_compaction(binary: str, bench: Bench, quick: bool) -> Figures:
    keys, versions = (20000, 5) if quick else (100000, 5)
    with Cluster(binary, 1, flags=BIG_QUOTA) as cluster:
        member = cluster.members[0]

        def compact(first: int, last: int) -> float:
            """In pieces, spread over the time; what is cleaned behind them counts too."""
            took_s, end = 0.0, time.monotonic() + bench.seconds
            with Observing():
                for piece in range(COMPACTIONS):
                    begin = time.monotonic()
                    upto = first + (last - first) * (piece + 1) // COMPACTIONS
                    post(member, "kv/compaction", revision=upto, physical=True)
                    took_s += time.monotonic() - begin
                    time.sleep(max(0, (end - time.monotonic()) / (COMPACTIONS - piece)))
            return took_s

        def turn() -> Figures:
            first = revision_of(member)
            for _ in range(versions):
                fill(member, bench, 0, keys, LARGE["value_bytes"])
            return beside_writes(member, bench, keys, partial(compact, first, revision_of(member)))

        return over_turns("compaction", quick, turn)


def to_both_places(name: str, receive: Callable[[Cluster, Bench, int, str], Figures],
                   binary: str, bench: Bench, quick: bool) -> Figures:
    """The receiver writes to the member's disk, and then to memory, which stands for another disk. It shares
    the member's processors in both cases, but a learner in memory gets only their idle time."""
    keys = 100000 if quick else 1000000
    with Cluster(binary, 1, flags=BIG_QUOTA) as cluster:
        fill_and_release_log(cluster.members[0], bench, keys)
        cluster.flags.append("--initial-cluster-state=existing")
        figures = over_turns(name, quick, partial(receive, cluster, bench, keys, cluster.dir))
        if os.path.isdir(MEMORY_DIR) and shutil.disk_usage(MEMORY_DIR).free > 2e9:
            with tempfile.TemporaryDirectory(dir=MEMORY_DIR) as folder:
                figures |= over_turns(name + "_apart", quick, partial(receive, cluster, bench, keys, folder))
        return figures


def receive_snapshot(cluster: Cluster, bench: Bench, keys: int, folder: str) -> Figures:
    member, path = cluster.members[0], os.path.join(folder, "large.db")

    def save() -> float:
        begin = time.monotonic()
        save_snapshot(member, bench, path)
        return time.monotonic() - begin

    return beside_writes(member, bench, keys, save) | {"size": os.path.getsize(path) / 1e6}


def receive_as_learner(cluster: Cluster, bench: Bench, keys: int, folder: str) -> Figures:
    member = cluster.members[0]
    learner = Member(cluster, "learner", member.binary, *free_ports(2))
    learner.dir = os.path.join(folder, "learner.data")
    cluster.members.append(learner)
    filled = revision_of(member)

    def header() -> dict[str, str]:
        try:
            return dict(post(learner, "maintenance/status")["header"])
        except AssertionError:
            return {}

    def join() -> float:
        begin = time.monotonic()
        post(member, "cluster/member/add", peerURLs=[learner.peer_url], isLearner=True)
        with contextlib.ExitStack() as stack:
            if folder.startswith(MEMORY_DIR):
                stack.enter_context(Observing())
            learner.start()
        with Observing():
            while int(header().get("revision", 0)) < filled:
                assert learner.alive() and time.monotonic() < begin + 200, learner.log_tail()
                time.sleep(0.1)
        return time.monotonic() - begin

    figures = beside_writes(member, bench, keys, join)
    learner_id = wait_for(header, "the learner's id")["member_id"]
    cluster.members.pop().kill()
    post(member, "cluster/member/remove", ID=learner_id)
    shutil.rmtree(learner.dir)
    return figures


GROUPS: dict[str, Group] = {"lease": group_lease, "compaction": group_compaction,
                            "snapshot": partial(to_both_places, "snapshot", receive_snapshot),
                            "join": partial(to_both_places, "join", receive_as_learner)}

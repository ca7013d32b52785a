"""Large stores: room on the disk, snapshots, restarts, and more values than fit into memory.

The groups `keys30m` and `store40g` need 7 and 45 GB of disk, and take minutes. Their goals do not
depend on the other server, so run them with `--other ''`."""
import os
import shutil
import statistics
import subprocess
import time

from measure import Bench, Cluster, Figures, Group, Member, Row, healthy_since, memory_kib

ROWS = [
    Row("disk_size", "1,000,000 keys (64 B, 256 B): data directory", "MB", ratio=0.6),
    Row("disk_store", "… without the write-ahead log", "MB"),
    Row("txn_disk_size", "… written in transactions alone: data directory", "MB", ratio=0.6),
    Row("txn_disk_store", "… without the write-ahead log", "MB"),
    Row("snapshot_cpu_1", "Snapshot of 1,000,000 keys (64 B, 32 B): the member's CPU", "s", limit=0.8),
    Row("snapshot_cpu_10", "… of 10,000,000", "s", limit=8),
    Row("crash_3", "3,000,000 keys (64 B, 32 B): healthy after `kill -9`", "s"),
    Row("restart_3", "… after a stop", "s"),
    Row("crash_30", "30,000,000 keys (64 B, 32 B): healthy after `kill -9`", "s", limit=15),
    Row("restart_30", "… after a stop", "s", limit=5),
    Row("stop_30", "… that stop", "s"),
    Row("filled_30", "… memory a key, as written", "B", limit=60),
    Row("memory_30", "… memory a key, after the restart", "B", limit=60),
    Row("small_put", "1 GB of 32 KiB values, 1,000 Puts and 1,000 Ranges a second: p99 of a Put", "ms"),
    Row("small_range", "… of a Range of any key", "ms"),
    Row("large_put", "40 GB against 1 GB: p99 of a Put", "×", limit=1.2),
    Row("large_range", "… of a Range of any key", "×", limit=1.2),
]

TURNS = 7
MILLION = 1000000
FILL_KEYS = 125  # in each request of etcd-bench --kind=fill
SINGLE_PUTS = 40000
QUOTA = ["--quota-backend-bytes", str(60 << 30)]
PURGE_S = 30  # etcd removes old log files this often
LARGE_VALUE_BYTES = 32 << 10


def fill(member: Member, bench: Bench, first: int, end: int, value_bytes: int) -> None:
    """Puts the keys with the numbers from first to before end."""
    bench.run([member], kind="fill", first_key=first, key_space=end, total=(end - first) // FILL_KEYS,
              key_bytes=64, value_bytes=value_bytes, connections=1, streams=8, warm_up=0)


def fill_and_release_log(member: Member, bench: Bench, keys: int) -> None:
    """Both servers keep a number of log entries, whatever their size. So the last keys come as single Puts."""
    fill(member, bench, 0, keys - SINGLE_PUTS, 256)
    bench.run([member], kind="put", sequential=True, first_key=keys - SINGLE_PUTS, total=SINGLE_PUTS,
              key_space=keys, key_bytes=64, warm_up=0)


def save_snapshot(member: Member, bench: Bench, path: str) -> None:
    done = subprocess.run([bench.ctl, "--endpoints", member.client, "snapshot", "save", path],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=300, check=False)
    assert done.returncode == 0, done.stderr


def settle(member: Member) -> None:
    """Waits until the member has finished what it does behind its answers."""
    for _ in range(100):
        before = member.cpu_seconds()
        time.sleep(0.5)
        if member.cpu_seconds() - before < 0.025:
            return


def allocated_mb(directory: str) -> float:
    return sum(os.stat(os.path.join(at, name)).st_blocks
               for at, _, names in os.walk(directory) for name in names) * 512 / 1e6


def disk_figures(member: Member, prefix: str) -> Figures:
    log = os.path.join(member.dir, "member", "wal")
    settle(member)
    end = time.monotonic() + PURGE_S
    while sum(name.endswith(".wal") for name in os.listdir(log)) > 5 and time.monotonic() < end:
        time.sleep(0.5)
    size = allocated_mb(member.dir)
    return {prefix + "disk_size": size, prefix + "disk_store": size - allocated_mb(log)}


def group_disk(binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 1) as cluster:
        fill_and_release_log(cluster.members[0], bench, MILLION)
        return disk_figures(cluster.members[0], "")


def group_disk_txn(binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 1) as cluster:
        fill(cluster.members[0], bench, 0, MILLION, 256)
        return disk_figures(cluster.members[0], "txn_")


def snapshot_cpu_s(member: Member, bench: Bench) -> float:
    path = member.dir + ".db"
    settle(member)
    before = member.cpu_seconds()
    save_snapshot(member, bench, path)
    os.unlink(path)
    return float(member.cpu_seconds() - before)


def start_s(member: Member) -> float:
    begin = time.monotonic()
    member.start()
    return healthy_since(member, begin, 600)


def many_keys(binary: str, bench: Bench, millions: int) -> Figures:
    """Takes a snapshot at a third of the keys. The crash and the stop each follow a load at once."""
    keys = millions * MILLION
    with Cluster(binary, 1, flags=QUOTA) as cluster:
        member = cluster.members[0]
        fill(member, bench, 0, keys // 3, 32)
        snapshot = {"snapshot_cpu_%d" % (millions // 3): snapshot_cpu_s(member, bench)}
        fill(member, bench, keys // 3, keys, 32)
        figures = {"filled": memory_kib(member) * 1024 / keys}
        member.kill()
        figures["crash"] = start_s(member)
        fill(member, bench, 0, keys // 10, 32)
        figures["stop"] = member.stop(60)
        figures["restart"] = start_s(member)
        figures["memory"] = memory_kib(member) * 1024 / keys
        assert member.metric("etcd_debugging_mvcc_keys_total") == keys
        return snapshot | {"%s_%d" % (name, millions): value for name, value in figures.items()}


def p99s_ms(member: Member, bench: Bench, keys: int) -> tuple[float, float]:
    """Of small Puts, and of Ranges that run beside them: the medians of several turns."""
    def turn(seed: int) -> tuple[float, float]:
        """With the same seed, a turn would read only what the previous one has brought into the cache."""
        pace = {"rate": 1000, "connections": 4, "streams": 25, "duration": 3, "warm_up": 0.3, "seed": seed}
        puts = bench.begin([member], kind="put", **pace)
        ranges = bench.run([member], kind="range", key_space=keys, key_bytes=64, **pace)
        return bench.wait(puts)["p99_us"] / 1e3, ranges["p99_us"] / 1e3

    settle(member)
    turns = [turn(seed) for seed in range(1, TURNS + 1)]
    return statistics.median(put for put, _ in turns), statistics.median(read for _, read in turns)


def group_store40g(binary: str, bench: Bench, quick: bool) -> Figures:
    keys = 10**9 // LARGE_VALUE_BYTES // FILL_KEYS * FILL_KEYS
    with Cluster(binary, 1, flags=QUOTA + ["--max-request-bytes", str(8 << 20)]) as cluster:
        assert shutil.disk_usage(cluster.dir).free > 45e9, "45 GB of disk are needed"
        member = cluster.members[0]
        fill(member, bench, 0, keys, LARGE_VALUE_BYTES)
        small = p99s_ms(member, bench, keys)
        for gigabyte in range(1, 40):
            fill(member, bench, gigabyte * keys, (gigabyte + 1) * keys, LARGE_VALUE_BYTES)
        large = p99s_ms(member, bench, 40 * keys)
        return {"small_put": small[0], "small_range": small[1],
                "large_put": large[0] / small[0], "large_range": large[1] / small[1]}


GROUPS: dict[str, Group] = {
    "disk": group_disk,
    "disk-txn": group_disk_txn,
    "keys3m": lambda binary, bench, quick: many_keys(binary, bench, 3),
    "keys30m": lambda binary, bench, quick: many_keys(binary, bench, 30),
    "store40g": group_store40g,
}

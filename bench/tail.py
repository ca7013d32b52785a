"""The slowest writes of a cluster at a modest rate, through its own upkeep. `scale.sh tail` has cloud disks."""
import subprocess

from live import PACE, PUTS_A_SECOND
from measure import Bench, Cluster, Figures, Group, Row, post

ROWS = [
    Row("tail_p999", "2,000 Puts a second on three members, with compactions: p99.9", "ms", ratio=1 / 3),
    Row("tail_p99", "… p99", "ms"),
    Row("tail_p50", "… median", "ms"),
    Row("tail_max", "… the longest", "ms"),
]

SECONDS_MIN = 40  # in this time our log begins a new segment
COMPACTION_S = 15


def group_tail(binary: str, bench: Bench, quick: bool) -> Figures:
    """Compacts as the API server does, to the revision at the previous compaction."""
    with Cluster(binary, 3) as cluster:
        member, revision = cluster.members[0], 0
        load = bench.begin(cluster.members, kind="put", rate=PUTS_A_SECOND, duration=max(bench.seconds, SECONDS_MIN),
                           **PACE)
        while load.process.returncode is None:
            try:
                load.process.wait(COMPACTION_S)
            except subprocess.TimeoutExpired:
                if revision:
                    post(member, "kv/compaction", revision=revision)
                revision = post(member, "kv/range", key=b"none")["header"]["revision"]
        report = bench.wait(load)
        return {"tail_" + key: report[key + "_us"] / 1e3 for key in ("p999", "p99", "p50", "max")}


GROUPS: dict[str, Group] = {"tail": group_tail}

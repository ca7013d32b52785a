"""A follower of three loses its disk and has itself replaced. etcd needs a person for that, so it has no figures."""
import time

from live import BIG_QUOTA, PACE
from measure import Bench, Cluster, Figures, Group, Row, leader

from harness.cluster import is_go_program
from harness.replacing import ALL, is_ready, lose_disk

VALUE_BYTES = 100_000
ROWS = [
    Row("emptied", "A follower with 1 GB is emptied, beside 2,000 Puts a second: from its start until it votes", "s",
        limit=30),
    Row("emptied_failed", "… calls that fail at the other members", "", limit=0),
    Row("emptied_p99", "… their p99 against that before", "×", limit=2),
]


def group_emptied(binary: str, bench: Bench, quick: bool) -> Figures:
    if is_go_program(binary):
        return {}
    keys = 1_000 if quick else 10_000
    with Cluster(binary, 3, [*BIG_QUOTA, ALL]) as cluster:
        bench.run([leader(cluster)], kind="put", sequential=True, total=keys, key_space=keys, key_bytes=64,
                  value_bytes=VALUE_BYTES, connections=1, streams=4, warm_up=0)
        lost = next(member for member in cluster.members if member is not leader(cluster))
        others = [member for member in cluster.members if member is not lost]
        before = bench.run(others, kind="put", rate=2000, duration=10, **PACE)
        lose_disk(lost)
        load = bench.begin(others, kind="put", rate=2000, warm_up=0, duration=600, **PACE)
        try:
            begin = time.monotonic()
            lost.start()
            while not is_ready(lost):
                assert lost.alive() and time.monotonic() < begin + 500, "it is not replaced: " + lost.log_tail()
                time.sleep(0.05)
            took_s = time.monotonic() - begin
        finally:
            during = bench.end(load)
    return {"emptied": took_s, "emptied_failed": during["errors"], "emptied_p99": during["p99_us"] / before["p99_us"]}


GROUPS: dict[str, Group] = {"emptied": group_emptied}

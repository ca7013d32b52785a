"""What writers notice when the leader of three members is stopped or killed."""
import time

from measure import Bench, Cluster, Figures, Group, Row, leader

from harness.load import Load

ROWS = [
    Row("leader_stop", "The leader of three is stopped beside four writers: its stop", "ms"),
    Row("leader_stop_gap", "… the longest time without an acknowledged Put", "ms"),
    Row("leader_kill_gap", "… the same if it is killed", "ms"),
]


def group_failover(binary: str, bench: Bench, quick: bool) -> Figures:
    figures = {}
    with Cluster(binary, 3) as cluster:
        # A Put that was forwarded to a dead leader gets no answer, so the writers give up soon.
        load = Load(cluster.members, timeout_s=0.25).start()
        try:
            for how in ("stop", "kill"):
                load.wait_more(200)
                victim, begin = leader(cluster), time.monotonic()
                if how == "stop":
                    figures["leader_stop"] = victim.stop() * 1e3
                else:
                    victim.kill()
                load.wait_more(200)
                figures["leader_%s_gap" % how] = load.longest_gap(begin, time.monotonic()) * 1e3
                victim.start().wait_healthy()
        finally:
            load.stop()
    return figures


GROUPS: dict[str, Group] = {"failover": group_failover}

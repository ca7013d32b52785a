"""Many connections that each watch one prefix, as the clients of a service registry or a gateway do."""
import resource
from functools import partial
from typing import NamedTuple

from measure import Bench, Cluster, Figures, Group, Row

KEYS = 10  # so few that nearly every Put has a previous value


class Load(NamedTuple):
    connections: int
    rate: int  # of Puts; 0: one after the other
    value_bytes: int = 100
    prev_kv: bool = False
    cpu_goal: float = 0.5
    median_goal: float = 1

    @property
    def key(self) -> str:
        return "fan_out_%d_%d_%d_%d" % self[:4]

    def rows(self) -> list[Row]:
        pace = f"{self.rate:,} Puts a second" if self.rate else "one Put after the other"
        name = f"{self.connections:,} connections, {pace}, {self.value_bytes:,} B" + ", prev_kv" * self.prev_kv
        return [Row(self.key + "_cpu", name + ": CPU an event", "µs", ratio=self.cpu_goal),
                Row(self.key + "_rate", "… events a second", "/s"),
                Row(self.key + "_p50", "… median of an event after its Put", "ms", ratio=self.median_goal),
                Row(self.key + "_p99", "… p99", "ms", ratio=1)]


GOALS = [Load(1000, 300, cpu_goal=0.35, median_goal=0.1), Load(100, 0, cpu_goal=0.25), Load(100, 1000)]
# From lone events, over the rates at which events begin to share writes, to overload.
RATES = [Load(connections, events // connections) for connections in (10, 100, 1000, 10000)
         for events in (20_000, 60_000, 150_000, 500_000) if events // connections <= 15_000]
SIZES = [Load(connections, events // connections, value_bytes, prev_kv) for connections in (10, 100, 1000, 10000)
         for value_bytes, prev_kv, events in ((100, True, 100_000), (10_000, False, 20_000), (10_000, True, 20_000))]
ROWS = [row for load in GOALS + RATES + SIZES for row in load.rows()]


def group(loads: list[Load], binary: str, bench: Bench, quick: bool) -> Figures:
    """Each load on a member of its own."""
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    figures: Figures = {}
    for load in loads:
        with Cluster(binary, 1) as cluster:
            report = bench.run(cluster.members, kind="put", rate=load.rate, connections=1, key_space=KEYS,
                               streams=1000 if load.rate else 1, value_bytes=load.value_bytes,
                               watchers=load.connections, watch_connections=load.connections, watch_prefix=True,
                               **({"watch_prev_kv": True} if load.prev_kv else {}))
        assert report["events"], "no event came"
        figures |= {load.key + "_cpu": report["event_cpu_us"], load.key + "_rate": report["events_per_second"],
                    load.key + "_p50": report["event_p50_us"] / 1e3, load.key + "_p99": report["event_p99_us"] / 1e3}
    return figures


GRIDS: dict[str, Group] = {"fan_out_rates": partial(group, RATES), "fan_out_sizes": partial(group, SIZES)}
GROUPS: dict[str, Group] = {"fan_out": partial(group, GOALS), **GRIDS}

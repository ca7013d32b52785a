"""What watches cost, and how soon their events arrive."""
from measure import Bench, Cluster, Figures, Group, Row

ROWS = [
    Row("watch_one_rate", "One key, 10,000 watchers, 10 Puts a second: events a second of CPU", "/s",
        ratio=5, more_is_better=True),
    Row("watch_one_p99", "… p99 of an event after its Put", "ms", ratio=1 / 3),
    Row("watch_each_rate", "10,000 keys, a watcher each, 5,000 Puts a second: events a second of CPU",
        "/s", ratio=5, more_is_better=True),
    Row("watch_each_p99", "… p99 of an event after its Put", "ms", ratio=1 / 3),
    Row("watch_most_rate", "… with 1,000 Puts outstanding: events a second of CPU", "/s", ratio=5,
        more_is_better=True),
]

WATCHERS = 10000


def group_watch(binary: str, bench: Bench, quick: bool) -> Figures:
    """Each load on a member of its own. A single writer's connection, so that what is measured is
    telling watchers."""
    figures = {}
    for key, options in (("one", {"watch_one": True, "key_space": 1, "rate": 10}),
                         ("each", {"key_space": WATCHERS, "rate": 5000}),
                         ("most", {"key_space": WATCHERS, "streams": 1000})):
        with Cluster(binary, 1) as cluster:
            report = bench.run(cluster.members, **dict(
                {"kind": "put", "watchers": WATCHERS, "connections": 1, "streams": 100}, **options))
            figures["watch_%s_rate" % key] = 1e6 / report["event_cpu_us"]
            figures["watch_%s_p99" % key] = report["event_p99_us"] / 1e3
    return figures


GROUPS: dict[str, Group] = {"watch": group_watch}

#!/usr/bin/env python3
"""Idle members give their memory back, and lose nothing by it.

    idle_test.py OURS
"""
import sys

from harness.cluster import Cluster
from harness.raw import PUT, Side, field
from harness.verdict import leave, skip_part
from harness.waiting import wait_for
from harness.watching import Stream

VALUES = [bytes([n]) * 100000 for n in range(150)]
GROWTH_KIB_MAX = 10 * 1024  # the caches alone hold 23 MiB


def put(side, value):
    _, error = side.call(PUT, field(1, b"key") + field(2, value), 60)
    assert not error, error


def main():
    cluster = Cluster(sys.argv[1], 3, flags=["--election-timeout=3000"])
    first, second, late = cluster.members
    first.environment, second.environment = {"CORACLE_FRONTS": "0"}, {"CORACLE_FRONTS": "2"}
    with cluster, cluster.logs_on_failure():
        late.stop()
        first.wait_healthy()
        side = Side(first.client)
        open_watch = Stream(side)
        open_watch.create(b"key", start=len(VALUES) + 2)
        before = {m: m.memory_kib() for m in (first, second)}
        if first.sanitized():
            skip_part("memory figures: a sanitizer keeps what was freed")
            before = {}
        for value in VALUES:
            put(side, value)
        wait_for(lambda: all(m.memory_kib() < kib + GROWTH_KIB_MAX for m, kib in before.items()),
                 lambda: "memory returns: %s" % [(kib, m.memory_kib()) for m, kib in before.items()], 90)

        put(side, b"last")
        assert open_watch.wait_events(0, 1)[0].kv[4] == b"last"
        late.start()  # the leader now has its entries only on disk
        for member in cluster.members:
            history = Stream(Side(member.client))
            history.create(b"key", start=1)
            assert [e.kv[4] for e in history.wait_events(0, len(VALUES) + 1, 60)] == VALUES + [b"last"]
            history.close()
        open_watch.close()


if __name__ == "__main__":
    leave(main())

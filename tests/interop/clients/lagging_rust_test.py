#!/usr/bin/env python3
"""A Rust watcher that falls behind a burst keeps its connection, and the lease stream on it. Rust's h2 closes a
connection on which too many small frames wait unread.

    lagging_rust_test.py ETCD ETCD-BENCH
"""
import subprocess
import sys

from harness import foreign
from harness.cluster import Cluster
from harness.programs import run
from harness.verdict import leave

EVENTS = 30720

with Cluster(sys.argv[1]) as cluster, subprocess.Popen([foreign.program("rust"), "lag", cluster.endpoints(), str(EVENTS)],
                                                       stdout=subprocess.PIPE, text=True) as watcher:
    try:
        assert watcher.stdout.readline() == "watching\n"
        run(sys.argv[2], "--endpoints", cluster.endpoints(), "--kind=put", "--key-prefix=lag/", "--value-bytes=8",
            "--connections=1", "--streams=64", "--warm-up=0", "--total=%d" % EVENTS)
        assert watcher.wait(600) == 0
    finally:
        watcher.kill()
leave(0)

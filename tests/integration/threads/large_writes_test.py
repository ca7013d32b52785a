#!/usr/bin/python3
"""Many large writes at once fit a small container, on one connection and on many.

    large_writes_test.py ETCD ETCD_BENCH
"""
import sys

from harness.cluster import Cluster, Member
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.programs import bench
from harness.verdict import leave, skip

MEMORY_KIB = 256 << 10


def peak_kib(etcd, generator, connections, streams):
    cluster = Cluster(etcd, flags=["--client-threads=3", "--unsafe-no-fsync"])
    member = cluster.members[0]
    before = made_up_host(cluster.dir, {"memory.max": MEMORY_KIB << 10})
    member.args = lambda: [*before, *Member.args(member)]
    with cluster:
        report = bench(generator, [member], "--connections=%d" % connections, "--streams=%d" % streams,
                       "--total=%d" % (connections * streams), "--value-bytes=1400000", "--key-space=50")
        assert report["errors"] == 0, report
        return member.memory_kib("VmHWM") - member.memory_kib("RssFile")


def main(etcd, generator):
    if not can_make_up_a_host():
        skip("no control groups, or no namespaces for this user")
    for connections, streams in (1, 250), (250, 1):
        peak = peak_kib(etcd, generator, connections, streams)
        print("%d × %d: %d MiB" % (connections, streams, peak >> 10))
        assert peak < MEMORY_KIB


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

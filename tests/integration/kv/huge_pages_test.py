#!/usr/bin/env python3
"""A member's heap takes no huge pages, which would break the formula of docs/deploying/requirements.md.

    huge_pages_test.py ETCD

glibc's tunable makes the heap behave as if the kernel's setting were `always`.
"""
import pathlib
import re
import sys

from harness.client import Client
from harness.cluster import Cluster
from harness.verdict import leave


def main(etcd):
    with Cluster(etcd, 1) as cluster:
        member = cluster.members[0]
        member.stop()
        member.environment["GLIBC_TUNABLES"] = "glibc.malloc.hugetlb=1"
        member.start().wait_healthy()
        process = pathlib.Path("/proc/%d" % member.process.pid)
        with Client(member) as client:
            for number in range(100):
                client.put(b"%d" % number, b"v" * 300_000)
                huge_kib = int(re.search(r"AnonHugePages: +(\d+)", (process / "smaps_rollup").read_text())[1])
                assert huge_kib == 0, "%d KiB of huge pages" % huge_kib
        assert member.memory_kib("THP_enabled") == 0


if __name__ == "__main__":
    leave(main(sys.argv[1]))

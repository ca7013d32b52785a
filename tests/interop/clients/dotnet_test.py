#!/usr/bin/env python3
""".NET's client sends on credit that it took before a window became smaller. None of its calls may fail for that.

    dotnet_test.py ETCD [CASE...]
"""
import contextlib
import subprocess
import sys
from pathlib import Path

from harness import foreign, http2
from harness.client import Client
from harness.cluster import Cluster
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.verdict import leave, run_cases, skip


def write_all(member, bursts, puts, value_bytes):
    folder = Path(foreign.program("dotnet"))
    failures = subprocess.check_output([folder / "env/lib/dotnet/dotnet", folder / "bursts.dll", member.client,
                                        *map(str, (bursts, puts, value_bytes))], text=True).splitlines()
    assert not failures, (len(failures), failures[:3])
    with Client(member) as client:
        answer = client.get(b"k/", end=b"k0", count_only=True)
        assert answer.count == answer.header.revision - 1 == bursts * puts, answer


def new_connections_with_small_windows():
    cluster = Cluster(sys.argv[1])
    member, = cluster.members
    member.wrapper = made_up_host(cluster.dir, {"memory.max": 128 << 20})
    with cluster, contextlib.ExitStack() as stack:
        for _ in range(128):  # these take the usual windows
            idle = stack.enter_context(http2.connect(member.client))
            idle.sendall(http2.opening())
            assert http2.Frames(idle).until(http2.SETTINGS)
        write_all(member, 20, 100, 50_000)


def windows_that_narrow_within_a_burst():
    with Cluster(sys.argv[1]) as cluster:
        write_all(cluster.members[0], 1, 2000, 50_000)


if not can_make_up_a_host():
    skip("no control groups, or no namespaces for this user")
run_cases([new_connections_with_small_windows, windows_that_narrow_within_a_burst], only=sys.argv[2:])
leave(0)

#!/usr/bin/env python3
"""While a test holds the cleaning, a member keeps its segments and takes writes. Afterwards it cleans again.

    held_cleaning_test.py ETCD
"""
import os
import sys

from harness import rot
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import wait_for

cluster = Cluster(sys.argv[1])
member, = cluster.members
rot.hold_cleaning(member)
with cluster, cluster.logs_on_failure():
    client = Client(member)
    rot.settle(client, [member])
    sealed = rot.store_files(member, "*.row")
    client.compact(client.put(b"~filler", b"").header.revision, physical=True)
    client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=60)
    member.wait_for_log("finished defragment")
    rot.settle(client, [member])
    assert all(map(os.path.exists, sealed)) and not client.alarms()

    member.stop()
    del member.environment[rot.HOLD_CLEANING]
    member.start().wait_healthy()
    client = Client(member)
    client.compact(client.put(b"~filler", b"").header.revision, physical=True)
    wait_for(lambda: not all(map(os.path.exists, sealed)), "cleaning replaces a segment")
leave(0)

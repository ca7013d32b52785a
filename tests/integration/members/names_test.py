#!/usr/bin/env python3
"""The name of a lost member gets no answer. The others still find each other, and install a snapshot.

    names_test.py ETCD [snapshot]
"""
import socket
import sys
import threading

from harness import name_server
from harness.client import Client, error_of
from harness.cluster import Cluster
from harness.falling_behind import FLAGS, frozen_until_snapshot
from harness.verdict import leave
from harness.waiting import wait_for

lost, asked, answers_again = set(), set(), threading.Event()


def resolve(name, kind):
    if name in lost:
        asked.add(name)
        answers_again.wait()
    return 0, [socket.inet_aton("127.0.0.1")] if kind == name_server.A else []


def main():
    name_server.isolate(resolve)
    with_snapshot = "snapshot" in sys.argv[2:]
    cluster = Cluster(sys.argv[1], 5 if with_snapshot else 3, flags=FLAGS)
    for member in cluster.members:
        member.peer_url = member.peer_url.replace("127.0.0.1", member.name + ".test")
    with cluster, cluster.logs_on_failure():
        gone, returning, *others = cluster.members
        lost.add(gone.name + ".test")
        gone.kill()
        wait_for(lambda: asked, "the others ask for the lost member's name")
        returning.kill()
        returning.start().wait_healthy()
        wait_for(lambda: not error_of(Client(returning).put, b"key"), "a write")
        if with_snapshot:
            with frozen_until_snapshot(returning, others):
                pass
        answers_again.set()
        gone.start().wait_healthy()
    return 0


leave(main())

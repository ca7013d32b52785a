#!/usr/bin/env python3
"""A watch among pipelined requests ends with its client, although the member has stopped reading the socket.

    leaving_test.py ETCD [CASE...]
"""
import json
import signal
import socket
import sys

from harness.cluster import Cluster
from harness.gateway import b64, create
from harness.http2 import connect, http1
from harness.verdict import run_cases
from harness.waiting import wait_for

PUT = http1("POST", "/v3/kv/put", body=json.dumps({"key": b64("other")}).encode())
WATCH = http1("POST", "/v3/watch", body=json.dumps(create("quiet")).encode())


def leave_during_watch(member, connection):
    def watchers():
        return member.metric("etcd_debugging_mvcc_watcher_total")
    wait_for(lambda: watchers() and b"created" in connection.recv(1 << 16, socket.MSG_PEEK), "the watch begins")
    connection.close()  # with answers unread, so the kernel sends a reset
    wait_for(lambda: not watchers(), "the watch ends")


def after_a_half_close(member):
    connection = connect(member.client)
    member.signal(signal.SIGSTOP)  # so that it finds the end before it gets to the watch
    connection.sendall(20 * PUT + WATCH)
    connection.shutdown(socket.SHUT_WR)
    member.signal(signal.SIGCONT)
    leave_during_watch(member, connection)


def before_a_full_pipeline(member):
    connection = connect(member.client)
    connection.sendall(WATCH + 400 * PUT)
    leave_during_watch(member, connection)


if __name__ == "__main__":
    with Cluster(sys.argv[1]) as cluster:
        run_cases([after_a_half_close, before_a_full_pipeline], cluster.members[0], only=sys.argv[2:])

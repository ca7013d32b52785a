#!/usr/bin/env python3
"""More connections than descriptors: those that are served go on, files of the store are still made,
and who has waited is served when another leaves."""
import base64
import http.client
import json
import select
import socket
import sys

from harness.cluster import Cluster
from harness.waiting import PATIENCE_S, wait_for

SOFT, HARD, CLIENTS = 60, 320, 400


def served(sockets):
    """Those of which an answer has come."""
    poll = select.poll()
    for s in sockets:
        poll.register(s, select.POLLIN)
    ready = {fd for fd, event in poll.poll(100)}
    return [s for s in sockets if s.fileno() in ready]


def connect(member):
    host, port = member.client.split(":")
    s = socket.create_connection((host, int(port)))
    s.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
    return s


def main():
    cluster = Cluster(sys.argv[1])
    member, = cluster.members
    args = member.args()
    member.args = lambda: ["prlimit", "--nofile=%d:%d" % (SOFT, HARD)] + args
    with cluster:
        busy = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
        busy.connect()
        clients = [connect(member) for _ in range(CLIENTS)]
        wait_for(lambda: len(served(clients)) > SOFT, "more are served than the soft limit lets in")
        peers = [socket.create_connection(member.peer_url.split("//")[1].split(":")) for _ in range(HARD)]
        for i in range(24):  # a segment of the store is full after four
            value = base64.b64encode(b"%d" % (i % 10) * 1000000).decode()
            busy.request("POST", "/v3/kv/put", json.dumps({"key": "YQ==", "value": value}))
            answer = busy.getresponse()
            assert answer.status == 200, answer.read()
            answer.read()
        there = served(clients)
        assert len(there) < HARD - 100, "%d connections leave nothing for files" % len(there)
        for s in there + peers:
            s.close()
        waiting = [s for s in clients if s not in there]
        wait_for(lambda: len(served(waiting)) > 50, "those that have waited are served")
        assert member.alive(), member.log_tail()
    return 0


if __name__ == "__main__":
    sys.exit(main())

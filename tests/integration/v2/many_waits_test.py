#!/usr/bin/env python3
"""Many waits of the v2 API at once. They share watches of the store, and each gets exactly its own events, whether
it begins in the history, now or in the future, and while others come and go.

    many_waits_test.py ETCD [SEED]
"""
import http.client
import json
import random
import re
import sys
import urllib.parse

from harness.cluster import Cluster
from harness.waiting import PATIENCE_S, wait_for

ETCD = sys.argv[1]
SEED = int(sys.argv[2]) if len(sys.argv) > 2 else 1
DIRS = ["/d%d" % i for i in range(4)]
FILES = ["%s/f%d" % (d, i) for d in DIRS for i in range(12)]
WAITS = 600
FEED_WAITS_MAX = 256


class Wait:
    def __init__(self, member, path, first, stream, asks_index):
        self.path, self.first, self.stream = path, first, stream
        params = {"wait": "true", "recursive": "true", "stream": str(stream).lower()}
        if asks_index:
            params["waitIndex"] = first
        self.connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
        self.connection.request("GET", "/v2/keys%s?%s" % (path, urllib.parse.urlencode(params)))
        self.answer = self.connection.getresponse()
        assert self.answer.status == 200, self.answer.read()

    def check(self, events):
        own = [(index, action, path) for index, action, path in events if index >= self.first and (
            (path + "/").startswith(self.path + "/") or action == "delete" and self.path.startswith(path + "/"))]
        for expected in own if self.stream else own[:1]:
            event = json.loads(self.answer.readline())
            got = (event["node"]["modifiedIndex"], event["action"], event["node"]["key"])
            assert got == expected, (self.path, self.first, got, expected)
        assert self.stream or self.answer.read() == b""
        self.connection.close()


class Writer:
    def __init__(self, member):
        self.connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
        self.events = []

    def call(self, method, path):
        self.connection.request(method, path)
        return self.connection.getresponse().read().decode()

    def write(self, method, path):
        answer = json.loads(self.call(method, "/v2/keys%s?%s" % (path, "value=v" if method == "PUT" else "recursive=true")))
        if answer.get("errorCode") != 100:  # there was nothing to delete
            self.events.append((answer["node"]["modifiedIndex"], answer["action"], path))

    def watches(self):
        return int(re.search(r"^etcd_debugging_mvcc_watcher_total (\d+)", self.call("GET", "/metrics"), re.M)[1])


def main():
    rng = random.Random(SEED)
    with Cluster(ETCD, flags=["--enable-v2"]) as cluster:
        member = cluster.members[0]
        writer = Writer(member)
        writer.write("PUT", FILES[0])
        before = writer.watches()
        waits = []
        while len(waits) < WAITS:
            now = writer.events[-1][0] + 1
            first = rng.choice([now, now, rng.choice(writer.events)[0], now + rng.randrange(20)])
            waits.append(Wait(member, rng.choice(DIRS + FILES), first, rng.random() < 0.7,
                              first != now or rng.random() < 0.5))
            if rng.random() < 0.1:
                gone = waits.pop(rng.randrange(len(waits)))
                gone.answer.close()
                gone.connection.close()
            if rng.random() < 0.3:
                writer.write(*rng.choice([("PUT", rng.choice(FILES))] * 9 + [("DELETE", rng.choice(DIRS + FILES))]))
        for path in FILES:
            writer.write("PUT", path)

        # Each front has feeds of its own. Feeds that stay apart are about half full or more.
        def are_shared():
            writer.write("PUT", "/other")
            return writer.watches() - before <= 32 + 2 * WAITS // FEED_WAITS_MAX
        wait_for(are_shared, "waits that share watches")
        for wait in waits:
            wait.check(writer.events)
        wait_for(lambda: writer.watches() == before, "the end of all watches")


if __name__ == "__main__":
    main()

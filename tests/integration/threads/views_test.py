#!/usr/bin/env python3
"""Beside a writer, each answer of the v2 API belongs to one moment, and that moment is not too early.

    views_test.py ETCD [WRITES]

The writer makes all changes of the store, to one key. So the X-Etcd-Index of a read must be the key's modifiedIndex:
a client that waits from a later index would miss a change. The reads are not linearizable, but the member must not
go back behind an index that one of its other connections has seen.
"""
import http.client
import itertools
import json
import sys
import threading

from harness.cluster import Cluster
from harness.waiting import PATIENCE_S

READERS = 2


class Connection:
    newest = 0  # an index that some connection has been told

    def __init__(self, member):
        self.http = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)

    def ask(self, method, target):
        """(status, X-Etcd-Index, body)"""
        known = Connection.newest
        self.http.request(method, "/v2/keys" + target)
        answer = self.http.getresponse()
        body, index = json.load(answer), int(answer.headers["X-Etcd-Index"])
        assert index >= known, "%s %s is at %d, although %d was seen before" % (method, target, index, known)
        Connection.newest = max(Connection.newest, index)
        return answer.status, index, body


def write(member, count):
    connection = Connection(member)
    for _ in range(count):
        status, _, body = connection.ask("PUT", "/dir/key?value=v")
        assert status == 200, body


def read(member, done, indexes):
    connection = Connection(member)
    for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
        if number % 8 == 0:
            _, index, body = connection.ask("GET", "/dir")
            changed = body["node"]["nodes"][0]["modifiedIndex"]
        else:
            _, index, body = connection.ask("GET", "/dir/key")
            changed = body["node"]["modifiedIndex"]
        assert index == changed, "X-Etcd-Index is %d for %s" % (index, body)
        indexes.add(index)


def main(etcd, writes="1000"):
    with Cluster(etcd, flags=["--enable-v2", "--unsafe-no-fsync"]) as cluster:
        member, done, indexes = cluster.members[0], threading.Event(), set()
        Connection(member).ask("PUT", "/dir/key?value=v")
        readers = [threading.Thread(target=read, args=(member, done, indexes), daemon=True) for _ in range(READERS)]
        for reader in readers:
            reader.start()
        write(member, int(writes))
        done.set()
        for reader in readers:
            reader.join()
        assert len(indexes) > 1, "nothing was read beside the writes"
        print("reads at %d indexes" % len(indexes))


if __name__ == "__main__":
    main(*sys.argv[1:])

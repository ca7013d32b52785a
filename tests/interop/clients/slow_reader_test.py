#!/usr/bin/env python3
"""etcd's Go client, as etcd's own etcdctl uses it, recovers when a member cancels it for reading too slowly.

    slow_reader_test.py ETCD [CASE...]
"""
import contextlib
import json
import select
import socket
import sys
import threading

from harness import foreign
from harness.client import Client
from harness.cluster import Cluster
from harness.programs import Live
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

KEYS, VALUE = 48, bytes(256 << 10)  # more than sockets hold
QUOTA_BYTES = 48 << 20
PASSED_BYTES = 100_000


class Relay:
    """Stops reading from the member after PASSED_BYTES, until `resumed` is set."""

    def __init__(self, member):
        self.member, self.passed = member, 0
        self.stalled, self.resumed = threading.Event(), threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = "%s:%d" % self.listener.getsockname()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        host, port = self.member.client.split(":")
        while True:
            with self.listener.accept()[0] as client, socket.create_connection((host, port)) as member:
                with contextlib.suppress(ConnectionError):
                    self.copy({client: member, member: client})

    def copy(self, other):
        while data := (source := select.select(other, [], [])[0][0]).recv(65536):
            other[source].sendall(data)
            self.passed += len(data)
            if self.passed > PASSED_BYTES:
                self.stalled.set()
                self.resumed.wait()


def rewrite(client):
    return [client.put(b"k%02d" % n, VALUE) for n in range(KEYS)][-1].header.revision


def cancelled(*words, lines=()):
    """Returns the command's status, output and errors. It must have no effect after it was cancelled."""
    with Cluster(sys.argv[1], flags=["--quota-backend-bytes=%d" % QUOTA_BYTES]) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        client, relay = Client(member), Relay(member)
        rewrite(client)
        command = Live(foreign.program("etcdctl-3.7"), relay.address,
                       ["--command-timeout=10m", "--keepalive-timeout=10m", "--dial-timeout=1m", "-w=json", *words])
        for line in lines:
            command.type(line)
        assert relay.stalled.wait(PATIENCE_S), command.errors()
        for _ in range(4):
            revision = rewrite(client)
            client.compact(revision)
            wait_for(lambda: member.metric("coracle_store_history_bytes") < len(VALUE), "the compaction counts")
        member.wait_for_log("cancelled a slow reader")
        relay.resumed.set()
        status, out, errors = command.end()
        print(status, errors)
        assert client.get(b"k").header.revision == revision
        return status, out, errors


def a_range_is_repeated():
    status, out, _ = cancelled("get", "--prefix", "k")
    assert status == 0 and [kv["version"] for kv in json.loads(out)["kvs"]] == [5] * KEYS


def a_deletion_is_not_repeated():
    status, _, errors = cancelled("del", "--prefix", "--prev-kv", "k")
    assert status != 0 and "Internal" in errors


def a_transaction_is_not_repeated():
    status, _, errors = cancelled("txn", lines=["", "put once v", "get k --prefix", "", ""])
    assert status != 0 and "Internal" in errors


def a_watch_resumes_and_is_told_of_the_compaction():
    _, out, errors = cancelled("watch", "--prefix", "--rev=2", "k")
    revisions = [event["kv"]["mod_revision"] for line in out.splitlines() for event in json.loads(line)["Events"] or []]
    assert revisions == list(range(2, 2 + len(revisions))) and "has been compacted" in errors


run_cases([a_range_is_repeated, a_deletion_is_not_repeated, a_transaction_is_not_repeated,
           a_watch_resumes_and_is_told_of_the_compaction], only=sys.argv[2:])
leave(0)

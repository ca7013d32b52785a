#!/usr/bin/env python3
"""What etcdctl tells a person at a terminal when it cannot connect, and that scripts get what they got before.

    terminal_test.py ETCD ETCDCTL
"""
import json
import os
import signal
import sys

from harness.cluster import Cluster, free_ports
from harness.programs import Live, etcdctl
from harness.terminal import OnTerminal
from harness.verdict import run_cases

ETCD, ETCDCTL = sys.argv[1:]
SHORT = ["--command-timeout=3s"]


def refused_is_one_line():
    first, second = ("127.0.0.1:%d" % port for port in free_ports(2))
    refused = "Error: cannot connect to %s: connection refused" % first
    cases = [(first, "get k", 1, refused), (first, "put k v", 1, refused), (first, "--user=a:b get k", 2, refused),
             (first, "endpoint health", 1, refused), (first, "endpoint hashkv", 1, refused),
             (first, "du", 1, refused), (first, "top", 1, refused),
             (first + "," + second, "member list", 1, refused + "; %s: connection refused" % second)]
    runs = [OnTerminal(ETCDCTL, "--endpoints", endpoints, *SHORT, *line.split()) for endpoints, line, _, _ in cases]
    piped = OnTerminal(ETCDCTL, "--endpoints", first, *SHORT, "endpoint", "health", "-w", "json", piped=True)
    for (_, line, code, text), run in zip(cases, runs):
        ended = run.end()
        assert ended == (code, text + "\n"), (line, ended)
    assert piped.end() == (1, refused + "\n"), piped.text()
    assert json.loads(piped.stdout)[0]["error"] == "context deadline exceeded", piped.stdout


def waiting_is_told():
    cluster = Cluster(ETCD)
    member = cluster.members[0]
    path = os.path.join(cluster.dir, "saved.db")
    notice = "Cannot connect to %s: connection refused. Still trying.\n" % member.client
    script = Live(ETCDCTL, member.client, ["watch", "k", "--rev=1"])
    watch, lock, save = (OnTerminal(ETCDCTL, "--endpoints", member.client, *words) for words in (
        ["watch", "k", "--rev=1"], ["lock", "l", "--", "echo", "held"], ["snapshot", "save", path]))
    for run in watch, lock, save:
        run.wait_for(notice)
    with cluster:
        etcdctl(ETCDCTL, member, "--command-timeout=60s", "put", "k", "v")
        watch.wait_for("PUT\nk\nv\n")
        watch.wait_for("Connected.\n")
        assert lock.end()[0] == 0 and "held\n" in lock.text(), lock.text()
        assert save.end()[0] == 0 and os.path.exists(path), save.text()
        assert watch.text().count(notice) == 1, watch.text()
    watch.wait_for("Still trying.\n", count=2)
    watch.end(signal.SIGTERM)
    script.end(signal.SIGTERM)
    assert not script.err, script.err


if __name__ == "__main__":
    run_cases([refused_is_one_line, waiting_is_told], at_once=2)

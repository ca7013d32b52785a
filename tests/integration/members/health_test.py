#!/usr/bin/env python3
"""Beside a full, damaged or dead member, the server, its pages, the doctor and etcdctl agree on who is needed.

Arguments: etcd, etcdctl, the fault library."""
import errno
import sys
from pathlib import Path

from harness import foreign, rot
from harness.client import Client, error_of, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.faults import ALLOCATE, Fault
from harness.membership import ids
from harness.programs import etcdctl
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, LIBRARY = sys.argv[1:]
WAIT = "--wait-timeout=%ds" % PATIENCE_S


def ask(member, *words, status=0):
    return etcdctl(ETCDCTL, member.client, "--command-timeout=30s", *words, status=status)


def refused(member, text, *words):
    """A starved member may change the reason, but never the answer."""
    def gives_the_reason():
        done = ask(member, *words, status=1)
        return text in done.stdout + done.stderr
    wait_for(gives_the_reason, "%s fails with %r" % (words, text))


def fill(sick, writer):
    def is_full():
        error_of(client.put, b"large", b"v" * 1000000, timeout=10)
        return sick.metric("coracle_disk_full")
    sick.fault.set(fail_with=errno.ENOSPC, fail=ALLOCATE)
    with Client(writer) as client:
        wait_for(is_full, "the disk is full")


def beside_a_sick_member():
    cluster = Cluster(ETCD, 3)
    first, second, sick = cluster.members
    sick.fault = Fault(sick, LIBRARY, "/wal/")
    with cluster:
        assert ask(first, "member", "can-stop", "m1", WAIT).stdout == "m1 can be stopped\n"
        ask(first, "member", "can-stop", "nobody", WAIT, status=128)
        # A learner is admitted once the members have been connected for long enough to pass etcd's check.
        add_learner = ["member", "add", "learner", "--learner", "--peer-urls=http://127.0.0.1:1"]
        wait_for(lambda: len(ids(first)) == 4 or not ask(first, *add_learner, status=None).returncode, "a learner")
        ask(first, "member", "remove", "http://127.0.0.1:1")

        fill(sick, first)
        wait_for(lambda: any(name.startswith("coracle_peer_disk_full") and value
                             for name, value in first.metrics().items()), "its peer knows")
        wait_for(lambda: first.metric("coracle_failure_tolerance") == 0, "no member is spare")
        assert sick.metric("coracle_healthy") == 0
        assert rot.page(sick, "/readyz/healthy") == (503, "[-]healthy failed: the member has a full disk\n")
        refused(first, "unhealthy cluster", "member", "remove", "m1")
        refused(first, "unhealthy cluster", "member", "add", "m3", "--peer-urls=http://127.0.0.1:1")
        refused(first, "m2: it has a full disk", "member", "replace", "m1", "--force")
        refused(first, "m2: it has a full disk", "member", "can-stop", "m1")
        refused(first, "has a full disk", "doctor")
        ask(first, "member", "can-stop", "m2", WAIT)

        sick.kill()
        sick.fault.clear()
        wait_leader([first, second])
        refused(first, "; m2: ", "member", "can-stop", "m1", "--dial-timeout=1s")
        sick.start()
        ask(first, "member", "can-stop", "m1", WAIT)


def new_leaders_spare_a_full_member():
    cluster = Cluster(ETCD, 3, [*STEADY_LEADER, "--heartbeat-interval=400"])
    *others, sick = cluster.members
    sick.fault = Fault(sick, LIBRARY, "/wal/")

    def index():
        return sick.metric("etcd_server_proposals_committed_total")
    with cluster:
        fill(sick, others[0])
        with Client(wait_leader(others)) as client:
            wait_for(lambda: client.put(b"key", bytes(100000)) and client.status().raftIndex > index() + 100, "it is left out")
        before = index()
        for _ in range(6):
            leader = wait_leader(others)
            heir, = (member for member in others if member is not leader)
            ask(leader, "move-leader", heir.name)
            ask(heir, "put", "key", "value")
            with Client(heir) as leading, Client(sick) as client:
                wait_for(lambda: client.status().raftTerm == leading.status().raftTerm, "it hears the new leader")
        assert index() < before + 100, "it was sent what it had missed"


def beside_a_damaged_log():
    with Cluster(ETCD, 3, ["--scrub-interval=2s", "--auto-repair=off"]) as cluster:
        first, second, sick = cluster.members
        version = 'version="%s"}' % foreign.release_of(ETCD)
        wait_for(lambda: sum(value for name, value in first.metrics().items()
                             if "build_info" in name and name.endswith(version)) == 3, "it knows all versions")
        for value in "precious", "later":
            ask(sick, "put", "key", value)
        log, = Path(sick.dir, "member/wal").glob("*.wal")
        wait_for(lambda: b"later" in log.read_bytes(), "both are in its log")
        rot.flip(log, log.read_bytes().index(b"precious"))

        verdict = "healthy failed: the member has damaged files\n"
        wait_for(lambda: rot.page(sick, "/readyz/healthy") == (503, "[-]" + verdict), "the scrub finds it")
        wait_for(lambda: rot.page(sick, "/readyz?verbose&exclude=data_corruption")[1].endswith("[!]" + verdict + "ok\n"),
                 "the verdict alone takes no member out of service")
        refused(first, "m2: it has damaged files", "member", "can-stop", "m1")
        second.stop()
        wait_for(lambda: first.metric("coracle_failure_tolerance") == -1, "one member is healthy")
        refused(first, "too few voters are healthy for a quorum", "doctor")


if __name__ == "__main__":
    leave(run_cases([beside_a_sick_member, new_leaders_spare_a_full_member, beside_a_damaged_log], at_once=2))

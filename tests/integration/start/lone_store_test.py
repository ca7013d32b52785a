#!/usr/bin/env python3
"""Hosts that each have a cluster of one, and are then given one list of members, never serve separate stores.

    lone_store_test.py ETCD ETCDCTL ETCDUTL
"""
import json
import os
import re
import shlex
import shutil
import signal
import socket
import sys

from harness.client import Client, wait_same
from harness.cluster import Cluster
from harness.programs import etcdctl, run
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, ETCDUTL = map(os.path.abspath, sys.argv[1:4])
DEFAULT_URL = "http://localhost:2380"  # only stored: nobody listens there or calls it
AS_PACKAGED = ["--name=default", "--initial-advertise-peer-urls=" + DEFAULT_URL, "--initial-cluster=default=" + DEFAULT_URL]


def start_as_packaged(member):
    member.flags = AS_PACKAGED
    member.start().wait_healthy()
    member.flags = []
    return Client(member)


def snapshot_of(member):
    path = member.dir + ".db"
    etcdctl(ETCDCTL, member, "snapshot", "save", path)
    return path


def restored_with_only_data_dir():
    """From a cluster that has lost a member before."""
    cluster = Cluster(ETCD, 3)
    first = cluster.members[0]
    start_as_packaged(first).put(b"kept")
    added = etcdctl(ETCDCTL, first, "member", "add", "gone", "--learner", "--peer-urls=" + cluster.members[1].peer_url,
                    "-w", "json")
    etcdctl(ETCDCTL, first, "member", "remove", "%x" % json.loads(added.stdout)["member"]["ID"])
    snapshot = snapshot_of(first)
    first.stop()
    shutil.rmtree(first.dir)
    for member in cluster.members:
        run(ETCDUTL, "snapshot", "restore", snapshot, "--data-dir", member.dir)
    return cluster


def refusal(member):
    since = member.log_size()
    member.start().wait_exit(1)
    line = member.wait_for_log('"fatal"', "single-member", since=since)
    return json.loads(line)["error"]


def has_key(member):
    return Client(member).get(b"kept", wait=True).count == 1


def empty_stores_are_refused():
    cluster = Cluster(ETCD, 3)
    for member in cluster.members:
        start_as_packaged(member)
        member.kill() if member is cluster.members[0] else member.stop()
    for member in cluster.members:
        said = refusal(member)
        assert "never held a key" in said and "salvage" not in said, said
        folder = re.search(r"move (\S+) away", said)[1]
        os.rename(folder, folder + ".old")
    with cluster:
        assert len(json.loads(etcdctl(ETCDCTL, member, "member", "list", "-w", "json").stdout)["members"]) == 3


def a_second_store_is_refused():
    cluster = restored_with_only_data_dir()
    first, second, third = cluster.members
    first.start().wait_healthy()
    assert first.peer_url in refusal(second) and has_key(first)
    doctor = run(ETCD, "doctor", *second.args()[1:], status=None)
    assert "would not start" in doctor.stdout and "another store" in doctor.stdout, doctor

    said = refusal(third)
    third.flags = ["--initial-cluster=" + re.search(r"\(ETCD_INITIAL_CLUSTER\) to (\S+)", said)[1]]
    third.start().wait_healthy()
    Client(third).put(b"kept", b"newest")
    third.kill()
    third.flags, saved = [], third.dir + ".salvaged"
    salvage = shlex.split(re.search(r"`etcdutl (.*?)`", refusal(third))[1])
    run(ETCDUTL, *(saved if word == "FILE" else word for word in salvage))
    first.stop()
    for member in cluster.members:
        os.rename(member.dir + "/member", member.dir + ".old")
        run(ETCDUTL, "snapshot", "restore", saved, "--data-dir", member.dir, "--name", member.name,
            "--initial-cluster", cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url)
    with cluster:
        Client(second).put(b"k")
        wait_same(cluster.members)
        assert Client(first).get(b"kept").kvs[0].value == b"newest"


def silent_port(member):
    return socket.create_server(("127.0.0.1", int(member.peer_url.rsplit(":", 1)[1])))


def of_two_that_start_together_at_most_one_serves():
    """Both wait for the silent third, so neither serves yet when the other asks."""
    cluster = restored_with_only_data_dir()
    *two, third = cluster.members
    with silent_port(third):
        for member in two:
            member.may_exit(1).start()
        wait_for(lambda: all(member.healthy() or not member.alive() for member in two), "both have decided")
    assert not all(member.alive() for member in two)
    cluster.stop()


def two_that_meet_later():
    cluster = restored_with_only_data_dir()
    first, second, _ = (member.may_exit(1) for member in cluster.members)
    first.start().wait_healthy()
    first.signal(signal.SIGSTOP)
    second.start().wait_healthy()
    first.signal(signal.SIGCONT)
    wait_for(lambda: not (first.alive() and second.alive()), "one of them exits")
    cluster.stop()


def the_only_survivor_starts():
    """One listed host is silent, and one refuses connections. Under another name, the survivor also asks itself."""
    cluster = restored_with_only_data_dir()
    survivor = cluster.members[0]
    for survivor.flags in [], ["--name=other"]:
        with silent_port(cluster.members[1]) as port:
            port.settimeout(PATIENCE_S)
            survivor.start().wait_healthy()
            with port.accept()[0], port.accept()[0]:  # it has asked at its start, and asks again
                assert has_key(survivor)
                survivor.stop()
    cluster.stop()


def the_others_bootstrap_later():
    """One of them is no quorum, and does not stop the member that serves."""
    cluster = Cluster(ETCD, 3)
    lone, second, third = cluster.members
    start_as_packaged(lone).put(b"kept")
    lone.stop()
    lone.start().wait_healthy()
    second.start().wait_for_log("now serving peer/client/metrics")
    with silent_port(third) as port:
        port.settimeout(PATIENCE_S)
        questions = 0
        while questions < 2:  # the second host is asked between them
            with port.accept()[0] as connection:
                connection.settimeout(PATIENCE_S)
                questions += connection.recv(100).startswith(b"GET /members")
    assert has_key(lone)
    third.start()
    lone.wait_exit(1)
    assert lone.log_lines('"fatal"', "has another store", "single-member")
    cluster.stop()


def what_only_the_log_holds_counts():
    cluster = Cluster(ETCD, 3)
    with_key, updated, _ = cluster.members
    start_as_packaged(with_key).put(b"kept")
    with_key.kill()
    member_id = start_as_packaged(updated).member_id()
    etcdctl(ETCDCTL, updated, "member", "update", "%x" % member_id, "--peer-urls=" + updated.peer_url)
    updated.kill()
    for member in with_key, updated:
        shutil.rmtree(member.dir + "/member/store")
        member.start().wait_healthy()
        assert has_key(member) == (member is with_key)
        member.stop()
    cluster.stop()


def alone_on_purpose():
    """Its store is empty, and the list has none of its URLs."""
    def start_with_an_outdated_list(member, cluster):
        member.flags = ["--initial-cluster=" + cluster.initial_cluster().replace("127.0.0.1", "localhost")]
        member.start().wait_healthy()

    with Cluster(ETCD, 2) as cluster:
        left, removed = cluster.members
        remove = ["member", "remove", "%x" % Client(removed.may_exit(0, 1)).member_id()]
        wait_for(lambda: etcdctl(ETCDCTL, left, *remove, status=None).returncode == 0, "the removal")
        left.kill()
        start_with_an_outdated_list(left, cluster)
    with Cluster(ETCD, 3) as cluster:
        forced, *others = cluster.members
        for member in others:
            member.may_exit(0, 1).signal(signal.SIGSTOP)
        forced.stop()
        run(ETCD, "force", "--without=m1,m2", "--", *forced.args()[1:])
        start_with_an_outdated_list(forced, cluster)


if __name__ == "__main__":
    leave(run_cases([empty_stores_are_refused, a_second_store_is_refused, of_two_that_start_together_at_most_one_serves,
                     two_that_meet_later, the_only_survivor_starts, the_others_bootstrap_later,
                     what_only_the_log_holds_counts, alone_on_purpose], at_once=2))

"""Members of a former cluster that still run cost its successor neither a member nor a connection.

Arguments: etcd, etcdctl, etcdutl; "etcd-3.7" for the cases in which the former cluster ran etcd."""
import os
import shutil
import sys

from harness import membership
from harness.client import wait_leader, wait_same
from harness.cluster import Member
from harness.origins import (
    MISMATCH,
    OTHER_HISTORY,
    Stopped,
    etcd_tools,
    grow,
    origin_of,
    restore,
    shown,
    wait_one_history,
    write,
)
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import wait_for

ETCD = sys.argv[1]
OURS = Tools(*sys.argv[1:4])
ANY_CHANGE = ["--strict-reconfig-check=false"]


def save(member):
    return OURS.save(member, os.path.join(member.cluster.dir, "snapshot"))


def total(member, prefix):
    return sum(value for name, value in member.metrics().items() if name.startswith(prefix))


def old_hosts_call_a_new_founder():
    """One of them is only refused. Two have a leader, and then the operator must choose."""
    with Stopped(ETCD, 1, ANY_CHANGE) as cluster, cluster.logs_on_failure():
        first, second, third = grow(cluster, ETCD)
        cluster.halt()
        shutil.rmtree(first.dir)
        first.start().wait_healthy()
        first.stop()
        first.start().wait_healthy()
        second.start()
        wait_for(lambda: first.log_lines(OTHER_HISTORY) or not first.alive(), "the old host calls")
        assert first.alive()
        revision = write(first, 1, b"new")
        third.start()
        first.wait_exit(1)
        for flag in ("--force-new-cluster=true", "--force-new-cluster=false"):
            since = first.log_size()
            first.flags.append(flag)
            first.start().wait_healthy()
            first.wait_for_log(OTHER_HISTORY, since=since)
            assert shown(first) == (revision, b"new")
            first.stop()


def old_host_calls_under_a_members_id():
    """The cluster was restored on new hosts, which have taken over the names."""
    with Stopped(ETCD, 2) as cluster, cluster.logs_on_failure():
        called, successor = cluster.start().members
        write(called, 3)
        snapshot = save(called)
        cluster.halt()
        old = membership.new_member(cluster, "old", ETCD, Member)
        old.name, old.peer_url = successor.name, successor.peer_url
        os.rename(successor.dir, old.dir)
        for member in cluster.members:
            restore(OURS, snapshot, member)
        wait_one_history(cluster.start().members)
        old.start()
        called.wait_for_log(MISMATCH)
        for _ in range(50):
            write(successor, 1)
            assert total(called, "coracle_peer_other_history") == 0
        old.stop()


def restore_host_by_host(cluster, await_refusal):
    leader = wait_leader(cluster.members)
    revision = write(leader, 3, b"saved")
    snapshot = save(leader)
    write(leader, 3)
    wait_same(cluster.members)
    first = next(m for m in cluster.members if m is not leader)
    first.stop()
    restore(OURS, snapshot, first)
    first.binary = ETCD
    await_refusal(first.start())
    cluster.halt()
    for member in cluster.members:
        if member is not first:
            restore(OURS, snapshot, member)
            member.binary = ETCD
    wait_one_history(cluster.start().members)
    assert shown(first) == (revision, b"saved")


def etcd_calls_a_restored_member():
    with Stopped(etcd_tools().etcd, 3) as cluster, cluster.logs_on_failure():
        restore_host_by_host(cluster.start(), lambda member: member.wait_exit(1))


def cluster_without_origin_calls_a_restored_member():
    """Members that got their store from etcd do not know what it began with."""
    def falls_behind(member):
        member.stop()
        write(wait_leader([m for m in cluster.members if m is not member]), 250)
        member.start().wait_healthy()
        return member.log_lines("applied snapshot")

    flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"]
    with Stopped(etcd_tools().etcd, 3, flags) as cluster, cluster.logs_on_failure():
        for member in cluster.start().members:  # etcd keeps its whole log for 30 s after it has sent a snapshot
            wait_for(lambda member=member: falls_behind(member), member.name + " gets a snapshot")
        cluster.halt()
        for member in cluster.members:
            member.binary = ETCD
        wait_one_history(cluster.start().members)
        assert {origin_of(member) for member in cluster.members} == {"data that is not recorded"}
        restore_host_by_host(cluster, lambda member: member.wait_for_log(OTHER_HISTORY))


def etcd_calls_a_forced_founder():
    with Stopped(ETCD, 1, ANY_CHANGE) as cluster, cluster.logs_on_failure():
        first, *others = grow(cluster, etcd_tools().etcd)
        cluster.halt()
        shutil.rmtree(first.dir)
        first.start().wait_healthy()
        revision = write(first, 1, b"new")
        for member in others:
            member.start()
        first.wait_exit(1)
        assert first.log_lines('"fatal"', "leave it running", "stop the members of that cluster")
        first.flags.append("--force-new-cluster")
        since = first.log_size()
        first.start().wait_for_log(OTHER_HISTORY, since=since)
        write(wait_leader(others), 20)
        assert write(first, 1, b"new") == revision + 1
        cluster.halt()
        first.flags.pop()
        first.start().wait_healthy()
        assert shown(first) == (revision + 1, b"new")


if sys.argv[4:]:
    etcd_calls_a_restored_member()
    cluster_without_origin_calls_a_restored_member()
    etcd_calls_a_forced_founder()
else:
    old_hosts_call_a_new_founder()
    old_host_calls_under_a_members_id()
leave()

#!/usr/bin/env python3
"""etcdctl, the proxies and libcoracle leave a member that hangs, or whose disk is full or hangs.

    sick_test.py ETCD LIBRARY_SHELL DISK_FAULT [CASE...]
"""
import contextlib
import errno
import os
import signal
import sys

from harness.certificates import make_certificates
from harness.client import wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.faults import ALLOCATE, SYNC, WRITE, Fault
from harness.programs import Live
from harness.proxies import Proxy, ctl, get, must_ctl, put
from harness.raw import PUT, Side, field
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import Stream

from library import OK, OPEN, TIMEOUT, Library

WATCHERS = "etcd_debugging_mvcc_watcher_total"
PASSWORD = "--user=root:secret"
CHEAP_LOGINS = ["--bcrypt-cost=4"]
# Without keepalive, a client that leaves a hung member has done so by its probes.
NO_KEEPALIVE = "--keepalive-time=0"


def follower_of(cluster):
    leader = wait_leader(cluster.members)
    return next(m for m in cluster.members if m is not leader), leader


def enable_auth(etcd, member):
    for words in ("user add root:secret", "user grant-role root root", "auth enable"):
        must_ctl(etcd, "--endpoints", member.client, *words.split())


def succeeds_in_a_row(call, count=12):
    """With the sick member still in turn, every third call would fail."""
    wait_for(lambda: all(call() for _ in range(count)), "%d calls in a row succeed" % count)


def library_at_a_hung_member(etcd, shell, fault):
    """With TLS and a user."""
    folder = make_certificates(etcd + "utl")
    login = ["root", "secret"] + [os.path.join(folder, name) for name in ("ca.crt", "root.crt", "root.key")]
    with Cluster(etcd, 3, STEADY_LEADER + CHEAP_LOGINS, tls=folder) as cluster:
        victim, leader = follower_of(cluster)
        enable_auth(etcd, leader)
        endpoints = ",".join("https://" + m.secure_client for m in cluster.members)
        with Library(shell, endpoints, login=login) as patient, Library(shell, endpoints, 1, login) as hasty:
            watches = []
            wait_for(lambda: watches.append(patient.must("watch", "w")) or victim.metric(WATCHERS), "a watch is there")
            succeeds_in_a_row(lambda: hasty.call("put", "k")[0] == OK)
            victim.signal(signal.SIGSTOP)

            def puts():
                status, text = hasty.call("put", "k")
                assert status == OK or (status == TIMEOUT and text.endswith(OPEN)), (status, text)
                return status == OK
            succeeds_in_a_row(puts)
            for _ in range(6):
                patient.must("get", "k")
            patient.must("put", "w")
            assert all(patient.must("changes", n, 1) == "1" for n in range(len(watches)))
            victim.signal(signal.SIGCONT)
            wait_for(lambda: not victim.metric(WATCHERS), "the watches have left")
            wait_for(lambda: patient.must("watch", "w") or victim.metric(WATCHERS), "the member is used again")


def proxies_at_a_hung_member(etcd, shell, fault):
    with (Cluster(etcd, 3, STEADY_LEADER) as cluster, Proxy(cluster, "--dial-keepalive-time=0") as proxy,
          Proxy(cluster, "--retry-delay=1h", kind="gateway") as gateway):
        victim, _ = follower_of(cluster)
        proxy.wait_for_log("connected to a member", count=3)
        side = Side(proxy.client)
        stream = Stream(side)
        ids = [stream.create(b"w", b"x%d" % n).watch_id for n in range(3)]
        assert victim.metric(WATCHERS)
        victim.signal(signal.SIGSTOP)
        for _ in range(6):
            get(side, b"k")
        succeeds_in_a_row(lambda: not side.call(PUT, field(1, b"k"), 1)[1])
        revision = put(side, b"w")
        assert all([e.revision for e in stream.wait_events(n, 1)] == [revision] for n in ids)
        stream.close()

        for _ in range(3):
            must_ctl(etcd, "--endpoints", gateway.client, "put", "k", "v")
        gateway.wait_for_log("deactivated endpoint", victim.client)


def short_calls_end_a_hung_connection(etcd, shell, fault):
    """Each call ends before the keepalive's time is over."""
    with Cluster(etcd) as cluster, Proxy(cluster, "--dial-keepalive-timeout=500ms") as proxy:
        side = Side(proxy.client)
        put(side, b"k")
        mark = proxy.log_size()
        cluster.members[0].signal(signal.SIGSTOP)
        wait_for(lambda: side.call(PUT, field(1, b"k"), 0.3) and proxy.log_lines("cannot reach a member", since=mark),
                 "the proxy gives the connection up")


def streams_of_etcdctl(etcd, shell, fault):
    """A watch and the waiter for a lock begin at the only member that answers. Then that one hangs."""
    with Cluster(etcd, 3, STEADY_LEADER) as cluster, contextlib.ExitStack() as stack:
        victim, leader = follower_of(cluster)
        later = Proxy(cluster, "--endpoints=" + leader.client, kind="gateway")
        holder = Live(etcd + "ctl", leader.client, ["lock", "--ttl=600", "l"])
        wait_for(holder.text, "the lock is held")
        endpoints = victim.client + "," + later.client
        watch = Live(etcd + "ctl", endpoints, [NO_KEEPALIVE, "watch", "w"])
        waiter = Live(etcd + "ctl", endpoints, [NO_KEEPALIVE, "lock", "--ttl=600", "l", "echo", "mine"])
        wait_for(lambda: victim.metric(WATCHERS) == 2, "both watch")
        stack.enter_context(later)
        victim.signal(signal.SIGSTOP)
        put(Side(leader.client), b"w", b"1")
        holder.end(signal.SIGINT)
        assert waiter.end()[:2] == (0, "mine\n")
        wait_for(lambda: watch.text() == "PUT\nw\n1\n", watch.text)
        watch.end(signal.SIGTERM)


def a_full_disk(etcd, shell, fault):
    cluster = Cluster(etcd, 3, STEADY_LEADER + CHEAP_LOGINS)
    faults = {member: Fault(member, fault) for member in cluster.members}
    with cluster:
        victim, leader = follower_of(cluster)
        enable_auth(etcd, leader)
        faults[victim].set(fail_with=errno.ENOSPC, fail=WRITE | ALLOCATE)
        wait_for(lambda: must_ctl(etcd, "--endpoints", leader.client, PASSWORD, "put", "k", "v") and
                 victim.metric("coracle_disk_full"), "the disk is full")
        with Proxy(cluster) as proxy:
            for endpoints in cluster.endpoints(), proxy.client:
                for _ in range(6):
                    must_ctl(etcd, "--endpoints", endpoints, PASSWORD, "put", "k", "v")
        done = ctl(etcd, "--endpoints", cluster.endpoints(), PASSWORD, "endpoint", "health", status=1)
        healthy = {line.split()[0] for line in done.stdout.splitlines()}
        assert healthy == {m.client for m in cluster.members if m is not victim}, done
        faults[victim].clear()


def a_hung_disk(etcd, shell, fault):
    """The member answers probes, but applies nothing. Its watches would wait for ever."""
    cluster = Cluster(etcd, 3, ["--election-timeout=2000"])
    faults = {member: Fault(member, fault) for member in cluster.members}
    with cluster, Library(shell, cluster.endpoints(), 1) as hasty, Library(shell, cluster.endpoints()) as patient:
        victim, _ = follower_of(cluster)
        watches = []
        wait_for(lambda: watches.append(patient.must("watch", "w")) or victim.metric(WATCHERS), "a watch is there")
        faults[victim].set(stall=WRITE | SYNC)
        try:
            succeeds_in_a_row(lambda: hasty.call("put", "k")[0] == OK)
            wait_for(lambda: hasty.call("put", "k") and not victim.metric(WATCHERS), "the watches leave")
            patient.must("put", "w")
            assert all(patient.must("changes", n, 1) == "1" for n in range(len(watches)))
        finally:
            faults[victim].clear()


def unread_watches(etcd, shell, fault):
    """A member holds back new calls on a connection for which 64 MiB wait."""
    with Cluster(etcd) as cluster, Library(shell, cluster.endpoints()) as client:
        for _ in range(100):
            client.must("watch", "w")
        side = Side(cluster.endpoints())
        for _ in range(4):
            put(side, b"w", bytes(1100000))
            client.must("put", "k")
        wait_for(lambda: client.must("put", "k") or cluster.members[0].metric(WATCHERS) <= 8, "most watches are closed")
        for n in range(0, 100, 10):
            assert client.must("changes", n, 4) == "1 2 3 4"


if __name__ == "__main__":
    leave(run_cases([short_calls_end_a_hung_connection, library_at_a_hung_member, proxies_at_a_hung_member,
                     streams_of_etcdctl, a_full_disk, a_hung_disk, unread_watches],
                    *sys.argv[1:4], only=sys.argv[4:], at_once=7))

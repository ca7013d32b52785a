#!/usr/bin/env python3
"""etcd's Go client calls a cluster, with TLS and a user, while its members are restarted in turn, while the disk of
one hangs or fills up, or while the leader is killed.

    sick_member_test.py ETCD ETCDCTL ETCDUTL FAULT_LIBRARY PART,PART,… [--members N] [--calls N] [--rate N]
"""
import argparse
import collections
import errno
import os
import subprocess
import time

from harness import foreign
from harness.certificates import make_certificates
from harness.client import Client, error_of, leader_of, rpc, wait_leader, wait_same
from harness.cluster import Cluster, http_get
from harness.faults import ALLOCATE, SYNC, WRITE, Fault
from harness.programs import etcdctl
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

DECLINED = ("UNAVAILABLE", "there is no connection available")
NOT_SERVING = b"\x08\x02"  # grpc.health.v1.HealthCheckResponse
LARGE = b"v" * 1000000
USER = "root:secret"


class Caller:
    """Puts and Gets at a steady rate. When the block ends, no call that began since `counts_from` may have failed."""

    def __init__(self, members, rate):
        folder = members[0].tls
        self.counts_from = 0
        self.command = [foreign.program("go-caller"), "-cacert", os.path.join(folder, "ca.crt"),
                        "-identity", os.path.join(folder, "root"), "-user", USER,
                        ",".join("https://" + m.secure_client for m in members), "both", str(rate)]

    def __enter__(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout.readline() == "ready\n"
        return self

    def __exit__(self, failure, *unused):
        calls = [line.split(" ", 3) for line in self.process.communicate(timeout=PATIENCE_S)[0].splitlines()]
        outcomes = collections.Counter(kind + " " + (error or "ok") for kind, began, _, error in calls
                                       if float(began) >= self.counts_from)
        print(dict(outcomes), flush=True)
        assert failure or outcomes.keys() == {"put ok", "get ok"}, outcomes


def revision(member):
    return member.metric("etcd_debugging_mvcc_current_revision")


def wait_writes(member, count=100):
    goal = revision(member) + count
    wait_for(lambda: revision(member) >= goal, "writes go on")


def wait_served(member):
    def puts():
        return sum(count for name, count in member.metrics().items()
                   if name.startswith('grpc_server_handled_total{grpc_code="OK",grpc_method="Put"'))
    before = puts()
    wait_for(lambda: puts() > before + 10, "the client writes at " + member.name)


def wait_tolerance(members, sick=0):
    count = len(members) // 2 - sick
    wait_for(lambda: all(m.metrics().get("coracle_failure_tolerance") == count for m in members),
             "%d more may fail" % count)


def readiness(member):
    return http_get("http://%s/readyz" % member.client)[1]


def arrange(cluster, member, leads):
    """Returns another member."""
    other = next(m for m in cluster.members if m is not member)

    def is_arranged():
        leader = wait_leader(cluster.members)
        if (leader is member) != leads:
            target = Client(member if leads else other).member_id()
            error_of(Client(leader).maintenance.MoveLeader, rpc.MoveLeaderRequest(targetID=target), timeout=PATIENCE_S)
        return (leader is member) == leads
    wait_tolerance(cluster.members)
    wait_for(is_arranged, "the wanted leader")
    return other


def write_until(member, condition, what):
    def write_and_look():
        error_of(client.put, b"large", LARGE, timeout=10)
        return condition()
    with Client(member) as client:
        wait_for(write_and_look, what)


def recover(cluster, sick):
    sick.fault.clear()
    wait_tolerance(cluster.members)
    wait_served(sick)


def hang(cluster, args, sick, leads, text):
    other = arrange(cluster, sick, leads)
    with Caller(cluster.members, args.rate) as caller, Client(sick, repeats=True) as client:
        wait_served(sick)
        watch = client.watch.Watch(iter([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key"))]),
                                   timeout=3 * PATIENCE_S)
        assert next(watch).created
        sick.fault.set(stall=WRITE | SYNC)
        if "store" in text:  # it serves on until its memory for changes runs short
            write_until(other, lambda: text in readiness(sick), "it is not ready")
        wait_for(lambda: leader_of(cluster.members) not in (None, sick), "another member leads")
        wait_for(lambda: error_of(client.put, b"key", timeout=0.3) == DECLINED, "it declines writes")
        caller.counts_from = time.time()
        assert error_of(client.get, b"key") == DECLINED
        assert error_of(client.get, b"key", serializable=True) is None
        assert client.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=PATIENCE_S) == NOT_SERVING
        assert text in readiness(sick)
        assert text in http_get("http://%s/health" % sick.client)[1]
        wait_tolerance(cluster.members, sick=1)
        assert other.metric('coracle_peer_disk_stalled{To="%x"}' % client.member_id()) == 1
        wait_writes(other)
        assert watch.code().name == "UNAVAILABLE", watch.code()
        recover(cluster, sick)


def fill(cluster, args, sick, leads):
    other = arrange(cluster, sick, leads)
    with Caller(cluster.members, args.rate):
        wait_served(sick)
        sick.fault.set(fail_with=errno.ENOSPC, fail=ALLOCATE)
        write_until(other, lambda: "the disk is full" in readiness(sick), "it is not ready")
        wait_tolerance(cluster.members, sick=1)
        wait_writes(other)
        recover(cluster, sick)


def restart_beside_a_full_disk(cluster, args, sick, victim):
    """The leader raises NOSPACE meanwhile, and the full member does not get the entry that lowers it."""
    other = next(m for m in cluster.members if m not in (sick, victim))
    sick.fault.set(fail_with=errno.ENOSPC, fail=ALLOCATE)
    write_until(other, lambda: "the disk is full" in readiness(sick), "it is not ready")
    victim.stop()
    if len(cluster.members) == 3:
        wait_for(lambda: "NOSPACE" in http_get("http://%s/health" % sick.client)[1], "it knows of the alarm")
    victim.start().wait_healthy()
    wait_for(lambda: not error_of(Client(other).put, b"key"), "the alarm is lowered")
    wait_for(lambda: error_of(Client(sick).put, b"key", timeout=1) == DECLINED, "it declines writes")
    with Caller(cluster.members, args.rate):
        wait_writes(other)
        recover(cluster, sick)


def kill(cluster, args, victim):
    """A call that is at the victim may fail, so the client knows only the others."""
    other = arrange(cluster, victim, leads=True)
    survivors = [m for m in cluster.members if m is not victim]
    with Caller(survivors, args.rate):
        wait_served(other)
        victim.kill()
        wait_leader(survivors)
        wait_writes(other)
    victim.start().wait_healthy()


def roll(cluster, args):
    first = cluster.members[0]
    goal, stopped = revision(first) + args.calls // 2, collections.Counter()
    with Caller(cluster.members, args.rate):
        while min(stopped[True], stopped[False]) < 2 or revision(first) < goal:
            leads = stopped.total() % 2 == 1
            wait_tolerance(cluster.members)
            member = wait_for(lambda leads=leads: next(
                (m for m in cluster.members if m.metric("etcd_server_is_leader") == leads), None), "a member to stop")
            wait_served(member)
            member.stop()
            member.start().wait_healthy()
            stopped[leads] += 1
    print("restarted %d leaders and %d followers" % (stopped[True], stopped[False]))


def turn_on_users(cluster, args):
    etcdctl(args.etcdctl, cluster.members[0], "--command-timeout=60s", "user", "add", USER)
    etcdctl(args.etcdctl, cluster.members[0], "--command-timeout=60s", "auth", "enable")
    for member in cluster.members:
        member.called_as_root = True


def main():
    parser = argparse.ArgumentParser()
    for name in "etcd", "etcdctl", "etcdutl", "library", "parts":
        parser.add_argument(name)
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--calls", type=int, default=0, help="at least so many during the restarts")
    parser.add_argument("--rate", type=int, default=300, help="calls a second")
    args = parser.parse_args()
    cluster = Cluster(args.etcd, args.members, flags=["--bcrypt-cost=4", "--client-cert-auth"],
                      tls=make_certificates(args.etcdutl))
    log, store, third = cluster.members[:3]
    log.fault, store.fault = Fault(log, args.library, "/wal/"), Fault(store, args.library, "/store/")
    parts = {}
    for role, leads in ("leader", True), ("follower", False):
        parts |= {"hung-log-" + role: (hang, log, leads, "the disk of the write-ahead log stalls"),
                  "hung-store-" + role: (hang, store, leads, "the disk of the store stalls"),
                  "full-log-" + role: (fill, log, leads), "full-store-" + role: (fill, store, leads)}
    parts |= {"restart-beside-full": (restart_beside_a_full_disk, store, third), "killed-leader": (kill, third),
              "restarts": (roll,)}
    with cluster, cluster.logs_on_failure():
        turn_on_users(cluster, args)
        for name in parts if args.parts == "all" else args.parts.split(","):
            print(name, flush=True)
            wait_same(cluster.members)
            parts[name][0](cluster, args, *parts[name][1:])
    return 0


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""Kills the leader again and again under counting writers, readers and the holder of a lease. No write may be lost or
doubled, no read stale, and no lease end early. Where all members are ours, no call at a survivor may fail either.

    leader_kills_test.py ETCD [--kills N] [--members KIND,KIND,...]

A kind is `ours`, a version of etcd, or `previous` for our previous release.
"""
import argparse
import collections
import itertools
import threading
import time

from harness import foreign
from harness.client import Client, attempt, rpc
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

DECLINED = ("UNAVAILABLE", "there is no connection available")
LAST_WRITE = (b"mz", b"last")
LEASE_TTL_S = 2
PAUSE_S = 0.01  # after each call; the gap after a kill still meets every caller
# Beside other programs a dead leader costs an election timeout.
SHORT_ELECTIONS = ["--heartbeat-interval=30", "--election-timeout=300"]


class Callers:
    """A writer and a reader at each member, and one holder of a lease."""

    def __init__(self, members):
        self.clients = {member: Client(member) for member in members}
        self.lock = threading.Lock()
        self.over = threading.Event()
        self.kills = collections.Counter()  # by member
        self.served = collections.Counter()  # writes, by member
        self.failures = collections.Counter()  # at survivors, by member and error
        self.acknowledged = {}  # the revision of each (key, value)
        self.declined = set()
        self.newest_revision = 0
        self.renewals = 0
        self.threads = [threading.Thread(target=work, args=(member,), daemon=True)
                        for member in members for work in (self.write, self.read)]
        self.threads.append(threading.Thread(target=self.hold_lease, daemon=True))
        for thread in self.threads:
            thread.start()

    def call(self, member, function, *args, **more):
        kills = self.kills[member]
        answer, error = attempt(function, *args, **more)
        is_members_word = error and error[1].startswith(("etcdserver", "context"))  # and no broken connection
        if is_members_word and self.kills[member] == kills:
            with self.lock:
                self.failures[member.name, error[1]] += 1
        return answer, error

    def saw(self, revision):
        with self.lock:
            self.newest_revision = max(self.newest_revision, revision)

    def write(self, member):
        for count in itertools.count():
            if self.over.wait(PAUSE_S):
                return
            write = (member.name.encode(), b"%d" % count)
            answer, error = self.call(member, self.clients[member].put, *write, wait=True)
            if answer:
                self.acknowledged[write] = answer.header.revision
                self.saw(answer.header.revision)
                self.served[member] += 1
            elif error == DECLINED:
                self.declined.add(write)

    def read(self, member):
        while not self.over.wait(2 * PAUSE_S):
            floor = self.newest_revision
            answer, _ = self.call(member, self.clients[member].get, b"m", end=b"n", wait=True)
            if answer:
                shown = max((kv.mod_revision for kv in answer.kvs), default=0)
                assert shown >= floor, "%s shows revision %d after %d was seen" % (member.name, shown, floor)
                self.saw(shown)

    def hold_lease(self):
        """A starved machine may let the lease run out, but never before its time."""
        lease, promised = None, 0.0
        for member, client in itertools.cycle(self.clients.items()):
            if self.over.wait(5 * PAUSE_S):
                return
            asked = time.monotonic()
            if lease:
                renewal = rpc.LeaseKeepAliveRequest(ID=lease)
                answer, _ = self.call(member, next, client.lease.LeaseKeepAlive(iter([renewal]), timeout=PATIENCE_S))
            else:
                answer, _ = self.call(member, client.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=LEASE_TTL_S),
                                      timeout=PATIENCE_S)
            if answer and answer.TTL > 0:
                lease, promised = answer.ID, asked + answer.TTL
                self.renewals += 1
            elif answer:
                assert time.monotonic() >= promised, "a lease ends %.2f s early" % (promised - time.monotonic())
                lease = None

    def leader(self):
        for member, client in self.clients.items():
            status, _ = attempt(client.status)
            if status and status.leader == status.header.member_id:
                return member
        return None

    def wait_served(self, members):
        before = self.served.copy()
        wait_for(lambda: all(self.served[m] > before[m] + 1 for m in members), "writes at each member", 2 * PATIENCE_S)

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()


def check_history(callers, client):
    """Nothing is compacted, so a watch from the first revision shows all that took effect."""
    create = rpc.WatchCreateRequest(key=b"m", range_end=b"n", start_revision=1)
    applied = {}
    for response in client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]), timeout=10 * PATIENCE_S):
        for event in response.events:
            write = (event.kv.key, event.kv.value)
            assert write not in applied, "%s took effect at %d and %d" % (write, applied[write], event.kv.mod_revision)
            applied[write] = event.kv.mod_revision
        if LAST_WRITE in applied:
            break
    lost = {write for write, revision in callers.acknowledged.items() if applied.get(write) != revision}
    assert not lost, "acknowledged and lost: %s" % sorted(lost)[:10]
    assert not callers.declined & applied.keys(), "declined and applied: %s" % (callers.declined & applied.keys())


def program_of(kind, ours):
    if kind == "ours":
        return ours
    return foreign.etcd(kind) if "." in kind else foreign.previous()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--kills", type=int, default=5)
    parser.add_argument("--members", default="ours,ours,ours")
    parser.add_argument("--seed", help="without effect; the search gives one to each row")
    args = parser.parse_args()
    kinds = args.members.split(",")
    all_ours = set(kinds) == {"ours"}
    programs = [program_of(kind, args.etcd) for kind in kinds]
    with Cluster(programs, flags=[] if all_ours else SHORT_ELECTIONS) as cluster, cluster.logs_on_failure():
        callers = Callers(cluster.members)
        for _ in range(args.kills):
            callers.wait_served(cluster.members)
            leader = wait_for(callers.leader, "a leader")
            callers.kills[leader] += 1
            leader.kill()
            callers.wait_served([m for m in cluster.members if m is not leader])
            leader.start()
            assert not (all_ours and callers.failures), callers.failures  # while the logs still show why
        callers.wait_served(cluster.members)
        wait_for(lambda: callers.renewals > 1, "a renewal")
        callers.stop()
        callers.clients[cluster.members[0]].put(*LAST_WRITE)
        for client in callers.clients.values():
            check_history(callers, client)
    print("kills: %s; %d writes, %d renewals; failed at survivors: %s" % (
        [callers.kills[m] for m in cluster.members], len(callers.acknowledged), callers.renewals,
        dict(callers.failures)))
    assert not (all_ours and callers.failures)


leave(main())

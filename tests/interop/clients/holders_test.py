#!/usr/bin/env python3
"""A lock has one holder, and an election one leader, through each interface.

In each round, every interface contends for a name of its own through one member. A trouble then takes its lease or
key away, and a rival wins at another member. From then on the first must not believe that it holds.

    holders_test.py ETCD ETCDCTL LIBRARY_SHELL SWITCH [--rounds N] [--seed N]

Needs root, network namespaces and /dev/net/tun; where they are not permitted it is skipped.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import os
import random
import signal

from harness import foreign
from harness.client import Client, attempt, rpc, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.namespaces import FarMember, Orders, again_inside, net_up
from harness.verdict import fail, leave
from harness.waiting import PATIENCE_S, wait_for

from contenders import CLibrary, Etcdctl, GoRecipe, Service

SHORT_TTL_S = 6  # the least that STEADY_LEADER allows
LONG_TTL_S = 3600  # no renewal comes in time to show a loss


class Round:
    def __init__(self, kinds, number, member, leader, orders):
        self.kinds, self.member, self.leader, self.orders = kinds, member, leader, orders
        self.names = {kind: "%s-%d" % (kind, number) for kind in kinds}
        self.client, self.ends = Client(leader), contextlib.ExitStack()

    def leave_out(self, *kinds):
        self.names = {kind: name for kind, name in self.names.items() if kind not in kinds}

    def queue(self, name):
        return self.client.get(name.encode() + b"/", end=name.encode() + b"0", sort_target="CREATE",
                               sort_order="ASCEND").kvs

    def line_up(self, make, place):
        """Makes a contender for each name, and waits until its key has that place in the queue."""
        made = {kind: make(kind, name) for kind, name in self.names.items()}
        for kind, contender in made.items():
            self.ends.callback(contender.end)
            wait_for(lambda kind=kind: len(self.queue(self.names[kind])) > place, kind + " has its key")
        return made

    def contenders(self, ttl, place=0):
        made = self.line_up(lambda kind, name: self.kinds[kind](self.member, name, ttl), place)
        for kind, contender in made.items() if place == 0 else ():
            wait_for(lambda contender=contender: contender.has_won() and contender.believes(), kind + " holds")
        return made

    def rivals(self, place):
        return self.line_up(lambda _, name: Service("Lock", self.leader, name, LONG_TTL_S), place)

    def revoke(self, place):
        for name in self.names.values():
            self.client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=self.queue(name)[place].lease), timeout=PATIENCE_S)

    def cut(self, is_cut):
        for other in range(3):
            self.orders.set(self.member.number, other, cut=is_cut)
            self.orders.set(other, self.member.number, cut=is_cut)


def wait_wins(rivals):
    for kind, rival in rivals.items():
        wait_for(rival.has_won, "the rival of %s wins" % kind)


def expect_no_overlap(contenders, trouble):
    def check(kind):
        contender = contenders[kind]
        try:
            wait_for(lambda: not contender.believes(), kind, 0 if contender.is_prompt else PATIENCE_S)
        except AssertionError as e:
            fail("%s: two holders after %s: %s" % (kind, trouble, e))
    with concurrent.futures.ThreadPoolExecutor(len(contenders)) as pool:
        list(pool.map(check, contenders))


def partition(this):
    this.leave_out("etcdctl-elect")  # its TTL is a minute
    holders, rivals = this.contenders(SHORT_TTL_S), this.rivals(1)
    this.cut(1)
    wait_wins(rivals)
    expect_no_overlap(holders, "a partition")
    this.cut(0)


def paused_holders(this):
    this.leave_out("etcdctl-elect", "lock-service", "election-service")
    holders, rivals = this.contenders(SHORT_TTL_S), this.rivals(1)
    for holder in holders.values():
        holder.process.send_signal(signal.SIGSTOP)
    wait_wins(rivals)
    this.member.signal(signal.SIGSTOP)  # so that they must know it by their clocks
    for holder in holders.values():
        holder.process.send_signal(signal.SIGCONT)
    expect_no_overlap(holders, "a pause")
    this.member.signal(signal.SIGCONT)


def revoked_holders(this):
    holders, rivals = this.contenders(LONG_TTL_S), this.rivals(1)
    this.revoke(0)
    wait_wins(rivals)
    expect_no_overlap(holders, "a revocation")


def deleted_keys(this):
    holders, rivals = this.contenders(LONG_TTL_S), this.rivals(1)
    for name in this.names.values():
        this.client.delete(this.queue(name)[0].key)
    wait_wins(rivals)
    expect_no_overlap(holders, "the deletion of its key")


def expired_waiters(this):
    first = this.rivals(0)
    waiters, rivals = this.contenders(LONG_TTL_S, 1), this.rivals(2)
    wait_wins(first)
    this.revoke(1)
    this.revoke(0)
    wait_wins(rivals)
    for kind, waiter in waiters.items():
        wait_for(lambda waiter=waiter: waiter.has_won() or waiter.has_failed(), kind + " stops waiting")
        # Go's Campaign runs in the client, and asks no member about its own key.
        if waiter.has_won() and (kind != "go-election" or waiter.believes()):
            fail("%s has won without its key" % kind)


TROUBLES = [expired_waiters, revoked_holders, deleted_keys, partition, paused_holders]


def inside(args):
    kinds = {"lock-service": functools.partial(Service, "Lock"),
             "election-service": functools.partial(Service, "Campaign"),
             "go-mutex": functools.partial(GoRecipe, "mutex"),
             "go-election": functools.partial(GoRecipe, "election"),
             "library": functools.partial(CLibrary, args.shell),
             **{"etcdctl-" + form: functools.partial(Etcdctl, args.etcdctl, form) for form in ("command", "lock", "elect")}}
    chance = random.Random(args.seed)
    cluster = Cluster(args.etcd, members=3, flags=STEADY_LEADER)
    cluster.members = [FarMember(cluster, i, args.etcd, args.inside) for i in range(3)]
    with cluster:
        for number, trouble in enumerate(TROUBLES + chance.choices(TROUBLES, k=args.rounds)):
            leader = wait_leader(cluster.members)
            member = chance.choice([member for member in cluster.members if member is not leader])
            wait_for(lambda member=member: attempt(Client(member).put, b"k")[0], "the member takes writes")
            this = Round(kinds, number, member, leader, Orders(args.orders))
            with this.ends:
                trouble(this)
            print("done", trouble.__name__, flush=True)


def main():
    parser = argparse.ArgumentParser()
    for name in "etcd", "etcdctl", "shell", "switch":
        parser.add_argument(name)
    parser.add_argument("--rounds", type=int, default=0, help="random ones, after one of each trouble")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--inside", help="the namespaces' prefix; for the call that this one makes")
    parser.add_argument("--orders")
    args = parser.parse_args()
    if args.inside:
        return inside(args)
    foreign.program("go-holder")  # no package can be fetched inside
    prefix = "hold%d" % os.getpid()
    return again_inside(prefix, net_up(args.switch, prefix, 3))


if __name__ == "__main__":
    leave(main())

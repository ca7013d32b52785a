#!/usr/bin/env python3
"""Leadership moves away from a cut link and from slow links, and stays under load, jitter and loss.

    leader_links_test.py ETCD SWITCH BENCH [--only CASE] [--members N] [--beside PROGRAM] [--seconds N]

With --beside, the two members at the cut link run that program of harness.foreign. --seconds is the length of each
of the cases in which leadership must stay. Needs root, network namespaces and /dev/net/tun.
"""
import argparse
import contextlib
import os
import subprocess

from harness import foreign
from harness.client import Client, error_of, leader_of, wait_leader
from harness.cluster import Cluster
from harness.contend import Contend
from harness.membership import ctl
from harness.namespaces import FarMember, Orders, again_inside, net_up
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

# What a member says before it moves leadership sooner than etcd would.
ASKS, SLOW, REFUSES = "asks to lead", "has slow links", "its port refuses connections"


@contextlib.contextmanager
def far_cluster(args, programs):
    orders = Orders(args.orders)
    cluster = Cluster(programs)
    cluster.members = [FarMember(cluster, i, program, args.inside) for i, program in enumerate(programs)]
    with cluster, cluster.logs_on_failure():
        try:
            yield cluster.members, orders
        finally:
            orders.set_all(len(programs))


def set_links(orders, member, peers, **how):
    for peer in peers:
        if peer is not member:
            orders.set(member.number, peer.number, **how)
            orders.set(peer.number, member.number, **how)


def status_of(member):
    with Client(member) as client:
        return client.status()


def one_link_is_cut(args):
    programs = [args.etcd] * args.members
    if args.beside:
        programs[:2] = [foreign.program(args.beside)] * 2
    with far_cluster(args, programs) as (members, orders):
        leader, stranded, *others = members
        leader_id = "%x" % status_of(leader).header.member_id
        wait_for(lambda: wait_leader(members) is leader or ctl(wait_leader(members), "move-leader", leader_id)[0] == 0,
                 "the first member leads")
        set_links(orders, leader, [stranded], cut=1)
        wait_for(lambda: any(m.log_lines(ASKS) for m in others), "a follower asks to lead")
        wait_for(lambda: leader_of(members) in others, "a member that reaches all leads")
        for member in members:
            with Client(member) as client:
                wait_for(lambda c=client: not error_of(c.put, b"k", timeout=2), member.name + " takes writes")


def a_waiter_gets_its_lock_after_a_cut(args):
    """Its turn comes while its member catches up, and so still declines. An observer there hears of the new holder."""
    with far_cluster(args, [args.etcd] * args.members) as (members, orders):
        leader = wait_leader(members)
        away = next(m for m in members if m is not leader)
        client, holder, waiter = Client(leader), Contend(leader.client), Contend(away.client)
        held = holder.call("Lock", name=b"lock", lease=client.grant(600))[0]
        observed = waiter.observe(b"lock", 3 * PATIENCE_S)
        assert next(observed).kv.key == held.key
        waiting = waiter.begin("Lock", 3 * PATIENCE_S, name=b"lock", lease=client.grant(600))
        wait_for(lambda: away.metric("etcd_debugging_mvcc_watcher_total") == 2, "it stands in line")
        set_links(orders, away, members, cut=1)
        wait_for(lambda: "no connection" in str(error_of(Client(away, repeats=True).get, b"k", timeout=1)),
                 "the member declines")
        assert holder.call("Unlock", key=held.key)[0]
        for _ in range(300):
            client.put(b"missed", bytes(10000))
        set_links(orders, away, members)
        answer, error = waiter.end(waiting)
        assert answer, error
        assert next(observed).kv.key == answer.key


def the_leader_is_far(args):
    with far_cluster(args, [args.etcd] * args.members) as (members, orders):
        slow = wait_leader(members)
        set_links(orders, slow, members, delay_ms=100, jitter_ms=5)
        slow.wait_for_log(SLOW)
        wait_for(lambda: leader_of(members) not in (None, slow), "another member leads")


def elections_under_load(args, program, load, **link):
    """With these orders for one link of the leader."""
    with far_cluster(args, [program] * args.members) as (members, orders):
        leader = wait_leader(members)
        term = status_of(leader).raftTerm
        set_links(orders, leader, [next(m for m in members if m is not leader)], **link)
        for begin in range(0, args.seconds, 20):
            subprocess.run([args.bench, "--endpoints=" + ",".join(m.client for m in members), "--warm-up=0",
                            "--duration=%d" % min(20, args.seconds - begin), *load], check=True, stdout=subprocess.DEVNULL)
            ctl(leader, "compaction", str(status_of(leader).header.revision))  # or the store would fill
        for member in members:
            assert not any(member.log_lines(reason) for reason in (ASKS, SLOW, REFUSES)), member.name + " has hurried"
        return max(status_of(member).raftTerm for member in members) - term


def no_more_elections_than_etcd(args, *load, **link):
    """A machine can be so starved that a leader is silent for an election timeout. Then etcd elects too."""
    ours = elections_under_load(args, args.etcd, load, **link)
    theirs = ours and elections_under_load(args, foreign.etcd("3.7"), load, **link)
    assert ours <= theirs, "%d elections, and %d with etcd" % (ours, theirs)
    return "%d elections" % ours


def full_load_on_a_starved_machine(args):
    with contextlib.ExitStack() as stack:
        for _ in range(2 * len(os.sched_getaffinity(0))):
            burner = stack.enter_context(subprocess.Popen(["timeout", str(2 * args.seconds + 600), "sha1sum", "/dev/zero"]))
            stack.callback(burner.terminate)
        return no_more_elections_than_etcd(args, "--kind=mixed", "--writes=50")


def jitter_and_loss(args):
    return no_more_elections_than_etcd(args, "--kind=mixed", "--rate=300", delay_ms=20, jitter_ms=40, lost_permille=10)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("switch")
    parser.add_argument("bench")
    parser.add_argument("--only", action="append", default=[])
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--beside")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--inside", help="the namespaces' prefix; for the call that this one makes")
    parser.add_argument("--orders")
    args = parser.parse_args()
    if args.inside:
        return run_cases([one_link_is_cut, a_waiter_gets_its_lock_after_a_cut, the_leader_is_far,
                          full_load_on_a_starved_machine, jitter_and_loss], args, only=args.only)
    if args.beside:
        foreign.program(args.beside)  # it cannot be fetched from inside
    prefix = "lead%d" % os.getpid()
    return again_inside(prefix, net_up(args.switch, prefix, args.members))


if __name__ == "__main__":
    leave(main())

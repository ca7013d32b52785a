#!/usr/bin/env python3
"""Leaders are killed and frozen, with TLS and a learner. The survivors notice which of the two it was, and writes go
on. tests/unit/consensus/replica/failover_test.c checks the times, and leader_kills_test.py what becomes of calls.

    failover_test.py ETCD ETCDUTL [--members N] [--only CASE]
"""
import argparse
import signal

from harness.certificates import make_certificates
from harness.client import Client, leader_of, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster, free_ports
from harness.load import Load
from harness.membership import add, ctl, id_of, new_member
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

REFUSES = "its port refuses connections"


def term_of(member):
    with Client(member) as client:
        return client.status().raftTerm


def wait_connected(members):
    """Each has both streams from all others."""
    for member in members:
        member.wait_healthy()
        wait_for(lambda m=member: sum(value for name, value in m.metrics().items()
                                      if name.startswith("etcd_network_active_peers")) >= len(members) - 1,
                 member.name + " is connected")


def was_refused(marks):
    return any(member.log_lines(REFUSES, since=mark) for member, mark in marks.items())


def leaders_die(args):
    with Cluster(args.etcd, args.members, tls=make_certificates(args.etcdutl)) as cluster, cluster.logs_on_failure():
        voters = list(cluster.members)
        learner = new_member(cluster, "learner", args.etcd)
        add(cluster, voters[0], learner, "--learner")
        learner.start()
        load = Load(voters, threads=2, timeout_s=2, pause_s=0.01).start()
        for is_killed in True, False:
            wait_connected(voters)
            load.wait_more()
            victim = wait_leader(voters)
            marks = {m: m.log_size() for m in voters if m is not victim}
            if is_killed:
                victim.kill()
                wait_for(lambda marks=marks: was_refused(marks), REFUSES)
            else:
                victim.signal(signal.SIGSTOP)
            wait_leader(list(marks))
            # A frozen leader need not be called silent, because raft's own timer may come a tick sooner.
            assert was_refused(marks) == is_killed
            load.wait_more()
            if is_killed:
                victim.start()
            else:
                victim.signal(signal.SIGCONT)
        load.stop()
        wait_same(voters)
        assert not learner.log_lines("became pre-candidate")


def the_flag_turns_it_off(args):
    with Cluster(args.etcd, 3, flags=["--fast-failover=false"]) as cluster:
        wait_connected(cluster.members)
        victim = wait_leader(cluster.members)
        victim.kill()
        survivors = [m for m in cluster.members if m is not victim]
        wait_leader(survivors).wait_for_log("became leader")
        assert not any(m.log_lines("gives up on the leader") for m in survivors)


def a_new_peer_url_is_no_refusal(args):
    """The leader listens at its new URL only after a restart. Until then it still reaches its followers."""
    with Cluster(args.etcd, 3, flags=STEADY_LEADER) as cluster:
        wait_connected(cluster.members)
        leader = wait_leader(cluster.members)
        followers = {m: m.log_size() for m in cluster.members if m is not leader}
        term = term_of(leader)
        code, _, error = ctl(leader, "member", "update", id_of(leader, leader),
                             "--peer-urls=http://127.0.0.1:%d" % free_ports(1)[0])
        assert code == 0, error
        for follower, mark in followers.items():
            follower.wait_for_log("failed to reach the peer URL", since=mark)
            with Client(follower) as client:
                client.put(b"k")
            assert not follower.log_lines(REFUSES)
        assert leader_of(cluster.members) is leader and term_of(leader) == term


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("etcdutl")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--only", action="append", default=[])
    args = parser.parse_args()
    run_cases([leaders_die, the_flag_turns_it_off, a_new_peer_url_is_no_refusal], args, only=args.only, at_once=3)


if __name__ == "__main__":
    leave(main())

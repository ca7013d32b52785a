#!/usr/bin/env python3
"""The procedures of etcd's guides that change settings one member at a time, or the size of the cluster.

    upkeep_test.py ETCD ours|theirs [STORY...]

`theirs` plays them on etcd 3.7, which shows that the stories ask for nothing that etcd cannot do.
"""
import shutil
import sys

from stage import NOT_YET, Stage, unused_url

from harness import foreign
from harness.client import post
from harness.cluster import free_ports
from harness.membership import new_member
from harness.origins import LogApart
from harness.verdict import leave, run_cases


def roll_out(stage, flags_of):
    """The first member backs out once, and another restarts meanwhile."""
    first, second, _ = stage.members
    for member, flags in [(first, flags_of(first)), (second, []), (first, [])] + [(m, flags_of(m)) for m in stage.members]:
        member.flags = flags
        stage.restart(member)


def slower_timers_while_the_leader_fails(etcd):
    with Stage(etcd) as stage:
        for member in stage.members:
            member.flags = ["--heartbeat-interval=300", "--election-timeout=3000"]
            stage.restart(member)
            leader = stage.leader()
            leader.kill()
            stage.step("the leader fails")
            stage.up(leader)


def faster_timers(etcd):
    with Stage(etcd) as stage:
        roll_out(stage, lambda member: ["--heartbeat-interval=50", "--election-timeout=1000"])


def other_limits(etcd):
    with Stage(etcd) as stage:
        roll_out(stage, lambda member: ["--snapshot-count=10", "--max-request-bytes=10485760", "--quota-backend-bytes=4294967296"])


def compaction_and_corruption_checks(etcd):
    with Stage(etcd) as stage:
        roll_out(stage, lambda member: ["--auto-compaction-retention=1h", "--corrupt-check-time=1s",
                                        "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true"])
        assert not post(stage.members[0], "maintenance/alarm", {"action": "GET"}).get("alarms")


def a_port_for_metrics(etcd):
    with Stage(etcd) as stage:
        roll_out(stage, lambda member: ["--listen-metrics-urls", unused_url()])


def other_names(etcd):
    with Stage(etcd) as stage:
        roll_out(stage, lambda member: ["--name", "new-" + member.name])
        listed = post(stage.members[0], "cluster/member/list", {"linearizable": True})["members"]
        assert {member["name"] for member in listed} == {"new-" + member.name for member in stage.members}


def other_client_urls(etcd):
    """Each first advertises a wrong one, and then that of another member."""
    with Stage(etcd) as stage:
        for member, other in zip(stage.members, stage.members[1:] + stage.members[:1], strict=True):
            for url in unused_url(), "http://" + other.client:
                member.flags = ["--advertise-client-urls", url]
                stage.restart(member)
            member.flags, member.client = [], "127.0.0.1:%d" % free_ports(1)[0]
            stage.restart(member)


def log_on_its_own_disk_and_back(etcd):
    with Stage(etcd) as stage:
        for member in stage.members:
            kind, inside = member.__class__, member.dir + "/member/wal"
            stage.down(member)
            member.__class__, member.wal_dir = LogApart, shutil.move(inside, member.dir + ".wal")
            stage.up(member)
            stage.down(member)
            member.__class__ = kind
            shutil.move(member.wal_dir, inside)
            stage.up(member)


def add_a_voter_and_back_out(etcd):
    """The second try has a wrong URL, which is corrected before the member starts."""
    with Stage(etcd) as stage:
        first = stage.members[0]
        added = stage.call(first, "cluster/member/add", {"peerURLs": [unused_url()]}, NOT_YET)
        stage.step("a voter is added", is_calm=True)
        stage.call(first, "cluster/member/remove", {"ID": added["member"]["ID"]}, NOT_YET)
        stage.restart(stage.members[1])
        added = stage.call(first, "cluster/member/add", {"peerURLs": [unused_url()]}, NOT_YET)
        member = new_member(stage, "late", etcd)
        stage.ids[member] = int(added["member"]["ID"])
        stage.update(member, member.peer_url)
        stage.members.append(member)
        stage.up(member)


def grow_to_five_and_shrink_to_one(etcd):
    with Stage(etcd) as stage:
        stage.add(at=stage.members[0])
        stage.restart(stage.members[1])
        last = stage.add(at=stage.members[0])
        while len(stage.members) > 1:
            leader = stage.leader()
            stage.remove(stage.members[0] if leader is last else leader, at=last)


def cycle_the_machines(etcd):
    with Stage(etcd) as stage:
        for member in list(stage.members):
            stage.down(member)
            other = next(m for m in stage.members if m is not member)
            stage.remove(member, at=other)
            stage.add(at=other)


STORIES = [slower_timers_while_the_leader_fails, faster_timers, other_limits, compaction_and_corruption_checks,
           a_port_for_metrics, other_names, other_client_urls, log_on_its_own_disk_and_back, add_a_voter_and_back_out,
           grow_to_five_and_shrink_to_one, cycle_the_machines]


def main(etcd, side, *names):
    run_cases(STORIES, etcd if side == "ours" else foreign.etcd("3.7"), only=names, at_once=4)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

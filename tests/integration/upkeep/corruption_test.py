#!/usr/bin/env python3
"""A member whose store was damaged on purpose, in a cluster of three: it is found, named, and the
alarm is raised; nothing is raised where nothing differs, or where no majority says who is wrong.

    corruption_test.py OURS [CASE...]
"""
import json
import sys
import time

from harness.client import Client, rpc, wait_leader, wait_same
from harness.cluster import Cluster, http_get
from harness.damage import damage_value
from harness.verdict import leave, run_cases
from harness.waiting import wait_for


class Patient(Client):
    """Its member may just have come back, or be without a leader: it repeats calls that fail for that reason."""

    def call(self, name, request):
        def once():
            answer, error = Client.call(self, name, request)
            return (not error or error[0] not in ("UNAVAILABLE", "DEADLINE_EXCEEDED")) and (answer, error)
        return wait_for(once, "%s is answered" % name)

    def must(self, name, request):
        answer, error = self.call(name, request)
        assert not error, (name, error)
        return answer

    def status(self):
        return self.must("Status", rpc.StatusRequest())


def values(patient):
    for i in range(20):
        patient.must("Put", rpc.PutRequest(key=b"/v/%02d" % i, value=b"value-%02d" % i))


def corrupt_members(patient):
    alarms = patient.must("Alarm", rpc.AlarmRequest(action=rpc.AlarmRequest.GET)).alarms
    return {alarm.memberID for alarm in alarms if alarm.alarm == rpc.CORRUPT}


def compact(client, may_fail_with=()):
    answer, error = client.call("Put", rpc.PutRequest(key=b"last", value=b"1"))
    if not error:
        error = client.call("Compact", rpc.CompactionRequest(revision=answer.header.revision, physical=True))[1]
        may_fail_with += ("OUT_OF_RANGE",)  # the answer to a repetition
    assert not error or error[0] in may_fail_with, error


def compact_slowly(client, may_fail_with=()):
    """Members keep the hashes of the last ten compactions only, and the check must find one that all have."""
    compact(client, may_fail_with)
    time.sleep(1)


def leader_first(clients):
    leader = wait_leader([c.member for c in clients])
    return sorted(clients, key=lambda c: c.member is not leader)


def damage(member, key=b"/v/07", old=b"value-07", new=b"VALUE-07"):
    wait_same(member.cluster.members)
    member.stop()
    damage_value(member.dir, key, old, new)
    member.start().wait_healthy()


def looks_at_all(cluster):
    """What leaders said that had compared everything and found all equal."""
    return [json.loads(line) for m in cluster.members for line in m.log_lines("finished corruption check")]


def compactions_are_compared(ours):
    """The hash that a compaction leaves: compared by default, here each second."""
    with Cluster(ours, members=3, flags=["--compact-hash-check-time", "1s"]) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        compact(clients[0])
        damaged = leader_first(clients)[1]  # a follower
        damage(damaged.member)
        assert corrupt_members(clients[0]) == set()
        # A member that has just started may still be repeating the compaction before, and then
        # leaves no hash of the next one. The alarm may come before either call of a compaction.
        wait_for(lambda: corrupt_members(clients[0]) or compact_slowly(clients[0], ("DATA_LOSS",)), "an alarm")
        for client in clients:
            wait_for(lambda: corrupt_members(client) == {damaged.member_id()}, "it is named")
            assert client.call("Put", rpc.PutRequest(key=b"k"))[1][0] == "DATA_LOSS"
        damaged.member.wait_for_log("this member's data differ")
        for path in ("/readyz", "/readyz/data_corruption"):
            status, body = http_get("http://%s%s" % (clients[0].member.client, path))
            assert status == 503 and "data_corruption failed: alarm activated: CORRUPT" in body, body
        status, body = http_get("http://%s/livez" % clients[0].member.client)
        assert status == 200, body


def compactions_are_not_compared_on_request(ours):
    """The full checks show that the other check would have been due."""
    for flag in ("--feature-gates=CompactHashCheck=false", "--experimental-compact-hash-check-enabled=false"):
        with Cluster(ours, members=2, flags=[flag, "--compact-hash-check-time=50ms", "--corrupt-check-time=200ms"]) as cluster:
            client = Patient(cluster.members[0])
            values(client)
            compact(client)
            before = len(looks_at_all(cluster))
            wait_for(lambda: len(looks_at_all(cluster)) > before + 2, "three full checks")
            assert not any(member.log_lines("compaction hash check") for member in cluster.members)


def who_comes_back_is_looked_at(ours):
    """Nothing is set: the leader looks at all 10 s after one has come, and again 2 s later."""
    with Cluster(ours, members=3) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        compact(clients[0])
        values(clients[0])
        wait_for(lambda: looks_at_all(cluster), "the leader looks at all")
        other, damaged = leader_first(clients)[1:]
        damaged.member.stop()
        damage_value(damaged.member.dir, b"/v/07", b"value-07", b"VALUE-07")
        other.must("Put", rpc.PutRequest(key=b"while it is away"))
        damaged.member.start().wait_healthy()
        identity = damaged.member_id()
        wait_for(lambda: corrupt_members(other) == {identity}, "it is named")
        damaged.member.wait_for_log("this member's data differ")


def nothing_new_since_a_compaction(ours):
    """Members that still have what the compaction left, and others that have lost it."""
    with Cluster(ours, members=3, flags=["--corrupt-check-time", "1s"]) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        values(clients[0])
        compact(clients[0])
        first, second = leader_first(clients)[1:]
        for client in (first, second):
            client.member.stop()
            client.member.start().wait_healthy()

        def whole():
            return sum(look["number-of-members"] == 3 and
                       look["revision"] == look["compact-revision"]
                       for look in looks_at_all(cluster))
        before = whole()
        wait_for(lambda: whole() > before + 2, "all are compared")
        assert corrupt_members(first) == set()
        damage(second.member)
        wait_for(lambda: corrupt_members(first) == {second.member_id()}, "it is named")


def the_leader_itself_is_named(ours):
    """While only two run nobody can say who is wrong; the third decides against the leader."""
    with Cluster(ours, members=3, flags=["--corrupt-check-time", "1s"]) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        wait_same(cluster.members)
        damaged, others = clients[2], clients[:2]
        for member in cluster.members:
            member.stop()
        damage_value(damaged.member.dir, b"/v/07", b"value-07", b"VALUE-07")
        damaged.member.start()
        for turn in range(40):
            other, absent = others[turn % 2].member, others[1 - turn % 2].member
            other.start().wait_healthy()
            if wait_for(lambda: damaged.status().leader, "a leader") == damaged.member_id():
                break
            other.stop()
        else:
            raise AssertionError("the damaged member never comes to lead")
        assert corrupt_members(damaged) == set()
        absent.start().wait_healthy()
        wait_for(lambda: corrupt_members(damaged) == {damaged.member_id()}, "it is named")


def two_of_two_are_not_judged(ours):
    """Who is wrong cannot be known: said, not raised."""
    with Cluster(ours, members=2, flags=["--corrupt-check-time", "1s"]) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        damage(clients[1].member)
        wait_for(lambda: any("none of them has a majority" in m.log_text() for m in cluster.members),
                 "it is said")
        assert corrupt_members(clients[0]) == set()
        clients[0].must("Put", rpc.PutRequest(key=b"k"))


def healthy_members_are_left_alone(ours):
    """Under writes and compactions, with checks of everything all the time."""
    flags = ["--corrupt-check-time", "300ms", "--compact-hash-check-time", "200ms",
             "--experimental-initial-corrupt-check"]
    with Cluster(ours, members=3, flags=flags) as cluster:
        clients = [Patient(m) for m in cluster.members]
        for n in range(8):
            values(clients[n % 3])
            compact(clients[n % 3])
            if n in (3, 4, 5):
                member = clients[n - 3].member
                member.stop()
                since = member.log_size()
                member.start().wait_healthy()
                member.wait_for_log("initial corruption checking passed", since=since)
        count = len(looks_at_all(cluster))

        def has_gone_on():
            values(clients[0])
            answer, error = clients[0].call("DeleteRange", rpc.DeleteRangeRequest(
                key=b"/v/03", range_end=b"/v/07"))
            assert not error, error
            looks = looks_at_all(cluster)[count:]
            return sum(look["went-on-from-revision"] > 0 for look in looks) > 3
        wait_for(has_gone_on, "hashes go on from those before")

        def compared():
            return sum(len(m.log_lines('"finished compaction hash check"')) for m in cluster.members)
        before = compared()
        wait_for(lambda: compared() > before or compact_slowly(clients[0]), "the leader compares compactions")
        assert corrupt_members(clients[0]) == set()
        assert not any("differ" in m.log_text() for m in cluster.members)


def a_damaged_member_does_not_start(ours):
    with Cluster(ours, members=3,
                 flags=["--feature-gates", "InitialCorruptCheck=true"]) as cluster:
        clients = [Patient(m) for m in cluster.members]
        values(clients[0])
        wait_same(cluster.members)
        identity = "%x" % clients[2].member_id()
        member = clients[2].member
        member.stop()
        damage_value(member.dir, b"/v/07", b"value-07", b"VALUE-07")
        member.start()
        member.wait_exit(1)
        assert "%s found data inconsistency with peers" % identity in member.log_text()


def main():
    run_cases([compactions_are_compared, compactions_are_not_compared_on_request,
               who_comes_back_is_looked_at, nothing_new_since_a_compaction,
               the_leader_itself_is_named, two_of_two_are_not_judged, healthy_members_are_left_alone,
               a_damaged_member_does_not_start], sys.argv[1], only=sys.argv[2:], at_once=3)


if __name__ == "__main__":
    leave(main())

"""A cluster of the previous release keeps its history's ID. Members can go back to that release and come again, and
never take each other for another history.

Arguments: etcd."""
import sys

from harness import foreign
from harness.client import wait_same
from harness.origins import OTHER_HISTORY, Stopped, history_of, shown, wait_one_history, write
from harness.verdict import leave

NEW, OLD = sys.argv[1], foreign.previous()


def move(member, binary, writes=1):
    other = next(m for m in member.cluster.members if m is not member)
    member.kill()
    other.wait_healthy()
    revision = write(other, writes)
    member.binary = binary
    member.start().wait_healthy()
    wait_same(member.cluster.members)
    assert shown(member)[0] == revision


def move_by_snapshot(member, binary):
    since, writes = member.log_size(), 100
    while not member.log_lines("applied snapshot", since=since):
        assert writes < 100000, "%s receives no snapshot" % member.name
        move(member, binary, writes)
        writes *= 2


with Stopped(OLD, 3, ["--snapshot-count=10", "--snapshot-catchup-entries=5"]) as three, three.logs_on_failure():
    first, second, third = members = three.start().members
    before = wait_one_history(members)
    for early in first, second:
        early.stop()  # after a kill it could replay the whole log, and would then be right to draw an ID
        move(early, NEW)
    assert history_of(first) == history_of(second) == before
    move(third, NEW)
    assert wait_one_history(members) == before

    move(third, OLD)
    for binary, how in ((OLD, move_by_snapshot), (NEW, move)):
        how(first, binary)
        how(second, binary)
    move(third, NEW)
    assert wait_one_history(members) == before

    # The old release opens a store that this one has received.
    move_by_snapshot(first, NEW)
    move(first, OLD)
    move(first, NEW)
    assert not any(member.log_lines(OTHER_HISTORY) for member in members)
leave()

"""Members that go back to snapshots of their disks or VMs return by catching up, and never differ in silence.

Arguments: etcd, etcdctl, etcdutl, the library of disk faults; and cases, or "etcd" for the one beside etcd."""
import errno
import functools
import os
import signal
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import faults, foreign, kept, membership, replacing
from harness.client import Client, attempt, error_of, post, wait_leader
from harness.damage import crc32c
from harness.findings import Report
from harness.origins import (
    OTHER_HISTORY,
    ROLLED_BACK,
    Stopped,
    copy_live,
    force,
    freeze,
    is_marked,
    refused,
    revert_followers,
    roll_back,
    shown,
    wait_one_history,
    wait_whole,
    write,
)
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, LIBRARY = sys.argv[1], sys.argv[4]
OURS = Tools(*sys.argv[1:4])
STEADY = ["--election-timeout=2000", "--heartbeat-interval=50"]  # only a leader that lasts knows what was acknowledged
TAIL_BYTES = 64 << 20  # applying waits while the store lacks so much


def thaw_among(leader, reverted):
    """A leader that ran while they start could lose its quorum first. They wait frozen, lest they elect each other."""
    for member in reverted:
        since = member.log_size()
        member.start().wait_for_log("starting local member", since=since)
        freeze(member)
    for member in [leader, *reverted]:
        member.signal(signal.SIGCONT)


def start_settled(cluster):
    """Returns the leader, once the members have no more entries of their own to write."""
    wait_one_history(cluster.start().members)
    for member in cluster.members:
        member.wait_for_log("published local member")
        member.wait_for_log("cluster version")
    return wait_leader(cluster.members)


def two_followers(flags=()):
    with Stopped(ETCD, 5, STEADY + list(flags)) as cluster, cluster.logs_on_failure():
        leader, reverted, revision = revert_followers(cluster.start(), 2)
        thaw_among(leader, reverted)
        assert wait_whole(cluster.members) == revision
        other = next(m for m in cluster.members if m is not leader and m not in reverted)
        for member in cluster.members:
            if member is not other and member not in reverted:
                member.kill()
        assert write(wait_leader([other, *reverted]), 1) == revision + 1


def two_followers_that_need_snapshots():
    two_followers(["--snapshot-count=2", "--snapshot-catchup-entries=1", replacing.ALL])


def hosts_in_turn():
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        for member in cluster.start().members:
            copy_live(member)
        revision = write(cluster.members[0], 10)
        for member in cluster.members:
            assert wait_whole(cluster.members) == revision
            member.kill()
            roll_back(member)
            member.start()
        assert wait_whole(cluster.members) == revision


def strand_follower(cluster, disk_is_full=False, copies_leader=False):
    """A follower learns of its rollback while the other one is down, and has missed the writes."""
    leader = start_settled(cluster)
    older, other = (m for m in cluster.members if m is not leader)
    copy_live(older)
    if copies_leader:
        copy_live(leader)
    other.kill()
    revision = write(older, 10)
    freeze(leader)
    older.kill()
    roll_back(older)
    if disk_is_full:
        faults.Fault(older, LIBRARY, "member/replacing").set(fail_with=errno.ENOSPC, fail=faults.WRITE)
    thaw_among(leader, [older])
    older.wait_for_log(ROLLED_BACK, "Start all other members", "etcdctl recover")
    return leader, older, other, revision


def it_makes_no_majority():
    """Not even after a restart, and with a disk that was too full for the text of the mark."""
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, older, other, revision = strand_follower(cluster, disk_is_full=True)
        leader.kill()
        older.kill()
        older.flags = other.flags = ["--election-timeout=250"]
        since = {member: member.log_size() for member in (older, other)}
        older.start().wait_for_log(ROLLED_BACK, since=since[older])
        other.start().wait_for_log("is starting a new election", count=8, since=since[other])
        for member in since:
            assert not member.log_lines("became candidate", since=since[member])
        leader.start()
        assert wait_whole(cluster.members) == revision


def its_newer_data_holds_up_older_voters():
    """The leader goes back too, and no heartbeat shows that. With the member that was down it is a majority."""
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, older, other, revision = strand_follower(cluster, copies_leader=True)
        wait_for(lambda: older.metric("etcd_debugging_mvcc_current_revision") == revision, "it has the entries again")
        leader.kill()
        roll_back(leader)
        since = {member: member.log_size() for member in (leader, other)}
        for member in since:
            member.flags = ["--election-timeout=500"]
            member.start()

        def logged(text):
            return sum(len(member.log_lines(text, since=since[member])) for member in since)
        wait_for(lambda: logged("is starting a new election") >= 16 or logged("became candidate"), "they have campaigned")
        assert not logged("became candidate")
        assert force(cluster, older) == revision


def doctor_at(member):
    done = subprocess.run([ETCD, "doctor", "-w", "json", *member.args()[1:]], capture_output=True, text=True)
    return Report(done.returncode, done.stdout, done.stderr)


def one_command_ends_the_wait():
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, older, other, revision = strand_follower(cluster)
        wait_for(lambda: older.metric("etcd_debugging_mvcc_current_revision") == revision, "it has the entries again")
        assert error_of(Client(leader).get, b"key", timeout=0.5) and is_marked(older)
        leader.wait_for_log("steps down")
        leader.kill()
        assert shown(older)[0] == Client(older).status().header.revision == revision
        OURS.save(older, older.dir + ".snapshot")
        other.start()
        wait_for(lambda: doctor_at(other).has("ok", "newest-data", older.name + "  has the newest data", other.name),
                 lambda: "the doctor names it:\n%s" % doctor_at(other))
        cluster.halt()
        assert doctor_at(older).has("ok", "log-end", "its log ends at term")
        assert force(cluster, older) == revision


def a_majority_waits_for_the_operator():
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, reverted, revision = revert_followers(cluster.start(), 2)
        thaw_among(leader, reverted)
        for member in reverted:
            member.wait_for_log(ROLLED_BACK, "etcdctl recover")
        leader.wait_for_log("steps down")
        wait_for(lambda: doctor_at(leader).has("ok", "newest-data"), lambda: "the doctor says:\n%s" % doctor_at(leader))
        assert all(map(is_marked, reverted))
        assert force(cluster, leader) == revision


def promote_unapplied(leader, voter, learner, disks, callers):
    """Both others apply the promotion. The leader's store is stalled, and the write before fills its buffer.

    A leader judges a promotion only if it has applied all that is committed, so the voter holds both entries back.
    It still answers heartbeats, or the leader would lose its quorum while the large write travels."""
    def await_logged(call, size):
        before = learner.metric("etcd_disk_wal_write_bytes_total")
        callers.submit(*call)
        wait_for(lambda: learner.metric("etcd_disk_wal_write_bytes_total") >= before + size, "the learner has the entry")
    learner_id = membership.id_of(voter, learner)
    disks[voter].set(part=b"/wal/", stall=faults.SYNC)
    await_logged([attempt, Client(leader).put, b"large", bytes(TAIL_BYTES)], TAIL_BYTES)
    promote = functools.partial(membership.ctl, leader, "member", "promote", learner_id)
    await_logged([membership.settled, promote, "it is promoted", lambda: True], 100)
    disks[leader].set(part=b"/store/", stall=faults.WRITE)
    disks[voter].clear()
    for member in voter, learner:
        member.wait_for_log("promote member")


def a_deposed_leader_has_not_applied_a_promotion():
    """It takes itself and the rolled-back member for all voters, while the promoted one holds a newer write."""
    flags = ["--election-timeout=5000", "--strict-reconfig-check=false", "--max-request-bytes=%d" % (2 * TAIL_BYTES)]
    with Stopped(ETCD, 2, flags) as cluster, cluster.logs_on_failure(), ThreadPoolExecutor() as callers:
        disks = {member: faults.Fault(member, LIBRARY) for member in cluster.members}
        leader = start_settled(cluster)
        reverted, = (m for m in cluster.members if m is not leader)
        promoted = membership.add_learner(cluster, "promoted", ETCD, "--learner-role=wait").start()
        promoted.wait_for_log("published local member")
        copy_live(reverted)
        promote_unapplied(leader, reverted, promoted, disks, callers)
        freeze(leader)
        assert not leader.log_lines("promote member")
        revision = write(wait_leader([reverted, promoted]), 1, b"acknowledged")
        freeze(promoted)
        reverted.kill()
        roll_back(reverted)
        thaw_among(leader, [reverted])
        reverted.wait_for_log(ROLLED_BACK)
        wait_for(lambda: leader.log_lines("steps down") or not is_marked(reverted), "the two have tried to go on")
        assert is_marked(reverted), "they have committed entries in place of the acknowledged write"
        disks[leader].clear()
        promoted.signal(signal.SIGCONT)
        assert wait_whole(cluster.members) == revision
        assert {shown(member) for member in cluster.members} == {(revision, b"acknowledged")}


def a_full_voter_is_not_awaited():
    """The wait would last five election timeouts, in which each of the others begins three elections or more."""
    with Stopped(ETCD, 3, ["--election-timeout=2000"]) as cluster, cluster.logs_on_failure():
        full, *others = cluster.start().members
        write(full, 1)
        full.kill()
        write(wait_leader(others), 1)
        faults.Fault(full, LIBRARY, "member").set(fail_with=errno.ENOSPC, fail=faults.WRITE)

        def elections_after_a_start():
            for member in cluster.members:
                if member.alive():
                    member.kill()
            since = {member: member.log_size() for member in others}
            for member in cluster.members:
                member.start()
            wait_leader(others)
            return min(len(member.log_lines("is starting a new election", since=since[member])) for member in others)
        assert any(elections_after_a_start() < 3 for _ in range(3))  # a vote may be split


def the_newest_copy_leads():
    """The older two are a majority, and their timers are the faster ones."""
    with Stopped(ETCD, 3, ["--election-timeout=1000"]) as cluster, cluster.logs_on_failure():
        for member in cluster.start().members:
            revision = write(member, 1)
            copy_live(member)
        for member in cluster.members:
            member.kill()
            roll_back(member)
        *older, newest = cluster.members
        newest.flags = ["--election-timeout=2000"]
        newest.start().wait_for_log("starting local member", count=2)
        for member in older:
            member.start()
        assert wait_whole(cluster.members) == revision


def field(number, value):
    """Of protobuf."""
    def varint(n):
        return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)
    return varint(number << 3) + varint(value) if isinstance(value, int) else (
        varint(number << 3 | 2) + varint(len(value)) + value)


def extend_log(member, term, last_index, count):
    """Adds committed puts to a stopped member's log (wal/format.h), as if its snapshot were later than the leader's."""
    path = Path(replacing.segments(member)[-1])
    data, at = path.read_bytes(), 0
    while head := struct.unpack_from("<Q", data, at)[0]:
        digits = data[at + 11:at + 16]
        at += 8 + (head & 0xFFFFFFFF) + (head >> 56 & 7)
    length = next(i for i, digit in enumerate(digits) if digit < 128) + 1
    crc = sum((digit & 127) << 7 * i for i, digit in enumerate(digits[:length]))
    put = field(4, field(1, b"key") + field(2, b"later"))
    records = [(2, field(1, 0) + field(2, term) + field(3, index) + field(4, put + field(100, field(1, index))))
               for index in range(last_index + 1, last_index + count + 1)]
    with open(path, "r+b") as log:
        log.seek(at)
        for kind, body in records + [(3, field(1, term) + field(2, 0) + field(3, last_index + count))]:
            crc = crc32c(body, crc)
            record = field(1, kind) + field(2, crc) + field(3, body)
            pad = -len(record) % 8
            log.write(struct.pack("<Q", len(record) | (128 | pad if pad else 0) << 56) + record + bytes(pad))


def put_follower_ahead(cluster):
    leader = start_settled(cluster)
    ahead = next(m for m in cluster.members if m is not leader and not m.theirs)
    revision = write(ahead, 1)
    status = Client(ahead).status()
    ahead.stop()
    extend_log(ahead, status.raftTerm, status.raftIndex, 5)
    return leader, ahead, revision


def the_leader_is_only_behind():
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, ahead, revision = put_follower_ahead(cluster)
        ahead.start()
        leader.wait_for_log("was rolled back, and steps down")
        assert wait_whole(cluster.members) == revision + 5


def the_leader_is_behind_a_rolled_back_follower():
    """That follower cannot take over. With the third member, the leader would elect one that lacks the writes."""
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        leader, ahead, revision = put_follower_ahead(cluster)
        other = next(m for m in cluster.members if m not in (leader, ahead))
        Path(ahead.dir, "member/replacing").touch()
        since, term = other.log_size(), Client(other).status().raftTerm
        ahead.start()
        leader.wait_for_log("was rolled back, and steps down")
        wait_for(lambda: len(other.log_lines("is starting a new election", since=since)) >= 2
                 or Client(other).status().raftTerm > term, "the third member has campaigned or voted")
        assert Client(other).status().raftTerm == term and is_marked(leader)
        assert force(cluster, ahead) == revision + 5


def a_fork_within_a_term(writes=2, flags=()):
    with Stopped(ETCD, 3, STEADY + list(flags)) as cluster, cluster.logs_on_failure():
        leader, ahead, revision = put_follower_ahead(cluster)
        write(leader, writes, b"acknowledged")
        ahead.flags = STEADY
        ahead.start()
        for member in cluster.members:
            member.wait_for_log(OTHER_HISTORY)
        write(wait_leader([m for m in cluster.members if m is not ahead]), 10, b"acknowledged")
        assert error_of(Client(ahead).get, b"key", timeout=0.5)
        assert shown(ahead) == (revision + 5, b"later")
        OURS.save(ahead, ahead.dir + ".snapshot")


def a_fork_that_the_leader_has_outgrown():
    """With such frequent heartbeats, the follower often hears the leader before they have compared their logs."""
    a_fork_within_a_term(writes=20, flags=["--heartbeat-interval=5"])


def named_by_the_alarm():
    with Stopped(ETCD, 3, STEADY) as cluster, cluster.logs_on_failure():
        named, other, _ = cluster.start().members
        revision = write(named, 1)
        post(other, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": Client(named).member_id()})
        assert "corrupt cluster" in str(error_of(Client(named).get, b"key"))
        named.wait_for_log("data differ", "Save a snapshot", "endpoint status --cluster")
        assert Client(other).get(b"key").kvs and shown(named)[0] == revision
        OURS.save(named, named.dir + ".snapshot")
        # As by a leader of etcd that is itself the one that differs.
        post(other, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": Client(other).member_id()})
        assert Client(named).get(b"key").kvs and Client(other).get(b"key").kvs
        assert membership.ctl(named, "alarm", "disarm")[0] == 0
        assert Client(named).get(b"key").kvs


def under_etcd():
    """Its leader keeps what a follower has acknowledged."""
    binary = foreign.etcd("3.7")
    with Stopped([ETCD, binary, binary], flags=STEADY) as cluster, cluster.logs_on_failure():
        ours, *others = cluster.start().members
        ours.stop()
        wait_leader(others)
        ours.start().wait_healthy()
        leader, reverted, revision = revert_followers(cluster, 1)
        thaw_among(leader, reverted)
        ours.wait_for_log("does not send lost entries again")
        assert wait_whole(cluster.members) == revision


def marked_by_0_3_0(name, size):
    cluster = kept.use_sockets(Stopped(os.path.abspath(ETCD), size, STEADY))
    kept.unpack("rollbacks-1/" + name, cluster.dir)
    assert any(map(is_marked, cluster.members))
    return cluster


def followers_marked_by_0_3_0():
    with marked_by_0_3_0("followers", 5) as cluster, cluster.logs_on_failure():
        assert wait_whole(cluster.start().members) == 23


def founder_marked_by_0_3_0():
    with marked_by_0_3_0("founder", 1) as cluster, cluster.logs_on_failure():
        assert wait_whole(cluster.start().members) == 2 and shown(cluster.members[0])[1] == b"the founder's value"


def empty_founder_marked_by_0_3_0():
    with marked_by_0_3_0("empty-founder", 1) as cluster:
        refused(cluster.members[0], "member/replacing")


if sys.argv[5:] == ["etcd"]:
    run_cases([under_etcd])
else:
    run_cases([two_followers, two_followers_that_need_snapshots, hosts_in_turn, it_makes_no_majority,
               one_command_ends_the_wait, the_newest_copy_leads, the_leader_is_only_behind, a_fork_within_a_term,
               a_fork_that_the_leader_has_outgrown, named_by_the_alarm, a_majority_waits_for_the_operator,
               a_deposed_leader_has_not_applied_a_promotion, a_full_voter_is_not_awaited,
               its_newer_data_holds_up_older_voters, the_leader_is_behind_a_rolled_back_follower,
               followers_marked_by_0_3_0, founder_marked_by_0_3_0, empty_founder_marked_by_0_3_0],
              only=sys.argv[5:], at_once=3)
leave()

#!/usr/bin/env python3
"""The scrub finds damage under a running member, which then gets a new store and keeps its ID.

    repair_test.py ETCD ETCDUTL [CASE...]
"""
import contextlib
import glob
import itertools
import os
import sys
from pathlib import Path

from harness import foreign, rot
from harness.certificates import make_certificates
from harness.client import Client, attempt, b64, rpc, try_post, wait_leader, wait_same
from harness.cluster import Cluster, has_ipv6
from harness.disks import Disk
from harness.history import History
from harness.membership import add_learner, enable_users, wait_voter
from harness.programs import run
from harness.replacing import ALL, forget_last_repair, segments, wait_ready
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

ETCD, ETCDUTL = sys.argv[1:3]
SCRUB = ["--scrub-interval=1s"]
ASKS, REPAIRED, WAITS = "asks the leader for a new one", "replaced the damaged store", "asks for no new store"
DROPPED = "dropped the damaged part of the write-ahead log"
VALUE = b"precious" * 10
OLDEST_DEAD_BITS = "%016x-*.dead" % 1


@contextlib.contextmanager
def running(members=3, flags=SCRUB, **more):
    with Cluster(ETCD, members, flags, **more) as cluster, cluster.logs_on_failure():
        yield cluster


@contextlib.contextmanager
def checked_writers(members):
    history = History(members, seed=1, writers=2, keys=20, ops=3, value_bytes=1000, pause_s=0.05).start()
    yield history
    history.wait_more(5)
    history.rest()
    history.check_all(members)
    history.stop()


def put(member, key, value):
    """The revision. Leaders change in these tests, so a put may need several tries."""
    with Client(member) as client:
        return wait_for(lambda: attempt(client.put, key, value, wait=True)[0], "a put").header.revision


def follower_of(members):
    leader = wait_leader(members)
    return next(member for member in members if member is not leader)


def flip_value(member, revision):
    path, offset = rot.wait_written(member, revision)
    rot.flip(path, offset)
    return path


def evidence_of(member):
    return glob.glob(os.path.join(member.dir, "member/store/*.damaged"))


def let_an_hour_pass(member):
    path = os.path.join(member.dir, "member/last-repair")
    with open(path) as f:
        seconds, rest = f.read().split(" ", 1)
    with open(path, "w") as f:
        f.write("%d %s" % (int(seconds) - 3600, rest))


def wait_rounds(member, count=2):
    goal = member.metric("coracle_scrub_rounds_total") + count
    wait_for(lambda: member.metric("coracle_scrub_rounds_total") >= goal, "the scrub goes round")


@contextlib.contextmanager
def repairing(member):
    """The damage that the block does is repaired, by the same process and under the same ID."""
    since, known_as = member.log_size(), Client(member).member_id()
    yield
    member.wait_for_log(REPAIRED, since=since)
    wait_ready(member)
    assert Client(member).member_id() == known_as
    assert len(evidence_of(member)) == 1, evidence_of(member)


def a_value_that_nobody_reads():
    """On the leader. The next damage waits for an hour."""
    with running() as cluster, checked_writers(cluster.members):
        sick = wait_leader(cluster.members)
        revision = put(sick, b"k", VALUE)
        with repairing(sick):
            flip_value(sick, revision)
        assert Client(sick).get(b"k", serializable=True).kvs[0].value == VALUE
        first, = evidence_of(sick)
        flipped = VALUE[:-1] + bytes([VALUE[-1] ^ 1])  # its segment may have been sealed, and so renamed
        assert any(flipped in path.read_bytes() for path in Path(first).glob("*.seg"))
        metrics = sick.metrics()
        assert metrics["coracle_store_repairs_total"] == 1 and metrics["coracle_files_damaged"] == 0
        events = rot.page(sick, "/status/events")[1]
        assert ASKS in events and REPAIRED in events, events

        flip_value(sick, revision)
        sick.wait_for_log(WAITS, "less than an hour ago")
        assert rot.page(sick, "/readyz")[0] == 503 and sick.metric("coracle_files_damaged") == 1
        assert len(sick.log_lines(ASKS)) == 1
        peer = next(m for m in cluster.members if m is not sick)
        told = 'coracle_peer_files_damaged{To="%x"}' % Client(sick).member_id()
        wait_for(lambda: peer.metric(told) == 1, "a peer knows of the damage")
        with repairing(sick):
            let_an_hour_pass(sick)
        assert evidence_of(sick) != [first]
        assert not [member.name for member in cluster.members if member is not sick and member.log_lines("bad bytes")]


def a_write_needs_the_damaged_value():
    """There is no scrub. The member cannot apply the entry, and waits for its new store instead of ending."""
    with running(flags=["--scrub-interval=0"]) as cluster:
        sick = follower_of(cluster.members)
        other = next(member for member in cluster.members if member is not sick)
        revision = put(other, b"k", VALUE)
        wait_same(cluster.members)
        rot.stop_with_checkpoint(sick, put(other, b"large", bytes(1200000)))
        sick.start().wait_healthy()  # it reads from its files now
        with repairing(sick):
            flip_value(sick, revision)
            wait_for(lambda: attempt(Client(other).txn, rpc.RequestOp(request_put=rpc.PutRequest(key=b"done", value=b"yes")),
                                     compare=[rpc.Compare(key=b"k", target=rpc.Compare.VALUE, value=VALUE)])[0], "the write")
        wait_same(cluster.members)
        assert Client(sick).get(b"done", serializable=True).kvs[0].value == b"yes"


def flip(path):
    rot.flip(path, min(100, os.path.getsize(path) - 1))


def cut(path):
    os.truncate(path, 40)


def make_every_kind_of_file(members):
    """A segment that is mostly alive gets a file of dead bits when a later one is cleaned."""
    for key in b"gone", b"gone", b"a", b"b", b"c":
        revision = put(members[0], key, bytes(100 if key == b"gone" else 1200000))
    for member in members:
        rot.wait_written(member, revision)  # else one write with the fillers would put them in a later segment
    for _ in range(18):
        revision = put(members[0], b"~filler", bytes(1000000))
    wait_for(lambda: all(rot.store_files(member, "*.checkpoint") for member in members), "checkpoints")
    Client(members[0]).compact(revision, physical=True)
    wait_for(lambda: all(rot.store_files(member, OLDEST_DEAD_BITS) for member in members), "dead bits")


def each_kind_of_file(role):
    cluster = Cluster(ETCD, 3, SCRUB)
    for member in cluster.members:
        rot.hold_cleaning(member)
    with cluster, cluster.logs_on_failure(), checked_writers(cluster.members) as history:
        make_every_kind_of_file(cluster.members)
        sick = role(cluster.members)
        # A new checkpoint may replace any but the newest.
        for pattern, place in (OLDEST_DEAD_BITS, 0), ("*.checkpoint", -1):
            for harm in flip, cut, os.unlink:
                since = sick.log_size()
                path = wait_for(lambda pattern=pattern: rot.store_files(sick, pattern), pattern)[place]
                harm(path)
                sick.wait_for_log("mended a damaged file", os.path.basename(path), since=since)
                history.wait_more(2)
        wait_rounds(sick)
        assert sick.metric("coracle_files_mended_total") == 6 and not sick.log_lines("bad bytes")
        sick.kill()
        sick.start().wait_healthy()
        assert not sick.log_lines("the store had damaged files")

        for pattern in "*.row", "*-0000*-*.seg", "*-ffffffffffffffff-*.seg":
            for harm in flip, cut, os.unlink:
                sick = role(cluster.members)
                with repairing(sick):
                    path = rot.store_files(sick, pattern)[0]
                    harm(path)
                # The writers may have sealed the open segment meanwhile, which changes the middle of its name.
                assert sick.log_lines(ASKS, *os.path.basename(path).split("f" * 16)), (path, sick.log_lines(ASKS))
                let_an_hour_pass(sick)
                wait_same(cluster.members)


def each_kind_of_file_on_the_leader():
    each_kind_of_file(wait_leader)


def each_kind_of_file_on_a_follower():
    each_kind_of_file(follower_of)


@contextlib.contextmanager
def dropping(member):
    """The member gets rid of the damage that the block does to its log, so that a start finds none."""
    since, known_as = member.log_size(), Client(member).member_id()
    yield
    member.wait_for_log(DROPPED, since=since)
    wait_ready(member)
    member.kill()
    wait_ready(member.start())
    assert Client(member).member_id() == known_as and not member.log_lines(ASKS)


def a_lone_idle_member_drops_its_damaged_log():
    with running(1) as cluster:
        sick, = cluster.members
        revision = put(sick, b"k", VALUE)
        for harm in cut, flip:
            with dropping(sick):
                harm(*segments(sick))
        answer = Client(sick).get(b"k")
        assert answer.kvs[0].value == VALUE and answer.header.revision == revision
        assert os.path.getsize(sick.dir + "/member/wal/mended.broken")


def a_damaged_log_costs_no_id():
    with running(flags=[*SCRUB, ALL]) as cluster, checked_writers(cluster.members):
        for harm, role in itertools.product((flip, cut), (wait_leader, follower_of)):
            sick = role(cluster.members)
            with dropping(sick):
                harm(segments(sick)[0])
        away, sick, _ = cluster.members
        away.stop()  # so the others keep their old segments
        wait_for(lambda: put(sick, b"large", bytes(1000000)) and len(segments(sick)) > 1, "a second segment")
        with dropping(sick):
            os.unlink(segments(sick)[0])
        wait_ready(away.start())


def an_idle_follower_of_etcd_drops_its_log():
    """etcd can then start on what is left of that log."""
    etcd = foreign.program("etcd-3.7")
    cluster = Cluster([etcd, etcd, ETCD])
    other, _, sick = cluster.members
    sick.flags = SCRUB
    with cluster, cluster.logs_on_failure():
        put(sick, b"k", VALUE)
        with dropping(sick):
            flip(*segments(sick))
        assert Client(other).alarms() == []
        sick.stop()
        run(ETCDUTL, "export", "--data-dir", sick.dir)
        sick.binary, sick.flags = etcd, []
        sick.start().wait_healthy()
        assert Client(sick).get(b"k").kvs[0].value == VALUE


def a_deleted_log_is_not_repaired_under_the_same_id():
    for role in wait_leader, follower_of:
        with running() as cluster:
            sick = role(cluster.members)
            revision = put(sick, b"k", VALUE)
            path, = glob.glob(sick.dir + "/member/wal/*.wal")
            os.unlink(path)
            sick.wait_for_log(WAITS, "write-ahead log is damaged", os.path.basename(path))
            rot.assert_reports(sick, path)
            flip_value(sick, revision)
            sick.wait_for_log("bad bytes", ".seg")
            assert not sick.log_lines(ASKS) and not os.path.exists(sick.dir + "/last-repair")


def the_log_is_checked_before_a_store_is_asked_for():
    """Nothing else would find its damage before the installation, which would end the member."""
    with running(flags=["--scrub-interval=0"]) as cluster:
        sick = cluster.members[0]
        revision = put(sick, b"k", VALUE)
        sick.stop()  # it reads from its files after a start
        sick.start().wait_healthy()
        flip(*glob.glob(sick.dir + "/member/wal/*.wal"))
        with repairing(sick):
            flip_value(sick, revision)
            wait_for(lambda: attempt(Client(sick).hash)[1] == rot.DATA_LOSS, "a read meets the damage")
        assert sick.log_lines(DROPPED)


def wait_new_id(member, old_id):
    def has_one():
        with Client(member) as client:
            status, _ = attempt(client.status)
        return status and status.header.member_id != old_id
    wait_for(has_one, "a new ID")
    wait_voter(member)


def a_deleted_log_leads_to_a_new_id_if_allowed():
    with running(flags=[*SCRUB, ALL]) as cluster, checked_writers(cluster.members):
        for role in wait_leader, follower_of:
            sick = role(cluster.members)
            old_id = Client(sick).member_id()
            os.unlink(segments(sick)[-1])
            wait_new_id(sick, old_id)
            forget_last_repair(sick)


def log_damage_during_a_repair_does_not_delay_a_new_id():
    for is_killed in False, True:
        with running(flags=[*SCRUB, ALL]) as cluster:
            away, sick, _ = cluster.members
            old_id = Client(sick).member_id()
            revision = put(sick, b"k", VALUE)
            away.stop()
            flip_value(sick, revision)
            sick.wait_for_log(ASKS)
            if is_killed:
                sick.kill()
            path, = segments(sick)
            if is_killed:
                rot.flip(path, Path(path).read_bytes().index(b"http://"))
                sick.start()
            else:
                os.unlink(path)
                sick.wait_for_log(WAITS, "write-ahead log is damaged")
            away.start()
            wait_new_id(sick, old_id)


def a_repair_that_a_kill_ends_goes_on_under_the_same_id():
    with running(flags=[*SCRUB, ALL]) as cluster:
        away, sick, _ = cluster.members
        old_id = Client(sick).member_id()
        wait_same(cluster.members)
        away.stop()
        rot.flip(wait_for(lambda: rot.store_files(sick, "*.seg"), "a segment")[0], 0)  # no start opens this store
        sick.wait_for_log(ASKS)
        sick.kill()
        away.start()
        sick.start()
        wait_voter(sick)
        assert Client(sick).member_id() == old_id
        wait_same(cluster.members)


def two_of_three():
    with running() as cluster, checked_writers(cluster.members):
        first, second = wait_leader(cluster.members), follower_of(cluster.members)
        revision = put(first, b"k", VALUE)
        with repairing(first), repairing(second):
            flip_value(first, revision)
            flip_value(second, revision)


def the_others_are_no_majority():
    """The member goes on voting, also after a kill, and is repaired when the third returns."""
    with running() as cluster:
        away, sick, sound = cluster.members
        revision = put(sick, b"k", VALUE)
        for _ in range(6):  # a start reads all of the newest segment
            last = put(sick, b"large", bytes(1000000))
        wait_same(cluster.members)
        away.stop()
        rot.stop_with_checkpoint(sick, last)
        sick.start().wait_healthy()
        flip_value(sick, revision)
        sick.wait_for_log(ASKS)
        sick.kill()
        sick.start().wait_for_log(ASKS, count=2)
        wait_rounds(sick)
        put(sound, b"goes", b"on")
        assert not sick.log_lines(REPAIRED)
        with repairing(sick):
            away.start()
        wait_same(cluster.members)


def members_that_only_report():
    for members, flags, reason in (1, [], "too few"), (2, [], "too few"), (3, ["--auto-repair=off"], "is off"):
        with running(members, SCRUB + flags) as cluster:
            sick = cluster.members[0]
            path = flip_value(sick, put(sick, b"k", VALUE))
            sick.wait_for_log(WAITS, reason)
            rot.assert_reports(sick, path)
            put(sick, b"goes", b"on")


def the_alarm_corrupt_stays_with_the_operator():
    with running() as cluster:
        sick, other, _ = cluster.members
        revision = put(sick, b"k", VALUE)
        alarm = rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, memberID=Client(other).member_id(), alarm=2)
        wait_for(lambda: Client(sick).call("Alarm", alarm)[0], "the alarm")
        flip_value(sick, revision)
        sick.wait_for_log(WAITS, "CORRUPT")
        with repairing(sick):
            alarm.action = rpc.AlarmRequest.DEACTIVATE
            wait_for(lambda: Client(other).call("Alarm", alarm)[0], "the alarm is over")


def with_tls_and_users():
    with running(tls=make_certificates(ETCDUTL)) as cluster:
        sick = wait_leader(cluster.members)
        revision = put(sick, b"k", VALUE)
        enable_users(sick)
        flip_value(sick, revision)
        sick.wait_for_log(REPAIRED)
        wait_ready(sick)
        assert try_post(sick, "kv/range", {"key": b64("k")})[0] != 200
        token = try_post(sick, "auth/authenticate", {"name": "root", "password": "secret"})[1]["token"]
        _, answer = try_post(sick, "kv/range", {"key": b64("k"), "serializable": True}, {"Authorization": token})
        assert answer["kvs"][0]["value"] == b64(VALUE), answer


def a_read_replica_with_ipv6_while_the_quota_is_full():
    if not has_ipv6():
        return skip_part("no IPv6")
    cluster = Cluster(ETCD, 1, SCRUB)
    voter, = cluster.members
    voter.peer_url = voter.listen_peer_url = voter.peer_url.replace("127.0.0.1", "[::1]")
    with cluster, cluster.logs_on_failure():
        revision = put(voter, b"k", VALUE)
        sick = add_learner(cluster, "replica", ETCD, "--learner-role=replica").start()
        wait_ready(sick)
        alarm = rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, memberID=Client(voter).member_id(), alarm=1)
        wait_for(lambda: Client(voter).call("Alarm", alarm)[0], "the alarm")
        with repairing(sick):
            flip_value(sick, revision)
        assert Client(sick).get(b"k").kvs[0].value == VALUE and sick.metric("etcd_server_is_learner")


@contextlib.contextmanager
def small_disk(cluster, member):
    """None if it cannot be mounted."""
    disk = Disk("ext4", os.path.join(cluster.dir, "under"), member.dir)
    if not disk.permitted:
        skip_part("no filesystem can be mounted here")
    try:
        yield disk if disk.permitted else None
    finally:
        member.finish()
        disk.release()


def a_full_read_replica_delays_no_repair():
    with running() as cluster:
        voters = list(cluster.members)
        revision = put(voters[0], b"k", VALUE)
        replica = add_learner(cluster, "replica", ETCD, "--learner-role=replica")
        with small_disk(cluster, replica) as disk:
            if not disk:
                return
            wait_ready(replica.start())
            disk.fill(0)
            wait_for(lambda: put(voters[0], b"large", bytes(1000000)) and replica.metric("coracle_disk_full"),
                     "a full disk")
            wait_for(lambda: put(voters[0], b"more", b"") > replica.metric("etcd_debugging_mvcc_current_revision") + 20,
                     "the replica is left behind")
            sick = wait_leader(voters)
            with repairing(sick):
                flip_value(sick, revision)


def a_member_without_room_for_a_successor_serves_on():
    """Its old files stay on the disk."""
    cluster = Cluster(ETCD, 3, [*SCRUB, ALL])
    sick = cluster.members[0]
    with small_disk(cluster, sick) as disk:
        if disk:
            with cluster.logs_on_failure():
                cluster.start()
                old_id = Client(sick).member_id()
                disk.fill(5)
                os.unlink(segments(sick)[-1])
                sick.wait_for_log("cannot be replaced yet, and keeps serving", "lacks the space")
                put(sick, b"goes", b"on")
                disk.empty()
                wait_new_id(sick, old_id)
    cluster.stop()


def under_a_leader_that_runs(program, sends_store=False):
    """If that leader sends no store, our other member takes over."""
    cluster = Cluster([program, ETCD, ETCD])
    other, sick, sound = cluster.members
    sick.flags = sound.flags = SCRUB
    with cluster, cluster.logs_on_failure(), checked_writers(cluster.members):
        revision = put(sick, b"k", VALUE)
        move = rpc.MoveLeaderRequest(targetID=Client(other).member_id())
        wait_for(lambda: Client(wait_leader(cluster.members)).call("MoveLeader", move)[0], "the other program leads")
        with repairing(sick):
            flip_value(sick, revision)
        assert (other if sends_store else sound).log_lines("sending a new store")


def beside_etcd():
    under_a_leader_that_runs(foreign.program("etcd-3.7"))


def beside_the_last_release():
    under_a_leader_that_runs(foreign.previous(), sends_store=True)


def no_false_alarm_under_churn():
    """Files are sealed, cleaned, checkpointed and released under a scrub that never rests, also after kills."""
    with running(flags=[*SCRUB, "--snapshot-count=50", "--snapshot-catchup-entries=10"]) as cluster:
        for victim in cluster.members:
            for n in range(60):
                revision = put(victim, b"k%d" % (n % 7), bytes(600000))
                if n % 10 == 0:
                    attempt(Client(victim).compact, revision)
            victim.kill()
            victim.start().wait_healthy()
        for member in cluster.members:
            wait_rounds(member)
            assert not member.log_lines("damaged") and not member.log_lines("bad bytes"), member.log_tail()


CASES = [a_value_that_nobody_reads, a_write_needs_the_damaged_value, each_kind_of_file_on_the_leader,
         each_kind_of_file_on_a_follower, a_lone_idle_member_drops_its_damaged_log, a_damaged_log_costs_no_id,
         an_idle_follower_of_etcd_drops_its_log, a_deleted_log_is_not_repaired_under_the_same_id,
         the_log_is_checked_before_a_store_is_asked_for, a_deleted_log_leads_to_a_new_id_if_allowed,
         log_damage_during_a_repair_does_not_delay_a_new_id, a_repair_that_a_kill_ends_goes_on_under_the_same_id,
         two_of_three, the_others_are_no_majority, members_that_only_report, the_alarm_corrupt_stays_with_the_operator,
         with_tls_and_users, a_read_replica_with_ipv6_while_the_quota_is_full, a_full_read_replica_delays_no_repair,
         a_member_without_room_for_a_successor_serves_on, beside_etcd, beside_the_last_release,
         no_false_alarm_under_churn]

run_cases(CASES, only=sys.argv[3:])
leave(0)

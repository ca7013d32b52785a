#!/usr/bin/env python3
"""--auto-repair=all: a member that has lost its log is replaced under a new ID, or waits if that is not safe.

    replace_test.py ETCD ETCDUTL [CASE...]
"""
import filecmp
import glob
import os
import shutil
import socket
import sys
from pathlib import Path

from harness import foreign, membership, rot
from harness.certificates import make_certificates
from harness.client import Client, rpc, wait_leader, wait_same
from harness.cluster import Cluster, has_ipv6
from harness.load import Load
from harness.programs import run
from harness.replacing import (ALL, BEGINS, ENDS, WAITS, forget_last_repair, id_at, is_ready, listed, lose_disk,
                               segments, wait_ready, wait_replaced)
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

ETCD, ETCDUTL = sys.argv[1:3]


def writers(cluster):
    return Load(cluster.members, threads=2, pause_s=0.05).start()


def write_precious(cluster):
    Client(cluster.members[0]).put(b"k", b"precious" * 10)
    Client(cluster.members[0]).put(b"later")
    wait_same(cluster.members)


def damage_log(path):
    with open(path, "rb") as f:
        rot.flip(path, f.read(1 << 20).index(b"precious"))


def an_emptied_leader_whose_settings_would_found():
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        load = writers(cluster)
        load.wait_more()
        lost = wait_leader(cluster.members)
        old_id = id_at(lost, lost)
        lose_disk(lost)
        lost.start()

        def votes():
            was_ready = is_ready(lost)
            assert not was_ready or not lost.metric("etcd_server_is_learner"), "ready without a vote"
            return was_ready
        wait_for(votes, "the successor is ready", 120)
        new_id = wait_replaced(lost, old_id)
        assert lost.metric("coracle_member_replaced_timestamp_seconds") > 0
        lost.wait_for_log(ENDS, old_id, new_id)
        assert ENDS in rot.page(lost, "/status/events")[1]
        assert len(lost.log_lines(BEGINS)) == 1 and not os.path.exists(lost.dir + "/member.damaged")

        # Its vote counts, and a plain restart keeps its ID.
        lost.stop()
        wait_ready(lost.start())
        next(m for m in cluster.members if m is not lost).kill()
        load.finish(lost)
        assert id_at(lost, lost) == new_id


def a_damaged_log_is_kept_and_a_second_repair_waits():
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        sick = cluster.members[2]
        write_precious(cluster)
        old_id = id_at(sick, sick)
        sick.stop()
        damage_log(segments(sick)[0])
        copy = shutil.copy(segments(sick)[0], cluster.dir)
        new_id = wait_replaced(sick.start(), old_id)
        kept = "%s/member.damaged/%s" % (sick.dir, old_id)
        assert filecmp.cmp(copy, "%s/wal/%s" % (kept, os.path.basename(copy)), shallow=False)
        assert glob.glob(kept + "/store/*/*.seg") and sick.log_lines(BEGINS, "log is corrupt", kept)
        assert Client(sick).get(b"k").kvs[0].value == b"precious" * 10

        sick.stop()
        os.unlink(segments(sick)[0])
        sick.start().wait_for_log(WAITS, "less than an hour ago")
        assert id_at(cluster.members[0], sick) == new_id and os.listdir(sick.dir + "/member/store")
        forget_last_repair(sick)
        wait_replaced(sick, new_id)
        assert sorted(os.listdir(sick.dir + "/member.damaged")) == sorted([old_id, new_id])

        # What the repairs have left does not stand in the way of a restore.
        assert membership.ctl(sick, "snapshot", "save", cluster.dir + "/saved.db")[0] == 0
        sick.stop()
        shutil.rmtree(sick.dir + "/member")
        run(ETCDUTL, "snapshot", "restore", cluster.dir + "/saved.db", "--data-dir", sick.dir)


def a_running_leader_serves_on_until_it_can_be_spared():
    with Cluster(ETCD, 3, [ALL, "--scrub-interval=1s"]) as cluster, cluster.logs_on_failure():
        write_precious(cluster)
        sick = wait_leader(cluster.members)
        away, other = (m for m in cluster.members if m is not sick)
        old_id, process = id_at(sick, sick), sick.process
        load = writers(cluster)
        away.stop()
        sick.wait_for_log("peer became inactive")
        os.unlink(segments(sick)[-1])
        sick.wait_for_log("cannot be replaced yet, and keeps serving", "no quorum")
        load.wait_more()
        away.start()
        wait_replaced(sick, old_id)
        assert process.poll() is None and sick.log_lines("restarting to be replaced", "log is damaged")
        load.finish(other)


def two_running_members_leave_one_after_the_other():
    """Both wait for the third. If each then counted on the other, neither could ever start again."""
    with Cluster(ETCD, 3, [ALL, "--scrub-interval=1s"]) as cluster, cluster.logs_on_failure():
        write_precious(cluster)
        sound, *sick = cluster.members
        old_ids = {member: id_at(sound, member) for member in sick}
        sound.stop()
        for member in sick:
            member.wait_for_log("peer became inactive")
            os.unlink(segments(member)[-1])
        for member in sick:
            member.wait_for_log("cannot be replaced yet, and keeps serving", "no quorum")
        # An unfinished call makes a stop last, and the member stays connected meanwhile.
        calls = [socket.create_connection(member.client.rsplit(":", 1)) for member in sick]
        for call in calls:
            call.sendall(b"POST /v3/kv/range HTTP/1.1\r\nHost: etcd\r\nContent-Length: 2\r\n\r\n{")
        sound.start()
        for member in sorted(sick, key=lambda m: int(old_ids[m], 16)):
            wait_replaced(member, old_ids[member])
        for call in calls:
            call.close()
        assert Client(sound).get(b"k").kvs


def two_of_three_are_emptied():
    """They neither change the members nor found a second history, even while the survivor is down."""
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        survivor, *lost = cluster.members
        write_precious(cluster)
        before = listed(survivor)
        for member in lost:
            lose_disk(member)
        survivor.kill()
        for member in lost:
            member.start()
        for member in lost:
            member.wait_for_log(WAITS, "m0 does not say whether the cluster has run before")
        survivor.start()
        for member in lost:
            member.wait_for_log(WAITS, "no quorum")
            assert not is_ready(member) and not os.path.exists(member.dir)
        assert listed(survivor) == before
        assert Client(survivor).get(b"k", serializable=True).kvs


def a_copied_settings_file_evicts_nobody():
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        original = cluster.members[2]
        wait_same(cluster.members)
        before = listed(original)
        copy = membership.new_member(cluster, original.name, ETCD, type(original))
        copy.peer_url = original.peer_url
        copy.dir += ".copy"
        copy.log_path += ".copy"
        copy.start().wait_for_log(WAITS, "peer URLs do not lead to the process that asks")
        # Nor while the original is down for a moment.
        original.stop()
        copy.stop()
        since = copy.log_size()
        copy.start().wait_for_log(WAITS, "peer URLs do not lead", since=since)
        wait_ready(original.start())
        assert listed(original) == before and not os.path.exists(copy.dir)


def a_removed_member_stays_out():
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        first, _, gone = cluster.members
        write_precious(cluster)
        gone.stop()
        membership.remove(cluster, first, gone)
        cluster.members.append(gone)  # its settings stay as they were
        wait_same(cluster.members[:2])
        damage_log(segments(gone)[0])
        gone.start().wait_exit(1)
        assert gone.log_lines("stays out", "log is corrupt") and segments(gone)
        shutil.rmtree(gone.dir)
        gone.start().wait_exit(1)
        assert gone.log_lines("stays out", "is empty") and len(listed(first)) == 2


def an_old_copy_of_a_replacement_gets_another_id():
    """Its mark names a successor that has voted since."""
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        first, _, lost = cluster.members
        former_id = id_at(first, lost)
        write_precious(cluster)
        lose_disk(lost)
        voter_id = wait_replaced(lost.start(), former_id)
        lose_disk(lost)
        os.makedirs(lost.dir + "/member")
        Path(lost.dir, "member/replacing").write_text("step cleared\ncluster %x\nold %s\nnew %s\nvotes 1\nurls %s\npeers \n" % (
            Client(first).status().header.cluster_id, former_id, voter_id, lost.peer_url))
        wait_replaced(lost.start(), voter_id)


def it_waits_for_a_learners_place():
    """The learner never starts. The log has a directory of its own."""
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        first, _, lost = cluster.members
        learner = membership.add_learner(cluster, "learner", ETCD)
        old_id = id_at(first, lost)
        lost.stop()
        lost.flags = ["--wal-dir", lost.dir + ".wal"]
        shutil.move(lost.dir + "/member/wal", lost.dir + ".wal")
        shutil.rmtree(lost.dir + "/member/store")
        path, = glob.glob(lost.dir + ".wal/*.wal")
        rot.flip(path, 30)
        lost.start().wait_for_log(WAITS, "its limit of learners")
        assert id_at(first, lost) == old_id and os.path.exists(path)
        membership.remove(cluster, first, learner)
        wait_replaced(lost, old_id)
        assert glob.glob("%s.wal/member.damaged/%s/wal/*.wal" % (lost.dir, old_id))


def it_resumes_after_kills():
    """The simulator crashes at every file call. This is the real process, at the steps that a log line shows."""
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        first, _, sick = cluster.members
        write_precious(cluster)
        load = writers(cluster)
        old_id = id_at(first, sick)
        sick.stop()
        damage_log(segments(sick)[0])
        sick.start().wait_for_log(BEGINS)
        sick.kill()
        mark = Path(sick.dir, "member/replacing")
        if mark.exists() and "cleared" in mark.read_text():
            sick.flags = ["--auto-repair=store"]
            sick.start().wait_exit(1)
            assert sick.log_lines("has begun to replace itself")
            sick.flags = []
        sick.start().wait_healthy()
        sick.kill()
        wait_replaced(sick.start(), old_id)
        assert len(sick.log_lines(BEGINS)) == 1
        load.finish(sick)


def with_tls_and_users():
    with Cluster(ETCD, 3, [ALL], tls=make_certificates(ETCDUTL)) as cluster, cluster.logs_on_failure():
        first, _, lost = cluster.members
        write_precious(cluster)
        login = membership.enable_users(first)
        old_id = id_at(first, lost)
        lose_disk(lost)
        wait_replaced(lost.start(), old_id)
        assert "precious" in membership.ctl(lost, login, "get", "k")[1]
        assert membership.ctl(lost, "get", "k")[0] != 0


def with_users_it_needs_a_certificate():
    with Cluster(ETCD, 3, [ALL]) as cluster, cluster.logs_on_failure():
        first, _, lost = cluster.members
        membership.enable_users(first)
        before = listed(first)
        lose_disk(lost)
        lost.start().wait_for_log(WAITS, "no verified peer certificate")
        assert listed(first) == before


def an_idle_guard_is_no_certificate():
    cluster = Cluster(ETCD, 3, [ALL, "--scrub-interval=1s", "--peer-auto-tls", "--peer-client-cert-auth", "--strict-guards=false"])
    for member in cluster.members:
        member.peer_url = member.listen_peer_url = member.peer_url.replace("http:", "https:")
    with cluster, cluster.logs_on_failure():
        sick = cluster.members[2]
        write_precious(cluster)
        login = membership.enable_users(sick)
        os.unlink(segments(sick)[-1])
        assert "keeps serving" in sick.wait_for_log("no verified peer certificate")
        assert "precious" in membership.ctl(sick, login, "get", "k")[1]


def a_replica_stays_a_replica():
    """It knows one other member, by --join."""
    with Cluster(ETCD, 1, [ALL]) as cluster, cluster.logs_on_failure():
        first = cluster.members[0]
        replica = membership.add_learner(cluster, "replica", ETCD, "--learner-role=replica")
        wait_ready(replica.start())
        wait_for(lambda: membership.ids(first)[replica.peer_url][1], "the replica has published its name")
        old_id = id_at(first, replica)
        lose_disk(replica)
        replica.start().wait_for_log(ENDS)
        wait_ready(replica)
        new_id, is_learner = listed(first)[replica.peer_url]
        assert new_id != old_id and is_learner


def with_ipv6_and_automatic_tls():
    """The emptied member loses its certificate too."""
    if not has_ipv6():
        return skip_part("no IPv6")
    cluster = Cluster(ETCD, 3, [ALL, "--peer-auto-tls"])
    for member in cluster.members:
        member.peer_url = member.listen_peer_url = member.peer_url.replace("http://127.0.0.1", "https://[::1]")
    with cluster, cluster.logs_on_failure():
        load = writers(cluster)
        first, _, lost = cluster.members
        old_id = membership.id_of(first, lost)
        lose_disk(lost)
        wait_ready(lost.start())
        new_id, _, is_learner = membership.ids(lost)[lost.peer_url]
        assert new_id != old_id and not is_learner
        load.finish(lost)


def beside(program, can_replace=False):
    """That program leads. One other member of ours is enough, and without one the member waits."""
    cluster = Cluster([program, ETCD, ETCD])
    other, helper, lost = cluster.members
    lost.flags = [ALL]
    with cluster, cluster.logs_on_failure():
        load = writers(cluster)
        move = rpc.MoveLeaderRequest(targetID=Client(other).member_id())
        wait_for(lambda: Client(wait_leader(cluster.members)).call("MoveLeader", move)[0], "the other program leads")
        old_id = id_at(other, lost)
        if not can_replace:
            helper.stop()
        lose_disk(lost)
        lost.start()
        if not can_replace:
            lost.wait_for_log(WAITS, "no member that answers can replace another")
            helper.start()
        wait_replaced(lost, old_id)
        load.finish(lost)
        wait_same(cluster.members)


def beside_etcd():
    beside(foreign.program("etcd-3.7"))


def beside_the_last_release():
    beside(foreign.previous(), can_replace=True)


def a_lone_member_keeps_its_files():
    with Cluster(ETCD, 1, [ALL]) as cluster, cluster.logs_on_failure():
        lone = cluster.members[0]
        write_precious(cluster)
        lone.stop()
        damage_log(segments(lone)[0])
        lone.start().wait_exit(1)
        assert lone.log_lines("the write-ahead log is corrupt") and segments(lone)
        assert os.listdir(lone.dir) == ["member"]


CASES = [an_emptied_leader_whose_settings_would_found, a_damaged_log_is_kept_and_a_second_repair_waits,
         a_running_leader_serves_on_until_it_can_be_spared, two_running_members_leave_one_after_the_other,
         two_of_three_are_emptied,
         a_copied_settings_file_evicts_nobody, a_removed_member_stays_out, an_old_copy_of_a_replacement_gets_another_id,
         it_waits_for_a_learners_place, it_resumes_after_kills,
         with_tls_and_users, with_users_it_needs_a_certificate, an_idle_guard_is_no_certificate,
         a_replica_stays_a_replica,
         with_ipv6_and_automatic_tls, beside_etcd, beside_the_last_release, a_lone_member_keeps_its_files]

run_cases(CASES, only=sys.argv[3:], at_once=4)
leave(0)

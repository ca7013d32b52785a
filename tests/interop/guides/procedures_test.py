#!/usr/bin/env python3
"""The procedures of etcd's guides that change URLs or certificates, with the mistakes that operators make in them.

    procedures_test.py ETCD ours|theirs first|few|rest|STORY...

`theirs` plays them on etcd 3.7, which shows that the stories ask for nothing that etcd cannot do.
"""
import copy
import shutil
import signal
import sys

from stage import NOT_YET, Silence, Stage, unused_url

from harness import foreign
from harness.client import Client, post
from harness.cluster import Cluster, free_ports
from harness.falling_behind import FLAGS as SHORT_LOG
from harness.falling_behind import filler, log_files
from harness.pki import Cert, file_of
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for


def with_https(url):
    return url.replace("http:", "https:")


def peer_tls(authority, trusted=None):
    own = Cert("member", authority, ["127.0.0.1"])
    return ["--peer-cert-file", own.file, "--peer-key-file", own.key_file, "--peer-client-cert-auth",
            "--peer-trusted-ca-file", trusted or authority.file]


def peer_tls_before_https():
    """--peer-client-cert-auth would stop the start without an https URL. With one, the CA file does the same job."""
    return [flag for flag in peer_tls(Cert("authority")) if flag != "--peer-client-cert-auth"]


def fill(stage):
    """Until a member that is down needs a snapshot. We keep entries for as long as their file."""
    leader = stage.leader()
    files = log_files(leader) if stage.is_ours else set()
    with Client(leader) as client:
        for _ in range(40):
            client.put(b"filling")

        def is_released():
            client.kv.Txn(filler(0 if log_files(leader) - files else 1 << 20), timeout=PATIENCE_S)
            return not files & log_files(leader)
        wait_for(is_released, "the leader releases its log", 5 * PATIENCE_S)


def https_after_all_updates(etcd):
    """CoreOS's guide: certificates, then all updates, and only then the restarts."""
    with Stage(etcd, *peer_tls_before_https()) as stage:
        for member in stage.members:
            stage.update(member, with_https(member.peer_url))
        added = stage.call(stage.members[0], "cluster/member/add", {"peerURLs": [unused_url()], "isLearner": True}, NOT_YET)
        post(stage.members[0], "cluster/member/remove", {"ID": added["member"]["ID"]})
        for member in stage.members:
            stage.restart(member, stage.listed[member])


def client_port_by_mistake(etcd):
    """It answers renewals with 404. The restarted follower has no older connection for them."""
    with Stage(etcd) as stage:
        leader, follower, _ = stage.members
        stage.update(leader, "http://" + leader.client)
        stage.restart(follower)
        stage.update(leader, leader.peer_url)


def undialable_member_is_passed_over(etcd):
    with Stage(etcd) as stage:
        leader, undialable, other = stage.members
        stage.update(undialable, unused_url())
        stage.restart(undialable)
        stage.down(leader)
        assert stage.leader() is other
        stage.update(undialable, undialable.peer_url)
        stage.up(leader)


def undialable_leader_is_removed(etcd):
    with Stage(etcd) as stage:
        _, undialable, other = stage.members
        stage.update(undialable, unused_url())
        stage.restart(undialable)
        stage.move_leader(undialable)
        stage.remove(undialable, at=other)


def join_beside_silent_urls(etcd):
    """etcd would need over a minute for three of them."""
    silence = Silence()
    with Stage(etcd) as stage:
        for member in stage.members if stage.is_ours else stage.members[-1:]:
            stage.update(member, silence.url() + "," + member.peer_url)
        stage.add(at=stage.members[0])
        if stage.is_ours:
            assert silence.most_waiting["/members"] == 3, silence.most_waiting
            assert not {"/version", "/downgrade/enabled"} & set(silence.requests), silence.requests


def move_beside_the_old_process(etcd, old_one_gets=0):
    """The directory is copied to a new host, and the member is still running on the old one."""
    with Stage(etcd) as stage:
        leader, old, _ = stage.members
        new = copy.copy(old)
        new.process, new.dir, new.log_path = None, old.dir + ".new", old.log_path + ".new"
        new.client, new.peer_url = "127.0.0.1:%d" % free_ports(1)[0], unused_url()
        new.listen_peer_url = new.peer_url
        stage.update(old, new.peer_url)
        old.signal(signal.SIGSTOP)
        shutil.copytree(old.dir, new.dir)
        old.signal(old_one_gets or signal.SIGCONT)
        new.start()
        if stage.is_ours:
            new.wait_for_log("established TCP streaming connection", "to the peer", "%x" % stage.ids[leader])
        else:
            new.may_exit(2)  # etcd panics if the old process has acknowledged an entry meanwhile
        old.kill()
        stage.members[1], stage.ids[new], stage.listed[new] = new, stage.ids[old], new.peer_url
        wait_for(lambda: new.healthy() if new.alive() else not stage.is_ours, stage.log_tails)
        stage.step("the old process has ended")


def move_beside_a_frozen_process(etcd):
    move_beside_the_old_process(etcd, signal.SIGSTOP)


def moved_member_is_passed_over(etcd):
    """Its streams are still open. etcd chooses by the age of these, so only we can be held to a choice."""
    with Stage(etcd) as stage:
        leader, moved, other = stage.members
        stage.update(moved, unused_url())
        stage.down(leader)
        assert stage.leader() is other or not stage.is_ours
        stage.up(leader)
        stage.restart(moved, stage.listed[moved])


def undialable_member_is_not_elected(etcd):
    """With etcd, chance decides."""
    with Stage(etcd) as stage:
        leader, undialable, other = stage.members
        stage.update(undialable, unused_url())
        leader.kill()
        stage.step("the leader fails")
        assert stage.leader() is other or not stage.is_ours
        stage.restart(undialable, stage.listed[undialable])
        stage.up(leader)


def move_all_in_turn(etcd):
    """Each moves with another member's restart in the middle."""
    with Stage(etcd) as stage:
        for member, other in zip(stage.members, stage.members[1:] + stage.members[:1], strict=True):
            stage.update(member, unused_url())
            stage.restart(other)
            stage.down(member)
            stage.up(member, stage.listed[member])


def move_directories(etcd):
    """The member stops first, and needs a snapshot on its new host."""
    with Stage(etcd, *SHORT_LOG) as stage:
        for member in stage.members:
            stage.down(member)
            member.dir = shutil.move(member.dir, member.dir + ".new")
            member.client = "127.0.0.1:%d" % free_ports(1)[0]
            stage.update(member, unused_url())
            fill(stage)
            stage.up(member, stage.listed[member])


def update_all_and_back_out(etcd):
    with Stage(etcd) as stage:
        for member in stage.members:
            stage.update(member, with_https(member.peer_url))
        for member in reversed(stage.members):
            stage.update(member, member.peer_url)
        stage.restart(stage.members[0])


def update_while_one_is_down(etcd):
    with Stage(etcd) as stage:
        leader, moved, absent = stage.members
        stage.down(absent)
        stage.update(leader, unused_url())
        stage.update(leader, leader.peer_url)
        stage.update(moved, unused_url())
        stage.restart(moved, stage.listed[moved])
        stage.up(absent)
        stage.restart(leader)


def restart_before_the_update(etcd):
    with Stage(etcd) as stage:
        for member in stage.members:
            stage.restart(member, unused_url())
            stage.update(member, member.peer_url)


def through_two_urls(etcd):
    with Stage(etcd) as stage:
        new = {member: unused_url() for member in stage.members}
        for member in stage.members:
            stage.update(member, new[member] + "," + member.peer_url)
        for member in stage.members:
            stage.restart(member, stage.listed[member])
        for member in stage.members:
            stage.update(member, new[member])
        for member in stage.members:
            stage.restart(member, new[member])


def another_members_url_by_mistake(etcd):
    with Stage(etcd) as stage:
        leader, first, second = stage.members
        stage.update(second, unused_url())
        stage.update(first, second.peer_url)
        stage.restart(first)
        stage.update(first, first.peer_url)
        stage.update(second, second.peer_url)
        stage.restart(leader)


def another_clusters_url_by_mistake(etcd):
    """Its leader knows no such lease."""
    with Stage(etcd) as stage, Cluster(etcd) as alike, Cluster(foreign.etcd("3.7")) as theirs:
        leader, follower, _ = stage.members
        for stranger in alike.members + theirs.members:
            stage.update(leader, stranger.peer_url)
            stage.restart(follower)
            stage.update(leader, leader.peer_url)


def silent_url_by_mistake(etcd):
    """A snapshot is on its way to the wrong URL when that is corrected."""
    silence = Silence()
    with Stage(etcd, *SHORT_LOG) as stage:
        member = stage.members[1]
        stage.down(member)
        stage.update(member, silence.url())
        fill(stage)
        member.start()
        stage.members.remove(member)
        if stage.is_ours:
            wait_for(lambda: "/raft/snapshot" in silence.waiting, "a snapshot is sent")
        stage.update(member, member.peer_url)
        if stage.is_ours:
            stage.members[0].wait_for_log("failed to send database snapshot", "peer URL has changed")
        stage.members.append(member)
        member.wait_healthy()
        stage.step("it has caught up")


def https_in_turn_and_back(etcd):
    with Stage(etcd, *peer_tls_before_https()) as stage:
        plain = dict(stage.listed)
        for urls in {member: with_https(url) for member, url in plain.items()}, plain:
            for member in stage.members:
                stage.update(member, urls[member])
                stage.restart(member, urls[member])


def https_on_a_second_port(etcd):
    with Stage(etcd) as stage:
        authority, secure = Cert("authority"), {member: unused_url("https") for member in stage.members}
        for member in stage.members:
            member.flags = peer_tls(authority)
            stage.restart(member, member.peer_url + "," + secure[member])
        for member in stage.members:
            stage.update(member, secure[member])
        for member in stage.members:
            stage.restart(member, secure[member])


def automatic_certificates(etcd):
    with Stage(etcd) as stage:
        for member in stage.members:
            member.flags = ["--peer-auto-tls"]
            stage.restart(member)
        for member in stage.members:
            stage.update(member, with_https(member.peer_url))
            stage.restart(member, stage.listed[member])


def another_authority(etcd):
    """Through a bundle of both, with one member that goes back halfway."""
    old, new = Cert("old"), Cert("new")
    both = file_of(old.pem + new.pem)
    stage = Stage(etcd)
    for member in stage.members:
        member.flags = peer_tls(old)
        member.peer_url = member.listen_peer_url = with_https(member.peer_url)
    with stage:
        everyone, one = stage.members, stage.members[:1]
        for members, flags in ((everyone, peer_tls(old, both)), (one, peer_tls(new, both)), (one, peer_tls(old, both)),
                               (everyone, peer_tls(new, both)), (everyone, peer_tls(new))):
            for member in members:
                member.flags = flags
                stage.restart(member)


FIRST = [https_after_all_updates]
FEW = [client_port_by_mistake, undialable_member_is_passed_over, undialable_leader_is_removed,
       join_beside_silent_urls, move_beside_the_old_process, moved_member_is_passed_over]
REST = [move_beside_a_frozen_process, move_all_in_turn, move_directories, update_all_and_back_out, update_while_one_is_down,
        undialable_member_is_not_elected, restart_before_the_update, through_two_urls, another_members_url_by_mistake,
        another_clusters_url_by_mistake, silent_url_by_mistake, https_in_turn_and_back, https_on_a_second_port,
        automatic_certificates, another_authority]


def main(etcd, side, *names):
    group = {("first",): FIRST, ("few",): FEW, ("rest",): REST}.get(names)
    run_cases(group or FIRST + FEW + REST, etcd if side == "ours" else foreign.etcd("3.7"),
              only=() if group else names, at_once=4)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

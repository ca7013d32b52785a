#!/usr/bin/env python3
"""Members of a running cluster come and go, with Debian's etcdctl at the controls.

    changes_test.py ETCD [PART...]

PART is one of the functions below (all but churn where none is named): each starts a cluster of its own
and asserts what an operator would see. Load runs through them: what was acknowledged is there at the end, and all members hold the same.
"""
import contextlib
import http.client
import json
import os
import socket
import subprocess
import sys

from harness import falling_behind
from harness.client import Client, leader_of, rpc, wait_leader, wait_same
from harness.cluster import STEADY_LEADER, Cluster, Member, debian_etcd, free_ports, http_get
from harness.load import Load
from harness.membership import Joiner, add, ctl, id_of, ids, mixed, new_member, remove, settled
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for


def start_load(cluster):
    return Load(cluster.members, threads=1, pause_s=0.02).start()


def fill(member, count, value):
    client = Client(member)
    for i in range(count):
        client.put(b"k%d" % i, value)


def samples(member, name, label):
    return [value for sample, value in member.metrics().items() if sample.startswith(name + "{") and label in sample]


def grow_and_shrink(etcd):
    """From one member to five and back to one, under load; who is removed stops by itself."""
    with Cluster(etcd, 1) as cluster:
        first = cluster.members[0]
        load = start_load(cluster)
        for i in range(1, 5):
            member = new_member(cluster, "m%d" % i, etcd)
            add(cluster, first, member)
            member.start()
            member.wait_healthy()
        assert len(ids(first)) == 5
        for member in cluster.members:
            wait_for(lambda: {name for _, name, _ in ids(member).values()} ==
                     {"m%d" % i for i in range(5)}, "%s knows all by name" % member.name)
        wait_same(cluster.members)
        while len(cluster.members) > 1:
            keep = cluster.members[-1]
            gone = cluster.members[0]
            gone_id = remove(cluster, keep, gone)
            gone.wait_exit(0)
            assert '"the member has been permanently removed from the cluster"' in \
                gone.log_tail(1 << 20)
            wait_for(lambda: samples(keep, "etcd_network_known_peers", 'Remote="%s"' % gone_id) == [0], "it is not known")
        load.finish(cluster.members[0])


def removed_members_leave_no_series(etcd):
    """Also at a member that learns of the removal from a snapshot."""
    with Cluster(etcd, 3, falling_behind.FLAGS + STEADY_LEADER) as cluster:
        leader = wait_leader(cluster.members)
        late, other = (member for member in cluster.members if member is not leader)
        gone = []
        for absence in contextlib.nullcontext(), falling_behind.frozen_until_snapshot(late, [leader, other]):
            learner = new_member(cluster, "learner", etcd)
            add(cluster, leader, learner, "--learner")
            gone.append(id_of(leader, learner))
            for action in rpc.AlarmRequest.ACTIVATE, rpc.AlarmRequest.DEACTIVATE:
                alarm = rpc.AlarmRequest(action=action, memberID=int(gone[-1], 16), alarm=rpc.NOSPACE)
                Client(late).maintenance.Alarm(alarm, timeout=PATIENCE_S)
            assert samples(late, "coracle_peer_healthy", gone[-1])
            with absence:
                remove(cluster, leader, learner)
        for member in cluster.members:
            Client(member).put(b"k", wait=True)  # it has applied the removal
            left = {name: value for name, value in member.metrics().items() if any(each in name for each in gone)}
            assert left == {'etcd_network_known_peers{Local="%s",Remote="%s"}' % (id_of(leader, member), gone[-1]): 0}, left


def replace_dead(etcd):
    """One of three loses its disk: under its old id it is refused, in either state; removed and
    added anew it is one of three again."""
    with Cluster(etcd, 3) as cluster:
        load = start_load(cluster)
        dead = cluster.members[0]
        other = cluster.members[1]
        load.wait_more()
        old_id = id_of(other, dead)
        dead.kill()
        subprocess.run(["rm", "-r", dead.dir], check=True)
        for kind in (Member, Joiner):
            dead.__class__ = kind
            dead.start()
            dead.wait_exit(1)
            assert '"member %s has already been bootstrapped"' % old_id in dead.log_tail(), \
                dead.log_tail()
        assert remove(cluster, other, dead) == old_id
        dead.__class__ = Joiner
        add(cluster, other, dead)
        assert id_of(other, dead) != old_id
        dead.start()
        dead.wait_healthy()
        wait_for(lambda: all(name for _, name, _ in ids(other).values()), "all are started")
        load.finish(dead)
        wait_same(cluster.members)
        # Its log is whole: it starts again by itself, whatever the state says.
        dead.stop()
        dead.__class__ = Member
        dead.start()
        dead.wait_healthy()


def learners(etcd):
    """Learners: as many as --max-learners says, of no use to clients but for local reads, promoted
    once they have caught up."""
    with Cluster(etcd, 1, flags=["--max-learners", "2"] + STEADY_LEADER) as cluster:
        first = cluster.members[0]
        fill(first, 200, b"v")
        a, b, c = (new_member(cluster, name, etcd) for name in "abc")
        add(cluster, first, a, "--learner")
        add(cluster, first, b, "--learner")
        assert ctl(first, "member", "add", "c", "--learner", "--peer-urls", c.peer_url)[2] == \
            "etcdserver: too many learner members in cluster"
        assert ctl(first, "member", "promote", id_of(first, a))[2] == \
            "etcdserver: can only promote a learner member which is in sync with leader"
        a.start()
        b.start()
        for member in (a, b):
            wait_for(lambda: ids(first)[member.peer_url][1], "%s has started" % member.name)
            wait_for(lambda: ctl(member, "get", "k7", "--consistency=s")[1] == "k7\nv", "a local read")
            for call in (["get", "k7"], ["put", "k7", "w"], ["member", "list"], ["alarm", "list"],
                         ["lease", "grant", "10"]):
                error = ctl(member, *call)[2]
                assert "etcdserver: rpc not supported for learner" in error, (call, error)
            v2 = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
            v2.request("DELETE", "/v2/members/" + id_of(first, member))
            assert v2.getresponse().status == 500
            assert member.metric("etcd_server_is_learner") == 1
            status = http_get("http://%s/readyz?verbose" % member.client)
            assert status[0] == 503 and "[-]non_learner failed" in status[1], status
            status = json.loads(ctl(member, "endpoint", "status", "-w", "json")[1])
            assert status[0]["Status"]["isLearner"] is True
        settled(lambda: ctl(first, "member", "promote", id_of(first, a)), "a is promoted")
        # b by way of a, which has to ask the leader.
        settled(lambda: ctl(a, "member", "promote", id_of(first, b)), "b is promoted")
        assert ctl(a, "member", "promote", id_of(first, b))[2] == \
            "etcdserver: can only promote a learner member"
        wait_for(lambda: not any(learner for _, _, learner in ids(b).values()), "b lists no learner")
        assert first.metric("etcd_server_learner_promote_successes") == 2
        assert samples(first, "etcd_server_learner_promote_failures",
                       'Reason="membership: can only promote a learner member"') == [1]
        first.kill()
        wait_for(lambda: ctl(a, "put", "x", "1", "--command-timeout=2s")[0] == 0, "a write")
        wait_same([a, b])


def restarted_after_removal(etcd):
    """It waits for a peer's word, and meanwhile takes no client that could go elsewhere."""
    def turns_clients_away(member):
        with contextlib.suppress(OSError), socket.create_connection(tuple(member.client.split(":")), 1) as connection:
            return connection.recv(1) == b""
        return False

    def attempt():
        with Cluster(etcd, 2) as cluster:
            gone, other = cluster.members
            remove(cluster, other, gone)
            gone.wait_exit(0)
            if not gone.log_lines('"removed member"'):  # it was told before it had applied the entry
                return False
            other.stop()
            gone.start()
            wait_for(lambda: turns_clients_away(gone), gone.log_tail)
            gone.kill()
            return True
    wait_for(attempt, "a member applies its own removal")


def removed_while_down(etcd):
    """Who is removed while it is down hears of it when it comes back, and stops by itself."""
    with Cluster(etcd, 3) as cluster:
        gone, other, _ = cluster.members
        gone.kill()
        remove(cluster, other, gone)
        gone.start()
        gone.wait_exit(1)
        tail = gone.log_tail(1 << 20)
        for part in ('"server error","error":"the member has been permanently removed from the '
                     'cluster"', '"data-dir used by this member must be removed"',
                     '"listener failed","error":"server is stopping"'):
            assert part in tail, tail
        for member in cluster.members:
            member.wait_healthy()


def leader_goes(etcd):
    """Leadership is moved, and a leader removes itself: writes go on."""
    with Cluster(etcd, 3, flags=STEADY_LEADER) as cluster:
        a, b, c = cluster.members
        load = start_load(cluster)
        leader = wait_leader(cluster.members)
        target = a if leader is not a else b
        everybody = cluster.endpoints()
        code, out, error = ctl(everybody, "move-leader", id_of(a, target))
        assert code == 0 and "Leadership transferred from" in out, (out, error)
        wait_for(lambda: leader_of(cluster.members) is target, "the target leads")
        follower = c if target is not c else b
        code, out, error = ctl(follower, "move-leader", id_of(a, follower))
        assert code != 0 and "no leader endpoint given" in error, error
        assert ctl(everybody, "move-leader", "1234")[2] == "etcdserver: bad leader transferee"
        for _ in range(2):
            leader = wait_leader(cluster.members)
            remove(cluster, leader, leader)  # asked to remove itself
            leader.wait_exit(0)
            load.wait_more()
        load.finish(cluster.members[0])


def urls_change(etcd):
    """A member moves to another address: it is told to all, and all dial it there."""
    with Cluster(etcd, 3) as cluster:
        moved, other, third = cluster.members
        moved_id = id_of(other, moved)
        moved.stop()
        port = free_ports(1)[0]
        url = "http://127.0.0.1:%d" % port
        assert ctl(other, "member", "update", moved_id, "--peer-urls", third.peer_url)[2] == \
            "etcdserver: Peer URLs already exists"
        assert ctl(other, "member", "update", moved_id, "--peer-urls", url)[0] == 0
        moved.peer_url = moved.listen_peer_url = url
        moved.start()
        moved.wait_healthy()
        third.kill()
        wait_for(lambda: ctl(other, "put", "x", "1", "--command-timeout=2s")[0] == 0, "a write")
        wait_same([moved, other])


def alone_by_force(etcd):
    """Two of three are lost for good: the third goes on alone with what it has, and grows again."""
    with Cluster(etcd, 3) as cluster:
        kept = cluster.members[0]
        fill(kept, 50, b"v")
        kept_id = id_of(kept, kept)
        for member in cluster.members:
            member.kill()
        del cluster.members[1:]
        cluster.flags.append("--force-new-cluster")
        kept.start()
        kept.wait_healthy()
        assert [row[0] for row in ids(kept).values()] == [kept_id]
        assert ctl(kept, "get", "k49")[1] == "k49\nv"
        assert ctl(kept, "put", "x", "1")[0] == 0
        cluster.flags.remove("--force-new-cluster")
        kept.stop()
        kept.start()
        kept.wait_healthy()
        member = new_member(cluster, "n", etcd)
        add(cluster, kept, member)
        member.start()
        member.wait_healthy()
        wait_same(cluster.members)


def joins_refused(etcd):
    """What etcd refuses of a member that would join, in its words."""
    with Cluster(etcd, 1) as cluster:
        first = cluster.members[0]
        stranger = new_member(cluster, "s", etcd)
        cluster.members.append(stranger)
        stranger.start()
        stranger.wait_exit(1)
        assert "error validating peerURLs {ClusterID:" in stranger.log_tail()
        assert ": member count is unequal" in stranger.log_tail()
        assert ctl(first, "member", "add", "t", "--peer-urls", "http://127.0.0.1:1")[0] == 0
        stranger.start()
        stranger.wait_exit(1)
        assert "PeerURLs: no match found for existing member (" in stranger.log_tail()
        first.kill()
        stranger.start()
        stranger.wait_exit(1)
        assert "cannot fetch cluster info from peer urls: could not retrieve cluster information " \
            "from the given URLs" in stranger.log_tail()


def killed_while_joining(etcd):
    """A member that is killed as soon as it has a log of its own comes to the cluster all the same:
    whoever leads finds it."""
    with Cluster(etcd, 3) as cluster:
        first = cluster.members[0]
        fill(first, 300, b"v" * 1000)
        member = new_member(cluster, "n", etcd)
        add(cluster, first, member)
        log = os.path.join(member.dir, "member", "wal")
        for _ in range(4):
            member.start()
            wait_for(lambda: os.path.isdir(log), "it has a log")
            member.kill()
        member.start()
        member.wait_healthy()
        wait_for(lambda: ids(first)[member.peer_url][1], "it has started")
        wait_same(cluster.members)


def joins_by_snapshot(etcd):
    """Where the log does not reach back to the beginning any more, voters and learners get a
    snapshot; and those who came by one go on without the one who gave it."""
    flags = ["--snapshot-count", "100", "--snapshot-catchup-entries", "20"]
    with Cluster(etcd, 1, flags=flags) as cluster:
        first = cluster.members[0]
        fill(first, 1000, b"v" * 500)
        voter, learner = new_member(cluster, "v", etcd), new_member(cluster, "l", etcd)
        add(cluster, first, voter)
        voter.start()
        voter.wait_healthy()
        add(cluster, first, learner, "--learner")
        learner.start()
        wait_for(lambda: ids(first)[learner.peer_url][1], "the learner has started")
        for member in (voter, learner):
            member.wait_for_log('"received and saved database snapshot"')
        settled(lambda: ctl(voter, "member", "promote", id_of(first, learner)), "it is promoted")
        remove(cluster, voter, first)
        first.wait_exit(0)
        for member in cluster.members:
            member.kill()
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            member.wait_healthy()
        assert len(ids(learner)) == 2
        assert ctl(learner, "get", "k999", "--print-value-only")[1] == "v" * 500
        wait_same(cluster.members)


def churn(etcd):
    """Two of five are removed and added anew, round after round, while others are killed under load."""
    with Cluster(etcd, 3) as cluster:
        load = start_load(cluster)
        anchors = list(cluster.members)
        coming = []
        for name in ("a0", "b0"):
            member = new_member(cluster, name, etcd)
            add(cluster, anchors[0], member)
            member.start()
            member.wait_healthy()
            coming.append(member)
        for turn in range(1, 6):
            victim = anchors[turn % 3]
            asked = anchors[(turn + 1) % 3]
            victim.kill()
            for i, old in enumerate(coming):
                victim.start() if i == 0 else victim.wait_healthy()
                remove(cluster, asked, old)
                old.wait_exit(0)
                coming[i] = new_member(cluster, "ab"[i] + str(turn), etcd)
                add(cluster, asked, coming[i])
                coming[i].start()
                coming[i].wait_healthy()
        load.finish(coming[0])
        wait_same(cluster.members)


def healthy_means_started(etcd):
    """A new member that has passed a health check is listed with its name, even if it dies at once."""
    with Cluster(etcd) as cluster:
        first = cluster.members[0]
        for name, page in (("a", "/health"), ("b", "/readyz?exclude=non_learner")):
            member = new_member(cluster, name, etcd)
            add(cluster, first, member, "--learner")
            member.start()
            url = "http://" + member.client + page
            wait_for(lambda: any(http_get(url)[0] == 200 for _ in range(500)), page + " passes")
            member.kill()
            wait_for(lambda: ids(first)[member.peer_url][1] == member.name, "listed as started after " + page)
            remove(cluster, first, member)


def debians_cluster(etcd):
    """Ours join a cluster of Debian's etcd 3.4 and take it over."""
    print("%d writes" % mixed(debian_etcd(), etcd))


PARTS = [grow_and_shrink, replace_dead, learners, removed_while_down, restarted_after_removal, leader_goes, urls_change,
         alone_by_force, joins_refused, killed_while_joining, joins_by_snapshot,
         healthy_means_started, removed_members_leave_no_series, debians_cluster, churn]


def main():
    etcd, names = sys.argv[1], sys.argv[2:]
    run_cases(PARTS, etcd, only=names or [part.__name__ for part in PARTS if part is not churn], at_once=3)


if __name__ == "__main__":
    leave(main())

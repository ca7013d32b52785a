#!/usr/bin/env python3
"""etcd --join, and learners that ask for their own promotion.

Arguments: etcd, etcdutl; names of parts (default: those of the ordinary run), or `all`."""
import http.server
import json
import shutil
import signal
import sys
import threading
import time
import types
import urllib.request

from harness import foreign
from harness.certificates import make_certificates
from harness.client import wait_same
from harness.cluster import Cluster
from harness.load import Load
from harness.membership import Seeded, add, add_learner, ctl, enable_users, ids, new_member, remove, wait_voter
from harness.programs import Live
from harness.raw import Side
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import Stream, create

CHEAP_PASSWORDS = ["--bcrypt-cost=4"]
TRIAL_S = 5


def refused(member, text):
    since = member.log_size()
    member.start().wait_exit(1)
    assert text in member.log_text(since), member.log_tail()


def joins_and_votes(etcd, unused):
    """One seed that runs is enough. The flag may stay for later starts, whatever has become of the seeds."""
    with Cluster(etcd, 2) as cluster:
        first, second = cluster.members
        load = Load([first, second], threads=1, pause_s=0.1).start()
        member = add_learner(cluster, "new", etcd)
        member.seeds = [new_member(cluster, "nobody", etcd), member, second]
        begin = time.monotonic()
        wait_voter(member.start())
        assert time.monotonic() - begin >= TRIAL_S
        wait_for(lambda: ids(first)[member.peer_url][1:] == ("new", False), "it is listed as a voter")
        load.finish(member)

        member.stop()
        second.stop()
        member.start().wait_healthy()  # the majority needs it


def starts_refused(etcd, unused):
    with Cluster(etcd) as cluster:
        first = cluster.members[0]
        member = new_member(cluster, "new", etcd, Seeded)
        refused(member, "first run etcdctl member add new --peer-urls " + member.peer_url)
        assert list(ids(first)) == [first.peer_url]

        add(cluster, first, member, "--learner")
        member.flags = ["--max-learners=2"]
        refused(member, "the cluster runs with --max-learners=1")
        member.flags = ["--name=m0"]
        refused(member, "is named m0 too")
        member.flags = ["--learner-role=voter"]
        refused(member, "--learner-role must be wait, promote or replica")
        member.flags, member.seeds = ["--learner-role=wait"], [new_member(cluster, "nobody", etcd)]
        refused(member, "cannot fetch cluster info")

        member.seeds = ()
        member.start().wait_healthy()
        member.stop()
        shutil.rmtree(member.dir)
        refused(member, "has already been bootstrapped")

        remove(cluster, first, member)
        member = new_member(cluster, "voter", etcd, Seeded)
        add(cluster, first, member)
        member.flags = ["--learner-role=replica"]
        refused(member, "this member was added as a voter")


def needs_a_majority(etcd, unused):
    """The seed alone might lag, and name the ID of an earlier member."""
    with Cluster(etcd, 3) as cluster:
        member = add_learner(cluster, "new", etcd)
        for other in cluster.members[1:3]:
            other.kill()
        refused(member, "too few members answer")


def waits_by_default(etcd, unused):
    with Cluster(etcd, flags=["--max-learners=2"]) as cluster:
        first = cluster.members[0]
        waiting = new_member(cluster, "waiting", etcd)
        add(cluster, first, waiting, "--learner")
        waiting.start().wait_healthy()
        wait_voter(add_learner(cluster, "later", etcd).start())
        assert ids(first)[waiting.peer_url][2]


def slow_learner(etcd, unused):
    """A learner that stands still every few seconds has the whole log of an idle cluster, but must not vote."""
    with Cluster(etcd) as cluster:
        member = add_learner(cluster, "slow", etcd).start()
        member.wait_healthy()
        for _ in range(4):
            member.signal(signal.SIGSTOP)
            time.sleep(2)  # the fault itself
            member.signal(signal.SIGCONT)
            awake = time.monotonic()
            time.sleep(0.5)
            is_learner = ids(cluster.members[0])[member.peer_url][2]
            if time.monotonic() - awake > TRIAL_S / 2:
                break  # this test was starved, and the member was not
            assert is_learner
        wait_voter(member)


def users_and_certificates(etcd, etcdutl):
    with Cluster(etcd, flags=CHEAP_PASSWORDS, tls=make_certificates(etcdutl)) as cluster:
        member = add_learner(cluster, "new", etcd)
        enable_users(cluster.members[0])
        wait_voter(member.start())


def watches_pass_over(learner, voter, login):
    """Clients may still know the learner's address from the voter that it replaces."""
    direct = Stream(Side(learner.client))
    direct.send(create(b"k"))
    wait_for(lambda: direct.error, "the learner ends the watch")
    assert direct.error == ("UNAVAILABLE", "there is no connection available"), direct.error
    direct.close()
    assert ctl(voter, login, "put", "k", "seen")[0] == 0
    for _ in range(4):  # the first endpoint is a random one
        watch = Live(voter.binary + "ctl", learner.client + "," + voter.client, [login, "watch", "k", "--rev=1"])
        wait_for(lambda w=watch: "seen" in w.text() or w.errors(), "the watch gets the event")
        assert "seen" in watch.end(signal.SIGTERM)[1], watch.errors()


def users_without_certificates(etcd, unused):
    with Cluster(etcd, flags=CHEAP_PASSWORDS) as cluster:
        first = cluster.members[0]
        member = add_learner(cluster, "new", etcd)
        member_id = ids(first)[member.peer_url][0]
        root = enable_users(first)
        member.start().wait_for_log("the leader refuses this learner's promotion", "etcdctl member promote")
        assert member.metric("coracle_self_promotion_failures_total") >= 1
        assert member.metric("etcd_server_is_learner")
        watches_pass_over(member, first, root)
        assert ctl(first, root, "member", "promote", member_id)[0] == 0
        wait_voter(member)


def under(theirs, etcd):
    with Cluster(theirs, 2) as cluster:
        member = add_learner(cluster, "new", etcd)
        wait_voter(member.start())
        wait_same(cluster.members)


def under_etcd_3_4(etcd, unused):
    under(foreign.etcd("3.4"), etcd)


def under_etcd_3_7(etcd, unused):
    under(foreign.etcd("3.7"), etcd)


def past_a_lagging_etcd(etcd, unused):
    """One seed still lists the predecessor at the new member's URL, and etcd does not tell which list is newer."""
    with Cluster(foreign.etcd("3.7")) as cluster:
        first = cluster.members[0]
        member = add_learner(cluster, "new", etcd)
        with urllib.request.urlopen(first.peer_url + "/members", timeout=30) as answer:
            cluster_id, listed = answer.headers["X-Etcd-Cluster-ID"], json.load(answer)
        own = next(entry for entry in listed if entry["peerURLs"] == [member.peer_url])
        own.update(id=own["id"] ^ 1, name="new", clientURLs=[member.peer_url])

        class Lagging(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                body = json.dumps(listed).encode()
                self.send_response(200)
                self.send_header("X-Etcd-Cluster-ID", cluster_id)
                self.send_header("Content-Length", len(body))
                self.end_headers()
                self.wfile.write(body)

        with http.server.HTTPServer(("127.0.0.1", 0), Lagging) as lagging:
            threading.Thread(target=lagging.handle_request, daemon=True).start()
            member.seeds = [types.SimpleNamespace(peer_url="http://127.0.0.1:%d" % lagging.server_port), first]
            member.start().wait_healthy()


def under_our_release(etcd, unused):
    under(foreign.previous(), etcd)


ORDINARY = [joins_and_votes, starts_refused, users_and_certificates, users_without_certificates]
LONG = [needs_a_majority, waits_by_default, slow_learner, under_etcd_3_4, under_etcd_3_7, past_a_lagging_etcd,
        under_our_release]


def main():
    etcd, etcdutl, *names = sys.argv[1:]
    run_cases(ORDINARY + LONG if names else ORDINARY, etcd, etcdutl, only=set(names) - {"all"}, at_once=4)


if __name__ == "__main__":
    leave(main())

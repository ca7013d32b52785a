#!/usr/bin/env python3
"""Read replicas: learners that serve clients like followers, and never vote.

Arguments: etcd, etcdutl; names of parts (default: those of the ordinary run), or `all`."""
import signal
import sys
from pathlib import Path

from harness import foreign
from harness.certificates import make_certificates
from harness.client import Client, attempt, error_of, rpc, try_post, wait_leader, wait_same
from harness.cluster import Cluster, http_get
from harness.damage import damage_value
from harness.load import Load
from harness.membership import add_learner, ctl, enable_users, ids, new_member, wait_voter
from harness.rot import store_files
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDUTL, *NAMES = sys.argv[1:]
ROLE = "--learner-role=replica"


def start_replica(cluster, name="replica"):
    member = add_learner(cluster, name, ETCD, ROLE).start()
    wait_for(lambda: http_get("http://%s/readyz" % member.client)[0] == 200, member.log_tail)
    return member


def answer(call, *args, **more):
    """An election may fail a call on a starved machine."""
    return wait_for(lambda: attempt(call, *args, **more)[0], "an answer")


def check_service(voter, replica):
    there, here = Client(voter), Client(replica)
    revision = answer(here.put, b"key", b"through the replica").header.revision
    assert answer(there.get, b"key").kvs[0].value == b"through the replica"
    for number in range(20):
        answer(there.put, b"key", b"%d" % number)
        assert answer(here.get, b"key").kvs[0].value == b"%d" % number
    assert answer(here.txn, rpc.RequestOp(request_range=rpc.RangeRequest(key=b"key"))).responses[0].response_range.kvs

    lease = answer(here.grant, 600)
    answer(here.put, b"key", b"leased", lease=lease)
    renewal = [rpc.LeaseKeepAliveRequest(ID=lease)]
    assert answer(lambda: next(here.lease.LeaseKeepAlive(iter(renewal), timeout=PATIENCE_S))).TTL == 600
    left = answer(here.lease.LeaseTimeToLive, rpc.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=PATIENCE_S)
    assert left.TTL > 0 and list(left.keys) == [b"key"]

    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key", start_revision=revision))
    watch = rpc.WatchStub(here.channel).Watch(iter([create]), timeout=PATIENCE_S)
    assert next(watch).created
    wait_for(lambda: not error_of(here.lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=lease), timeout=PATIENCE_S) or
             not answer(there.get, b"key").kvs, "the lease is revoked")
    revisions = []
    for event in (event for response in watch for event in response.events):
        revisions.append(event.kv.mod_revision)
        if event.type == event.DELETE:
            break
    watch.cancel()
    assert revisions == list(range(revision, revisions[-1] + 1)) and len(revisions) >= 23, revisions
    assert replica.metric("etcd_server_is_learner") == replica.metric("coracle_is_read_replica") == 1


def check_stays_a_learner(asked, replica):
    member_id = ids(asked)[replica.peer_url][0]

    def is_refused():
        code, _, error = ctl(asked, "member", "promote", member_id)
        assert code, "it was promoted"
        return "which is not a read replica" in error
    wait_for(is_refused, "%s refuses the promotion" % asked.name)


def serves():
    with Cluster(ETCD, 2) as cluster:
        replica = start_replica(cluster)
        check_service(cluster.members[0], replica)
        for asked in cluster.members:
            check_stays_a_learner(asked, replica)
        sample = 'coracle_peer_is_read_replica{To="%s"}' % ids(replica)[replica.peer_url][0]
        wait_for(lambda: cluster.members[0].metric(sample) == 1, "the status page can name it")


def counts_in_no_majority():
    """Replicas are neither missed nor of help. Without a majority they serve no linearizable read."""
    with Cluster(ETCD, 2, flags=["--max-learners=3"]) as cluster:
        voters = list(cluster.members)
        replicas = [start_replica(cluster, "r%d" % i) for i in range(3)]
        load = Load(voters, threads=1, pause_s=0.02).start()
        replicas[0].kill()
        for replica in replicas[1:]:
            replica.signal(signal.SIGSTOP)
        load.wait_more()
        for replica in replicas[1:]:
            replica.signal(signal.SIGCONT)
        replicas[0].start().wait_healthy()
        load.finish(replicas[0])
        wait_same(cluster.members)

        leader = wait_leader(voters)
        next(m for m in voters if m is not leader).kill()
        assert error_of(Client(replicas[1]).get, b"load")
        assert not error_of(Client(replicas[1]).get, b"load", serializable=True)
        assert not replicas[1].healthy()


def knows_when_it_is_cut_off():
    """A learner never campaigns, so raft alone would name the lost leader for ever, and watches would go stale."""
    for flags in [], ["--pre-vote=false"]:
        with Cluster(ETCD, flags=flags) as cluster:
            voter, replica = cluster.members[0], start_replica(cluster)
            here = Client(replica)
            create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key"))
            watch = rpc.WatchStub(here.channel).Watch(iter([create]), timeout=PATIENCE_S, metadata=[("hasleader", "true")])
            assert next(watch).created
            voter.signal(signal.SIGSTOP)
            assert "no leader" in str(error_of(next, watch))
            assert not replica.metric("etcd_server_has_leader") and not replica.healthy()
            voter.signal(signal.SIGCONT)
            answer(here.put, b"key", b"again")


def limits():
    """A learner that was refused under the old limit is in the log, and must not appear under the new one."""
    with Cluster(ETCD, 2) as cluster:
        first, second = cluster.members
        start_replica(cluster)
        phantom = new_member(cluster, "phantom", ETCD)

        def refusal():
            return try_post(first, "cluster/member/add", {"peerURLs": [phantom.peer_url], "isLearner": True})[1]["message"]
        wait_for(lambda: "too many learner" in refusal(), "the limit holds")
        cluster.flags.append("--max-learners=2")
        for member in cluster.members:
            member.stop()
            member.start().wait_healthy()
            if member is first:
                wait_for(lambda: not first.metric("coracle_learner_places"), "the others have reported")
                assert "members differ in --max-learners" in refusal()
        wait_for(lambda: first.metric("coracle_learner_places") == 1, "all have the new limit")
        late = start_replica(cluster, "late")
        assert ids(late) == ids(second)


def absent_in_a_corruption_check():
    with Cluster(ETCD, 3, flags=["--max-learners=3", "--corrupt-check-time=1s"]) as cluster:
        voters = list(cluster.members)
        for number in range(3):
            add_learner(cluster, "absent%d" % number, ETCD)
        answer(Client(voters[2]).put, b"victim", b"value-07")
        wait_for(lambda: any(b"value-07" in Path(path).read_bytes() for path in store_files(voters[2], "*.seg")),
                 "the value is in a file")  # a stop gives a slow disk only half a second
        voters[2].stop()
        damage_value(voters[2].dir, b"victim", b"value-07", b"VALUE-07")
        voters[2].start()
        wait_for(lambda: attempt(Client(voters[0]).alarms)[0], "the two other voters decide")


def becomes_a_voter():
    with Cluster(ETCD) as cluster:
        replica = start_replica(cluster)
        replica.stop()
        replica.flags = ["--learner-role=promote"]
        wait_voter(replica.start())
        replica.stop()
        replica.flags = [ROLE]
        replica.start().wait_for_log("it is a voter, and votes")
        replica.wait_healthy()


def with_users():
    with Cluster(ETCD, flags=["--bcrypt-cost=4"], tls=make_certificates(ETCDUTL)) as cluster:
        replica = start_replica(cluster)
        root = enable_users(cluster.members[0])
        assert ctl(replica, root, "put", "key", "value")[0] == 0
        assert ctl(replica, root, "get", "key")[1] == "key\nvalue"
        assert "user name is empty" in ctl(replica, "get", "key")[2]


def under(name, base):
    def part():
        with Cluster(base(), 2) as cluster:
            replica = start_replica(cluster)
            check_service(cluster.members[0], replica)
            check_stays_a_learner(replica, replica)
    part.__name__ = "under_" + name
    return part


ORDINARY = [serves, counts_in_no_majority]
LONG = [knows_when_it_is_cut_off, limits, absent_in_a_corruption_check, becomes_a_voter, with_users,
        under("etcd_3_4", lambda: foreign.etcd("3.4")),
        under("etcd_3_7", lambda: foreign.etcd("3.7")),
        under("our_release", lambda: foreign.previous())]

if __name__ == "__main__":
    leave(run_cases(ORDINARY + LONG if NAMES else ORDINARY, only=set(NAMES) - {"all"}, at_once=4))

"""Settings and refusals that no other topic needs.

    options_test.py ETCD
"""
import http.client
import json
import os
import sys

from harness.cluster import Cluster, free_ports
from harness.waiting import PATIENCE_S, wait_for

ETCD = sys.argv[1]


def ask(member, method, path, body=None, **headers):
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    connection.request(method, path, body, headers)
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def refusal(member):
    since = member.log_size()
    member.start().wait_exit(1)
    return member.log_text(since)


def hosts_outside_the_whitelist_are_refused():
    with Cluster(ETCD, flags=["--host-whitelist=127.0.0.1,etcd.example"]) as cluster:
        member = cluster.members[0]
        status, body = ask(member, "GET", "/debug/vars", Host="etcd.example:2379")
        assert status == 200 and "cmdline" in json.loads(body), body
        status, body = ask(member, "POST", "/v3/kv/put", '{"key": "aw=="}', Host="rebound.example:2379")
        assert status == 421 and "rebound.example" in body, body
        assert "kvs" not in json.loads(ask(member, "POST", "/v3/kv/range", '{"key": "aw=="}')[1])


def loopback_is_no_local_address():
    with Cluster(ETCD, 2, ["--feature-gates=SetMemberLocalAddr=true"]) as cluster:
        cluster.members[0].wait_for_log("unable to set a member local address")


def an_advertised_url_must_be_listed():
    member = Cluster(ETCD).members[0]
    second = "http://127.0.0.1:%d" % free_ports(1)[0]
    member.flags = ["--initial-advertise-peer-urls=%s,%s" % (member.peer_url, second)]
    said = refusal(member)
    assert "has %s but missing from --initial-cluster=m0=%s" % (second, member.peer_url) in said, said


def the_service_does_not_start_empty_beside_data():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        member.stop()
        moved = os.path.join(cluster.dir, "default.etcd")
        os.rename(member.dir, moved)
        member.environment["CORACLE_SERVICE_HOME"] = cluster.dir
        said = refusal(member)
        assert "set ETCD_DATA_DIR=" + moved in said, said
        assert not os.path.exists(member.dir)
        member.dir = moved
        member.start().wait_healthy()


def more_learners_than_allowed_refuse_a_start():
    with Cluster(ETCD, flags=["--max-learners=2"]) as cluster:
        member = cluster.members[0]
        for port in free_ports(2):
            learner = json.dumps({"peerURLs": ["http://127.0.0.1:%d" % port], "isLearner": True})
            wait_for(lambda: ask(member, "POST", "/v3/cluster/member/add", learner)[0] == 200, "a learner is added")
        member.stop()
        member.flags = ["--max-learners=1"]
        said = refusal(member)
        assert "too many learner members" in said and "raise --max-learners" in said, said


for case in (hosts_outside_the_whitelist_are_refused, loopback_is_no_local_address, an_advertised_url_must_be_listed,
             the_service_does_not_start_empty_beside_data, more_learners_than_allowed_refuse_a_start):
    print(case.__name__, flush=True)
    case()

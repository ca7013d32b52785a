#!/usr/bin/env python3
"""Many renewals on one stream, and renewals at a leader that was paused or a member that stops.

    renewals_test.py ETCD FAULT_LIBRARY [CASE...]
"""
import json
import os
import signal
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from harness import http2 as hb
from harness.client import Client, b64, error_of, post, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.faults import IS_SLOW, Fault
from harness.renewals import grant_all, renew_all
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, LIBRARY = map(os.path.abspath, sys.argv[1:3])
TTL_S = 600


def renew_in_json(member, ids, tail="", headers=()):
    """A pair of ID and TTL for each answer, and the code of an error."""
    body = "".join(json.dumps({"ID": lease}) for lease in ids) + tail
    request = urllib.request.Request("http://%s/v3/lease/keepalive" % member.client, body.encode(), dict(headers))
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as lines:
        return [(int(line["result"]["ID"]), int(line["result"].get("TTL", 0))) if "result" in line else line["error"]["code"]
                for line in map(json.loads, lines)]


def answers_keep_their_order():
    """Although those for missing leases wait for a quorum. There are more than the member takes at once."""
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster:
        leader = wait_leader(cluster.members)
        grant_all(Client(leader), range(1, 6), TTL_S)
        for member in cluster.members:
            ids = [7, 1, 2, 2, 8, 3, 4, 5] * (1100 if member is leader else 40)
            expected = [(lease, TTL_S * (lease < 6)) for lease in ids]
            assert renew_in_json(member, ids) == expected
            assert [(answer.ID, answer.TTL) for answer in renew_all(Client(member), ids[:1000])] == expected[:1000]


def an_error_follows_the_earlier_answers():
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, Client(cluster.members[0]) as client:
        member = client.member
        grant_all(client, (1, 2), TTL_S)
        assert renew_in_json(member, (9, 1), "{]") == [(9, 0), (1, TTL_S), 3]
        post(member, "kv/put", {"key": b64("secret"), "lease": 2})
        for name in "root", "app":
            post(member, "auth/user/add", {"name": name, "password": name})
        post(member, "auth/user/grant", {"user": "root", "role": "root"})
        post(member, "auth/enable")
        token = post(member, "auth/authenticate", {"name": "app", "password": "app"})["token"]
        assert renew_in_json(member, (1, 1, 2, 1), headers={"Authorization": token}) == [(1, TTL_S), (1, TTL_S), 7]
        answers = renew_all(client, (1, 2, 1), metadata=[("token", token)])
        assert next(answers).TTL == TTL_S and error_of(next, answers)[0] == "PERMISSION_DENIED"


def a_paused_leader_renews_no_revoked_lease():
    """The pause begins within a pass, while the core reads a forwarded renewal. A client thread takes another."""
    cluster = Cluster(ETCD, 3, ["--client-threads=2"])
    faults = {member: Fault(member, LIBRARY) for member in cluster.members}
    with cluster:
        old = wait_leader(cluster.members)
        lease = int(post(old, "lease/grant", {"TTL": TTL_S})["ID"])
        forwarded = hb.http1("POST", "/leases", body=b"\x08" + hb.varint(lease))
        with (hb.connect(old.peer_url.removeprefix("http://")) as peer, hb.connect(old.client) as connection,
              connection.makefile("rb") as lines):
            renewal = hb.http1("POST", "/v3/lease/keepalive", body=json.dumps({"ID": lease}).encode())

            def next_ttl():
                return int(json.loads(next(line for line in lines if line.startswith(b"{")))["result"].get("TTL", 0))

            connection.sendall(renewal)
            assert next_ttl() == TTL_S
            faults[old].strike("recv", IS_SLOW, 4000)
            peer.sendall(forwarded[:-1])
            wait_for(lambda: faults[old].get("blow_struck"), "the core is about to read")
            old.signal(signal.SIGSTOP)
            try:
                post(wait_leader([m for m in cluster.members if m is not old]), "lease/revoke", {"ID": lease})
                connection.sendall(renewal)
                peer.sendall(forwarded[-1:])
            finally:
                old.signal(signal.SIGCONT)
            ttl_s, status = next_ttl(), peer.recv(1000).split()[1]
            assert (ttl_s, status) == (0, b"400"), (ttl_s, status)


def renew_in_grpc(member, ids):
    with Client(member) as client:
        return [(answer.ID, answer.TTL) for answer in renew_all(client, ids)]


def a_stop_answers_renewals_in_flight():
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster, ThreadPoolExecutor() as pool:
        leader = wait_leader(cluster.members)
        follower = next(member for member in cluster.members if member is not leader)
        post(leader, "lease/grant", {"ID": 1, "TTL": TTL_S})
        for renew in renew_in_json, renew_in_grpc:
            leader.signal(signal.SIGSTOP)
            answers = pool.submit(renew, follower, [1])
            wait_for(lambda: follower.calls("LeaseKeepAlive"), "the renewal has arrived")
            follower.signal(signal.SIGTERM)
            time.sleep(0.3)  # the round trip to a distant leader
            leader.signal(signal.SIGCONT)
            assert answers.result() == [(1, TTL_S)]
            follower.wait_exit(-signal.SIGTERM)
            follower.start().wait_healthy()


if __name__ == "__main__":
    leave(run_cases([a_paused_leader_renews_no_revoked_lease, answers_keep_their_order, an_error_follows_the_earlier_answers,
                     a_stop_answers_renewals_in_flight], only=sys.argv[3:], at_once=3))

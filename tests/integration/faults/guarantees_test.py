#!/usr/bin/env python3
"""Statements of docs/reference/guarantees.md that the simulator cannot see, because the server's front decides them.

    guarantees_test.py ETCD FAULT_LIBRARY [CASE...]
"""
import os
import sys
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, b64, error_of, post, rpc, try_post, wait_leader
from harness.cluster import Cluster, http_get
from harness.contend import Contend
from harness.faults import Fault
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, LIBRARY = map(os.path.abspath, sys.argv[1:3])
FRESH = {"key": b64("key")}
STALE = FRESH | {"serializable": True}
LINEARIZABLE = [("kv/range", FRESH), ("kv/put", FRESH), ("kv/deleterange", FRESH),
                ("kv/txn", {"success": [{"request_range": STALE}], "failure": [{"request_range": FRESH}]}),
                ("kv/txn", {"failure": [{"request_put": FRESH}]}), ("cluster/member/list", {"linearizable": True}),
                ("kv/txn", {"success": [{"request_txn": {"success": [{"request_range": STALE}]}}]}),
                ("kv/txn", {"compare": [FRESH]}), ("auth/user/list", {}), ("auth/user/get", {"name": "app"}),
                ("auth/role/list", {}), ("auth/role/get", {"role": "app"})]
LOCAL = [("kv/range", STALE), ("kv/txn", {"success": [{"request_range": STALE}]}),
         ("kv/txn", {"compare": [FRESH], "success": [{"request_range": STALE}]}), ("cluster/member/list", {}), ("maintenance/status", {})]


def only_linearizable_calls_need_a_quorum():
    with Cluster(ETCD, 2, ["--enable-v2", "--bcrypt-cost=4"]) as cluster, Client(wait_leader(cluster.members)) as client:
        def streams(serializable):
            call = client.channel.unary_stream("/etcdserverpb.KV/RangeStream")(
                rpc.RangeRequest(key=b"key", serializable=serializable).SerializeToString(), timeout=PATIENCE_S)
            return not error_of(list, call)

        def outcomes(calls, is_local):
            with ThreadPoolExecutor(len(calls) + 2) as pool:
                v2 = pool.submit(http_get, "http://%s/v2/keys/?quorum=%s" % (client.member.client, not is_local))
                stream = pool.submit(streams, is_local)
                return [*pool.map(lambda call: try_post(client.member, *call)[0] == 200, calls), v2.result()[0] == 200,
                        stream.result()]

        post(client.member, "auth/user/add", {"name": "app", "password": "app"})
        post(client.member, "auth/role/add", {"name": "app"})
        assert all(served := outcomes(LINEARIZABLE, False)), served
        next(member for member in cluster.members if member is not client.member).kill()
        assert not any(served := outcomes(LINEARIZABLE, False)), served
        assert all(served := outcomes(LOCAL, True)), served
        assert list(client.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=PATIENCE_S))


def the_shortest_ttl_follows_the_election_timeout():
    for flags, ttl_s in ([], 2), (["--election-timeout=2100"], 4):
        with Cluster(ETCD, flags=flags) as cluster:
            assert int(post(cluster.members[0], "lease/grant", {"TTL": 1})["TTL"]) == ttl_s


def leases_ignore_the_time_of_day():
    cluster = Cluster(ETCD)
    fault = Fault(cluster.members[0], LIBRARY)
    with cluster, Client(cluster.members[0]) as client:
        client.put(b"long", lease=client.grant(600))
        for days in 1, -1:
            short = client.grant(2)
            fault.set(clock_ns=days * 86400 * 10**9)
            wait_for(lambda: post(client.member, "lease/timetolive", {"ID": short}).get("TTL") == "-1", "the short one ends")
            assert client.get(b"long").count == 1


def a_refused_write_changes_nothing():
    with Cluster(ETCD, flags=["--max-request-bytes=1000", "--bcrypt-cost=4"]) as cluster:
        member, = cluster.members
        for name in "root", "app":
            post(member, "auth/user/add", {"name": name, "password": name})
            post(member, "auth/role/add", {"name": name})
            post(member, "auth/user/grant", {"user": name, "role": name})
        post(member, "auth/role/grant", {"name": "app", "perm": {"permType": "READWRITE", "key": b64("k"), "range_end": b64("l")}})
        post(member, "auth/enable")
        login = {"Authorization": post(member, "auth/authenticate", {"name": "app", "password": "app"})["token"]}
        for second, text in (({"key": b64("k"), "value": b64("v" * 1000)}, "too large"), (FRESH, "duplicate key"),
                             ({"key": b64("k"), "lease": 1}, "lease not found"), ({"key": b64("x")}, "permission denied")):
            answer = try_post(member, "kv/txn", {"success": [{"request_put": FRESH}, {"request_put": second}]}, login)
            assert text in str(answer), answer
        assert post(member, "kv/put", FRESH, login)["header"]["revision"] == "2"


def a_lock_fences_its_earlier_holders():
    """The keys' names sort against the order of their creation."""
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        locks, calls, tokens = Contend(client.member.client), {}, []

        def may_write(key, token):
            return client.txn(compare=[rpc.Compare(key=key, target=rpc.Compare.CREATE, create_revision=token)]).succeeded

        for lease in 3, 2, 1:
            calls[lease] = locks.begin("Lock", name=b"lock", lease=client.grant(600, lease))
            wait_for(lambda: client.get(b"lock/", end=b"lock0").count == len(calls), "it stands in line")
        for lease in 3, 2, 1:
            key = calls.pop(lease).result().key
            tokens.append(client.get(key).kvs[0].create_revision)
            assert [may_write(key, token) for token in tokens] == [False] * (len(tokens) - 1) + [True]
            assert not any(call.done() for call in calls.values())
            post(client.member, "lease/revoke", {"ID": lease})
            assert not may_write(key, tokens[-1])
        assert tokens == sorted(tokens)


if __name__ == "__main__":
    leave(run_cases([only_linearizable_calls_need_a_quorum, the_shortest_ttl_follows_the_election_timeout,
                     leases_ignore_the_time_of_day, a_refused_write_changes_nothing, a_lock_fences_its_earlier_holders],
                    only=sys.argv[3:], at_once=3))

#!/usr/bin/env python3
"""Calls at a member without a leader: what it declines, what it goes on serving, and that it does not send a write
later whose caller has given up.

    fate_test.py ETCD ETCDCTL [CASE...]
"""
import concurrent.futures
import contextlib
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time

from harness.client import Client, b64, error_of, post, rpc, try_post, wait_leader
from harness.cluster import Cluster, http_get
from harness.raw import Side, field, number_of
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCDCTL = sys.argv[2]
DECLINED = "there is no connection available"
TIMED_OUT = "etcdserver: request timed out"
NOT_SERVING = 2
CANCEL = 2


@contextlib.contextmanager
def left_alone(cluster, has_noticed=True):
    """A former follower, while the other members stand still."""
    leader = wait_leader(cluster.members)
    alone = next(m for m in cluster.members if m is not leader)
    others = [m for m in cluster.members if m is not alone]
    for member in others:
        member.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, member.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    try:
        wait_for(lambda: not has_noticed or alone.metric("etcd_server_has_leader") == 0, "no leader")
        yield alone
    finally:
        for member in others:
            member.signal(signal.SIGCONT)


def v2(member, method, path, body=None):
    with contextlib.closing(http.client.HTTPConnection(member.client, timeout=PATIENCE_S)) as connection:
        connection.request(method, "/v2/keys/" + path, body, {"Content-Type": "application/x-www-form-urlencoded"})
        answer = connection.getresponse()
        return answer.status, json.load(answer)


def revision_once_all_is_sent(member):
    """A member sends its writes in order, so no earlier one comes after this one."""
    member.wait_healthy()
    with Client(member) as client:
        return client.put(b"last").header.revision


def declines_what_needs_a_quorum(etcd):
    with Cluster(etcd, 3) as cluster:
        with Client(cluster.members[0]) as client:
            lease, before = client.grant(600), client.put(b"k").header.revision
        for member in cluster.members:
            post(member, "kv/range", {"key": b64("k")})
        with left_alone(cluster) as alone, Client(alone, repeats=True) as client:
            side = Side(alone.client)
            assert error_of(client.put, b"k") == ("UNAVAILABLE", DECLINED)  # it has waited unsent
            calls = {"etcdserverpb.KV/Range": field(1, b"k"),
                     "etcdserverpb.KV/DeleteRange": field(1, b"k"),
                     "etcdserverpb.KV/Txn": field(2, field(2, field(1, b"k"))),
                     "etcdserverpb.Lease/LeaseGrant": field(1, 60),
                     "etcdserverpb.Lease/LeaseTimeToLive": field(1, lease),
                     "etcdserverpb.Auth/Authenticate": field(1, b"root") + field(2, b"secret"),
                     "v3lockpb.Lock/Lock": field(1, b"lock"),
                     "v3lockpb.Lock/Unlock": field(1, b"lock/1"),
                     "v3electionpb.Election/Campaign": field(1, b"office") + field(2, lease),
                     "v3electionpb.Election/Leader": field(1, b"office")}
            for name, request in calls.items():
                error = error_of(client.channel.unary_unary("/" + name), request, timeout=PATIENCE_S)
                assert error == ("UNAVAILABLE", DECLINED), (name, error)
            renewals = client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]), timeout=PATIENCE_S)
            assert error_of(next, renewals) == ("UNAVAILABLE", DECLINED)
            assert error_of(client.kv.Put, rpc.PutRequest(key=b"k"), timeout=PATIENCE_S,
                            metadata=[("hasleader", "true")]) == ("UNAVAILABLE", "etcdserver: no leader")
            assert number_of(side.must("/grpc.health.v1.Health/Check"), 1) == NOT_SERVING

            assert client.get(b"k", serializable=True).kvs[0].value == b"v"
            assert client.status().leader == 0
            assert http_get("http://%s/livez" % alone.client)[0] == 200
        assert revision_once_all_is_sent(alone) == before + 1


def renew_like_go(client, lease):
    """KeepAliveOnce repeats without a pause. Returns its number of requests."""
    for count in range(1, 1000):
        renewals = client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]),
                                               metadata=[("client-api-version", "3.7")])
        if not error_of(next, renewals):
            return count
    raise AssertionError("a storm of renewals")


def lets_clients_wait_that_would_not_move_on(etcd):
    with Cluster(etcd, 3, ["--enable-v2"]) as cluster, concurrent.futures.ThreadPoolExecutor(5) as pool:
        lease = Client(cluster.members[0]).grant(600)
        with left_alone(cluster) as alone:
            assert error_of(Client(alone, repeats=True).get, b"k") == ("UNAVAILABLE", DECLINED)
            client = Client(alone)
            renewal = pool.submit(renew_like_go, client, lease)
            calls = [pool.submit(client.get, b"k"), pool.submit(client.put, b"k"),
                     pool.submit(post, alone, "kv/put", {"key": b64("k")})]
            old = pool.submit(v2, alone, "PUT", "k", "value=v")
            wait_for(lambda: puts_counted(alone, "started") >= 2, "the puts have arrived")
            assert not concurrent.futures.wait([renewal, old, *calls], timeout=0.5).done
        assert all(call.result() for call in calls) and old.result()[0] == 201
        assert renewal.result() < 30


def restarts_without_a_quorum(etcd):
    """etcd takes no connection yet. So a call that requires a leader goes to another member, or waits."""
    with Cluster(etcd, 2) as cluster:
        alone, other = cluster.members
        Client(alone).put(b"k")
        alone.stop()
        other.kill()
        put, wish = rpc.PutRequest(key=b"k"), {"metadata": [("hasleader", "true")], "timeout": PATIENCE_S}
        error = error_of(Client(alone.start(), repeats=True).kv.Put, put, wait_for_ready=True, **wish)
        assert error == ("UNAVAILABLE", DECLINED), error
        client, read = Client(alone), rpc.RangeRequest(key=b"k", serializable=True)
        error = error_of(client.kv.Range, read, **{**wish, "timeout": 0.3})
        assert error and error[0] == "DEADLINE_EXCEEDED", error
        create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k"))
        assert error_of(next, client.watch.Watch(iter([create]), **wish)) == ("UNAVAILABLE", "etcdserver: no leader")


def sends_our_v2_commands_on(etcd):
    with Cluster(etcd, 3, ["--enable-v2"]) as cluster, Cluster(etcd, 1, ["--enable-v2"]) as sound:
        with left_alone(cluster) as alone:
            endpoints = "--endpoints=http://%s,http://%s" % (alone.client, sound.members[0].client)
            subprocess.run([ETCDCTL, endpoints, "--no-sync", "--timeout=60s", "--total-timeout=60s", "set", "k", "v"],
                           env={**os.environ, "ETCDCTL_API": "2"}, check=True)
        assert v2(sound.members[0], "GET", "k")[0] == 200


def reports_no_downgrade_as_canceled(etcd):
    with Cluster(etcd, 3) as cluster:
        for member in cluster.members:
            wait_for(lambda m=member: try_post(m, "maintenance/downgrade", {"action": CANCEL})[0] == 200, "a version")
        with left_alone(cluster, has_noticed=False) as alone:
            answer = try_post(alone, "maintenance/downgrade", {"action": CANCEL})
            assert answer == (503, {"code": 14, "message": TIMED_OUT, "error": TIMED_OUT}), answer


def http_put(member, key, headers=""):
    """A connection on which a put has been sent."""
    host, port = member.client.split(":")
    body = json.dumps({"key": b64(key)})
    connection = socket.create_connection((host, int(port)), PATIENCE_S)
    connection.sendall(("POST /v3/kv/put HTTP/1.1\r\nHost: member\r\n%sContent-Length: %d\r\n\r\n%s" % (
        headers, len(body), body)).encode())
    return connection


def puts_counted(member, stage):
    return sum(count for name, count in member.metrics().items()
               if name.startswith("grpc_server_%s_total" % stage) and 'grpc_method="Put"' in name)


def sends_nothing_for_callers_that_gave_up(etcd):
    with Cluster(etcd, 3, ["--decline-without-leader=false"]) as cluster:
        with left_alone(cluster) as alone, Client(alone) as client, Client(alone) as leaving:
            client.status(), leaving.status()
            late = client.kv.Put.future(rpc.PutRequest(key=b"deadline"), timeout=0.5)
            canceled = client.kv.Put.future(rpc.PutRequest(key=b"canceled"))
            closed = leaving.kv.Put.future(rpc.PutRequest(key=b"closed"))
            with http_put(alone, "http closed") as left, http_put(alone, "http", "Grpc-Timeout: 500m\r\n") as timed:
                assert b" 504 " in timed.recv(4096)
                late.exception()
                wait_for(lambda: puts_counted(alone, "started") >= 4, "the puts have arrived")
                left.shutdown(socket.SHUT_WR)  # all that the member sees of a close
                assert b" 499 " in left.recv(4096)
            canceled.cancel()
            leaving.channel.close()
            closed.exception()
            wait_for(lambda: puts_counted(alone, "handled") == puts_counted(alone, "started"), "it has noticed")
        assert revision_once_all_is_sent(alone) == 2


def drops_a_write_that_was_given_up_while_it_stood_still(etcd):
    """With one thread, the close is read in the pass after the request, however starved the machine is."""
    with Cluster(etcd, flags=["--client-threads=0"]) as cluster:
        member = cluster.members[0]
        before = revision_once_all_is_sent(member)
        member.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, member.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        with http_put(member, "late") as left:
            left.shutdown(socket.SHUT_WR)
            time.sleep(1.2)  # the length of the pause
            member.signal(signal.SIGCONT)
            assert b" 499 " in left.recv(4096)
        assert revision_once_all_is_sent(member) == before + 1


def waits_like_etcd_if_told_to(etcd):
    with Cluster(etcd, 3, ["--decline-without-leader=false", "--heartbeat-interval=50",
                           "--election-timeout=250"]) as cluster:
        with left_alone(cluster) as alone, Client(alone, repeats=True) as client:
            assert error_of(client.get, b"k") == ("UNAVAILABLE", TIMED_OUT)


def serves_a_client_that_shuts_down_its_sending_side(etcd):
    with Cluster(etcd) as cluster, http_put(cluster.members[0], "k") as connection:
        connection.shutdown(socket.SHUT_WR)
        assert b" 200 " in connection.recv(4096)


run_cases([declines_what_needs_a_quorum, sends_nothing_for_callers_that_gave_up, waits_like_etcd_if_told_to,
           serves_a_client_that_shuts_down_its_sending_side, reports_no_downgrade_as_canceled,
           drops_a_write_that_was_given_up_while_it_stood_still, lets_clients_wait_that_would_not_move_on,
           restarts_without_a_quorum, sends_our_v2_commands_on],
          sys.argv[1], only=sys.argv[3:], at_once=9)
leave()

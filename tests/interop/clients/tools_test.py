#!/usr/bin/env python3
"""The rules by which others' programs decide, played on etcd and on Coracle. They must come to the same end.

    tools_test.py ETCD DISK_FAULT [CASE...]
"""
import contextlib
import json
import os
import sys
import time
import urllib.error
import urllib.request
import zlib

from harness import foreign
from harness.client import Client, b64, error_of, post, rpc, try_post
from harness.cluster import Cluster, debian_etcd
from harness.faults import IS_SLOW, Fault
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, LIBRARY = sys.argv[1], os.path.abspath(sys.argv[2])
QUOTA_BYTES = 16 << 20
VALUE = bytes(100_000)
LIFT_AFTER_S = 10  # of replica/relief.c


@contextlib.contextmanager
def running(binary, members=1):
    cluster = Cluster(binary, members, ["--quota-backend-bytes=%d" % QUOTA_BYTES])
    member = cluster.members[0]
    member.fault = Fault(member, LIBRARY, ".seg.tmp") if binary == ETCD else None
    with cluster, cluster.logs_on_failure():
        yield Client(member)


def on_both(play):
    def case():
        for binary in debian_etcd(), ETCD:
            with running(binary) as client:
                play(client)
    case.__name__ = play.__name__
    return case


@on_both
def vitess_finds_a_held_lock(client):
    """TryLock lists the folder without values, and takes the lock unless a key in `locks` has a lease."""
    def is_held(**more):
        keys = client.get(b"/shard/", end=b"/shard0", keys_only=True, sort_order=rpc.RangeRequest.ASCEND, **more).kvs
        return any(kv.lease for kv in keys if kv.key.startswith(b"/shard/locks/"))

    for name in b"Shard", b"locks/old", b"tablets":
        client.put(b"/shard/" + name)
    assert not is_held()
    held = client.put(b"/shard/locks/own", lease=client.grant(600, 7)).header.revision
    assert is_held() and client.get(b"/shard/locks/own", keys_only=True).kvs[0].lease == 7
    assert post(client.member, "kv/range", {"key": b64("/shard/locks/own"), "keys_only": True})["kvs"][0]["lease"] == "7"
    client.put(b"/shard/locks/own")
    assert not is_held() and is_held(revision=held)


@on_both
def patroni_reads_the_error(client):
    """Its older releases know only `error`, and in a stream `grpc_code` and `http_code`."""
    status, answer = try_post(client.member, "kv/put")
    assert (status, answer["code"], answer["error"]) == (400, 3, "etcdserver: key is not provided")
    call = urllib.request.Request("http://%s/v3/maintenance/snapshot" % client.member.client, b"{}")
    post(client.member, "auth/user/add", {"name": "root", "password": "secret"})
    post(client.member, "auth/user/grant", {"user": "root", "role": "root"})
    post(client.member, "auth/enable")
    try:
        answer = urllib.request.urlopen(call, timeout=PATIENCE_S)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    error = json.loads(answer.readline())["error"]
    assert {"grpc_code", "http_code", "http_status", "message"} <= set(error) and error["http_code"] == answer.status, error


@on_both
def prometheus_gets_gzip(client):
    def scrape(accepted):
        call = urllib.request.Request("http://%s/metrics" % client.member.client, headers={"Accept-Encoding": accepted})
        with urllib.request.urlopen(call, timeout=PATIENCE_S) as answer:
            return answer.headers["Content-Encoding"], answer.read()

    for accepted in ["gzip", "deflate, gzip;q=0.5"] * 5:
        encoding, body = scrape(accepted)
        member = zlib.decompressobj(wbits=31)
        text = member.decompress(body)
        assert encoding == "gzip" and member.eof and not member.unused_data and len(body) < len(text) / 5
        assert b"\netcd_server_has_leader 1\n" in text
    for accepted in ["identity"] + ["gzip;q=0"] * (client.member.binary == ETCD):
        encoding, body = scrape(accepted)
        assert not encoding and b"\netcd_server_has_leader 1\n" in body


def scripts_find_a_slow_disk():
    cluster = Cluster(ETCD)
    member, = cluster.members
    fault = Fault(member, LIBRARY, ".wal")
    with cluster, Client(member) as client:
        before = member.metric("etcd_server_slow_apply_total")
        fault.strike("fdatasync", IS_SLOW, 400)
        client.compact(client.put(b"k").header.revision)
        member.wait_for_log("apply request took too long", "wal:fdatasync")
        assert member.metric("etcd_server_slow_apply_total") > before
        assert json.loads(member.wait_for_log("finished scheduled compaction"))["took"].endswith("s")


def fill(client, key_of):
    """Until the quota raises its alarm. Returns the last revision."""
    for n in range(1000):
        error_of(client.put, key_of(n), VALUE)
        if client.alarms():
            return client.get(b"k").header.revision
    raise AssertionError("the quota never fills")


def disarm(client):
    for member_id, kind in client.alarms():
        client.call("Alarm", rpc.AlarmRequest(action=rpc.AlarmRequest.DEACTIVATE, memberID=member_id, alarm=kind))


def sizes(client):
    status = post(client.member, "maintenance/status")
    return int(status["dbSize"]), int(status["dbSizeInUse"])


@on_both
def etcd_defrag_disarms(client):
    """With --auto-disalarm it compacts, defragments, and disarms if the size is then below 90 % of the quota."""
    revision = fill(client, lambda n: b"%d" % n if n % 4 else b"overwritten")
    if client.member.fault:
        client.member.fault.strike("pwritev64", IS_SLOW, 3000)
    client.compact(revision, physical=True)
    assert client.call("Defragment", rpc.DefragmentRequest())[1] is None
    assert sizes(client)[0] < 0.9 * QUOTA_BYTES
    disarm(client)
    client.put(b"k")


@on_both
def cozystacks_operator_heals(client):
    """It defragments a member that has space to give back, and only then disarms. It is late: our files have shrunk."""
    client.compact(fill(client, lambda n: b"k"), physical=True)
    if client.member.fault:
        wait_for(lambda: sizes(client)[0] < QUOTA_BYTES / 4, "the files shrink by themselves")

    def reconcile():
        client.delete(b"k")
        error_of(client.compact, client.get(b"k").header.revision, physical=True)  # etcd's sizes follow its commits
        size, in_use = sizes(client)
        if size - in_use > QUOTA_BYTES / 2:
            client.call("Defragment", rpc.DefragmentRequest())
            disarm(client)
        return not error_of(client.put, b"k")
    wait_for(reconcile, "writes go on")


def raise_by_hand(client):
    client.call("Alarm", rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, memberID=client.member_id(), alarm=rpc.NOSPACE))


def only_the_quotas_alarm_ends_by_itself():
    """Also after a restart. An operator who raises it too, before or after the quota, means to stop writes."""
    with contextlib.ExitStack() as stack:
        quota, by_hand, both, full = (stack.enter_context(running(ETCD)) for _ in range(4))
        raise_by_hand(by_hand)
        assert error_of(by_hand.put, b"k", bytes(1 << 20))
        fill(full, lambda n: b"%d" % n)
        for client in both, quota:
            revision = fill(client, lambda n: b"k")
            if client is both:
                raise_by_hand(client)
            client.member.kill()
            client.member.start()
            wait_for(lambda client=client: not error_of(client.get, b"k", wait=True), "it is back")
            client.compact(revision, physical=True)
        begin = time.monotonic()
        wait_for(lambda: not quota.alarms() and time.monotonic() > begin + LIFT_AFTER_S + 2, "the quota's alarm ends")
        assert by_hand.alarms() and both.alarms() and full.alarms()


def others_apply_the_quotas_alarm():
    """Its entry has a field that etcd does not know."""
    with running([ETCD, foreign.previous(), foreign.etcd("3.7")]) as client:
        others = [Client(member) for member in client.member.cluster.members[1:]]
        revision = fill(client, lambda n: b"k")
        assert all(other.alarms() for other in others)
        client.compact(revision, physical=True)
        wait_for(lambda: (client.member_id(), rpc.NOSPACE) not in others[0].alarms() + others[1].alarms(), "it ends")


run_cases([only_the_quotas_alarm_ends_by_itself, others_apply_the_quotas_alarm, cozystacks_operator_heals,
           vitess_finds_a_held_lock, patroni_reads_the_error, etcd_defrag_disarms, prometheus_gets_gzip,
           scripts_find_a_slow_disk], only=sys.argv[3:], at_once=3)
leave(0)

#!/usr/bin/env python3
"""The whole life of a store that is full, on another etcd and on ours: the same answers at each
step. And the limits of requests, which need no full store.

    quota_test.py OURS [--other BINARY] [--members N]
"""
import argparse

from harness.client import Client, error_of, rpc
from harness.cluster import STEADY_LEADER, Cluster, debian_etcd, http_get
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

QUOTA_BYTES = 2 << 20
NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")


def life(clients, say):
    """Every line that say() gets is a fact that both kinds must agree on."""
    first, last = clients[0], clients[-1]
    value = b"x" * 20000
    puts = 0
    while puts < 1000:
        error = error_of(first.put, b"/fill/%04d" % puts, value)
        if error:
            break
        puts += 1
    say("full", error, 20 < puts < 1000)
    for client in clients:
        wait_for(client.alarms, "every member lists the alarm")
        say("alarms", {kind for _, kind in client.alarms()})
    for member_id, kind in first.alarms():  # by hand too, or ours would end by itself on a slow machine
        first.call("Alarm", rpc.AlarmRequest(action=1, memberID=member_id, alarm=kind))
    # The library's StatusResponse is older than the field `errors`, so look at the bytes.
    status = last.channel.unary_unary("/etcdserverpb.Maintenance/Status")(b"", timeout=PATIENCE_S)
    assert b"alarm:NOSPACE" in status, status
    health = http_get("http://%s/health" % last.member.client)
    say("health", health[0])
    excluded = http_get("http://%s/health?exclude=NOSPACE" % last.member.client)
    say("health without it", excluded[0])
    for client in clients:
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"a", value=b"b"))
        delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"none"))
        read = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"/fill/0000"))
        say("put", error_of(client.put, b"small"))
        say("txn with put", error_of(client.txn, put))
        say("txn with put in a branch not taken", client.call("Txn", rpc.TxnRequest(
            success=[read], failure=[put]))[1])
        say("txn without put", error_of(client.txn, delete, read))
        say("grant", client.call("LeaseGrant", rpc.LeaseGrantRequest(TTL=60, ID=7))[1])
        say("range", client.call("Range", rpc.RangeRequest(key=b"/fill/0001"))[1])
    for client in clients:  # the size is that of the last flush
        wait_for(lambda: client.status().dbSize > QUOTA_BYTES / 2, "the size shows the puts")
    answer, error = first.call("DeleteRange", rpc.DeleteRangeRequest(
        key=b"/fill/", range_end=b"/fill0"))
    say("delete", error, answer.deleted >= puts)  # 3.7 writes the last one too
    full = [client.status().dbSize for client in clients]
    say("still refused", error_of(last.put, b"small"))
    answer, error = last.call("Compact", rpc.CompactionRequest(
        revision=answer.header.revision, physical=True))
    say("compact", error)
    say("refused until disarmed", error_of(first.put, b"small"))
    for client in clients:
        client.get(b"none")  # it has applied the compaction
        say("defragment", client.call("Defragment", rpc.DefragmentRequest())[1])
    for client, was in zip(clients, full):
        wait_for(lambda: client.status().dbSize < was / 4, "the store is smaller")
    # Who raised it depends on who found the store full: one member, or several.
    raised = first.call("Alarm", rpc.AlarmRequest(action=0))[0].alarms
    for alarm in raised:
        lower = rpc.AlarmRequest(action=2, memberID=alarm.memberID, alarm=alarm.alarm)
        counts = [len(first.call("Alarm", lower)[0].alarms) for _ in range(2)]
        assert counts == [1, 0], counts
    for client in clients:
        wait_for(lambda: not client.alarms(), "the alarm is gone")
        say("put", error_of(client.put, b"small"))
    say("health", http_get("http://%s/health" % last.member.client)[0])


def limits(client, say):
    for size in (1572000, 1572864, 1600000):
        say("put of %d" % size, error_of(client.put, b"k", b"x" * size))
    puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"%d" % i)) for i in range(129)]
    say("128 ops", error_of(client.txn, *puts[:128]))
    say("129 ops", error_of(client.txn, *puts))
    nested = rpc.RequestOp(request_txn=rpc.TxnRequest(success=puts[:2]))
    say("nested, within", error_of(client.txn, nested, *puts[2:127]))
    say("nested, beyond", error_of(client.txn, nested, *puts[2:129]))


def alarms(client, say):
    """Raising and lowering by hand."""
    def alarm(action, kind, member=5):
        answer, error = client.call("Alarm", rpc.AlarmRequest(
            action=action, memberID=member, alarm=kind))
        return error, [(a.memberID, a.alarm) for a in answer.alarms] if answer else None
    say("raise corrupt", alarm(1, 2))
    say("raise corrupt again", alarm(1, 2))
    say("list corrupt", alarm(0, 2))
    say("list no space", alarm(0, 1))
    say("put", error_of(client.put, b"k"))
    say("delete", client.call("DeleteRange", rpc.DeleteRangeRequest(key=b"k"))[1])
    say("compact", client.call("Compact", rpc.CompactionRequest(revision=1))[1])
    say("grant", client.call("LeaseGrant", rpc.LeaseGrantRequest(TTL=60, ID=7))[1])
    say("revoke", client.call("LeaseRevoke", rpc.LeaseRevokeRequest(ID=8))[1])
    say("range", client.call("Range", rpc.RangeRequest(key=b"k"))[1])
    say("health", http_get("http://%s/health" % client.member.client)[0])
    say("lower another member's", alarm(2, 2, 6))
    say("lower", alarm(2, 2))
    say("lower again", alarm(2, 2))
    say("put", error_of(client.put, b"k"))


def run(binary, members):
    facts = []

    def say(*fact):
        facts.append(fact)
    with Cluster(binary, members=members, flags=["--quota-backend-bytes", str(QUOTA_BYTES)] + STEADY_LEADER * (members > 1)) as c:
        clients = [Client(m) for m in c.members]
        alarms(clients[0], say)
        life(clients, say)
    with Cluster(binary) as c:
        limits(Client(c.members[0]), say)
    return facts


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("--other")
    parser.add_argument("--members", type=int, default=1)
    args = parser.parse_args()
    ours = run(args.ours, args.members)
    theirs = run(args.other or debian_etcd(), args.members)
    assert [f for f in ours if f[0] == "full"][0][1] == NO_SPACE
    bad = 0
    for a, b in zip(theirs, ours):
        if a != b:
            print("theirs %s\nours   %s" % (a, b))
            bad += 1
    assert len(ours) == len(theirs)
    print("%d facts, %d differ" % (len(ours), bad))
    return 1 if bad else 0


if __name__ == "__main__":
    leave(main())

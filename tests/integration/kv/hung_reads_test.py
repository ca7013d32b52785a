#!/usr/bin/env python3
"""While the store's disk answers no read, only the calls that need one wait.

    hung_reads_test.py ETCD ETCDCTL DISK_FAULT [CASE...]
"""
import concurrent.futures
import contextlib
import json
import sys
import urllib.request

from harness.client import Client, b64, leader_of, post, rpc, try_post, wait_leader, wait_same
from harness.cluster import Cluster
from harness.faults import FETCH, Fault
from harness.memory import start_cold, wait_stored
from harness.programs import etcdctl
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for
from harness.watching import Stream, progress

ETCD, ETCDCTL, DISK_FAULT = sys.argv[1:4]


@contextlib.contextmanager
def running(members=1, flags=()):
    with Cluster(ETCD, members, ["--scrub-interval=0", *flags]) as cluster, cluster.logs_on_failure():
        yield cluster.members


@contextlib.contextmanager
def reads_hang(member):
    """Gives a function that begins a call, and returns its future once it waits for the disk."""
    def begin(*call):
        waiting = disk.get("stalled")
        future = pool.submit(*call)
        wait_for(lambda: future.done() or disk.get("stalled") > waiting, "the call asks for a page")
        assert not future.done(), (call, future.result())
        return future

    member.stop()
    disk = Fault(member, DISK_FAULT)
    start_cold(member)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        disk.set(stall=FETCH)
        try:
            yield begin
        finally:
            disk.clear()


def page(member, path, form=None):
    request = urllib.request.Request("http://%s/%s" % (member.client, path), form, method="PUT" if form else "GET")
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return json.load(answer)


def elections_hashes_and_the_status_page_leave_the_loop_free():
    with running() as (member,):
        client = Client(member)
        revision = client.put(b"key").header.revision
        post(member, "election/campaign", {"name": b64("e"), "value": b64("me"), "lease": client.grant(3600)})
        for _ in range(6):  # only the rows of a full segment lie in a file
            client.put(b"filler", bytes(1 << 20))
        wait_stored(client)
        calls = [(post, member, "election/leader", {"name": b64("e")}),
                 (post, member, "maintenance/hashkv", {"revision": revision}),
                 (page, member, "status/versions?key=" + b64("key"))]
        expected = [call(*args) | {"header": None} for call, *args in calls]
        with reads_hang(member) as begin:
            futures = [begin(*call) for call in calls]
            post(member, "kv/put", {"key": b64("other")})
        assert [future.result() | {"header": None} for future in futures] == expected


def the_v2_api_leaves_the_loop_free():
    """At a follower, because a leader reads all nodes by itself."""
    with running(3, ["--enable-v2"]) as members:
        leader = wait_leader(members)
        hung = next(member for member in members if member is not leader)
        for key in "ab":
            page(leader, "v2/keys/" + key, b"value=old")
        wait_same(members)
        wait_stored(Client(hung))
        with reads_hang(hung) as begin:
            listed, got = begin(page, hung, "v2/keys/"), begin(page, hung, "v2/keys/a")
            written = begin(page, hung, "v2/keys/b", b"value=new")
        assert [node["value"] for node in listed.result()["node"]["nodes"]] == ["old", "old"]
        assert got.result()["node"]["value"] == written.result()["prevNode"]["value"] == "old"


def a_permission_that_is_revoked_during_a_fetch_counts():
    with running(flags=["--bcrypt-cost=4"]) as (member,):
        for line in ("put key old", "user add root:pw", "user add ann:pw", "role add reader", "user grant-role ann reader",
                     "role grant-permission reader read key", "auth enable"):
            etcdctl(ETCDCTL, member, *line.split())
        with reads_hang(member) as begin:
            token = post(member, "auth/authenticate", {"name": "ann", "password": "pw"})["token"]
            read = begin(try_post, member, "kv/range", {"key": b64("key")}, {"Authorization": token})
            for line in "user revoke-role ann reader", "put key secret":
                etcdctl(ETCDCTL, member, "--user=root:pw", *line.split())
        assert "kvs" not in read.result()[1], read.result()


def no_other_call_sees_or_writes_past_a_revocation():
    key = {"key": b64("e/key")}
    differs = [key | {"target": "VALUE", "result": "NOT_EQUAL", "value": b64("none")}]
    with running(flags=["--bcrypt-cost=4"]) as (member,):
        for line in ("put e/key old", "user add root:pw", "user add ann:pw", "role add all", "user grant-role ann all",
                     "role grant-permission all --prefix readwrite e", "auth enable"):
            etcdctl(ETCDCTL, member, *line.split())
        with reads_hang(member) as begin:
            login = {"Authorization": post(member, "auth/authenticate", {"name": "ann", "password": "pw"})["token"]}
            listed, txn, leader, *writes = (begin(try_post, member, path, body, login) for path, body in [
                ("kv/range", key | {"range_end": b64("f")}),
                ("kv/txn", {"compare": differs, "success": [{"request_range": key}]}),
                ("election/leader", {"name": b64("e")}),
                ("kv/put", key | {"ignore_value": True, "prev_kv": True}),
                ("kv/txn", {"compare": differs, "success": [{"request_delete_range": key | {"prev_kv": True}}]})])
            for line in "user revoke-role ann all", "put e/key secret", "compaction 3":
                etcdctl(ETCDCTL, member, "--user=root:pw", *line.split())
        kvs = [*listed.result()[1]["kvs"], *txn.result()[1]["responses"][0]["response_range"]["kvs"], leader.result()[1]["kv"]]
        assert [kv["value"] for kv in kvs] == [b64("old")] * 3
        for write in writes:
            assert "header" not in write.result()[1], write.result()


def a_lock_that_is_freed_and_compacted_during_a_fetch_is_taken():
    with running() as (member,):
        first, second = ({"name": b64("l"), "lease": Client(member).grant(3600)} for _ in range(2))
        held = post(member, "lock/lock", first)["key"]
        wait_stored(Client(member))
        with reads_hang(member) as begin:
            waiter = begin(post, member, "lock/lock", second)
            post(member, "kv/compaction", {"revision": post(member, "lock/unlock", {"key": held})["header"]["revision"]})
        assert waiter.result()["key"] == b64("l/%x" % second["lease"])


def a_watcher_that_waits_for_the_disk_delays_no_other():
    """The previous values: a small one, one that is sent in frames, and one whose row is in a file, too."""
    old = {b"sealed": b"old", b"small": b"old", b"large": bytes(100000)}
    with running() as (member,):
        with Client(member) as client:
            for key, value in old.items():
                client.put(key, value)
                for _ in range(6 if key == b"sealed" else 0):
                    client.put(b"filler", bytes(1 << 20))
            wait_stored(client)
        with reads_hang(member) as begin:
            client = Client(member)
            stream, other = Stream(client), Stream(client)
            cold = {key: stream.create(key, prev_kv=True).watch_id for key in old}
            warm = [(s, s.create(b"warm", prev_kv=True).watch_id) for s in (stream, other)]
            begin(lambda: client.put(b"small", b"new") and stream.wait_events(cold[b"small"], 1))
            for key in b"large", b"sealed":
                client.put(key, b"new")
            history = Stream(client)
            begin(lambda: history.wait_events(history.create(b"sealed", start=1).watch_id, 2))
            first, last = (client.put(b"warm").header.revision for _ in range(2))
            stream.send(progress())
            warm += [(s, s.create(b"warm", start=first).watch_id) for s in (stream, other)]
            for each, watch_id in warm:
                assert [event.revision for event in each.wait_events(watch_id, 2)] == [first, last]
            wait_for(lambda: other.send(progress()) or other.of(-1), "the other stream's progress")
            assert not stream.of(-1) and not any(map(stream.events, cold.values()))
        wait_for(lambda: stream.of(-1), "the progress that was asked for meanwhile")
        assert (stream.responses[-1].watch_id, stream.responses[-1].header) == (-1, last)
        for key, watch_id in cold.items():
            assert [(event.kv[4], event.prev_kv[4]) for event in stream.events(watch_id)] == [(b"new", old[key])]
        for each in stream, other, history:
            each.close()


def a_compaction_ends_no_watcher_that_waits_for_the_disk():
    with running() as (member,):
        Client(member).put(b"key")
        wait_stored(Client(member))
        with reads_hang(member) as begin:
            client = Client(member)
            stream = Stream(client)
            watch_id = stream.create(b"key", prev_kv=True).watch_id
            events = begin(lambda: client.put(b"key") and stream.wait_events(watch_id, 3))
            client.put(b"key")
            client.compact(client.put(b"key").header.revision)
        assert [event.revision for event in events.result()] == [5, 6, 7]
        assert events.result()[0].prev_kv, "it has waited for that value since before the compaction"
        stream.close()


def a_leader_that_cannot_apply_hands_over():
    with running(3) as members:
        other = wait_leader(members)
        hung = next(member for member in members if member is not other)
        client = Client(other)
        client.put(b"key", b"kept")
        wait_same(members)
        wait_stored(Client(hung))
        with reads_hang(hung):
            move = rpc.MoveLeaderRequest(targetID=Client(hung).member_id())
            wait_for(lambda: leader_of(members) is hung or Client(wait_leader(members)).call("MoveLeader", move)[0], "it leads")
            client.put(b"key", b"", ignore_value=True)
            hung.wait_for_log("the disk of the store stalls")
            wait_for(lambda: leader_of(members) not in (None, hung), "another member leads")
        wait_same(members)


run_cases([elections_hashes_and_the_status_page_leave_the_loop_free, a_permission_that_is_revoked_during_a_fetch_counts,
           no_other_call_sees_or_writes_past_a_revocation, a_lock_that_is_freed_and_compacted_during_a_fetch_is_taken,
           a_watcher_that_waits_for_the_disk_delays_no_other, a_compaction_ends_no_watcher_that_waits_for_the_disk,
           the_v2_api_leaves_the_loop_free, a_leader_that_cannot_apply_hands_over], only=sys.argv[4:])
leave(0)

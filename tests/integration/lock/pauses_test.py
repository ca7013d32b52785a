#!/usr/bin/env python3
"""What becomes of calls while a member, its disk or a client stands still.

    pauses_test.py ETCD FAULT_LIBRARY ETCDCTL [CHECK...]
"""
import itertools
import os
import signal
import sys
import time

from harness import http2 as hb
from harness.client import Client, error_of, rpc, wait_leader
from harness.cluster import STEADY_LEADER, Cluster
from harness.contend import Contend
from harness.faults import IS_SLOW, SYNC, Fault
from harness.programs import Live
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, LIBRARY, ETCDCTL = map(os.path.abspath, sys.argv[1:4])
WATCHERS = "etcd_debugging_mvcc_watcher_total"
OBSERVED = ('grpc_server_msg_sent_total{grpc_method="Observe",grpc_service="v3electionpb.Election",'
            'grpc_type="server_stream"}')


def alone():
    cluster = Cluster(ETCD)
    return cluster, cluster.members[0], Fault(cluster.members[0], LIBRARY, "/wal/")


def put_after_pause():
    """A pause before a put was sent does not count against its deadline. If the member reset the call early, the
    client would send it again, and both puts would be carried out."""
    timeout_s = 0.5
    cluster, member, fault = alone()
    with cluster, hb.connect(member.client, PATIENCE_S) as connection:
        frames = hb.Frames(connection)
        connection.sendall(hb.opening())
        frames.until(hb.SETTINGS)
        fault.strike("recv", IS_SLOW, 300)  # so that the signal arrives within a pass of the loop
        connection.sendall(hb.frame(hb.SETTINGS, hb.ACK, 0))
        wait_for(lambda: fault.get("blow_struck"), "the member is about to read")
        member.signal(signal.SIGSTOP)
        time.sleep(timeout_s + 0.1)  # the pause itself
        sent = time.monotonic()
        headers = hb.grpc_headers("/etcdserverpb.KV/Put", extra=[("grpc-timeout", "%dm" % (timeout_s * 1000))])
        connection.sendall(hb.frame(hb.HEADERS, hb.END_HEADERS, 1, headers) +
                           hb.frame(hb.DATA, hb.END_STREAM, 1, hb.grpc_message(hb.field(1, b"k"))))
        member.signal(signal.SIGCONT)
        kind = next(frame[0] for frame in iter(frames.next, None) if frame[0] in (hb.DATA, hb.RST_STREAM))
        # On a busy machine the deadline may really pass.
        assert kind == hb.DATA or time.monotonic() - sent >= timeout_s, "the put was reset before its deadline"


def contenders(client, name):
    """It uses the client's own connection, so the member has then seen the client's earlier calls and cancellations."""
    request = rpc.RangeRequest(key=name + b"/", range_end=name + b"0", serializable=True)
    return rpc.KVStub(client.channel).Range(request, timeout=PATIENCE_S).count


def cancelled_lock():
    """A lock without a lease of the client's is cancelled while its key is being written. The key goes."""
    cluster, member, fault = alone()
    with cluster:
        client, stubs, names = Contend(member.client), Client(member), map(b"lock%d".__mod__, itertools.count())

        def cancel_in_time():
            name, before = next(names), stubs.put(b"k", b"", PATIENCE_S).header.revision
            fault.strike("pwritev64", IS_SLOW, 200, spare=1)  # the first write is the lease
            call = client.begin("Lock", PATIENCE_S, name=name)
            wait_for(lambda: fault.get("blow_struck"), "the key is being written")
            fault.set(stall=SYNC)
            call.cancel()
            too_late = contenders(client, name)
            fault.clear()
            too_early = stubs.put(b"k", b"", PATIENCE_S).header.revision == before + 1
            return not too_late and not too_early and name

        name = wait_for(cancel_in_time, "a cancellation meets the write", PATIENCE_S)
        wait_for(lambda: not contenders(client, name), "the key goes long before its lease of 60 s", 30)


def repeated_lock():
    """The client gives up on a slow disk and calls again with its lease. The first call must not take the key away."""
    cluster, member, fault = alone()
    with cluster:
        client = Contend(member.client)
        lease = rpc.LeaseStub(client.channel).LeaseGrant(rpc.LeaseGrantRequest(TTL=600), timeout=PATIENCE_S).ID
        fault.set(stall=SYNC)
        first = client.begin("Lock", PATIENCE_S, name=b"lock", lease=lease)
        assert not contenders(client, b"lock")
        first.cancel()
        second = client.begin("Lock", PATIENCE_S, name=b"lock", lease=lease)
        assert not contenders(client, b"lock")
        fault.clear()
        second.result()
        Client(member).put(b"after any deletion", b"", PATIENCE_S)
        assert contenders(client, b"lock") == 1


def key_created_again():
    """A waiter's key is deleted, and a second call with its lease creates it again, behind another waiter. The first
    call must not win by its old place."""
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        client, contend = Client(member), Contend(member.client)
        for method in "Lock", "Campaign":
            name, leases, calls = method.encode(), [client.grant(600) for _ in range(3)], []

            def join(lease, watchers, method=method, name=name, calls=calls):
                calls.append(contend.begin(method, name=name, lease=lease))
                wait_for(lambda: member.metric(WATCHERS) == watchers and (watchers or calls[0].done()), "its place")

            for watchers, lease in enumerate(leases):
                join(lease, watchers)
            client.delete(b"%s/%x" % (name, leases[1]))
            join(leases[1], 3)
            client.delete(b"%s/%x" % (name, leases[0]))
            calls[2].result()
            wait_for(lambda calls=calls: calls[1].done() or member.metric(WATCHERS) == 2, "the first call has looked")
            assert not calls[1].done()
            client.delete(b"%s/%x" % (name, leases[2]))
            calls[1].result(), calls[3].result()


def turn_at_a_slow_member():
    """The member applies the release, but its log is too slow for it ever to catch up. The waiter is answered."""
    cluster = Cluster(ETCD, 3)
    faults = {member: Fault(member, LIBRARY, "/wal/") for member in cluster.members}
    with cluster:
        leader = wait_leader(cluster.members)
        slow = next(member for member in cluster.members if member is not leader)
        client, holder, waiter = Client(leader), Contend(leader.client), Contend(slow.client)
        held = holder.call("Lock", name=b"lock", lease=client.grant(600))[0]
        waiting = waiter.begin("Lock", 2 * PATIENCE_S, name=b"lock", lease=client.grant(600))
        wait_for(lambda: slow.metric(WATCHERS) == 1, "it stands in line")
        faults[slow].strike("fdatasync", IS_SLOW, 1500, count=1000)

        def while_others_write(condition, what):
            wait_for(lambda: client.put(b"k", b"", PATIENCE_S) and condition(), what)

        try:
            while_others_write(lambda: error_of(Client(slow).get, b"k", timeout=1), "the member serves no reads")
            assert holder.call("Unlock", key=held.key)[0]
            while_others_write(waiting.done, "the waiter is answered")
        finally:
            faults[slow].clear()


def stall_during_the_turn():
    """The member has stored the release, and its log stalls while it confirms that the waiter's lease lives."""
    cluster = Cluster(ETCD, 3)
    faults = {member: Fault(member, LIBRARY, "/wal/") for member in cluster.members}
    with cluster:
        leader = wait_leader(cluster.members)
        slow = next(member for member in cluster.members if member is not leader)
        client, holder, waiter, fault = Client(leader), Contend(leader.client), Contend(slow.client), faults[slow]
        held = holder.call("Lock", name=b"lock", lease=client.grant(600))[0]
        waiting = waiter.begin("Lock", name=b"lock", lease=client.grant(600))
        wait_for(lambda: slow.metric(WATCHERS) == 1, "it stands in line")
        fault.strike("fdatasync", IS_SLOW, 600)
        assert holder.call("Unlock", key=held.key)[0]
        wait_for(lambda: fault.get("blow_struck"), "the release is being stored")
        fault.strike("fdatasync", IS_SLOW, 2000)
        client.put(b"after the release")
        answer, error = waiter.end(waiting)
        assert answer, error


def waiters_outlast_a_hung_disk():
    """Watches end there, because their clients resume elsewhere. The clients of these calls would not."""
    cluster = Cluster(ETCD, 3)
    faults = {member: Fault(member, LIBRARY, "/wal/") for member in cluster.members}
    with cluster:
        leader = wait_leader(cluster.members)
        hung = next(member for member in cluster.members if member is not leader)
        client, holder, waiter = Client(leader), Contend(leader.client), Contend(hung.client)
        held = holder.call("Lock", name=b"lock", lease=client.grant(600))[0]
        observed = waiter.observe(b"lock", 3 * PATIENCE_S)
        assert next(observed).kv.key == held.key
        waiting = waiter.begin("Lock", 3 * PATIENCE_S, name=b"lock", lease=client.grant(600))
        create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"unchanged"))
        watch = rpc.WatchStub(waiter.channel).Watch(iter([create]), timeout=3 * PATIENCE_S)
        assert next(watch).created
        wait_for(lambda: hung.metric(WATCHERS) == 3, "it stands in line")
        faults[hung].set(stall=SYNC)
        client.put(b"k")
        wait_for(watch.done, "the watch ends")
        faults[hung].clear()
        wait_for(lambda: not error_of(Client(hung).get, b"k"), "the member serves again")
        assert holder.call("Unlock", key=held.key)[0]
        assert waiting.result().key == next(observed).kv.key


def unread_bytes_max(*urls):
    """Of the sockets from or to these ports."""
    ports = tuple(":%04X" % int(url.rpartition(":")[2]) for url in urls)
    with open("/proc/net/tcp") as f:
        return max(int(row[4].split(":")[1], 16) for row in map(str.split, f)
                   if row[1].endswith(ports) or row[2].endswith(ports))


def lock_at_a_member_that_pauses():
    """The member forwards the waiter's key, and then applies it together with all that has happened since."""
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster:
        leader = wait_leader(cluster.members)
        paused = next(member for member in cluster.members if member is not leader)
        client, holder, waiter = Client(leader), Contend(leader.client), Contend(paused.client)

        def wait_behind_holder(name, meanwhile):
            lease = client.grant(600)
            held = holder.call("Lock", name=name, lease=client.grant(600))[0]
            wait_for(lambda: contenders(waiter, name) == 1, "the member has the holder's key")
            leader.signal(signal.SIGSTOP)
            waiting = waiter.begin("Lock", name=name, lease=lease)
            wait_for(lambda: unread_bytes_max(leader.peer_url, paused.peer_url) > len(name), "the key is forwarded")
            paused.signal(signal.SIGSTOP)
            leader.signal(signal.SIGCONT)
            try:
                wait_for(lambda: contenders(holder, name) == 2, "the key is written")
            finally:
                outcome = meanwhile(lease)
                holder.call("Unlock", key=held.key)
                paused.signal(signal.SIGCONT)
            return *waiter.end(waiting), outcome

        _, error, _ = wait_behind_holder(
            b"ended" * 2000, lambda lease: client.call("LeaseRevoke", rpc.LeaseRevokeRequest(ID=lease)))
        assert error == ("UNKNOWN", "mutex: session is expired"), error
        answer, error, written = wait_behind_holder(b"fenced" * 2000, lambda _: client.put(b"under the lock"))
        assert answer.header.revision > written.header.revision


def observer_that_does_not_read():
    """The member collects no messages for it, although each deletion brings a new leader."""
    with Cluster(ETCD) as cluster, hb.connect(cluster.members[0].client, PATIENCE_S) as connection:
        member = cluster.members[0]
        client = Client(member)
        for number in range(40):
            client.put(b"e/%d" % number, bytes(500000))
        connection.sendall(hb.opening() + hb.grpc_call("/v3electionpb.Election/Observe", hb.field(1, b"e"), 1))
        wait_for(lambda: member.metric(OBSERVED), "the first leader is sent")
        for number in range(39):
            client.delete(b"e/%d" % number)
        assert member.metric(OBSERVED) < 10, member.metric(OBSERVED)


def lease_beside_frozen_member():
    """A lease is renewed through another member, long before pings would give the frozen one up."""
    with Cluster(ETCD, 3, STEADY_LEADER) as cluster:
        leader = wait_leader(cluster.members)
        frozen, spare = (member for member in cluster.members if member is not leader)
        spare.stop()  # so that the stream begins at the other one
        lease = Client(leader).grant(15)
        keeper = Live(ETCDCTL, frozen.client + "," + spare.client,
                      ["--keepalive-time=10m", "lease", "keep-alive", "%x" % lease])
        try:
            wait_for(keeper.text, "the first renewal")
            spare.start().wait_healthy()
            frozen.signal(signal.SIGSTOP)
            before = keeper.text()
            wait_for(lambda: keeper.text() != before, "the next renewal")
            assert "keepalived" in keeper.text()[len(before):], keeper.text()
        finally:
            frozen.kill()
            keeper.end(signal.SIGTERM)


def main():
    run_cases([put_after_pause, cancelled_lock, repeated_lock, key_created_again, turn_at_a_slow_member,
               stall_during_the_turn, waiters_outlast_a_hung_disk, lock_at_a_member_that_pauses,
               observer_that_does_not_read, lease_beside_frozen_member], only=sys.argv[4:])


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""Bursts of twice what the queues between fronts, core, leader and workers hold. A full queue makes other work no
dearer, a bystander is served, and the burst ends.

    queues_test.py ETCD DISK_FAULT [CASE...]
"""
import contextlib
import http.client
import signal
import statistics
import struct
import sys

from harness import http2
from harness.client import Client, post, rpc, try_post, wait_leader
from harness.cluster import Cluster
from harness.faults import FETCH, Fault
from harness.memory import start_cold, wait_stored
from harness.raw import PUT, RANGE, field, number_of
from harness.renewals import grant_all
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, DISK_FAULT = sys.argv[1:3]
AUTHENTICATE = "/etcdserverpb.Auth/Authenticate"
KEEP_ALIVE, TIME_TO_LIVE = "/etcdserverpb.Lease/LeaseKeepAlive", "/etcdserverpb.Lease/LeaseTimeToLive"
CAPACITY = 16384  # of requests in progress, and of questions for the leader
SMALL_CAPACITY = 4096  # of logins, and of messages that a leader holds
CONNECTIONS = 16
CLOCK_NOISE_S = 50e-6
LEASES, MISSING_LEASE, TTL_S = range(1, 65), 99, 3600


def connect(stack, member):
    connection = stack.enter_context(http2.connect(member.client))
    connection.sendall(http2.opening() + http2.frame(http2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
    return connection


def answers_of(connection, calls):
    """All messages until so many calls have ended."""
    frames, data = http2.Frames(connection), {}
    while calls:
        kind, flags, stream, payload = frames.next()
        calls -= kind == http2.HEADERS and bool(flags & http2.END_STREAM)
        if kind == http2.DATA:
            data[stream] = data.get(stream, b"") + payload
    for rest in data.values():
        while rest:
            end = 5 + int.from_bytes(rest[1:5], "big")
            yield rest[5:end]
            rest = rest[end:]


def roles(cluster):
    leader = wait_leader(cluster.members)
    return leader, [member for member in cluster.members if member is not leader]


def clients_renew_at_a_follower(cluster):
    follower = roles(cluster)[1][0]
    renewals = b"".join(http2.grpc_message(field(1, lease)) for lease in LEASES)
    call = (http2.frame(http2.HEADERS, http2.END_HEADERS, 1, http2.grpc_headers(KEEP_ALIVE)) +
            http2.frame(http2.DATA, http2.END_STREAM, 1, renewals))
    with contextlib.ExitStack() as stack, Client(follower) as bystander:
        connections = [connect(stack, follower) for _ in range(600)]
        for connection in connections:
            connection.sendall(call)
        bystander.put(b"bystander")
        for connection in connections:
            renewed = [(number_of(answer, 2), number_of(answer, 3)) for answer in answers_of(connection, 1)]
            assert renewed == [(lease, TTL_S) for lease in LEASES], renewed


def connect_to_core(member):
    """The core's thread serves the peer port, so each request there makes it pass its queues."""
    return contextlib.closing(http.client.HTTPConnection(member.peer_url.split("//")[1], timeout=PATIENCE_S))


def make_pass(core):
    core.request("GET", "/version")
    assert core.getresponse().read()


def cost_of_passes(member):
    """Their lower quartile in seconds of CPU, which leaves out the work of timers."""
    costs = []
    with connect_to_core(member) as core:
        for _ in range(300):
            before = member.cpu_seconds()
            make_pass(core)
            costs.append(member.cpu_seconds() - before)
    return max(statistics.quantiles(costs)[0], CLOCK_NOISE_S)


def burst(member, frozen, path, message):
    """Fills the member's queues while those who could answer stand still. Returns the answers."""
    each, method = 2 * CAPACITY // CONNECTIONS, path.split("/")[-1]
    calls = b"".join(http2.grpc_call(path, message, 2 * n + 1) for n in range(each))
    empty_s, begun = cost_of_passes(member), member.calls(method)
    with contextlib.ExitStack() as stack:
        connections = [connect(stack, member) for _ in range(CONNECTIONS)]
        for other in frozen:
            other.signal(signal.SIGSTOP)
        for connection in connections:
            connection.sendall(calls)
        wait_for(lambda: member.calls(method) == begun + 2 * CAPACITY, "all calls have arrived")
        full_s = cost_of_passes(member)
        print("%s: passes cost %.6f s, and %.6f s with empty queues" % (method, full_s, empty_s))
        assert full_s < 5 * empty_s
        with Client(member) as bystander:
            bystander.get(b"bystander", serializable=True)
            for other in frozen:
                other.signal(signal.SIGCONT)
            answers = [answer for connection in connections for answer in answers_of(connection, each)]
            bystander.put(b"bystander")
    return answers


def renewals_wait_for_the_leader(cluster):
    leader, followers = roles(cluster)
    answers = burst(followers[0], [leader], KEEP_ALIVE, field(1, LEASES[0]))
    assert sum(number_of(answer, 3) == TTL_S for answer in answers) == 2 * CAPACITY, len(answers)


def questions_wait_for_the_leader(cluster):
    leader, followers = roles(cluster)
    assert len(burst(followers[0], [leader], TIME_TO_LIVE, field(1, LEASES[0]))) == 2 * CAPACITY


def renewals_wait_for_a_quorum(cluster):
    """Only a quorum can confirm that a lease is gone."""
    assert len(burst(*roles(cluster), KEEP_ALIVE, field(1, MISSING_LEASE))) == 2 * CAPACITY


def reads_wait_for_a_quorum(cluster):
    assert len(burst(*roles(cluster), RANGE, field(1, b"missing"))) == 2 * CAPACITY


def writes_wait_for_a_quorum(cluster):
    """Half of them get their credit while more than 5,000 others wait to be applied."""
    assert len(burst(*roles(cluster), PUT, field(1, b"burst"))) == 2 * CAPACITY


def forwarded_writes_wait_for_a_handover(cluster):
    """The leader drops what it cannot hold, and the follower repeats it in the next term."""
    leader, (follower, heir) = roles(cluster)
    each = 2 * SMALL_CAPACITY // CONNECTIONS
    empty_s = cost_of_passes(leader)
    with contextlib.ExitStack() as stack, Client(leader) as bystander, connect_to_core(follower) as core:
        to_heir, to_follower = (rpc.MoveLeaderRequest(targetID=stack.enter_context(Client(member)).member_id())
                                for member in (heir, follower))
        connections = [connect(stack, follower) for _ in range(CONNECTIONS)]
        heir.signal(signal.SIGSTOP)
        stack.callback(heir.signal, signal.SIGCONT)
        moves = [bystander.maintenance.MoveLeader.future(to_heir) for _ in range(2)]
        wait_for(lambda: any(move.done() for move in moves), "one order has replaced the other, so the handover is on")
        for n in range(each):
            for connection in connections:
                connection.sendall(http2.grpc_call(PUT, field(1, b"forwarded"), 2 * n + 1))
                make_pass(core)  # the writes of one pass would share a message
        full_s = cost_of_passes(leader)
        print("held: passes cost %.6f s, and %.6f s with empty queues" % (full_s, empty_s))
        assert full_s < 5 * empty_s
        assert not bystander.get(b"forwarded").kvs
        bystander.maintenance.MoveLeader(to_follower, timeout=PATIENCE_S)
        assert [len(list(answers_of(connection, each))) for connection in connections] == [each] * CONNECTIONS
        assert bystander.get(b"forwarded").kvs[0].version == 2 * SMALL_CAPACITY


def overfill_workers(stack, member, path, message):
    """Returns an iterator over the answers."""
    each, method = 2 * SMALL_CAPACITY // CONNECTIONS, path.split("/")[-1]
    calls = b"".join(http2.grpc_call(path, message, 2 * n + 1) for n in range(each))
    begun = member.calls(method)
    connections = [connect(stack, member) for _ in range(CONNECTIONS)]
    for connection in connections:
        connection.sendall(calls)
    wait_for(lambda: member.calls(method) == begun + 2 * SMALL_CAPACITY, "all calls have arrived")
    return (answer for connection in connections for answer in answers_of(connection, each))


def ended(member, method, code):
    return sum(value for name, value in member.metrics().items()
               if name.startswith("grpc_server_handled_total") and '"%s"' % method in name and '"%s"' % code in name)


def lists_wait_for_the_readers(_):
    """Only the readers hang. No front reads in their place, and the lists of clients that give up leave nothing behind."""
    keys, value = 128, b"was cold"  # so many fill a fetch
    with Cluster(ETCD, flags=["--scrub-interval=0", "--election-timeout=50000"]) as cluster, cluster.logs_on_failure():
        member = cluster.members[0]
        with Client(member) as client:
            client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=b"c%d" % n, value=value)) for n in range(keys)))
            wait_stored(client)
        member.stop()
        disk = Fault(member, DISK_FAULT)
        start_cold(member)
        with contextlib.ExitStack() as stack, Client(member) as bystander:
            stack.callback(disk.clear)
            disk.set(stall=FETCH)
            used_kib = []
            for turn in 1, 2:
                with contextlib.ExitStack() as impatient:
                    overfill_workers(impatient, member, RANGE, field(1, b"c") + field(2, b"d"))
                    bystander.put(b"bystander")
                wait_for(lambda turn=turn: ended(member, "Range", "Canceled") == turn * 2 * SMALL_CAPACITY, "all have given up")
                used_kib.append(member.memory_kib())
            assert used_kib[1] - used_kib[0] < 2 * SMALL_CAPACITY * 3, "each fetch takes 4 KiB: %s" % used_kib
            answers = overfill_workers(stack, member, RANGE, field(1, b"c") + field(2, b"d"))
            wait_for(lambda: disk.get("stalled"), "the readers hang")
            bystander.put(b"bystander")
            assert bystander.get(b"bystander").kvs
            assert ended(member, "Range", "OK") == 1
            disk.clear()
            assert [answer.count(value) for answer in answers] == [keys] * 2 * SMALL_CAPACITY


def logins_wait_for_the_workers(_):
    """Checking all these passwords would take minutes, so the burst ends when its clients give up."""
    root, ann = ({"name": name, "password": "secret"} for name in ("root", "ann"))
    with Cluster(ETCD, flags=["--election-timeout=50000"]) as cluster, cluster.logs_on_failure():
        member = cluster.members[0]
        for user in root, ann:
            post(member, "auth/user/add", user)
        post(member, "auth/user/grant", {"user": "root", "role": "root"})
        post(member, "auth/enable")
        with contextlib.ExitStack() as stack:
            overfill_workers(stack, member, AUTHENTICATE, field(1, b"ann") + field(2, b"outdated"))
            wait_for(lambda: ended(member, "Authenticate", "Unknown"), "logins are refused")
            assert post(member, "auth/authenticate", root)["token"]
        wait_for(lambda: "token" in try_post(member, "auth/authenticate", ann)[1], "the burst's user logs in")
        assert ended(member, "Authenticate", "InvalidArgument") < SMALL_CAPACITY


def start_patiently(cluster):
    """No call times out and no election begins, however slow the machine is. Only the first election is quick."""
    first, second, _ = cluster.members
    first.flags = ["--election-timeout=3000"]
    cluster.start()
    first.stop()  # it hands over, if it leads
    second.wait_healthy()
    first.flags = []
    first.start().wait_healthy()


def main(*only):
    cluster = Cluster(ETCD, 3, ["--election-timeout=50000"])
    with cluster.logs_on_failure():
        start_patiently(cluster)
        with Client(cluster.members[0]) as client:
            grant_all(client, LEASES, TTL_S)
        run_cases([clients_renew_at_a_follower, renewals_wait_for_the_leader, questions_wait_for_the_leader,
                   renewals_wait_for_a_quorum, reads_wait_for_a_quorum, writes_wait_for_a_quorum,
                   forwarded_writes_wait_for_a_handover, lists_wait_for_the_readers, logins_wait_for_the_workers],
                  cluster, only=only)


if __name__ == "__main__":
    leave(main(*sys.argv[3:]))

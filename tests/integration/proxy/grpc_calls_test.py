#!/usr/bin/env python3
"""Calls through the gRPC proxy: cache, namespace, leases, slow clients, member lists and pages."""
import json
import os
import random
import signal
import socket
import sys

from harness import http2
from harness.cluster import Cluster, free_ports, http_get
from harness.connection import RawConnection
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.proxies import Proxy, get, must_ctl, put, range_request, values_of
from harness.raw import COMPACT, DELETE_RANGE, PUT, RANGE, RANGE_STREAM, TXN, Side, field, fields, number_of
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

from seekers import members_of
from stalled import Stalled

LEASE = "/etcdserverpb.Lease/Lease"
ALL = (b"\0", b"\0")


def grant(side, lease, ttl_s=600):
    side.must(LEASE + "Grant", field(1, ttl_s) + field(2, lease), 60)


def cache(etcd):
    """Every kind of write through the proxy shows at once, and one that goes past it shows soon."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side, direct = Side(proxy.client), Side(cluster.endpoints())
        grant(side, 7)
        put_op = field(2, field(1, b"k") + field(2, b"by txn"))
        for path, request in [
            (PUT, field(1, b"k") + field(2, b"new")),
            (DELETE_RANGE, field(1, b"k")),
            (DELETE_RANGE, field(1, b"a") + field(2, b"z")),
            (TXN, field(2, field(4, field(2, put_op)))),
            (TXN, field(1, field(3, b"k")) + field(3, put_op)),
            (LEASE + "Revoke", field(1, 7)),
        ]:
            put(side, b"k", b"old", lease=7)
            assert get(side, b"k", b"", True) == get(side, *ALL, True) == {b"k": b"old"}
            side.must(path, request)
            assert get(side, b"k", b"", True) == get(side, *ALL, True) == get(direct, b"k") != {b"k": b"old"}

        past = range_request(b"k", serializable=True) + field(4, 2)
        side.must(RANGE, past)
        side.must(COMPACT, field(1, put(side, b"k", b"1")))
        assert "compacted" in side.call(RANGE, past)[1][1]

        wait_for(lambda: get(side, b"k", b"", True) and proxy.own_metric("etcd_grpc_proxy_cache_hits_total"), "a hit")
        put(direct, b"k", b"2")
        assert get(side, b"k") == {b"k": b"2"}
        wait_for(lambda: get(side, b"k", b"", True) == {b"k": b"2"}, "the cached answer runs out")


def large_answers(etcd):
    """The proxy keeps a large answer in the buffer that it came in, and serves its cache from there."""
    with Cluster(etcd) as cluster:
        for flags in [], ["--namespace=ns/"]:
            with Proxy(cluster, *flags) as proxy:
                side = Side(proxy.client)
                values = {b"%d" % size: random.Random(size).randbytes(size) for size in (65_400, 65_536, 1_000_000)}
                for key, value in values.items():
                    put(side, key, value)
                for key, value in 3 * list(values.items()):
                    assert get(side, key, b"", True) == {key: value}
                assert get(side, *ALL) == values


def namespace(etcd):
    with Cluster(etcd) as cluster, Proxy(cluster, "--namespace=ns/") as proxy:
        side, direct = Side(proxy.client), Side(cluster.endpoints())
        grant(side, 7)
        outside = {b"k": b"x", b"ns": b"x", b"ns0": b"x"}
        for key, value in outside.items():
            put(direct, key, value, lease=7)
        put(side, b"k", b"v", lease=7)
        assert get(direct, b"ns/k") == {b"ns/k": b"v"} and get(side, *ALL) == {b"k": b"v"}
        pieces, _ = side.stream(RANGE_STREAM, range_request(*ALL))
        assert values_of(b"".join(number_of(piece, 1) for piece in pieces)) == {b"k": b"v"}
        lease = side.must(LEASE + "TimeToLive", field(1, 7) + field(2, 1))
        assert [value for number, value, _ in fields(lease) if number == 5] == [b"k"]

        value_is_v = field(2, 3) + field(3, b"k") + field(7, b"v")
        txn = side.must(TXN, field(1, value_is_v) + field(2, field(1, range_request(*ALL))))
        assert values_of(number_of(number_of(txn, 3), 1)) == {b"k": b"v"}
        for path, request in [(PUT, b""), (RANGE, b""), (TXN, field(1, b"")), (PUT, b"\xff"),
                              *((path, field(2, b"z")) for path in (RANGE, RANGE_STREAM, DELETE_RANGE))]:
            assert side.call(path, request)[1] == direct.call(path, request)[1] is not None
        side.must(DELETE_RANGE, field(1, b"\0") + field(2, b"\0"))
        assert get(direct, *ALL) == outside


def namespaces_share_nothing(etcd):
    lock, election = "/v3lockpb.Lock/", "/v3electionpb.Election/"
    with Cluster(etcd) as cluster, Proxy(cluster, "--namespace=a/") as one, Proxy(cluster, "--namespace=b/") as other:
        sides, direct = {1: Side(one.client), 2: Side(other.client)}, Side(cluster.endpoints())
        leaders = {}
        for lease, side in sides.items():
            grant(side, lease)
            for name in b"job", b"":
                assert number_of(side.must(lock + "Lock", field(1, name) + field(2, lease)), 2) == b"%s/%d" % (name, lease)
            leaders[lease] = number_of(side.must(election + "Campaign", field(1, b"e") + field(2, lease) + field(3, b"v")), 2)
            assert (number_of(leaders[lease], 1), number_of(leaders[lease], 2)) == (b"e", b"e/%d" % lease)
            side.must(election + "Proclaim", field(1, leaders[lease]) + field(2, b"of %d" % lease))
        for lease, side in sides.items():
            observed = next(side.channel.unary_stream(election + "Observe")(field(1, b"e"), timeout=60))
            for answer in observed, side.must(election + "Leader", field(1, b"e")):
                assert values_of(answer) == {b"e/%d" % lease: b"of %d" % lease}

        side = sides[1]
        for key in b"b/job/2", b"job/1", b"/1":
            side.must(lock + "Unlock", field(1, key))
        side.must(election + "Resign", field(1, leaders[1]))
        assert "no leader" in str(side.call(election + "Leader", field(1, b"b/e"))[1])
        assert set(get(direct, *ALL)) == {b"b/job/2", b"b//2", b"b/e/2"}
        for path in ("Maintenance/Snapshot", "Lease/LeaseLeases", "Cluster/MemberAdd", "Cluster/MemberUpdate"):
            assert "beyond --namespace" in str(side.call("/etcdserverpb." + path, b"")[1]), path


def renewals(etcd):
    """Answers keep the order of the requests. Requests for one lease share renewals."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side, ttls = Side(proxy.client), {1: 600, 2: 700, 3: 0}
        grant(side, 1, ttls[1])
        grant(side, 2, ttls[2])
        asked = [1, 2, 3] * 200
        client = Stalled(proxy.client).call(LEASE + "KeepAlive", *(field(1, lease) for lease in asked))
        for lease, answer in zip(asked, client.messages()):
            assert (number_of(answer, 2), number_of(answer, 3)) == (lease, ttls[lease])
        put(side, b"k")  # the member brings its metrics up to date
        assert 2 <= cluster.members[0].metric("etcd_debugging_lease_renewed_total") < 200

        cluster.members[0].kill()
        answers = side.channel.stream_stream(LEASE + "KeepAlive")(iter([field(1, 1)]), timeout=120)
        cluster.start()
        assert [number_of(answer, 3) for answer in answers] == [ttls[1]]


def slow_client(etcd):
    """It asks for 300 MB and reads nothing. Others are served, and in the end it gets all."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side, stored = Side(proxy.client), {b"k": b"v" * 1000000}
        put(side, b"k", stored[b"k"])
        slow = Stalled(proxy.client)
        for _ in range(300):
            slow.call(RANGE, range_request(b"k"))
        for _ in range(30):
            assert get(side, b"k") == stored
        proxy.assert_memory_below(100 << 20)
        assert all(values_of(answer) == stored for _, answer in zip(range(300), slow.messages()))
        assert side.call(PUT, field(1, b"k") + field(2, bytes(2 << 20)))[1][0] == "RESOURCE_EXHAUSTED"


def abandoned_uploads(etcd):
    """Each was given memory for a whole request, and together for more than there is."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        client = RawConnection(proxy)
        for stream in range(1, 200, 2):
            client.send(http2.frame(http2.HEADERS, http2.END_HEADERS, stream, http2.grpc_headers(PUT)) +
                        http2.frame(http2.DATA, 0, stream, http2.grpc_message(b"", length=1400000)))
        client.send(http2.frame(http2.PING, 0, 0, bytes(8)))
        assert client.frames.until(http2.PING)
        for stream in range(1, 200, 2):
            client.send(http2.frame(http2.RST_STREAM, 0, stream, bytes([0, 0, 0, 8])))
        side = Side(proxy.client)
        put(side, b"k", bytes(1400000))
        assert get(side, b"k") == {b"k": bytes(1400000)}
        client.close()


def unread_answers_in_a_container(etcd):
    """In 64 MiB, large answers get under 4 MiB. A write cannot wait for room and run again, so it ends with an
    error, and has happened once."""
    if not can_make_up_a_host():
        skip_part("containers: no control groups, or no namespaces for this user")
        return
    with Cluster(etcd) as cluster:
        proxy, direct = Proxy(cluster), Side(cluster.endpoints())
        command = made_up_host(cluster.dir, {"memory.max": 64 << 20}) + proxy.args()
        proxy.args = lambda: command
        first = put(direct, b"large", bytes(1000000))
        write_and_read = field(2, field(2, field(1, b"k"))) + field(2, field(1, range_request(b"large")))
        with proxy:
            slow = RawConnection(proxy, window=0)
            slow.send(b"".join(http2.grpc_call(TXN, write_and_read, stream) for stream in range(1, 24, 2)))
            while slow.read_frame()[:2] != (http2.HEADERS, http2.END_HEADERS | http2.END_STREAM):
                pass  # only an error can end a call whose window is shut
            wait_for(lambda: number_of(number_of(direct.must(RANGE, range_request(b"k")), 1), 3) == first + 12,
                     "each write has happened once")
            assert get(Side(proxy.client), b"large") == {b"large": bytes(1000000)}
            slow.close()


def other_services(etcd):
    with Cluster(etcd) as cluster, Proxy(cluster, "--experimental-enable-grpc-logging") as proxy:
        side, snapshot = Side(proxy.client), os.path.join(cluster.dir, "snapshot.db")
        for i in range(5):
            put(side, b"%d" % i, bytes(1000000))
        must_ctl(etcd, "--endpoints", proxy.client, "snapshot", "save", snapshot)
        assert os.path.getsize(snapshot) > 5000000
        grant(side, 1)
        grant(side, 2)
        held = side.must("/v3lockpb.Lock/Lock", field(1, b"lock") + field(2, 1))
        waiting = side.channel.unary_unary("/v3lockpb.Lock/Lock").future(field(1, b"lock") + field(2, 2))
        wait_for(lambda: get(side, b"lock/2"), "the second waits")
        side.must("/v3lockpb.Lock/Unlock", field(1, number_of(held, 2)))
        assert number_of(waiting.result(60), 2) == b"lock/2"
        assert side.call("/etcdserverpb.KV/Other")[1][0] == "UNIMPLEMENTED"
        proxy.wait_for_log("returned response payload logged as grpc.response.content field")


def ordering(etcd):
    """Two clusters play a member that is up to date and one that lags."""
    with Cluster(etcd) as ahead, Cluster(etcd) as behind:
        put(Side(ahead.endpoints()), b"k")
        both = "--endpoints=%s,%s" % (ahead.endpoints(), behind.endpoints())
        with Proxy(ahead, both, "--experimental-serializable-ordering") as proxy:
            side = Side(proxy.client)
            proxy.wait_for_log("connected to a member", count=2)
            wait_for(lambda: get(side, b"k"), "the newer revision is seen")
            assert all(get(side, b"k", b"l%d" % i, True) for i in range(10))


def registration(etcd):
    def listed(proxy):
        return {url for member in members_of(etcd, proxy) for url in member["clientURLs"]}
    with Cluster(etcd) as cluster:
        with Proxy(cluster) as alone, Proxy(cluster, "--advertise-client-url=") as plain:
            assert listed(alone) == {alone.client} and listed(plain) == {"http://" + cluster.endpoints()}
        flags, direct = ("--resolver-prefix=proxies", "--resolver-ttl=2"), Side(cluster.endpoints())
        put(direct, b"proxies/junk", b"{")
        with Proxy(cluster, *flags) as first:
            with Proxy(cluster, *flags) as second:
                wait_for(lambda: listed(first) == {first.client, second.client}, "both are listed")
            for number, lease, _ in fields(direct.must(LEASE + "Leases")):
                if number == 2:
                    direct.call(LEASE + "Revoke", lease)
            value, = wait_for(lambda: get(direct, b"proxies/" + first.client.encode()), "it is back").values()
            metadata = '{"name":"%s"}' % socket.gethostname()
            assert json.loads(value) == {"Op": 0, "Addr": first.client, "Metadata": metadata}
        assert "invalid resolver-ttl 0" in Proxy(cluster, flags[0]).refusal()
        assert 'invalid resolver-prefix ""' in Proxy(cluster, flags[1]).refusal()


def auto_sync(etcd):
    with Cluster(etcd, 3) as cluster:
        first, second, _ = cluster.members
        with Proxy(cluster, "--endpoints=" + first.client, "--endpoints-auto-sync-interval=50ms") as proxy:
            proxy.wait_for_log(second.client)
            first.kill()
            assert get(Side(proxy.client), b"k", b"", True) == {}


def pages(etcd):
    other = "127.0.0.1:%d" % free_ports(1)[0]
    with Cluster(etcd) as cluster, Proxy(cluster, "--metrics-addr=http://" + other) as proxy:
        for base in ("http://" + proxy.client, "http://" + other):
            for path, text in [("/health", '"health":"true"'), ("/proxy/health?x", '"health":"true"'),
                               ("/metrics", "etcd_server_has_leader 1"), ("/proxy/metrics", "cache_keys_total 0")]:
                wait_for(lambda url=base + path, text=text: text in http_get(url, 30)[1], path)
            assert http_get(base + "/debug/pprof/heap", 30)[0] == 404
        assert Side(other).call(RANGE, range_request(b"k"))[1][0] == "UNIMPLEMENTED"
        with Proxy(cluster, "--enable-pprof") as profiled:
            assert http_get("http://%s/debug/pprof/heap?debug=1" % profiled.client, 60)[0] == 200
        cluster.members[0].signal(signal.SIGSTOP)
        status, body = http_get("http://%s/health" % proxy.client, 60)
        assert status == 503 and json.loads(body)["reason"].startswith("GET ERROR:"), body


if __name__ == "__main__":
    leave(run_cases([cache, large_answers, namespace, namespaces_share_nothing, renewals, slow_client, abandoned_uploads,
                     unread_answers_in_a_container, other_services, ordering, registration, auto_sync, pages],
                    sys.argv[1], only=sys.argv[2:]))

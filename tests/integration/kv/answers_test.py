#!/usr/bin/env python3
"""What clients are told: each write that was carried out is answered so, however large its answer is,
whatever others read meanwhile, and whatever has become of the bytes that it replaced.

    answers_test.py OURS OUR-BENCH [CASE...]
"""
import base64
import contextlib
import json
import os
import struct
import subprocess
import sys
import urllib.request

from harness import http2 as hb, rot
from harness.client import Client, b64, error_of, grpc, post, rpc
from harness.cluster import Cluster, http_get
from harness.contend import Contend
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

KV = "/etcdserverpb.KV/"
BENCH = sys.argv[2] if len(sys.argv) > 2 else None


def unread_answers(binary):
    """One client asks for thousands of large answers and takes none. Writes that read what they
    replaced, or read beside, are answered all the same; and so are those of the client itself."""
    count = 3000
    value = b"v" * 40000
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        client = Client(member)
        client.put(b"large", value)
        read = hb.grpc_message(hb.field(1, b"large"))
        op = hb.field(2, hb.field(2, hb.field(1, b"own") + hb.field(2, b"v")))
        write = hb.grpc_message(op + hb.field(2, hb.field(1, hb.field(1, b"large"))))
        with hb.connect(member.client, 60) as s:
            s.sendall(hb.opening(window=0))
            for stream in range(1, 2 * count, 2):
                kind, message = ("Txn", write) if stream == 2 * count - 1 else ("Range", read)
                s.sendall(hb.frame(hb.HEADERS, hb.END_HEADERS, stream, hb.grpc_headers(KV + kind)) +
                          hb.frame(hb.DATA, hb.END_STREAM, stream, message))
            wait_for(lambda: client.get(b"own").count, "the last call is carried out")
            for _ in range(3):
                answer = client.put(b"large", value, prev_kv=True)
                assert answer.prev_kv.value == value
            frames = hb.Frames(s)
            s.sendall(hb.frame(hb.WINDOW_UPDATE, 0, 0, struct.pack(">I", (1 << 31) - 65536)) +
                      b"".join(hb.frame(hb.WINDOW_UPDATE, 0, stream, struct.pack(">I", 1 << 20))
                               for stream in range(1, 2 * count, 2)))
            taken = dict.fromkeys(range(1, 2 * count, 2), 0)
            ended = 0
            while ended < count:
                kind, flags, stream, payload = frames.next()
                if kind == hb.DATA:
                    taken[stream] += len(payload)
                ended += bool(flags & hb.END_STREAM) if kind in (hb.DATA, hb.HEADERS) else 0
                assert kind != hb.RST_STREAM or payload == bytes(4), (stream, payload)
            assert min(taken.values()) > len(value), sorted(taken.values())[:5]


def locks(binary):
    """As many contenders as there are pass their lock on; none is refused."""
    with Cluster(binary) as cluster:
        count = 300 if cluster.members[0].sanitized() else 5000  # each searches the whole queue
        contenders = [Contend(cluster.members[0].client) for _ in range(5)]
        client = Client(cluster.members[0])
        # The leases that the server would make last only a minute.
        for grant in [client.lease.LeaseGrant.future(rpc.LeaseGrantRequest(TTL=3600, ID=n + 1)) for n in range(count + 1)]:
            grant.result(5 * PATIENCE_S)
        holder, error = contenders[0].call("Lock", name=b"l", lease=count + 1)
        assert not error, error
        calls = [contenders[n % 5].begin("Lock", timeout=None, name=b"l", lease=n + 1) for n in range(count)]
        wait_for(lambda: client.get(b"l/", end=b"l0", count_only=True, timeout=5 * PATIENCE_S).count == count + 1,
                 "all of them wait", 5 * PATIENCE_S)
        assert not any(call.done() for call in calls), next(c for c in calls if c.done()).exception()
        contenders[0].call("Unlock", key=holder.key)
        wait_for(lambda: any(call.done() for call in calls), "one of them has it")
        done = [call for call in calls if call.done()]
        assert all(call.exception() is None for call in done), done[0].exception()
        for call in calls:
            call.cancel()


def long_queue(binary):
    """A contender gets the lock although the keys before it go while it searches a long queue."""
    with Cluster(binary, flags=["--max-txn-ops=10000"]) as cluster:
        client, contender = Client(cluster.members[0]), Contend(cluster.members[0].client)
        older = [b"l/older%d" % n for n in range(40)]
        for key in older:
            client.put(key, b"")
        call = contender.begin("Lock", timeout=60, name=b"l")
        wait_for(lambda: client.get(b"l/", end=b"l0", count_only=True).count > len(older), "it waits")
        for batch in range(5):
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"l/%d-%d" % (batch, n))) for n in range(10000)]
            client.kv.Txn(rpc.TxnRequest(success=puts), timeout=60)
        for key in reversed(older):
            client.kv.DeleteRange(rpc.DeleteRangeRequest(key=key), timeout=60)
        call.result()


def large_value(binary):
    """One large value from the disk: its checksum costs what its bytes cost, not their square."""
    value = os.urandom(1 << 20) * 48
    with Cluster(binary, flags=["--max-request-bytes=60000000"]) as cluster:
        member = cluster.members[0]
        Client(member).put(b"large", value)
        member.stop()
        member.start()
        member.wait_healthy()
        before = member.cpu_seconds()
        assert Client(member).get(b"large").kvs[0].value == value
        client = Client(member)
        create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"large", start_revision=1))
        watch = rpc.WatchStub(client.channel).Watch(iter([create]), timeout=120)
        assert next(told for told in watch if told.events).events[0].kv.value == value
        watch.cancel()
        # Processor time, which other processes do not stretch. The square would be minutes.
        assert member.cpu_seconds() - before < 20, member.cpu_seconds() - before


def gateway(binary):
    """Large answers in JSON, of leases and of transactions, come whole."""
    leases, keys = 5000, 300
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        client = Client(member)
        calls = [client.lease.LeaseGrant.future(rpc.LeaseGrantRequest(TTL=600, ID=n + 1 << 40)) for n in range(leases)]
        for call in calls:
            call.result(60)
        listed = post(member, "lease/leases", {})["leases"]
        assert sorted(int(one["ID"]) >> 40 for one in listed) == list(range(1, leases + 1)), len(listed)
        for n in range(keys):
            client.put(b"k/%04d" % n, b"%d" % n * 2000, lease=7 << 40)
        left = post(member, "lease/timetolive", {"ID": str(7 << 40), "keys": True})
        assert len(left["keys"]) == keys
        span = {"key": b64(b"k/"), "range_end": b64(b"k0")}
        answer = post(member, "kv/txn", {"success": [
            {"request_put": {"key": b64(b"k/0000"), "value": b64(b"new"), "prev_kv": True}},
            {"request_range": dict(span, limit="2", sort_target="VALUE", sort_order="DESCEND")},
            {"request_txn": {"success": [{"request_range": span}, {"request_range": {"key": b64(b"none")}}]}}]})
        assert answer["succeeded"] is True
        put, few, inner = answer["responses"]
        assert base64.b64decode(put["response_put"]["prev_kv"]["value"]) == b"0" * 2000
        assert [base64.b64decode(kv["key"]) for kv in few["response_range"]["kvs"]] == [b"k/0000", b"k/0099"], few
        assert few["response_range"]["more"] and few["response_range"]["count"] == str(keys)
        whole, none = inner["response_txn"]["responses"]
        values = [base64.b64decode(kv["value"]) for kv in whole["response_range"]["kvs"]]
        assert values == [b"new"] + [b"%d" % n * 2000 for n in range(1, keys)], len(values)
        assert "kvs" not in none["response_range"]
        deleted = post(member, "kv/deleterange", dict(span, prev_kv=True))
        assert deleted["deleted"] == str(keys) and len(deleted["prev_kvs"]) == keys


def lease_lists(binary):
    """A lease's keys are the same in JSON as over gRPC. A long list is converted and sent in pieces."""
    with Cluster(binary, flags=["--max-txn-ops=10000"]) as cluster:
        member = cluster.members[0]
        client = Client(member)
        for lease, (count, width) in enumerate([(0, 1), (3, 1), (1, 40000), (3, 40000), (10000, 30)], 1):
            client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600, ID=lease), timeout=60)
            keys = [b"%0*d" % (width, n) for n in range(count)]
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, lease=lease)) for key in keys]
            client.kv.Txn(rpc.TxnRequest(success=puts), timeout=60)
            left = client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=60)
            assert (left.ID, left.grantedTTL, list(left.keys)) == (lease, 600, keys)
            url = "http://%s/v3/lease/timetolive" % member.client
            with urllib.request.urlopen(url, b'{"ID":%d,"keys":true}' % lease, 60) as answer:
                assert not answer.chunked, (count, width)
                left = json.load(answer)
            assert (left["ID"], left["grantedTTL"]) == (str(lease), "600")
            assert left.get("keys", []) == [b64(key) for key in keys]


def pages(binary):
    """Each page of a list says how many keys there are from there on, as they were at its revision."""
    with Cluster(binary) as cluster:
        client = Client(cluster.members[0])
        for n in range(1000):
            client.put(b"p/%04d" % n, b"v")
        revision = client.put(b"other", b"v").header.revision
        key, given = b"p/", 0
        while given < 1000:
            client.put(b"p/%04dnew" % given, b"v")
            client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"p/%04d" % (given + 150)), timeout=PATIENCE_S)
            page = client.get(key, end=b"p0", limit=100, revision=revision)
            assert [kv.key for kv in page.kvs] == [b"p/%04d" % n for n in range(given, given + 100)]
            assert (page.count, page.more) == (1000 - given, given < 900), (page.count, given)
            given += 100
            key = page.kvs[-1].key + b"\0"


def gaps(binary):
    """Lists go on where they should behind many keys that are gone."""
    with Cluster(binary) as cluster:
        client = Client(cluster.members[0])
        calls = [client.kv.Put.future(rpc.PutRequest(key=b"g/%04d" % n, value=b"v" * 500)) for n in range(1500)]
        for call in calls:
            call.result(60)
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"g/0080", range_end=b"g/0700"))
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"g/0800", range_end=b"g/1480"))
        left = [b"g/%04d" % n for n in range(1500) if n < 80 or 700 <= n < 800 or n >= 1480]
        for order in (1, 2):
            for end in (b"g0", b"\0"):
                kvs = client.get(b"g/", end=end, sort_order=order).kvs
                assert [kv.key for kv in kvs] == (left if order == 1 else left[::-1]), (order, end, len(kvs))
            # More lists than may remember their items: the others walk the index again.
            read = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"g/", range_end=b"g0", sort_order=order,
                                                                keys_only=True))
            nested = rpc.RequestOp(request_txn=rpc.TxnRequest(success=[read] * 50))
            for outer in client.kv.Txn(rpc.TxnRequest(success=[nested] * 3), timeout=60).responses:
                for inner in outer.response_txn.responses:
                    assert [kv.key for kv in inner.response_range.kvs] == (left if order == 1 else left[::-1])


def keys_alone(binary):
    """A list of keys alone is the whole list without values, whatever lies between its plain keys."""
    def key(n):
        return b"k%05d" % n + b"x" * {1: 250, 2: 251, 3: 1100}.get(n % 401, n % 23)

    def check(**options):
        whole, alone = (client.get(key(5), keys_only=keys_only, **options) for keys_only in (False, True))
        for kv in whole.kvs:
            kv.value = b""
        assert alone == whole, options

    with Cluster(binary, flags=["--max-txn-ops=10000"]) as cluster:
        client = Client(cluster.members[0])
        client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600, ID=1), timeout=60)
        revisions = [0]
        for step, lease in ((1, 0), (37, 1)):
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key(n), value=b"v", lease=lease))
                    for n in range(0, 9000, step)]
            revisions.append(client.kv.Txn(rpc.TxnRequest(success=puts), timeout=60).header.revision)
        for first, count in ((20, 1), (22, 3), (1500, 700), (3000, 3000), (7000, 1)):
            client.kv.DeleteRange(rpc.DeleteRangeRequest(key=key(first), range_end=key(first + count)), timeout=60)
        for revision in revisions:
            for limit in (0, 1, 2, 3, 64, 1000, 2500):
                check(end=b"\0", revision=revision, limit=limit)
            for end in (6, 7, 40, 8001):
                check(end=key(end), revision=revision)
        check(end=b"l", sort_order=rpc.RangeRequest.DESCEND)
        check(end=b"l", max_mod_revision=revisions[1])
        # Without long keys, lists that read the log keep their items as far as the memory for that goes.
        for n in range(3, 9000, 401):
            client.kv.DeleteRange(rpc.DeleteRangeRequest(key=key(n)), timeout=60)
        revision = client.put(key(5), b"").header.revision
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=key(8000), range_end=b"l"), timeout=60)
        for options in ({}, {"sort_target": rpc.RangeRequest.MOD}, {"min_mod_revision": 1}):
            check(end=b"l", revision=revision, **options)
            read = rpc.RangeRequest(key=key(5), range_end=b"l", revision=revision, keys_only=True, **options)
            whole = client.kv.Range(read, timeout=60).kvs
            answers = client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_range=read)] * 3), timeout=60)
            assert [each.response_range.kvs == whole for each in answers.responses] == [True] * 3, options


def list_lengths(binary):
    """An answer remembers its items in three ways, by their number, and large values in another. All
    answers together remember only so much."""
    pairs = [(b"k%05d" % n, b"%d" % n * (20000 if n in (3, 1000) else 1)) for n in range(16500)]
    with Cluster(binary) as cluster:
        client = Client(cluster.members[0])
        for first in range(0, len(pairs), 125):
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=k, value=v)) for k, v in pairs[first:first + 125]]
            loaded = client.kv.Txn(rpc.TxnRequest(success=puts), timeout=60).header.revision
        client.put(pairs[100][0], b"later")
        for limit in (64, 65, 1001, 16384, 16385, 16500):
            for order, want in ((rpc.RangeRequest.ASCEND, pairs), (rpc.RangeRequest.DESCEND, pairs[::-1])):
                answer = client.get(b"k", end=b"l", limit=limit, revision=loaded, sort_order=order)
                assert [(kv.key, kv.value) for kv in answer.kvs] == want[:limit], (limit, order)

        member, streams = cluster.members[0], 600  # each would remember 128 KiB
        if member.sanitized():  # it keeps what was freed; meson.build has this case once more for the plain build
            return
        before_kib = member.memory_kib()
        request = hb.grpc_message(rpc.RangeRequest(key=b"k", range_end=b"l", limit=16000).SerializeToString())
        with hb.connect(member.client, 60) as s:
            s.sendall(hb.opening(window=0) + b"".join(
                hb.frame(hb.HEADERS, hb.END_HEADERS, stream, hb.grpc_headers(KV + "Range")) +
                hb.frame(hb.DATA, hb.END_STREAM, stream, request) for stream in range(1, 2 * streams, 2)))
            frames = hb.Frames(s)
            assert all(frames.until(hb.HEADERS) for _ in range(streams))
            assert member.memory_kib() - before_kib < 50 * 1024, "unread lists take too much memory"


def long_list_among_short_ones(binary):
    """Clients that ask without a pause do not keep a list from being made."""
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        client = Client(member)
        for first in range(0, 40000, 100):
            client.kv.Txn(rpc.TxnRequest(success=[
                rpc.RequestOp(request_put=rpc.PutRequest(key=b"l/%06d" % n, value=b"v"))
                for n in range(first, first + 100)]), timeout=60)
        load = subprocess.Popen([BENCH, "--endpoints=" + member.client, "--kind=range", "--serializable",
                                 "--duration=600", "--warm-up=0", "--connections=100", "--streams=100"],
                                stdout=subprocess.DEVNULL)
        try:
            wait_for(lambda: member.metric("etcd_mvcc_range_total") > 2 * 100 * 100, "the others ask again and again")
            assert len(client.get(b"l/", end=b"l0", sort_target=3, sort_order=2, limit=10).kvs) == 10
            assert load.poll() is None, "only once the others had ended"
        finally:
            load.kill()
            load.wait()


def unread_sorted_streams(binary):
    """Sorted streams that nobody reads do not keep the memory that all sorted ranges share."""
    keys, streams = 8200, 35  # sorting takes 384 KiB for each stream, and 20 clients need more than there is
    with Cluster(binary, flags=["--max-txn-ops=10000"]) as cluster, contextlib.ExitStack() as connections:
        client = Client(cluster.members[0])
        puts = [rpc.PutRequest(key=b"s/%04d" % n, value=b"%08d" % (n * 7919 % keys) * 8) for n in range(keys)]
        client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]), timeout=60)
        request = rpc.RangeRequest(key=b"s/", range_end=b"s0", sort_target=rpc.RangeRequest.VERSION)
        calls = b"".join(hb.frame(hb.HEADERS, hb.END_HEADERS, stream, hb.grpc_headers(KV + "RangeStream")) +
                         hb.frame(hb.DATA, hb.END_STREAM, stream, hb.grpc_message(request.SerializeToString()))
                         for stream in range(1, 2 * streams, 2))
        for _ in range(20):
            connection = connections.enter_context(hb.connect(cluster.members[0].client))
            connection.sendall(hb.opening(window=0) + calls)
            frames = hb.Frames(connection)
            assert all(frames.until(hb.HEADERS) for _ in range(streams))
        request.sort_target = rpc.RangeRequest.VALUE
        # A ResponseOp has the form of a stream's message.
        chunks = client.channel.unary_stream(KV + "RangeStream", None, rpc.ResponseOp.FromString)(
            request.SerializeToString(), timeout=60)
        assert [kv.value for chunk in chunks for kv in chunk.response_range.kvs] == sorted(put.value for put in puts)


def url_as_authority(binary):
    """For commands such as `endpoint status`, etcdctl 3.4 sends the whole URL as :authority."""
    with Cluster(binary) as cluster:
        address = cluster.members[0].client
        with grpc.insecure_channel(address, options=[("grpc.default_authority", "http://" + address)]) as channel:
            assert rpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=60).leader


def many_operations(binary):
    """--max-txn-ops bounds each level of a transaction, as it does with etcd."""
    def puts(first, count):
        return [rpc.RequestOp(request_put=rpc.PutRequest(key=b"%08d" % (n * 7919 % 1000003), value=b"v"))
                for n in range(first, first + count)]
    with Cluster(binary) as cluster:
        client = Client(cluster.members[0])
        nested = [rpc.RequestOp(request_txn=rpc.TxnRequest(success=puts(64 * n, 64))) for n in range(64)]
        assert client.kv.Txn(rpc.TxnRequest(success=nested), timeout=60).succeeded
        assert client.get(b"0", end=b"1", count_only=True).count == 64 * 64
        again = rpc.RequestOp(request_txn=rpc.TxnRequest(success=puts(100, 1)))
        assert error_of(client.kv.Txn, rpc.TxnRequest(success=nested[:10] + [again])) == \
            ("INVALID_ARGUMENT", "etcdserver: duplicate key given in txn request")
        assert error_of(client.kv.Txn, rpc.TxnRequest(success=puts(0, 129)))[1] == \
            "etcdserver: too many operations in txn request"
    with Cluster(binary, flags=["--max-txn-ops=20000"]) as cluster:
        client = Client(cluster.members[0])
        assert client.kv.Txn(rpc.TxnRequest(success=puts(0, 20000)), timeout=60).succeeded
        assert client.get(b"0", end=b"1", count_only=True).count == 20000
        assert error_of(client.kv.Txn, rpc.TxnRequest(success=puts(0, 20001)))[1] == \
            "etcdserver: too many operations in txn request"


def damage_lines(member):
    with open(member.log_path, errors="replace") as f:
        return [line for line in f if "bad bytes in the store" in line and line.endswith("\n")]


def damaged_values(binary):
    """Who reads a value that the disk has spoilt is told so, the log says where it is, and writes that
    replace it hold."""
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        client = Client(member)
        bad = [client.put(b"bad%d" % n, b"v" * 5000).header.revision for n in range(3)]
        client.put(b"bad3", b"v")
        many = [client.put(b"many%03d" % n, b"v" * 300).header.revision for n in range(200)]
        rot.stop_with_checkpoint(member, rot.settle(client, [member]))
        for revision in *bad, many[100], many[199]:
            rot.flip(*rot.value_at(member, revision))
        member.start()
        member.wait_healthy()
        client = Client(member)
        assert error_of(client.get, b"bad0")[0] == "DATA_LOSS"
        wait_for(lambda: damage_lines(member), "the log names the damage")    # its thread may be behind
        lines = damage_lines(member)
        assert len(lines) == 1 and ".seg" in lines[0], lines
        assert error_of(client.maintenance.Hash, rpc.HashRequest())[0] == "DATA_LOSS"
        assert "was applied" in error_of(client.put, b"bad0", b"new", prev_kv=True)[1]
        assert client.get(b"bad0").kvs[0].value == b"new"
        for key, end in ((b"bad1", b"bad4"), (b"many", b"mao")):
            request = rpc.DeleteRangeRequest(key=key, range_end=end, prev_kv=True)
            assert "was applied" in error_of(client.kv.DeleteRange, request)[1]
            assert client.get(key, end=end, count_only=True).count == 0


def pipelined_gets(binary):
    """Far more answers are due at once than one write takes. Some calls are cancelled, and some clients leave."""
    window, streams = 1 << 30, range(1, 1200, 2)
    values = [bytes([n]) * size for n, size in enumerate([10000, 20, 30000, 10000, 40000])]
    cancelled = streams[::7]
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        for n, value in enumerate(values):
            Client(member).put(b"%d" % n, value)
        for leaves in [True, False] * 3:
            with hb.connect(member.client) as s:
                s.sendall(hb.opening(window=window) + hb.frame(hb.WINDOW_UPDATE, 0, 0, window.to_bytes(4)) +
                          b"".join(hb.grpc_call(KV + "Range", hb.field(1, b"%d" % (n % len(values))), n)
                                   for n in streams))
                frames = hb.Frames(s)
                bodies = {n: b"" for n in streams if n not in cancelled}
                frame = frames.until(hb.DATA)
                s.sendall(b"".join(hb.frame(hb.RST_STREAM, 0, n, bytes(4)) for n in cancelled))
                while bodies and not leaves:
                    kind, flags, n, payload = frame
                    if n in bodies and kind == hb.DATA:
                        bodies[n] += payload
                    elif n in bodies and kind == hb.HEADERS and flags & hb.END_STREAM:
                        assert rpc.RangeResponse.FromString(bodies.pop(n)[5:]).kvs[0].value == values[n % len(values)]
                    frame = bodies and frames.next()
        member.stop()


def unknown_alarms(binary):
    """Alarms of types that nobody knows are kept, and shown by their number."""
    with Cluster(binary) as cluster:
        member = cluster.members[0]
        client = Client(member)
        for kind in (2, 3, 4):
            request = rpc.AlarmRequest(action=1, memberID=42)
            request.MergeFromString(b"\x18" + bytes([kind]))
            client.maintenance.Alarm(request, timeout=PATIENCE_S)
        lines = ['etcd_debugging_server_alarms{alarm_type="%s",server_id="2a"} 1' % kind
                 for kind in ("CORRUPT", "3", "4")]
        for _ in range(2):
            wait_for(lambda: all(line in http_get("http://%s/metrics" % member.client, 20)[1] for line in lines),
                     "the page shows them")
            member.stop()
            member.start()
        member.stop()


CASES = [unread_answers, locks, long_queue, large_value, gateway, lease_lists, pages, gaps, keys_alone, list_lengths,
         long_list_among_short_ones, unread_sorted_streams, url_as_authority, many_operations, damaged_values,
         pipelined_gets, unknown_alarms]


def main():
    run_cases(CASES, sys.argv[1], only=sys.argv[3:])


if __name__ == "__main__":
    leave(main())

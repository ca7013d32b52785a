#!/usr/bin/env python3
"""What the clients and the operator of one member see when its disk damages stored bytes.

    member_test.py ETCD [CASE...]
"""
import contextlib
import http.client
import json
import os
import subprocess
import sys
import urllib.request

from harness import foreign, http2, rot
from harness.client import Client, attempt, error_of, rpc
from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import PATIENCE_S

ETCD = sys.argv[1]
SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"
APPLIED = ("DATA_LOSS", "etcdserver: the request was applied, but what it asked to read cannot be: " + rot.CAUSE)


def put(client, key, value):
    return client.put(key, value).header.revision


def go_watch(member, *words):
    """What etcd's Go client prints until its watch ends."""
    done = subprocess.run([foreign.program("etcdctl-3.7"), "--endpoints", member.client, "watch",
                           *words], capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode != 0, done
    return done.stdout + done.stderr


def a_value(member, client):
    """Reads fail and name the cause, each kind of health check follows, and a write can replace the value."""
    revisions = [put(client, b"k%03d" % n, b"v" * 1000) for n in range(200)]
    large = put(client, b"large", b"v" * 500000)
    rot.settle(client, [member])
    assert len(client.get(b"k", end=b"l").kvs) == 200
    health = client.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=PATIENCE_S)
    assert next(health) == SERVING and rot.page(member, "/readyz")[0] == 200

    path, offset = rot.value_at(member, revisions[150])
    rot.flip(path, offset)
    rot.assert_lost(client.get, b"k", end=b"l")
    rot.assert_reports(member, path)
    assert next(health) == NOT_SERVING
    assert client.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=PATIENCE_S) == NOT_SERVING
    rot.flip(*rot.value_at(member, large))
    rot.assert_lost(client.get, b"k150", end=b"k152")
    rot.assert_lost(client.get, b"k150", end=b"l")  # a large answer with the damage at its start
    rot.assert_lost(client.get, b"large")
    rot.assert_lost(client.maintenance.Hash, rpc.HashRequest())
    assert client.get(b"k149").kvs[0].value == b"v" * 1000
    assert rot.CAUSE in go_watch(member, "--prefix", "k", "--rev", "1")

    before = client.status().header.revision
    compare = rpc.Compare(key=b"k150", target=rpc.Compare.VALUE, value=b"x")
    write = rpc.RequestOp(request_put=rpc.PutRequest(key=b"other"))
    rot.assert_lost(client.txn, write, compare=[compare])
    rot.assert_lost(client.txn, rpc.RequestOp(request_txn=rpc.TxnRequest(compare=[compare], success=[write])))
    rot.assert_lost(client.put, b"k150", b"", ignore_value=True)
    assert client.status().header.revision == before

    assert error_of(client.put, b"k150", b"new", prev_kv=True) == APPLIED
    assert client.get(b"k150").kvs[0].value == b"new"
    assert error_of(client.delete, b"large", prev_kv=True) == APPLIED
    assert client.get(b"large").count == 0
    # The deletion's event is too large for a buffer, and only its previous value is damaged.
    assert rot.CAUSE in go_watch(member, "large", "--prev-kv", "--rev", str(before + 2))


def a_value_of_a_long_list(member, client):
    """Only sending checks the middle, piece by piece: each value lies in two frames or three. The connection stays."""
    size = 20000
    revisions = [put(client, b"k%03d" % n, b"v" * size) for n in range(100)]
    rot.settle(client, [member])
    for number, before_end in (70, size - 1), (75, size // 2), (84, 0), (87, size - 1), (99, 0):
        path, offset = rot.value_at(member, revisions[number])
        with Client(member) as reader:
            assert [kv.value for kv in reader.get(b"k", end=b"l", wait=True).kvs] == [b"v" * size] * 100
            health = reader.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=PATIENCE_S)
            assert next(health) == SERVING
            with rot.flipped(path, offset - before_end):
                assert error_of(reader.get, b"k", end=b"l")[0] in ("UNAVAILABLE", "DATA_LOSS")
                rot.assert_reports(member, path)
                rot.assert_lost(reader.get, b"k", end=b"l")
            assert next(health) == NOT_SERVING
        member.stop()
        member.start().wait_healthy()


def a_value_that_is_not_in_memory(member, client):
    revisions = [put(client, b"k%03d" % n, b"v" * 10000) for n in range(100)]
    rot.stop_with_checkpoint(member, rot.settle(client, [member]))
    path, offset = rot.value_at(member, revisions[70])
    rot.flip(path, offset)
    member.start().wait_healthy()
    with open(path, "rb") as f:
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    rot.assert_lost(Client(member).get, b"k", end=b"l")
    member.stop()
    member.start().wait_healthy()
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    rot.assert_lost(Client(member).hash)


def a_value_that_a_slow_client_waits_for(member, client):
    """The value is damaged after the answer has begun, behind what the client's window has let through."""
    revision = put(client, b"large", b"v" * 1400000)
    rot.settle(client, [member])
    request = rpc.RangeRequest(key=b"large").SerializeToString()
    with http2.connect(member.client, PATIENCE_S) as sock:
        sock.sendall(http2.opening() + http2.grpc_call("/etcdserverpb.KV/Range", request))
        stream, data, opened = sock.makefile("rb"), b"", False
        while len(head := stream.read(9)) == 9:
            payload = stream.read(int.from_bytes(head[:3], "big"))
            if head[3] == http2.RST_STREAM:
                break
            assert not (head[3] == http2.HEADERS and head[4] & http2.END_STREAM), "the answer is complete"
            data += payload if head[3] == http2.DATA else b""
            if len(data) >= 65535 and not opened:
                path, offset = rot.value_at(member, revision)
                rot.flip(path, offset - 1400000 + 100000)
                opened = True
                sock.sendall(b"".join(http2.frame(http2.WINDOW_UPDATE, 0, n, (1 << 24).to_bytes(4, "big"))
                                      for n in (0, 1)))
        assert opened and len(data) < 5 + int.from_bytes(data[1:5], "big")
    rot.assert_reports(member, path)


def files_that_are_cut_short(member, client):
    first = put(client, b"k", b"v" * 10000)
    put(client, b"k", b"w" * 10000)
    rot.settle(client, [member])
    assert client.get(b"k", revision=first).count == 1
    path = rot.store_files(member, "*.seg")[0]
    os.truncate(path, 4096)
    rot.assert_lost(client.get, b"k")
    rot.assert_reports(member, path)
    os.truncate(rot.store_files(member, "*.row")[0], 0)
    rot.assert_lost(client.get, b"k", revision=first, count_only=True)
    rot.assert_lost(client.hash)
    put(client, b"k", b"new")
    assert client.get(b"k").kvs[0].value == b"new"


def a_row_that_a_write_needs(member, client):
    """The member ends, because others would apply the write. It says what to do, and that works."""
    revisions = [put(client, b"k", b"%d" % n) for n in range(20)]
    rot.settle(client, [member])
    assert client.get(b"k", revision=revisions[9]).kvs[0].value == b"9"
    path, offset = rot.row_at(member, revisions[9])
    rot.flip(path, offset)
    rot.assert_lost(client.get, b"k", revision=revisions[9])
    attempt(client.txn, rpc.RequestOp(request_put=rpc.PutRequest(key=b"written", value=b"yes")),
            rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k", revision=revisions[9])))
    member.wait_exit(1)
    member.wait_for_log("the member cannot go on", os.path.basename(path), "restart this member")
    member.start().wait_healthy()
    client = Client(member)
    assert client.get(b"k", revision=revisions[9]).kvs[0].value == b"9"
    assert client.get(b"written").kvs[0].value == b"yes"


def a_value_that_cleaning_meets(member, client):
    revision = put(client, b"k", b"v" * 1000)
    rot.settle(client, [member])
    path, offset = rot.value_at(member, revision)
    rot.flip(path, offset)
    client.compact(client.status().header.revision, physical=True)
    attempt(client.maintenance.Defragment, rpc.DefragmentRequest(), timeout=PATIENCE_S)
    rot.assert_reports(member, path)
    rot.assert_lost(client.get, b"k")


def a_value_of_v2(member, client):
    request = urllib.request.Request("http://%s/v2/keys/dir/k" % member.client, b"value=precious", method="PUT")
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        index = json.load(answer)["node"]["modifiedIndex"]
    rot.settle(client, [member])
    path = rot.store_files(member, "*.seg")[0]
    with open(path, "rb") as f:
        data = f.read()
    rot.flip(path, data.index(b"precious"))
    rot.flip(path, data.rindex(b"precious") + 1)
    for target in ("dir/k", "dir?recursive=true"):
        _, body = rot.page(member, "/v2/keys/" + target)
        assert rot.CAUSE in body, (target, body)
    # A wait has sent its status already, so it can only break off.
    with contextlib.suppress(http.client.IncompleteRead):
        raise AssertionError(rot.page(member, "/v2/keys/dir/k?wait=true&waitIndex=%d" % index))


CASES = [a_value, a_value_that_is_not_in_memory, a_value_that_a_slow_client_waits_for, files_that_are_cut_short,
         a_row_that_a_write_needs, a_value_that_cleaning_meets, a_value_of_v2, a_value_of_a_long_list]

for case in CASES:
    if case.__name__ in (sys.argv[2:] or [case.__name__]):
        with Cluster(ETCD, flags=["--enable-v2"] if case is a_value_of_v2 else []) as cluster:
            with cluster.logs_on_failure(), Client(cluster.members[0]) as connection:
                case(cluster.members[0], connection)
        print("ok", case.__name__, flush=True)
leave(0)

#!/usr/bin/env python3
"""Answers are cut into DATA frames, chunks and WebSocket frames as etcd 3.7 cuts them. No protocol promises these
boundaries, but Erlang's eetcd takes one message from each frame, and Perl's Net::Etcd one from each chunk.

    frames_test.py ETCD ETCDUTL [CASE...]
"""
import json
import sys

from harness import foreign
from harness.certificates import make_certificates
from harness.cluster import Cluster
from harness.gateway import b64, create, post, put
from harness.proxies import Proxy
from harness.raw import RANGE, RANGE_STREAM, field
from harness.verdict import leave, run_cases

import framing

SIZES = {"small": 1, "frame": 16_000, "large": 70_000}
ALL = None
# The path, the requests, and how many answers are read.
GRPC_CALLS = [
    *((RANGE, [field(1, key.encode())], ALL) for key in [*SIZES, ""]),
    (RANGE_STREAM, [field(1, b"n") + field(2, b"o")], ALL),
    *(("/etcdserverpb.Watch/Watch", [field(1, field(1, key.encode()) + field(3, 1))], 2) for key in SIZES),
    ("/etcdserverpb.Watch/Watch", [field(1, field(1, b"quiet"))] * 50, 50),
    ("/etcdserverpb.Lease/LeaseKeepAlive", [field(1, 7)] * 600, 600),
    ("/etcdserverpb.Lease/LeaseKeepAlive", [], ALL),
    ("/etcdserverpb.Maintenance/Snapshot", [b""], 2),
    ("/etcdserverpb.Unknown/Call", [b""], ALL),
    ("/v3electionpb.Election/Observe", [field(1, b"e")], 1),
]
JSON_STREAMS = [
    *(("/v3/watch", [create(key, start_revision=1)], 2) for key in SIZES),
    ("/v3/watch", [create("quiet")] * 5, 5),
    ("/v3/lease/keepalive", [{"ID": 7}] * 5, 5),
]
JSON_CALLS = [
    *(("/v3/kv/range", [{"key": b64(key)}], ALL) for key in ["small", "frame", ""]),
    ("/v3/maintenance/snapshot", [{}], 2),
    ("/v3/election/observe", [{"name": b64("e")}], 1),
]


def fill(member):
    for key, size in SIZES.items():
        put(member, key, "x" * size)
    post(member, "kv/txn", success=[{"request_put": {"key": b64("n%d" % n), "value": b64("x" * n)}} for n in range(50)])
    post(member, "lease/grant", ID=7, TTL=3600)
    post(member, "election/campaign", name=b64("e"), lease=7)


def is_grpc_message(data):
    size = 5 + int.from_bytes(data[1:5])
    assert len(data) <= size, "a frame goes on after its message"
    return len(data) == size


def is_json_message(data):
    try:
        _, size = json.JSONDecoder().raw_decode(data.decode())
    except ValueError:
        return False
    assert data[size:] in (b"", b"\n"), "a frame goes on after its message"
    return True


def shape(answer, is_message, count):
    """The headers, and the size of each frame. A message's last frame is "end", because its size depends on IDs."""
    seen, data = [], b""
    for part in answer:
        if isinstance(part, list):
            seen.append(part)
        elif is_message(data := data + part):
            seen.append("end")
            data = b""
        else:
            seen.append(len(part))
        if seen.count("end") == count:
            break
    return seen


def grpc_frames(theirs, ours):
    """etcd's plain port is the model. Its TLS port cuts more often, and its proxy lacks some of these calls."""
    with Proxy(ours.cluster) as proxy:
        for path, requests, count in GRPC_CALLS:
            expected = shape(framing.grpc(theirs, path, requests), is_grpc_message, count)
            for server, is_secure in (ours, False), (ours, True), (proxy, False):
                seen = shape(framing.grpc(server, path, requests, is_secure), is_grpc_message, count)
                assert seen == expected, (path, server.name, is_secure, seen, expected)


def only_known_libraries_get_packed_frames(_, ours):
    """Of 50 answers that are made at once."""
    agents = {"grpc-go/1.81.0": True, "tonic/0.14.11": True, "app/2 (linux) grpc-go/1.26.0": True, "": False,
              "grpc-erlang/0.1.0": False, "grpc-go/1.81.0 gun": False, "not-tonic/1": False}
    requests = [field(1, field(1, b"b") + field(2, b"a"))] * 50
    for agent, packs in agents.items():
        answer = framing.grpc(ours, "/etcdserverpb.Watch/Watch", requests, headers=[("user-agent", agent)])
        frame = next(part for part in answer if isinstance(part, bytes))
        assert (len(frame) > 5 + int.from_bytes(frame[1:5])) == packs, agent


def agents_share_a_proxy(_, ours):
    """Their watchers of one key share the proxy's stream to the member."""
    requests = [field(1, field(1, b"shared"))] * 50
    with Proxy(ours.cluster) as proxy:
        go, erlang = (framing.grpc(proxy, "/etcdserverpb.Watch/Watch", requests, headers=[("user-agent", agent)])
                      for agent in ("grpc-go/1.81.0", "grpc-erlang/0.1.0"))
        next(part for part in go if isinstance(part, bytes))
        assert shape(erlang, is_grpc_message, 50).count("end") == 50
        put(ours, "shared", "value")
        assert shape(erlang, is_grpc_message, 50) == ["end"] * 50
        assert any(b"value" in part for part in go)


def json_bodies(answer):
    """etcd sends the newline after a long message by itself, and may end with an empty frame."""
    return (part for part in answer if isinstance(part, bytes) and part.strip())


def json_frames(theirs, ours):
    for call in framing.json_http1, framing.json_http2, framing.json_websocket:
        for path, requests, count in JSON_STREAMS + ([] if call is framing.json_websocket else JSON_CALLS):
            body = "".join(map(json.dumps, requests)).encode()
            expected, seen = (shape(json_bodies(call(member, path, body)), is_json_message, count)
                              for member in (theirs, ours))
            assert seen == expected and "end" in seen, (call.__name__, path, requests[0], seen, expected)


def without_lone_lease(fields):
    """etcd 3.7 gives none for a key without its value. The test lease-history compares ours with 3.4's."""
    return {name: value for name, value in fields.items() if name != "lease" or "value" in fields}


def long_json_answers(theirs, ours):
    """They are one chunk, or have a length. The values have each kind of base64's padding."""
    everything = {"key": b64("a"), "range_end": b64("z")}
    reads = [everything, everything | {"keys_only": True}, everything | {"sort_target": "MOD"}, {"key": b64("large")}]
    for path, request in [*(("range", read) for read in reads), ("txn", {"success": [{"request_range": r} for r in reads]})]:
        answers = []
        for member in theirs, ours:
            _, *chunks = framing.json_http1(member, "/v3/kv/" + path, json.dumps(request).encode())
            assert len(chunks) == 1, (member.binary, request, list(map(len, chunks)))
            answers.append(json.loads(chunks[0], object_hook=without_lone_lease) | {"header": None})
        assert answers[0] == answers[1], request


def traffic(member):
    metrics = member.metrics()
    return [metrics["etcd_network_client_grpc_%s_bytes_total" % way] for way in ("received", "sent")]


def only_messages_count_as_traffic(*members):
    """Scrapes do not, and JSON counts as the protobuf that it stands for."""
    request = field(1, b"frame")
    for member in members:
        received, sent = traffic(member)
        _, answer, _ = framing.grpc(member, RANGE, [request])
        post(member, "kv/range", key=b64("frame"))
        assert traffic(member) == [received + 2 * len(request), sent + 2 * len(answer[5:])], member.binary


def main():
    tls = make_certificates(sys.argv[2])
    with Cluster(foreign.etcd("3.7"), tls=tls) as theirs, Cluster(sys.argv[1], tls=tls) as ours:
        members = theirs.members + ours.members
        for member in members:
            fill(member)
        return run_cases([only_messages_count_as_traffic, grpc_frames, json_frames, long_json_answers,
                          only_known_libraries_get_packed_frames, agents_share_a_proxy], *members, only=sys.argv[3:])


if __name__ == "__main__":
    leave(main())

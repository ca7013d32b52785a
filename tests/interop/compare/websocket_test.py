#!/usr/bin/env python3
"""The gateway over WebSocket: the library websocket-client gets the same from etcd 3.7 and from Coracle. Then what
only Coracle promises: its bounds, and that other sites cannot borrow a browser's cookie or certificate.

    websocket_test.py ETCD ETCDUTL
"""
import contextlib
import json
import socket
import ssl
import sys

import websocket
from websocket import ABNF

from harness import foreign
from harness.certificates import make_certificates
from harness.client import as_etcd_3_7
from harness.cluster import Cluster
from harness.gateway import b64, create, enable_users, post, put
from harness.verdict import run_cases
from harness.waiting import PATIENCE_S, wait_for

PROGRESS = {"progress_request": {}}
SITE = "https://app.example:8443"


class Socket(websocket.WebSocket):
    def __init__(self, member, path="/v3/watch", tls=None, **options):
        super().__init__(skip_utf8_validation=True, sslopt=tls)
        self.settimeout(PATIENCE_S)
        address = member.secure_client if tls else member.client
        self.connect("%s://%s%s" % ("wss" if tls else "ws", address, path), **options)

    def frame(self):
        """The next frame: a text's JSON, a control frame's kind and first bytes, or "end"."""
        try:
            frame = self.recv_frame()
        except (websocket.WebSocketConnectionClosedException, ConnectionResetError):
            return "end"
        assert frame.fin and not frame.data.endswith(b"\n")  # Vitastor joins no fragments
        if frame.opcode != ABNF.OPCODE_TEXT:
            return ABNF.OPCODE_MAP[frame.opcode], int.from_bytes(frame.data[:2], "big")
        return json.loads(frame.data, object_hook=lambda o: o.get("revision") if "member_id" in o else as_etcd_3_7(o))

    def ask(self, message):
        self.send(json.dumps(message))
        return self.frame()


def status_of(member, **options):
    try:
        return Socket(member, **options).status
    except websocket.WebSocketBadStatusException as refusal:
        return refusal.status_code


def watches_like_vitastor(member):
    first = put(member, "/a/1")
    ws = Socket(member, suppress_origin=True, connection="Connection: upgrade")
    yield ws.ask(create("/a/", range_end=b64("/a0"), start_revision=int(first), watch_id=1, progress_notify=True))
    yield ws.frame()
    yield ws.ask(create("/b", watch_id=2, prev_kv=True))
    for size in (200, 70_000, 900_000):
        last = put(member, "/b", "x" * size)
        yield ws.frame()
    yield ws.ask(PROGRESS)
    yield ws.ask({"cancel_request": {"watch_id": 2}})
    post(member, "kv/compaction", revision=last)
    yield ws.ask(create("/b", start_revision=first))
    yield ws.frame()
    ws.send_close(1001)
    yield ws.frame(), ws.frame()


def resumes_like_vitastor(member):
    """Its C++ client has a fixed handshake, masks with zeros, and sends its three watches at once. It resumes from
    the last revision that it saw, and reconnects if a request for progress gets no answer."""
    resume = 0
    for _ in range(2):
        ws = Socket(member, suppress_origin=True, connection="Connection: upgrade",
                    header={"Sec-WebSocket-Key": "x3JJHMbDL1EzLkh9GBhXDw=="})
        yield ws.headers["upgrade"], ws.headers["connection"], ws.headers["sec-websocket-accept"]
        ws.set_mask_key(bytes)
        for watch_id, folder in enumerate(("/v/config", "/v/osd/state", "/v/pg"), 1):
            ws.send(json.dumps(create(folder + "/", progress_notify=True, range_end=b64(folder + "0"),
                                      start_revision=resume, watch_id=watch_id)))
        yield [ws.frame() for _ in range(3)]
        if not resume:
            yield ws.ask(PROGRESS)
            puts = [{"request_put": {"key": b64("/v/pg/%d" % n), "value": b64("x" * 9000)}} for n in range(120)]
            resume = int(post(member, "kv/txn", success=puts)["header"]["revision"])
        yield ws.frame()
        ws.shutdown()


def cuts_messages_anywhere(member):
    ws = Socket(member, "/v3beta/watch?method=POST")
    ws.send_binary(2 * json.dumps(create("c", unknown='\\"}')).encode())
    yield ws.frame(), ws.frame()
    for line in ["", *json.dumps(create("d"), indent=1).split("\n")]:
        ws.send(line)
    yield ws.frame()
    ws.send_frame(ABNF.create_frame('{"progress_', ABNF.OPCODE_TEXT, fin=0))
    ws.ping("hi")
    yield ws.frame()
    ws.send_frame(ABNF.create_frame('request":{}}', ABNF.OPCODE_CONT))
    yield ws.frame()
    ws.send("ping")
    put(member, "d")
    yield ws.frame()


def keeps_leases_alive(member):
    post(member, "lease/grant", ID=7, TTL=600)
    ws = Socket(member, "/v3/lease/keepalive")
    ws.send('{"ID":7}{"ID":8}' * 300)
    yield [ws.frame() for _ in range(600)]
    yield ws.ask({"ID": "seven"})


def breaks_rules(member):
    ws = Socket(member, "/v3/nothing")
    yield ws.frame(), ws.frame()
    yield status_of(member, path="/version")
    yield status_of(member, header={"Sec-WebSocket-Version": "8"})
    yield status_of(member, host="other.example")
    for frame in (b"\x81\0", b"\xc1\x80mask", b"\x83\x80mask", b"\x80\x80mask", b"\x09\x80mask", b"\x01\x80mask" * 2,
                  b"\x88\x82\0\0\0\0\x03\xed"):
        ws = Socket(member)
        ws.sock.sendall(frame)
        yield frame, ws.frame(), ws.frame()


def logs_in(member):
    _, token = enable_users(member)
    for options in ({}, {"subprotocols": ["Bearer", token]}, {"cookie": "a=b; token=" + token},
                    {"subprotocols": ["Bearer", "forged.1"]}):
        ws = Socket(member, **options)
        yield ws.subprotocol, ws.ask(create("open")), ws.ask(create("closed"))


def same_as_etcd(program):
    flags = ["--host-whitelist=127.0.0.1", "--bcrypt-cost=4"]
    with Cluster(foreign.etcd("3.7"), flags=flags) as theirs, Cluster(program, flags=flags) as ours:
        for story in (watches_like_vitastor, resumes_like_vitastor, cuts_messages_anywhere, keeps_leases_alive,
                      breaks_rules, logs_in):
            for step, (a, b) in enumerate(zip(story(theirs.members[0]), story(ours.members[0]), strict=True)):
                assert a == b, "%s, step %d\n  theirs %.900s\n  ours   %.900s" % (story.__name__, step, a, b)


def other_calls(program):
    """etcd 3.7 waits for the end of their body, which a WebSocket never brings."""
    with Cluster(program) as cluster:
        member, = cluster.members
        for key in "abc":
            ws = Socket(member, "/v3/kv/put")
            assert "header" in ws.ask({"key": b64(key), "value": b64("x" * 200_000)}) and ws.frame() == "end"
        everything = {"key": b64("a"), "range_end": b64("z")}
        ws = Socket(member, "/v3/kv/range")
        ws.send(json.dumps(everything))
        assert json.loads(ws.recv()) == post(member, "kv/range", **everything)
        ws = Socket(member, "/v3/maintenance/snapshot")
        ws.send("{}")
        assert sum(len(part["result"]["blob"]) for part in iter(ws.frame, "end")) > 600_000
        assert Socket(member).ask("text")["error"]["code"] == 3

        silent, watching = Socket(member), Socket(member)
        watching.ask(create("a"))
        member.stop()
        assert silent.frame() == "end" and all("error" in last for last in iter(watching.frame, "end"))


def bounds(program):
    with Cluster(program, flags=["--max-request-bytes=200000"]) as cluster:
        member, = cluster.members
        assert Socket(member).ask(create("x" * 700_000)) == ("close", 1009)

        deaf = Socket(member).sock
        deaf.settimeout(0.5)
        with contextlib.suppress(TimeoutError):
            for _ in range(1000):
                deaf.sendall(ABNF.create_frame("p" * 125, ABNF.OPCODE_PING).format() * 1000)
            raise AssertionError("the member has queued 125 MB for a client that does not read")

        slow = Socket(member)
        slow.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        slow.ask(create("k"))
        revisions = [put(member, "k", "x" * 100_000) for _ in range(60)]
        slow.send(2 * json.dumps(create("later")))
        seen, created = [], 0
        while len(seen) < len(revisions) or created < 2:
            result = slow.frame()["result"]
            seen += [event["kv"]["mod_revision"] for event in result.get("events", [])]
            created += "created" in result
        assert seen == revisions
        slow.shutdown()
        wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0, "the watchers end with the socket")


def origins(program):
    with Cluster(program, flags=["--bcrypt-cost=4", "--cors=" + SITE]) as cluster:
        member, = cluster.members
        _, token = enable_users(member)
        assert [status_of(member, origin=origin) for origin in (None, "http://127.0.0.1:1", "null")] == [101, 403, 403]
        assert "canceled" not in Socket(member, origin=SITE, cookie="token=" + token).ask(create("open"))["result"]


def permissions(program):
    folder = make_certificates(sys.argv[2])
    as_root = {"ca_certs": folder + "/ca.crt", "certfile": folder + "/root.crt", "keyfile": folder + "/root.key",
               "ssl_version": ssl.PROTOCOL_TLS_CLIENT}
    with Cluster(program, flags=["--bcrypt-cost=4", "--client-cert-auth", "--cors=*"], tls=folder) as cluster:
        member, = cluster.members
        early = Socket(member, tls=as_root)
        root, token = enable_users(member)
        assert status_of(member, tls=as_root) == 400
        for ws in (early, Socket(member, origin=SITE, cookie="token=" + token)):
            assert "user name is empty" in ws.ask(create("open"))["result"]["cancel_reason"]
        ws = Socket(member, origin=SITE, header={"Authorization": token})
        assert "canceled" not in ws.ask(create("open"))["result"]
        post(member, "auth/user/revoke", root, name="reader", role="reader")
        put(member, "open", token=root)
        assert "permission denied" in ws.frame()["result"]["cancel_reason"]


if __name__ == "__main__":
    run_cases([other_calls, bounds, origins, permissions, same_as_etcd], sys.argv[1], only=sys.argv[3:])

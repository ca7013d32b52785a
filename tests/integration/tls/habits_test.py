"""Clients that ping, give up, stop reading or ask for much at once, over HTTP/2 with TLS."""
import base64
import json
import socket
import struct
import time

from harness import http2 as hb
from harness.tls_rig import PATIENCE_S, Https, Server, client_context, main, pair, tcp
from harness.waiting import wait_for

LARGEST_WINDOW = (1 << 31) - 1
OPEN_WINDOWS = hb.settings(window=LARGEST_WINDOW) + hb.frame(hb.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))
KEY = hb.field(1, b"k")


class Http2(hb.Frames):
    def __init__(self, server, first=b""):
        plain = tcp(server.at["client"])
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        super().__init__(client_context(alpn=["h2"]).wrap_socket(plain, server_hostname="localhost"))
        self.send = self.socket.sendall
        self.send(hb.opening() + first)

    def ping(self):
        """Returns once the server has read all that was sent."""
        self.send(hb.frame(hb.PING, 0, 0, bytes(8)))
        assert self.until(hb.PING), "closed"

    def bodies(self, count):
        """Reads until that many streams have ended, and returns the lengths of their bodies."""
        lengths = {}
        while count:
            kind, flags, stream, payload = self.next()
            assert kind not in (hb.RST_STREAM, hb.GOAWAY), (kind, payload)
            if kind == hb.DATA:
                lengths[stream] = lengths.get(stream, 0) + len(payload)
            count -= kind in (hb.DATA, hb.HEADERS) and flags & hb.END_STREAM
        return list(lengths.values())


def streams(count):
    return range(1, 2 * count, 2)


def put(server, size):
    body = json.dumps({"key": "aw==", "value": base64.b64encode(b"v" * size).decode()})
    assert Https(server.at["client"]).ask("/v3/kv/put", body)[0] == 200


def post(stream, path, message):
    head = [(":method", "POST"), (":scheme", "https"), (":path", path), (":authority", "localhost")]
    return (hb.frame(hb.HEADERS, hb.END_HEADERS, stream, hb.header_block(head)) +
            hb.frame(hb.DATA, hb.END_STREAM, stream, json.dumps(message).encode() if message else b""))


def json_get(stream):
    return post(stream, "/v3/kv/range", {"key": "aw==", "serializable": True})


def wait_until_dropped(server, client):
    """Asks the kernel whether the member still has the connection, because reading would wake the member."""
    ports = [":%04X" % address[1] for address in (client.socket.getpeername(), client.socket.getsockname())]

    def is_open():
        with open("/proc/%d/net/tcp" % server.process.pid) as table:
            return any([row[1][-5:], row[2][-5:]] == ports and row[3] == "01" for row in map(str.split, table))
    wait_for(lambda: not is_open(), "the connection is dropped", PATIENCE_S)


def pings_without_calls():
    """etcd allows them on a port with TLS, and jetcd sends them by default."""
    with Server(**pair()) as server:
        client = Http2(server)
        for _ in range(10):
            client.ping()
        client.socket.close()


def uploads_that_expire():
    """Each one that expires passes its room on to another of the same connection."""
    with Server(**pair()) as server:
        clients = [Http2(server) for _ in range(4)]
        for client in clients:
            client.send(b"".join(
                hb.frame(hb.HEADERS, hb.END_HEADERS, stream,
                         hb.grpc_headers("/etcdserverpb.KV/Put", extra=[("grpc-timeout", "%dm" % (100 + stream))])) +
                hb.frame(hb.DATA, 0, stream, hb.grpc_message(KEY, length=1500000)) for stream in streams(100)))
        for client in clients:
            for _ in range(100):
                assert client.until(hb.RST_STREAM), "closed"
            client.socket.close()
        put(server, 1)


def keepalive_behind_a_full_socket():
    with Server(grpc_keepalive_interval="1s", grpc_keepalive_timeout="1s", **pair()) as server:
        put(server, 1000000)
        gets = b"".join(hb.grpc_call("/etcdserverpb.KV/Range", KEY, stream) for stream in streams(100))
        wait_until_dropped(server, Http2(server, OPEN_WINDOWS + gets))


def requests_that_wait_for_their_client():
    """Empty watches and unread pages are not work in progress, of which a connection may have 4,096."""
    with Server(**pair()) as server:
        for path in ("/v3/watch", "/no/such/page"):
            client = Http2(server, hb.settings(window=0))
            for first in range(0, 4500, 100):
                client.send(b"".join(post(stream, path, None) for stream in streams(4500)[first:first + 100]))
                client.ping()
            client.socket.close()


def lock_expires_behind_a_full_socket():
    """The waiter leaves the queue at its deadline, although it cannot be told."""
    with Server(**pair()) as server:
        put(server, 1000000)
        holder = Https(server.at["client"])
        assert holder.ask("/v3/lease/grant", '{"ID": 1, "TTL": 3600}')[0] == 200
        assert holder.ask("/v3/lock/lock", '{"name": "aw=="}')[0] == 200
        head = hb.grpc_headers("/v3lockpb.Lock/Lock", extra=[("grpc-timeout", "5S")])
        client = Http2(server, OPEN_WINDOWS + hb.frame(hb.HEADERS, hb.END_HEADERS, 1, head) +
                       hb.frame(hb.DATA, hb.END_STREAM, 1, hb.grpc_message(KEY + b"\x10\x01")) +  # lease 1
                       b"".join(hb.grpc_call("/etcdserverpb.KV/Range", KEY, 2 + s) for s in streams(50)))

        def has_left():
            answer = json.loads(holder.ask("/v3/kv/range", '{"key": "ay8x"}')[1])  # k/1
            return int(answer["header"]["revision"]) >= 5 and "kvs" not in answer
        wait_for(has_left, "the waiter's key is deleted", PATIENCE_S)
        client.socket.close()


def unread_json():
    """New requests wait while many answers are unread, and all are answered in the end."""
    for size, count in ((30000, 6000), (300000, 600)):
        with Server(**pair()) as server:
            put(server, size)
            client = Http2(server, hb.settings(window=0))
            for first in range(0, count, 50):
                client.send(b"".join(map(json_get, streams(count)[first:first + 50])))
                client.ping()
            started = sum(value for name, value in server.metrics().items()
                          if name.startswith("grpc_server_started_total") and '"Range"' in name)
            assert 0 < started < count * 0.8, started
            client.send(OPEN_WINDOWS)
            lengths = client.bodies(count)
            assert len(lengths) == count and min(lengths) == max(lengths) > size
            client.socket.close()


def json_on_a_quiet_thread():
    """A list goes on when its client has made room, although nothing else wakes the thread."""
    server = Server(**pair())
    server.environment["CORACLE_FRONTS"] = "1"
    with server:
        put(server, 100000)
        client = Http2(server, OPEN_WINDOWS + hb.settings(window=0))
        # A stalled list goes on after 5 to 20 s, when some timer fires. So many stalls add up to a hang.
        deadline = time.monotonic() + 5 * PATIENCE_S
        for stream in streams(80):
            client.send(post(stream, "/v3/kv/txn", {"success": [{"request_range": {"key": "aw=="}}] * 5}))
            assert client.until(hb.HEADERS), "closed"
            # The list pauses with 270 KB. After the first window, one write takes all the rest.
            for window in (100000, 1 << 30):
                for _ in range(5):
                    client.ping()
                client.send(hb.frame(hb.WINDOW_UPDATE, 0, stream, struct.pack(">I", window)))
            assert client.bodies(1)[0] > 500000 and time.monotonic() < deadline
        client.socket.close()


def events_behind_a_full_socket():
    """Output that piles up after the socket has filled counts towards the bound. Takes 700 MB."""
    with Server(**pair()) as server:
        put(server, 1000000)
        client = Http2(server, OPEN_WINDOWS)
        for stream in streams(2400):
            client.send(hb.frame(hb.HEADERS, hb.END_HEADERS, stream, hb.grpc_headers("/etcdserverpb.Watch/Watch")) +
                        hb.frame(hb.DATA, 0, stream, hb.grpc_message(hb.field(1, KEY))))
            assert client.until(hb.DATA), "closed"
        client.send(b"".join(hb.grpc_call("/etcdserverpb.KV/Range", KEY, 10000 + s) for s in streams(100)))
        for size in [1] * 3 + [30000] * 10:
            put(server, size)
        wait_until_dropped(server, client)


main(pings_without_calls, uploads_that_expire, keepalive_behind_a_full_socket, json_on_a_quiet_thread,
     requests_that_wait_for_their_client, unread_json, events_behind_a_full_socket, lock_expires_behind_a_full_socket)

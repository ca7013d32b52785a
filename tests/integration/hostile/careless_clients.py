"""Clients that open calls, and then stall, cancel, half-close or reset them at any point.

They write their frames by hand, because a library would tidy up. They do not parse the answers, and only count those
that show the cluster's ID or its health."""
import collections
import contextlib
import dataclasses
import fcntl
import itertools
import socket
import ssl
import struct
import termios
import threading
import time

from harness import http2, schema
from harness.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, frame
from harness.waiting import PATIENCE_S, wait_for

from careless_calls import PAGES, Calls

FRAME_BYTES = 16384
GIVE_UP_S = 2  # of a handshake or a write
RESTS_S = [0, 0, 0, 0.001, 0.005, 0.02, 0.05, 0.1, 0.4]
FULL_PACE_S = 4
NO_ERROR, CANCEL = 0, 8

# `protocol` is a function that talks on a Link. The client picks one of the addresses for each connection.
Route = collections.namedtuple("Route", "name protocol addresses has_tls")


def u32(number):
    return struct.pack(">I", number)


def tls_context(protocol):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the servers have --auto-tls
    context.set_alpn_protocols(["h2" if protocol in (grpc, json_over_http2) else "http/1.1"])
    return context


class Link:
    """One connection. Its methods raise OSError when either side has given up."""

    def __init__(self, client, calls):
        self.client, self.calls = client, calls
        self.is_reading = True
        self.socket = socket.socket()

    def connect(self):
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.calls.one_in(3):
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        self.socket.settimeout(0.001 if self.calls.one_in(10) else GIVE_UP_S)
        host, port = self.calls.choice(self.client.route.addresses).split(":")
        self.socket.connect((host, int(port)))
        if self.client.tls:
            self.socket = self.client.tls.wrap_socket(self.socket)

    def send(self, data):
        self.socket.settimeout(GIVE_UP_S)
        cut = self.calls.randint(0, len(data)) if self.calls.one_in(10) else 0
        self.socket.sendall(data[:cut])
        if cut and self.calls.one_in(15):
            raise ConnectionAbortedError
        self.socket.sendall(data[cut:])

    def begin_call(self, data):
        self.send(data)
        self.client.begun += 1

    def rest(self):
        if self.calls.one_in(25 if self.is_reading else 8):
            self.is_reading = not self.is_reading
        end = time.monotonic() + self.calls.choice(RESTS_S) * self.client.crowd.slowness()
        while (left_s := end - time.monotonic()) > 0:
            if self.is_reading:
                self.read(left_s)
            else:
                time.sleep(left_s)
        if self.client.crowd.leaving.is_set():
            raise ConnectionAbortedError

    def read(self, timeout_s):
        self.socket.settimeout(timeout_s)
        with contextlib.suppress(TimeoutError):
            data = self.socket.recv(1 << 16)
            if not data:
                raise ConnectionResetError
            self.client.answered += sum(map(data.count, self.client.crowd.signs_of_answer))

    def steps(self, most):
        """Rests after each turn of the caller's loop."""
        for _ in range(self.calls.randint(1, most)):
            yield
            self.rest()

    def linger(self):
        if self.calls.one_in(3):
            self.socket.shutdown(socket.SHUT_WR)
        for _ in range(self.calls.pick(0, 0, 1, 3, 20)):
            self.rest()

    def close(self):
        if self.socket.fileno() < 0:  # a failed handshake has closed it
            return
        # A FIN would wait behind bytes that the server does not read, so the server could not know that we are gone.
        has_unsent_bytes = any(fcntl.ioctl(self.socket, termios.TIOCOUTQ, bytes(4)))
        if self.calls.one_in(2) or has_unsent_bytes:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        # A reset follows the FIN at once, and not only the server's keepalive probe a minute later.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_LINGER2, -1)
        self.socket.close()


@dataclasses.dataclass
class Stream:
    """Of HTTP/2."""
    link: Link
    id: int
    method: schema.Method
    in_json: bool
    has_ended: bool = False

    def open(self):
        calls, extra = self.link.calls, self.link.calls.headers(self.in_json)
        if self.in_json:
            verb, path = calls.choice(PAGES).split() if calls.one_in(6) else ("POST", self.method.gateway_paths[0])
            self.has_ended = verb != "POST"
            block = http2.header_block([(":method", verb), (":scheme", "https"), (":authority", "127.0.0.1"),
                                        (":path", path), *extra])
        else:
            block = http2.grpc_headers(self.method.path, extra=extra)
        self.link.begin_call(frame(HEADERS, END_HEADERS | END_STREAM * self.has_ended, self.id, block))
        if not calls.one_in(12):
            self.write(ends=self.method.client_streams == calls.one_in(8))

    def write(self, ends=False):
        if self.has_ended:
            return
        data = self.link.calls.messages(self.method, self.in_json)
        while len(data) > FRAME_BYTES:
            self.link.send(frame(DATA, 0, self.id, data[:FRAME_BYTES]))
            self.link.rest()
            data = data[FRAME_BYTES:]
        self.link.send(frame(DATA, END_STREAM * ends, self.id, data))
        self.has_ended = ends

    def half_close(self):
        if not self.has_ended:
            self.link.send(self.link.calls.pick(frame(DATA, END_STREAM, self.id),
                                                frame(HEADERS, END_HEADERS | END_STREAM, self.id)))
        self.has_ended = True

    def cancel(self):
        self.link.send(frame(http2.RST_STREAM, 0, self.id, u32(self.link.calls.pick(NO_ERROR, CANCEL, CANCEL))))
        self.has_ended = True

    def widen_window(self):
        calls = self.link.calls
        self.link.send(frame(http2.WINDOW_UPDATE, 0, calls.pick(0, self.id), u32(calls.pick(1, 5000, 1 << 20))))


def grpc(link, with_json=False):
    calls, streams = link.calls, []

    def new_windows():
        return http2.settings(window=calls.pick(0, 7, 900, 65535, 1 << 24, 1 << 24))

    link.send(http2.PREFACE + new_windows() + frame(http2.SETTINGS, http2.ACK, 0) +
              frame(http2.WINDOW_UPDATE, 0, 0, u32(calls.pick(1, 1 << 28, 1 << 28))))
    for _ in link.steps(120):
        if not streams or calls.one_in(2):
            in_json = with_json and not calls.one_in(8)
            streams.append(Stream(link, 2 * len(streams) + 1, calls.method(in_json), in_json))
            streams[-1].open()
        elif calls.one_in(12):
            link.send(frame(http2.GOAWAY, 0, 0, bytes(8)) if calls.one_in(20) else new_windows())
        else:
            stream = calls.choice(streams[-calls.pick(1, 1, 3, 20):])
            calls.pick(*4 * [stream.write], *2 * [stream.cancel], stream.half_close, stream.widen_window)()


def json_over_http2(link):
    grpc(link, with_json=True)


def pages(link):
    for _ in link.steps(4):
        link.begin_call(http2.http1(*link.calls.choice(PAGES).split(), link.calls.headers(True)))


def whole_bodies(link):
    """HTTP/1.1, without waiting for the answer before the next request."""
    calls = link.calls
    for _ in link.steps(6):
        method = calls.method(True)
        link.begin_call(http2.http1("POST", method.gateway_paths[0], calls.headers(True), calls.messages(method, True)))


def open_bodies(link):
    calls = link.calls
    for _ in link.steps(3):
        method = calls.method(True)
        more = calls.pick([], [("Connection", "close")], [("Expect", "100-continue")])
        link.begin_call(http2.http1("POST", method.gateway_paths[0],
                                    [*calls.headers(True), *more, ("Transfer-Encoding", "chunked")]))
        for _ in link.steps(12 if method.client_streams else 1):
            data = calls.messages(method, True)
            link.send(b"%x\r\n%s\r\n" % (len(data), data))
        link.send(calls.pick(b"0\r\n\r\n", b"0\r\n\r\n", b"0\r\na: b\r\n\r\n", b""))


def websocket_frame(opcode, data=b"", is_final=True):
    """RFC 6455 section 5.2, with a mask of zeros."""
    size = len(data)
    if size < 126:
        length = bytes([0x80 | size])
    else:
        length = struct.pack(">BH", 0xfe, size) if size < 1 << 16 else struct.pack(">BQ", 0xff, size)
    return bytes([0x80 * is_final | opcode]) + length + bytes(4) + data


def websocket(link):
    continuation, text, binary, close, ping = 0, 1, 2, 8, 9
    calls, method = link.calls, link.calls.method(True)
    link.begin_call(http2.http1("GET", method.gateway_paths[0], [
        *calls.headers(True), ("Upgrade", "websocket"), ("Connection", "upgrade"), ("Sec-WebSocket-Version", "13"),
        ("Sec-WebSocket-Key", 22 * "A" + "=="), ("Cookie", "token=" + calls.token())]))
    for _ in link.steps(12):
        data = calls.messages(method, True)
        if calls.one_in(6):
            link.send(websocket_frame(text, data[:9], is_final=False) + websocket_frame(ping))
            link.rest()
            link.send(websocket_frame(continuation, data[9:]))
        else:
            link.send(websocket_frame(calls.pick(text, text, binary), data))
    if calls.one_in(2):
        link.send(websocket_frame(close))


class CarelessClient(threading.Thread):
    def __init__(self, crowd, route, seed):
        super().__init__(daemon=True)
        self.crowd, self.route, self.seed = crowd, route, seed
        self.tls = route.has_tls and tls_context(route.protocol)
        self.begun = self.answered = 0

    def run(self):
        # Each connection has its own seed, so that an early end of one does not change the later ones.
        for number in itertools.count():
            if self.crowd.leaving.wait(0.02 * self.crowd.slowness()):
                return
            link = Link(self, Calls("%s/%d" % (self.seed, number), self.crowd))
            with contextlib.closing(link), contextlib.suppress(OSError):
                link.connect()
                self.route.protocol(link)
                link.linger()


class Crowd:
    """One client for each route, while the block runs. The test keeps `revision` and `tokens` current."""

    def __init__(self, routes, methods, cluster_id, seed):
        self.methods = methods
        self.revision = 1
        self.tokens = {"root": "", "user": ""}
        self.signs_of_answer = [http2.varint(cluster_id), b"%d" % cluster_id, b"%x" % cluster_id, b'"health":']
        self.hurried_at = time.monotonic()
        self.leaving = threading.Event()
        self.clients = [CarelessClient(self, route, "%d/%d" % (seed, n)) for n, route in enumerate(routes)]

    def __enter__(self):
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *unused):
        self.leaving.set()
        for client in self.clients:
            client.join()

    def begun(self):
        return sum(client.begun for client in self.clients)

    def slowness(self):
        """The clients wait for no answer, so they could starve the members of a slow machine. To prevent that, they
        slow down while the test makes no progress."""
        return max(1, (time.monotonic() - self.hurried_at) / FULL_PACE_S)

    def hurry(self, count):
        """Restores the full pace, and waits until so many more calls have begun."""
        self.hurried_at = time.monotonic()
        goal = self.begun() + count
        wait_for(lambda: self.begun() >= goal, "the clients go on", 3 * PATIENCE_S)

    def answers(self):
        """Their number, by the route's name."""
        counts = collections.Counter()
        for client in self.clients:
            counts[client.route.name] += client.answered
        return dict(counts)

"""Clients that are silent, slow or broken hold nobody up. MUTATIONS in the environment gives the number of `mutations`.

    crowds_test.py ETCD CLOCK_LIBRARY [CASE...] [--seed N]
"""
import argparse
import contextlib
import os
import random
import resource
import selectors
import socket
import ssl
import struct
import sys

from harness.clock import Clock
from harness.control_groups import can_make_up_a_host, made_up_host
from harness.tls_rig import CA, Https, Server, both_sides, client_context, main, outcome, pair, tcp
from harness.verdict import skip
from harness.waiting import wait_for

PARSER = argparse.ArgumentParser()
PARSER.add_argument("--seed", type=int, default=1)
OPTIONS, sys.argv[1:] = PARSER.parse_known_args()
CLOCK_LIBRARY = sys.argv.pop(2)
SETTINGS = both_sides(trusted_ca_file=CA.file, **pair())
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def assert_grown_below(server, before_kib, limit_kib):
    """A sanitizer keeps freed memory, so meson.build runs these cases in the plain build too."""
    assert server.sanitized() or server.memory_kib() - before_kib < limit_kib, (before_kib, server.memory_kib())


class Client:
    """TLS whose bytes pass through the test's hands."""

    def __init__(self, context):
        self.input, self.output = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.input, self.output, server_hostname="localhost")

    def flights(self, connection):
        """What it would send, turn by turn. The last turn is a request."""
        while True:
            try:
                self.tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                if self.output.pending:
                    yield self.output.read()
                answer = connection.recv(1 << 16)
                assert answer, "closed during a good handshake"
                self.input.write(answer)
        if self.output.pending:
            yield self.output.read()
        self.tls.write(b"GET /version HTTP/1.1\r\n")
        self.tls.write(b"Host: x\r\nConnection: close\r\n\r\n")
        yield self.output.read()


def until_closed(connection):
    received = b""
    with contextlib.suppress(ConnectionResetError):
        while piece := connection.recv(1 << 16):
            received += piece
    return received


def silent_and_slow():
    """GHSA-6vch-q96h-7gc3: in etcd a silent client held its connection for ever."""
    with Server(["client", "peer"], **SETTINGS) as server:
        at = server.at["client"]
        settled = Https(at)
        assert settled.ask()[0] == 200
        before_kib = server.memory_kib()
        silent = [tcp(server.at[port]) for port in ("client", "peer") for _ in range(500)]
        assert outcome(at) == "200" and outcome(server.at["peer"], path="/version") == "200"
        assert_grown_below(server, before_kib, 3 * len(silent))

        slow = [tcp(at) for _ in range(560)]  # more than there are places for handshakes
        for connection in slow:
            connection.sendall(b"\x16\x03")
        assert outcome(at) == "200"
        assert_grown_below(server, before_kib, 3 * len(silent) + 64 * len(slow))
        assert not any(until_closed(connection) for connection in silent + slow)
        assert settled.ask()[0] == 200


def idle_after_several_records():
    """OpenSSL's buffers are kept between adjacent records, but not after the last one."""
    context = client_context(None, None)
    with Server(**pair()) as server, contextlib.ExitStack() as stack:
        def idle_client():
            connection, client = stack.enter_context(tcp(server.at["client"])), Client(context)
            flights = client.flights(connection)
            connection.sendall(next(flights))
            finished = next(flights)
            client.tls.write(b"GET /metrics HTTP/1.1\r\n")
            client.tls.write(b"Host: x\r\nContent-Length: 40000\r\n\r\n" + bytes(40000))
            connection.sendall(finished + client.output.read())
            answer = b""
            while len(answer) < 40000:
                client.input.write(connection.recv(1 << 16) or b"closed")
                with contextlib.suppress(ssl.SSLWantReadError):
                    while True:
                        answer += client.tls.read(1 << 16)
            assert answer.startswith(b"HTTP/1.1 200")

        for _ in range(50):
            idle_client()
        before_kib = server.memory_kib()
        for _ in range(400):
            idle_client()
        assert_grown_below(server, before_kib, 34 * 400)  # each takes 24 KiB, and a buffer has 17


def a_busy_host_finishes_its_handshakes():
    """It has more clients than there are places, and answers none until the member has begun with all of them."""
    context = client_context(None, None)
    with Server(**pair()) as server:
        connections = [tcp(server.at["client"]) for _ in range(530)]
        clients = [Client(context) for _ in connections]
        turns = [client.flights(connection) for client, connection in zip(clients, connections)]
        for connection, hello in zip(connections, [next(flights) for flights in turns]):
            connection.sendall(hello)
        assert all(connection.recv(1, socket.MSG_PEEK) for connection in connections)
        for connection, flights in zip(connections, turns):
            connection.sendall(b"".join(flights))
        for connection, client in zip(connections, clients):
            client.input.write(until_closed(connection))
            assert client.tls.read().startswith(b"HTTP/1.1 200")


def contained():
    if not can_make_up_a_host():
        skip("no control groups, or no namespaces for this user")
    server = Server(**pair())
    server.wrapper = made_up_host(server.cluster.dir, {"memory.max": 64 << 20})
    return server


class Crowd:
    """Clients that have sent their first flight, and pause."""

    def __init__(self, server, count):
        context = client_context(None, None)
        self.clients = {tcp(server.at["client"]): Client(context) for _ in range(count)}
        self.waiting = selectors.DefaultSelector()
        turns = [client.flights(connection) for connection, client in self.clients.items()]
        for connection, flights, hello in zip(self.clients, turns, [next(flights) for flights in turns]):
            connection.sendall(hello)
            self.waiting.register(connection, selectors.EVENT_READ, flights)

    def begun(self):
        return len(self.waiting.select(0))

    def finish(self):
        while self.waiting.get_map():
            for key, _ in wait_for(lambda: self.waiting.select(1), "further handshakes begin"):
                self.waiting.unregister(key.fileobj).fileobj.sendall(b"".join(key.data))

    def assert_served(self):
        for connection, client in self.clients.items():
            client.input.write(until_closed(connection))
            assert client.tls.read().startswith(b"HTTP/1.1 200")


@contextlib.contextmanager
def paused_storm():
    """More clients pause than 64 MiB have memory for."""
    server = contained()
    clock = Clock(os.path.join(server.cluster.dir, "clock"), os.path.abspath(CLOCK_LIBRARY))
    server.environment.update(clock.environment)
    with server, clock.held():
        storm = Crowd(server, 800)
        wait_for(lambda: storm.begun() == 512, lambda: "512 handshakes begin, not %d" % storm.begun())
        clock.leap(5)
        wait_for(lambda: storm.begun() > 512 + 128, "the memory for handshakes is used up")
        yield server, clock, storm


def a_storm_in_a_container():
    """None is cut off, and new clients overtake the queued ones."""
    with paused_storm() as (server, clock, storm):
        newcomers = Crowd(server, 50)
        while not newcomers.begun():
            before = storm.begun()
            clock.leap(1)
            wait_for(lambda before=before: newcomers.begun() or storm.begun() > before, "one more place is freed")
        newcomers.finish()
        storm.finish()
        newcomers.assert_served()
        storm.assert_served()


def a_stream_of_stalled_clients_in_a_container():
    """A new client amid them is neither the oldest nor the newest in the queue."""
    with paused_storm() as (server, clock, _):
        crowds = [Crowd(server, count) for count in (100, 1, 100)]
        newcomer = crowds[1]
        for _ in range(4):  # the storm's handshakes stay younger than 10 s
            clock.leap(1)
            if newcomer.waiting.select(5):
                break
        newcomer.finish()
        newcomer.assert_served()


def stalled_clients_in_a_container():
    """They are closed once it is clear that they do not just pause."""
    with contained() as server:
        stalled = [tcp(server.at["client"]) for _ in range(1200)]
        for connection in stalled:
            connection.sendall(b"\x16\x03")
        assert outcome(server.at["client"]) == "200"
        server.wait_line("too slow while others waited")


def a_few_slow_clients_shield_no_stalled_ones():
    """Two slow clients a second finish their handshakes, while stalled ones hold all places."""
    context = client_context(None, None)
    hello = next(Client(context).flights(None))
    with Server(**pair()) as server:
        def begin():
            connection = tcp(server.at["client"])
            flights = Client(context).flights(connection)
            connection.sendall(next(flights))
            return connection, flights

        slow = [begin() for _ in range(20)]
        assert all(connection.recv(1, socket.MSG_PEEK) for connection, _ in slow)
        stalled = [tcp(server.at["client"]) for _ in range(512)]
        for connection in stalled:
            connection.sendall(hello)
        assert all(connection.recv(1) for connection in stalled)  # so the slow ones have lost their places
        waiting = selectors.DefaultSelector()
        for connection, flights in slow:
            connection.sendall(b"".join(flights))
            until_closed(connection)
            if not waiting.get_map():
                waiting.register(begin()[0], selectors.EVENT_READ)
            if waiting.select(0.5):
                return
        raise AssertionError("a new client was kept out")


def too_many_stall():
    """The peer port keeps 512 stalled handshakes beside its 512 places."""
    with Server(["peer"], **pair(prefix="peer_")) as server:
        stalled = [tcp(server.at["peer"]) for _ in range(1100)]
        for connection in stalled:
            connection.sendall(b"\x16\x03")
        assert outcome(server.at["peer"], path="/version") == "200"
        server.wait_line("too slow while others waited")
        for connection in stalled:
            connection.close()
        assert outcome(server.at["peer"], path="/version") == "200"


def in_small_pieces():
    """The client also ends its half without close_notify, and still gets its answer."""
    with Server(**SETTINGS) as server, tcp(server.at["client"]) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client = Client(client_context())
        for flight in client.flights(connection):
            for byte in flight:
                connection.sendall(bytes([byte]))
        connection.shutdown(socket.SHUT_WR)
        client.input.write(until_closed(connection))
        assert b"etcdserver" in b"".join(iter(client.tls.read, b""))  # b"" is the server's close_notify


def stop_during_handshakes():
    hello = next(Client(client_context()).flights(None))
    with Server(["client", "peer"], **SETTINGS) as server:
        connections = [tcp(server.at[port]) for port in ("client", "peer") for _ in range(100)]
        for connection in connections:
            connection.sendall(hello)
        assert connections[0].recv(1)


def mutate(rng, data):
    data = bytearray(data)
    for _ in range(rng.choice((1, 1, 2, 4))):
        at, way = rng.randrange(min(len(data), rng.choice((16, 256, 1 << 16)))), rng.randrange(5)
        if way < 2:
            data[at] ^= rng.choice((1, 0x80, 0xff, rng.randrange(1, 256)))
        elif way == 2:
            data[at:at] = rng.randbytes(rng.randrange(1, 40))
        elif way == 3:
            del data[at + 1:at + rng.randrange(2, 400)]
        else:
            data += data[:rng.randrange(len(data)) + 1]
    return data


def mutations():
    rng, count = random.Random(OPTIONS.seed), int(os.environ.get("MUTATIONS", 2000))
    contexts = [client_context(version=version) for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
    hellos = [next(Client(context).flights(None)) for context in contexts + [client_context(alpn=["h2", "http/1.1"])]]
    with Server(["client", "peer"], log_level="error", **SETTINGS) as server:
        before_kib = server.memory_kib()
        for turn in range(count):
            with tcp(server.at[rng.choice(("client", "peer"))]) as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                flight = rng.choice(hellos)
                if turn % 20 == 0:  # the certificate's turn, or the records behind the handshake
                    flights = Client(rng.choice(contexts)).flights(connection)
                    for _ in range(rng.choice((1, 2))):
                        connection.sendall(next(flights))
                    flight = next(flights)
                connection.sendall(mutate(rng, flight))
                with contextlib.suppress(OSError):
                    connection.shutdown(socket.SHUT_WR)
                until_closed(connection)
            if turn % 1000 == 999:
                assert_grown_below(server, before_kib, 32 << 10)
        assert outcome(server.at["client"]) == "200"


main(silent_and_slow, a_busy_host_finishes_its_handshakes, a_few_slow_clients_shield_no_stalled_ones, too_many_stall,
     in_small_pieces, stop_during_handshakes, mutations, a_storm_in_a_container, stalled_clients_in_a_container,
     a_stream_of_stalled_clients_in_a_container, idle_after_several_records)

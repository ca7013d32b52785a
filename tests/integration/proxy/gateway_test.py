#!/usr/bin/env python3
"""etcd gateway: members that go and come back, clients that are slow, and flags that are wrong."""
import random
import socket
import sys
import threading

from harness.cluster import Cluster, free_ports, http_get
from harness.proxies import Proxy, write_through_outages
from harness.verdict import leave, run_cases


def connect(proxy):
    host, port = proxy.client.split(":")
    return socket.create_connection((host, int(port)), 60)


def outages(etcd):
    """Members that come back are used long before the retry delay is over."""
    with Cluster(etcd, 3) as cluster, Proxy(cluster, "--retry-delay=1h", kind="gateway") as gateway:
        def clients_are_turned_away():
            with connect(gateway) as client:
                assert client.recv(1) == b""
            gateway.wait_for_log("deactivated endpoint", count=3)
        write_through_outages(cluster, gateway, clients_are_turned_away)


def probes(etcd):
    cluster = Cluster(etcd)
    by_name = "--endpoints=http://" + cluster.endpoints().replace("127.0.0.1", "localhost")
    with Proxy(cluster, "--retry-delay=50ms", by_name, kind="gateway") as gateway:
        assert http_get("http://%s/version" % gateway.client, 30)[0] == 0
        gateway.wait_for_log("failed to activate endpoint")
        with cluster:
            gateway.wait_for_log('"activated"')
            assert http_get("http://%s/version" % gateway.client, 30)[0] == 200


def slow_client(etcd):
    """The server is held back while its client does not read, and others are served meanwhile. A
    client that has shut its sending side gets every byte."""
    data = random.Random(1).randbytes(1 << 20) * 64
    port, = free_ports(1)
    with socket.create_server(("127.0.0.1", port)) as server, \
            Proxy(Cluster(etcd), "--endpoints=127.0.0.1:%d" % port, kind="gateway") as gateway:
        slow = connect(gateway)
        slow.sendall(b"request")
        slow.shutdown(socket.SHUT_WR)
        sender, sent = server.accept()[0], 0
        assert sender.recv(100, socket.MSG_WAITALL) == b"request"
        sender.settimeout(0.3)
        try:
            while sent < len(data):
                sent += sender.send(memoryview(data)[sent:])
        except TimeoutError:
            sender.settimeout(60)
        assert sent < len(data), "the gateway has taken all"

        with connect(gateway) as other, server.accept()[0] as served:
            served.sendall(b"!")
            assert other.recv(1) == b"!"

        def send_rest():
            with sender:
                sender.sendall(data[sent:])
        threading.Thread(target=send_rest, daemon=True).start()
        assert slow.makefile("rb").read() == data


def pieces_of_any_size(etcd):
    """Large pieces take another way than small ones. Each arrives whole and at once, and so does the end."""
    rng = random.Random(2)
    port, = free_ports(1)
    with socket.create_server(("127.0.0.1", port)) as server, \
            Proxy(Cluster(etcd), "--endpoints=127.0.0.1:%d" % port, kind="gateway") as gateway, \
            connect(gateway) as client, server.accept()[0] as served:
        served.settimeout(60)
        ways = [(client, served.makefile("rb")), (served, client.makefile("rb"))]
        sizes = [rng.choice([1, 100, 8191, 8192, 65536, 262144, 262145, 3 << 20]) for _ in range(60)] + [50_000]
        for size in sizes:
            for sender, reader in ways:
                piece = rng.randbytes(size)
                threading.Thread(target=sender.sendall, args=(piece,), daemon=True).start()
                assert reader.read(size) == piece, size
        for sender, reader in ways:
            sender.shutdown(socket.SHUT_WR)
            assert reader.read() == b""


def refusals(etcd):
    cluster = Cluster(etcd)
    port, = free_ports(1)
    own = "127.0.0.1:%d" % port
    with socket.create_server(("127.0.0.1", port)):
        for flags, text in [
            (["--endpoints=localhost"], 'error parsing endpoint "localhost"'),
            (["--endpoints="], "no endpoints found"),
            (["--listen-addr=nonsense"], "failed to validate listen address: nonsense"),
            (["--listen-addr=" + own], "listen tcp %s: bind: address already in use" % own),
            (["--listen-addr=" + own, "--endpoints=" + own], "should not resolve to the gateway listen addr"),
            (["--listen-addr=:%d" % port, "--endpoints=" + own], "should not resolve to the gateway listen addr"),
            (["--nonsense"], "Error: unknown flag: --nonsense"),
        ]:
            said = Proxy(cluster, *flags, kind="gateway").refusal()
            assert text in said, (flags, said)


if __name__ == "__main__":
    leave(run_cases([outages, probes, slow_client, pieces_of_any_size, refusals], sys.argv[1], only=sys.argv[2:]))

#!/usr/bin/env python3
"""Our clients reach a member although DNS is slow, and although its name has dead addresses too.

    names_test.py ETCD LIBRARY_SHELL [CASE...]
"""
import contextlib
import signal
import socket
import sys
import threading
import time

from harness import name_server
from harness.client import Client, error_of
from harness.cluster import Cluster, free_ports
from harness.programs import Live
from harness.proxies import Proxy, ctl, put
from harness.raw import Side
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

from library import Library

SLOW_S = 2.5  # more than the time for dialling
# The system sorts addresses by how near they are to its own, 127.0.0.1.
OFF, FROZEN, ALIVE = "127.0.0.2", "127.0.0.4", "127.0.0.200"
ADDRESSES = {"slow.test": [ALIVE], "quick.test": [ALIVE], "several.test": [OFF, FROZEN, ALIVE],
             "fleeting.test": ["127.0.0.1"], "for-gateway.test": [ALIVE], "two.test": [OFF, ALIVE]}
outage, gateway_runs, gateway_asks = threading.Event(), threading.Event(), threading.Event()


def resolve(name, kind):
    if name == "fleeting.test" and outage.is_set():
        return name_server.SERVER_FAILURE, []
    if name == "slow.test":
        time.sleep(SLOW_S)
    if name == "for-gateway.test" and gateway_runs.is_set():
        gateway_asks.set()
        threading.Event().wait()
    if name == "unanswered.test":
        threading.Event().wait()
    return 0, [socket.inet_aton(a) for a in ADDRESSES.get(name, []) if kind == name_server.A]


def all_reach(etcd, shell, cluster, port, *hosts):
    endpoints = ",".join("http://%s:%d" % (host, port) for host in hosts)

    def etcdctl():
        ctl(etcd, "--endpoints", endpoints, "--command-timeout=20s", "put", "k", "v", status=0)

    def library():
        with Library(shell, endpoints) as client:
            client.must("put", "k")

    def proxy():
        with Proxy(cluster, "--endpoints=" + endpoints) as in_front:
            put(Side(in_front.client), b"k")

    def v2_tool():
        ctl(etcd, "--no-sync", "--endpoints", endpoints, "--timeout=2s" if "slow" in endpoints else "--timeout=20s",
            "--total-timeout=20s", "set", "k", "v", environment={"ETCDCTL_API": "2"}, status=0)
    # HTTP/1.1 has no greeting that would tell a frozen member from a slow one.
    run_cases([etcdctl, library, proxy] + ([v2_tool] if "several.test" not in hosts else []), at_once=4)


def slow_dns(etcd, shell, cluster, port):
    all_reach(etcd, shell, cluster, port, "slow.test")


def dead_addresses(etcd, shell, cluster, port):
    with contextlib.ExitStack() as stack:
        stack.enter_context(socket.create_server((FROZEN, port)))
        stack.enter_context(socket.create_server((OFF, port), backlog=0))
        stack.enter_context(socket.create_connection((OFF, port)))  # the queue is full: further SYNs are dropped
        all_reach(etcd, shell, cluster, port, "several.test")


def a_name_without_answer(etcd, shell, cluster, port):
    """It holds up no other name. The resolver waits longer than the command."""
    endpoints = ",".join("%s.test:%d" % (host, port) for host in ["unanswered"] * 4 + ["quick"])
    for _ in range(3):
        ctl(etcd, "--endpoints", endpoints, "--command-timeout=20s", "put", "k", "v", status=0)


def nobody_waits_for_that_name_at_the_end(etcd, shell, cluster, port):
    """The resolver would give up after two minutes, later than the harness."""
    endpoints = "unanswered.test:%d,quick.test:%d" % (port, port)
    for _ in range(6):  # the first endpoint is a random one
        ctl(etcd, "--endpoints", endpoints, "--command-timeout=20s", "endpoint", "status", "--cluster", status=0)
    with Library(shell, endpoints) as client:
        client.must("put", "k")
    with Proxy(cluster, "--endpoints=" + endpoints) as proxy:
        put(Side(proxy.client), b"k")
    with Proxy(cluster, "--endpoints=for-gateway.test:%d" % port, kind="gateway") as gateway:
        gateway_runs.set()
        host, _, gateway_port = gateway.client.rpartition(":")
        with socket.create_connection((host, int(gateway_port))):
            assert gateway_asks.wait(PATIENCE_S)


def a_stream_leaves_an_address_that_declines(etcd, *unused):
    """The name's first address is that of a member which has lost the other of its cluster."""
    port, = free_ports(1)
    lost, sound = Cluster(etcd, 2, ["--heartbeat-interval=50", "--election-timeout=250"]), Cluster(etcd)
    for member, address in (lost.members[0], OFF), (sound.members[0], ALIVE):
        member.flags = ["--listen-client-urls=http://%s,http://%s:%d" % (member.client, address, port)]
    with lost, sound, Client(lost.members[0], repeats=True) as alone:
        lost.members[1].kill()
        wait_for(lambda: "no connection available" in error_of(alone.get, b"k", timeout=1)[1], "it declines")
        lease = "%x" % Client(sound.members[0]).grant(600)
        renewing = Live(etcd + "ctl", "two.test:%d" % port, ["lease", "keep-alive", lease])
        wait_for(lambda: renewing.text() or renewing.errors(), "a renewal")
        assert "keepalived" in renewing.end(signal.SIGTERM)[1], renewing.errors()


def a_restart_without_name_servers(etcd, shell, *unused):
    """The name server may itself depend on the cluster."""
    with Cluster(etcd) as cluster:
        member = cluster.members[0]
        endpoint = member.client.replace("127.0.0.1", "fleeting.test")
        with Proxy(cluster, "--endpoints=" + endpoint) as proxy, Library(shell, endpoint) as client:
            put(Side(proxy.client), b"k")
            client.must("put", "k")
            outage.set()
            member.stop()
            member.start()
            put(Side(proxy.client), b"k")
            client.must("get", "k")


def main(etcd, shell, *only):
    name_server.isolate(resolve)
    cluster = Cluster(etcd, flags=["--enable-v2"])
    member = cluster.members[0]
    port = int(member.client.split(":")[1])
    member.flags = ["--listen-client-urls=http://%s,http://%s:%d" % (member.client, ALIVE, port)]
    with cluster:
        run_cases([slow_dns, dead_addresses, a_name_without_answer, nobody_waits_for_that_name_at_the_end,
                   a_stream_leaves_an_address_that_declines, a_restart_without_name_servers],
                  etcd, shell, cluster, port, only=only, at_once=4)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

"""addresses_test.py ETCD ETCDCTL [CASE...]

Wildcard addresses serve IPv4 and IPv6, in members and proxies. A cluster with TLS works on IPv6 alone.
"""
import json
import os
import socket
import sys

from harness import own_network
from harness.cluster import Cluster, Member, http_get
from harness.pki import Cert
from harness.programs import etcdctl
from harness.proxies import READY
from harness.verdict import run_cases
from harness.waiting import wait_for

ETCD, ETCDCTL = sys.argv[1:3]
PATIENT = ["--dial-timeout=60s", "--command-timeout=60s"]
BOTH = ["127.0.0.1", "[::1]"]


def started(cluster, name, *args):
    member = Member(cluster, name, ETCD, 0, 0)
    member.args = lambda: [ETCD, *args]
    member.environment = {"ETCD_DATA_DIR": member.dir}
    return member.start()


def wait_healthy(member, address):
    wait_for(lambda: http_get("http://%s/health" % address)[0] == 200, lambda: address + " is healthy:\n" + member.log_tail())


def ctl(endpoints, *words):
    return etcdctl(ETCDCTL, endpoints, *PATIENT, *words).stdout


def wildcards_serve_both_families():
    for listen in ("http://0.0.0.0:%d", "http://[::]:%d", "http://0.0.0.0:%d,http://[::1]:%d"):
        with Cluster(ETCD, 0) as cluster:
            member = started(cluster, "a", "--advertise-client-urls=http://127.0.0.1:2379", "--audit-log=log", *(
                "--listen-%s-urls=%s" % (kind, listen.replace("%d", str(port)))
                for kind, port in (("client", 2379), ("peer", 2380), ("metrics", 2381))))
            for host in BOTH:
                wait_healthy(member, host + ":2379")
                wait_healthy(member, host + ":2381")
                assert http_get("http://%s:2380/version" % host)[0] == 200
            ctl(":2379", "user", "add", "u:secret")
            member.wait_for_log("UserAdd", '"127.0.0.1:')  # and not ::ffff:127.0.0.1


def ipv4_is_served_where_the_ipv6_port_is_taken():
    with Cluster(ETCD, 0) as cluster, socket.create_server(("::", 2379), family=socket.AF_INET6):
        advertise = "--advertise-client-urls=http://127.0.0.1:2379"
        member = started(cluster, "a", advertise, "--listen-client-urls=http://[::]:2379")
        member.wait_exit(1)
        assert "address already in use" in member.log_text()
        member = started(cluster, "b", advertise, "--listen-client-urls=http://0.0.0.0:2379")
        member.wait_for_log("listening on IPv4 alone")
        wait_healthy(member, "127.0.0.1:2379")


def proxies_serve_both_families():
    with Cluster(ETCD) as cluster:
        ctl(cluster.endpoints(), "put", "k", "v")
        for kind in ("gateway", "grpc-proxy"):
            for listen, hosts in (("0.0.0.0", BOTH), ("", BOTH), ("localhost", ["127.0.0.1"])):
                proxy = started(cluster, kind + listen, kind, "start", "--listen-addr=%s:2379" % listen,
                                "--endpoints=" + cluster.endpoints().removeprefix("127.0.0.1"))
                proxy.wait_for_log(READY[kind])
                for host in hosts:
                    assert ctl(host + ":2379", "get", "k") == "k\nv\n"
                proxy.stop()


def the_default_route_is_advertised():
    with Cluster(ETCD, 0) as cluster:
        member = started(cluster, "a", "--name=a", "--listen-peer-urls=http://0.0.0.0:2390",
                         "--listen-client-urls=http://0.0.0.0:2389", "--advertise-client-urls=http://localhost:2379")
        wait_healthy(member, "127.0.0.1:2389")
        assert ", a, http://10.0.0.7:2390, http://10.0.0.7:2389," in ctl(":2389", "member", "list")


def the_old_discovery_matters_only_without_data():
    with Cluster(ETCD, 0) as cluster:
        old = "--discovery=http://localhost:1/token"
        member = started(cluster, "a", old)
        member.wait_exit(1)
        assert "use --initial-cluster" in member.log_text()
        for args in ([], [old]):
            member = started(cluster, "a", *args)
            wait_healthy(member, "127.0.0.1:2379")
            member.stop()


def a_cluster_on_ipv6_alone():
    """Two members go by names and one by its address. It takes IPv4 away, so it must be the last case."""
    own_network.ip("link del out", "addr del 127.0.0.1/8 dev lo", *("addr add fd00::%d/128 dev lo nodad" % i for i in (1, 2, 3)))
    hosts = ["one.test", "two.test", "[fd00::3]"]
    peers = ["https://%s:%d" % (host, 2480 + i) for i, host in enumerate(hosts)]
    clients = ["https://%s:%d" % (host, 2470 + i) for i, host in enumerate(hosts)]
    authority = Cert("authority", ca=True)
    cert = Cert("member", authority, hosts=["one.test", "two.test", "fd00::1", "fd00::2", "fd00::3"])
    as_client = ["--cacert", authority.file, "--cert", cert.file, "--key", cert.key_file]

    def start(i, count, state):
        tls = ["--%s%s-file=%s" % (side, what, path) for side in ("", "peer-")
               for what, path in (("cert", cert.file), ("key", cert.key_file), ("trusted-ca", authority.file))]
        return started(cluster, "m%d" % i, "--name=m%d" % i, *tls, "--strict-reconfig-check=false",
                       "--listen-peer-urls=https://0.0.0.0:%d" % (2480 + i), "--initial-advertise-peer-urls=" + peers[i],
                       "--listen-client-urls=https://0.0.0.0:%d" % (2470 + i), "--advertise-client-urls=" + clients[i],
                       "--listen-metrics-urls=http://[::]:%d" % (2490 + i), "--initial-cluster-state=" + state,
                       "--initial-cluster=" + ",".join("m%d=%s" % pair for pair in enumerate(peers[:count])))

    with Cluster(ETCD, 0) as cluster:
        members = [start(i, 2, "new") for i in range(2)]
        for i, member in enumerate(members):
            wait_healthy(member, "[::1]:%d" % (2490 + i))
        ctl(clients[0], *as_client, "put", "k", "v")
        ctl(clients[1], *as_client, "member", "add", "m2", "--peer-urls", peers[2])
        wait_healthy(start(2, 3, "existing"), "[::1]:2492")
        assert ctl(clients[2], *as_client, "get", "k") == "k\nv\n"
        statuses = json.loads(ctl(clients[2], *as_client, "endpoint", "status", "--cluster", "-w", "json"))
        assert sorted(status["Endpoint"] for status in statuses) == sorted(clients)


if __name__ == "__main__":
    ETCD, ETCDCTL = os.path.abspath(ETCD), os.path.abspath(ETCDCTL)
    own_network.enter("fd00::1 one.test\nfd00::2 two.test")
    own_network.add_default_route("10.0.0.7")
    run_cases([wildcards_serve_both_families, ipv4_is_served_where_the_ipv6_port_is_taken, proxies_serve_both_families,
               the_default_route_is_advertised, the_old_discovery_matters_only_without_data,
               a_cluster_on_ipv6_alone], only=sys.argv[3:])

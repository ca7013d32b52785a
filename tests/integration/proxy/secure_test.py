#!/usr/bin/env python3
"""Users and TLS with the gRPC proxy and with the discovery service."""

import sys

from harness.cluster import Cluster, free_ports, http_get
from harness.pki import Cert, write
from harness.proxies import Proxy, ctl, must_ctl, range_request, values_of
from harness.raw import PUT, RANGE, Side, field, grpc, number_of
from harness.tls_rig import CA, SERVER, USER, Server, pair
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import Stream

from seekers import ROOT, assert_refused, by_service

LEASE = "/etcdserverpb.Lease/Lease"
AS_USER = ("--cacert=" + CA.file, "--cert=" + USER.file, "--key=" + USER.key_file)


def enable_users(etcd, endpoint, prefix):
    """alice may read and write under the prefix; bob may do nothing."""
    for command in ("user add root:pw", "user add alice:pw", "user add bob:pw", "role add r", "user grant-role alice r",
                    "role grant-permission r --prefix readwrite " + prefix, "auth enable"):
        must_ctl(etcd, "--endpoints", endpoint, *command.split())


def users(etcd):
    """Nobody profits from what another user has read, watches or renews, even on the same connection."""
    with Cluster(etcd, flags=["--bcrypt-cost=4"]) as cluster, \
            Proxy(cluster, "--experimental-enable-grpc-logging") as proxy:
        enable_users(etcd, proxy.client, "k")
        side = Side(proxy.client)

        def log_in(name):
            answer = side.must("/etcdserverpb.Auth/Authenticate", field(1, name) + field(2, b"pw"), 60)
            return number_of(answer, 2).decode()

        def call(metadata, path, request):
            try:
                return side.channel.unary_unary(path)(request, 60, metadata)
            except grpc.RpcError as e:
                return e.details()

        token, bob = log_in(b"alice"), log_in(b"bob")
        read = range_request(b"k", serializable=True)
        call([("token", token)], LEASE + "Grant", field(1, 600) + field(2, 7))
        call([("token", token)], PUT, field(1, b"k") + field(2, b"secret") + field(3, 7))
        for header in ("token", "authorization"):
            alice = [(header, token)]
            watcher = Stream(side, metadata=alice)
            assert not watcher.create(b"k").canceled
            for other, refusal in [([(header, bob)], "permission denied"), ([], "user name is empty"),
                                   ([(header, "made.1")], "invalid auth token")]:
                assert values_of(call(alice, RANGE, read)) == {b"k": b"secret"}
                assert refusal in call(other, RANGE, read)
                assert refusal in Stream(side, metadata=other).create(b"k").reason
                renewing = side.channel.stream_stream(LEASE + "KeepAlive")(iter([field(1, 7)] * 50), 60, alice)
                assert refusal in call(other, LEASE + "KeepAlive", field(1, 7))
                assert len(list(renewing)) == 50

        call(alice, RANGE, read)
        must_ctl(etcd, "--endpoints", cluster.endpoints(), "--user=root:pw", "user", "revoke-role", "alice", "r")
        assert "permission denied" in watcher.create(b"k").reason
        wait_for(lambda: call(alice, RANGE, read) == "etcdserver: permission denied", "the cached answer runs out")
        proxy.wait_healthy()
        assert token not in proxy.log_text() and '"pw' not in proxy.log_text()


def tls(etcd):
    nameless, pages = Cert(None, CA), "http://127.0.0.1:%d" % free_ports(1)[0]
    with Server(**pair(), trusted_ca_file=CA.file) as member:
        to_member = ("--endpoints=" + member.at["client"], "--cacert=" + CA.file,
                     "--cert=" + nameless.file, "--key=" + nameless.key_file)
        assert "cert has non empty Common Name (user)" in Proxy(member.cluster, *to_member, *AS_USER).refusal()
        assert "needs both" in Proxy(member.cluster, "--trusted-ca-file=" + CA.file).refusal()
        with Proxy(member.cluster, *to_member, "--auto-tls") as proxy:
            must_ctl(etcd, "--endpoints=https://" + proxy.client, "--insecure-skip-tls-verify", "put", "k", "v")
        with Proxy(member.cluster, *to_member, "--cacert=" + Cert("stranger").file) as proxy:
            proxy.wait_for_log("unknown authority")
        with Proxy(member.cluster, *to_member, "--cert-file=" + SERVER.file, "--key-file=" + SERVER.key_file,
                   "--trusted-ca-file=" + CA.file, "--metrics-addr=" + pages) as proxy:
            get = ("--endpoints=https://" + proxy.client, "get", "k")
            assert must_ctl(etcd, *AS_USER, *get) == "k\nv\n"
            assert ctl(etcd, "--cacert=" + CA.file, *get).returncode != 0
            wait_for(lambda: "etcd_server_has_leader" in http_get(pages + "/metrics", 60)[1], "the member's metrics")

            # The member would refuse this certificate, so the read shows that the proxy has not taken it.
            named = Cert("root", Cert("stranger"))
            write(nameless.file, named.chain)
            write(nameless.key_file, named.key_pem)
            member.kill()
            member.start().wait_healthy()
            assert must_ctl(etcd, *AS_USER, *get) == "k\nv\n"


def discovery_service(etcd):
    size = ("put", ROOT.decode() + "_config/size", "1")
    with Server(**pair(), trusted_ca_file=CA.file) as service:
        at = service.at["client"]
        must_ctl(etcd, "--endpoints", at, "--dial-timeout=0s", *AS_USER, *size)
        assert_refused(by_service(etcd, at, 1, "--discovery-cacert=" + CA.file + ".gone"), "no such file")
        by_service(etcd, at, 1, *("--discovery-" + flag[2:] for flag in AS_USER)).start().stop()
    with Cluster(etcd, flags=["--bcrypt-cost=4"]) as service:
        at, alice = service.endpoints(), "--discovery-user=alice"
        must_ctl(etcd, "--endpoints", at, *size)
        enable_users(etcd, at, ROOT.decode())
        assert_refused(by_service(etcd, at, 1, alice, "--discovery-password=wrong"), "authentication failed")
        with by_service(etcd, at, 1, alice, "--discovery-password=pw") as cluster:
            assert "password=pw" not in cluster.members[0].log_text()


if __name__ == "__main__":
    leave(run_cases([users, tls, discovery_service], sys.argv[1], only=sys.argv[2:]))

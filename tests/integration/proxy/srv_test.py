#!/usr/bin/env python3
"""DNS SRV records for members, etcdctl and the proxies."""
import socket
import struct
import sys

from harness.cluster import Cluster
from harness.name_server import NO_SUCH_NAME, REFUSED, SERVER_FAILURE, SRV, A, isolate, search_list
from harness.pki import Cert
from harness.proxies import Proxy, ctl, must_ctl
from harness.raw import STATUS, Side, number_of
from harness.tls_rig import CA, Server, pair
from harness.verdict import leave, run_cases

from seekers import assert_refused, published_members, seekers

DOMAIN = "--discovery-srv=etcd.test"
zone = {}  # name: [(priority, weight, port, target)]; every name that begins with "host" is 127.0.0.1


def encode_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".") if label) + b"\0"


def resolve(name, kind):
    if name.endswith((".failing", ".refusing")):
        return SERVER_FAILURE if name.endswith(".failing") else REFUSED, []
    if name.startswith("host"):
        return 0, [socket.inet_aton("127.0.0.1")] if kind == A else []
    if name in zone and kind == SRV:
        return 0, [struct.pack("!3H", *record[:3]) + encode_name(record[3]) for record in zone[name]]
    return SERVER_FAILURE if name.startswith("failing") else NO_SUCH_NAME, []


def record(address, priority=0, target="host.etcd.test"):
    return priority, 0, int(address.rsplit(":", 1)[1]), target


def members(etcd):
    """Members advertise addresses, and the records hold names. Useless records are left out."""
    cluster = seekers([etcd] * 3, DOMAIN, "--discovery-srv-name=blue")
    cluster.members[0].name = "0"  # as the others are called at first
    good = [record(m.peer_url, target="host%d.etcd.test" % i) for i, m in enumerate(cluster.members)]
    zone.clear()
    zone["_etcd-server-blue._tcp.etcd.test"] = good + [(0, 0, 1, t) for t in ("gone.etcd.test", "host,x=y", ".")]
    with cluster:
        found = {m["name"]: m["peerURLs"] for m in published_members(etcd, cluster.members[2])}
        assert found == {m.name: ["http://%s:%d" % (r[3], r[2])] for m, r in zip(cluster.members, good)}, found
        zone.clear()
        cluster.members[0].kill()
        cluster.members[0].start().wait_healthy()


def search_domains(etcd):
    """As in a Pod, the search domains are asked first. Some of their servers fail."""
    for domains, suffix in ("failing refusing", ""), ("refusing failing", ""), ("failing refusing good", ".good"):
        cluster = seekers([etcd], DOMAIN)
        member = cluster.members[0]
        member.environment = {"LOCALDOMAIN": domains, "RES_OPTIONS": "ndots:5"}
        zone.clear()
        zone["_etcd-server._tcp.etcd.test" + suffix] = [record(member.peer_url), (0, 0, 1, "gone.etcd.test")]
        zone["_etcd-client._tcp.etcd.test" + suffix] = [record(member.client)]
        with cluster:
            assert ctl(etcd, DOMAIN, "put", "a", "b", environment=member.environment).stdout == "OK\n"


def many_search_domains(etcd):
    """A Pod may have 32, of which the C library shows six, and fewer if they are long."""
    with Cluster(etcd) as cluster:
        zone.clear()
        zone["_etcd-client._tcp.etcd.test.good"] = [record(cluster.members[0].client)]
        for others in "a b c d e f g", " ".join(letter * 60 + ".longname" for letter in "abcd"):
            with search_list(others + " good"):
                assert ctl(etcd, DOMAIN, "put", "a", "b").stdout == "OK\n"


def refusals(etcd):
    zone.clear()
    cluster = seekers([etcd], DOMAIN)
    own = record(cluster.members[0].peer_url)
    assert_refused(cluster, "error querying DNS SRV records for _etcd-server")
    zone["_etcd-server-ssl._tcp.etcd.test"] = [own]
    assert_refused(cluster, r"cannot find local etcd member \"m0\" in SRV records")
    zone["_etcd-server._tcp.etcd.test"] = [own, (0, 0, 1, "failing.etcd.test")]
    assert_refused(cluster, "lookup failing.etcd.test: the name server failed")
    done = ctl(etcd, DOMAIN, "get", "a")
    assert done.returncode == 1 and "dns lookup errors: lookup _etcd-client-ssl._tcp.etcd.test" in done.stderr, done
    assert "dns lookup errors" in Proxy(cluster, DOMAIN, kind="gateway").refusal()


def member_id(endpoint):
    return number_of(number_of(Side(endpoint).must(STATUS, b"", 60), 1), 2)


def clients(etcd):
    with Cluster(etcd, flags=["--enable-v2"]) as near, Cluster(etcd) as far:
        zone.clear()
        zone["_etcd-client._tcp.etcd.test"] = [record(near.endpoints(), priority=1)]
        must_ctl(etcd, "-d", "etcd.test", "put", "a", "near")
        assert must_ctl(etcd, "--endpoints", near.endpoints(), "get", "a") == "a\nnear\n"
        done = ctl(etcd, DOMAIN, "--insecure-discovery=false", "--endpoints", far.endpoints(), "get", "a")
        assert not done.stdout and 'ignoring discovered insecure endpoint "http://host.' in done.stderr, done
        done = ctl(etcd, DOMAIN, "--cacert=" + CA.file, "--endpoints", "http://" + far.endpoints(), "put", "a", "b")
        assert done.returncode == 1 and "has no https records" in done.stderr, done
        assert must_ctl(etcd, "--endpoints", far.endpoints(), "get", "a") == ""
        done = ctl(etcd, DOMAIN, "--insecure-discovery", "--timeout=60s", "--total-timeout=60s", "set", "a", "b",
                   environment={"ETCDCTL_API": "2"})
        assert done.stdout == "b\n", done

        zone["_etcd-client._tcp.etcd.test"].insert(0, record(far.endpoints(), priority=2))
        assert "has no https records" in Proxy(far, DOMAIN, kind="gateway").refusal()
        with Proxy(far, DOMAIN, "--insecure-discovery", "--retry-delay=50ms", kind="gateway") as gateway:
            assert {member_id(gateway.client) for _ in range(4)} == {member_id(near.endpoints())}
            near.members[0].kill()
            assert member_id(gateway.client) == member_id(far.endpoints())
            near.start()
            gateway.wait_for_log('"activated"')
            assert member_id(gateway.client) == member_id(near.endpoints())


def forged_records(etcd):
    """A certificate for the target proves nothing, because whoever forges a record chooses the target."""
    trust = "--cacert=" + CA.file
    with Server(**pair(Cert("true", CA, ["etcd.test", "127.0.0.1"]))) as true, \
            Server(**pair(Cert("forged", CA, ["host.etcd.test"]))) as forged:
        def gateway():
            return Proxy(true.cluster, DOMAIN, "--trusted-ca-file=" + CA.file, kind="gateway")
        zone.clear()
        zone["_etcd-client-ssl._tcp.etcd.test"] = [record(forged.at["client"])]
        must_ctl(etcd, DOMAIN, trust, "put", "a", "forged")
        assert "not etcd.test" in ctl(etcd, DOMAIN, trust, "--insecure-discovery=false", "get", "a").stderr
        assert "no endpoint has shown a certificate for etcd.test" in gateway().refusal()

        zone["_etcd-client-ssl._tcp.etcd.test"].append(record(true.at["client"], priority=1))
        must_ctl(etcd, DOMAIN, trust, "--insecure-discovery=false", "put", "a", "true")
        with gateway() as tcp, Proxy(true.cluster, DOMAIN, trust) as grpc:
            for endpoint in ["https://" + tcp.client, "http://" + grpc.client] * 2:
                assert must_ctl(etcd, "--endpoints", endpoint, trust, "get", "a") == "a\ntrue\n"


if __name__ == "__main__":
    isolate(resolve)
    leave(run_cases([members, search_domains, many_search_domains, refusals, clients, forged_records], sys.argv[1],
                    only=sys.argv[2:]))

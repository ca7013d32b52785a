"""Members among themselves: the way from http to https, and members that must stay outside."""
import json

from harness import pki
from harness.cluster import Cluster, debian_etcd
from harness.pki import Cert, file_of, write
from harness.tls_rig import CA, ETCD, PATIENCE_S, Server, ctl, main, pair
from harness.waiting import wait_for


def cluster_of(*servers):
    cluster = Cluster(ETCD, 0)
    for i, server in enumerate(servers):
        server.name = server.settings["name"] = "m%d" % i
        server.peer_url = server.settings["listen_peer_urls"]
        cluster.members.append(server)
    for server in servers:
        server.settings["initial_cluster"] = cluster.initial_cluster()
    return cluster


def ask(server, *args):
    """It is repeated, because a leader may be elected meanwhile."""
    return wait_for(lambda: ctl("http://" + server.at["client"], *args).stdout, str(args), PATIENCE_S)


def restart(server, **settings):
    server.stop()
    server.settings.update(settings)
    server.start().wait_healthy()


def from_http_to_https():
    """The steps of docs/deploying/security.md."""
    with cluster_of(*(Server([]) for _ in range(3))) as cluster:
        for server in cluster.members:
            restart(server, listen_peer_urls="http://{peer},https://{peer}".format(**server.at),
                    peer_trusted_ca_file=CA.file, **pair(prefix="peer_"))
        for server in cluster.members:
            own = json.loads(ask(server, "member", "list", "-w", "json"))["header"]["member_id"]
            ask(server, "member", "update", "%x" % own, "--peer-urls=https://" + server.at["peer"])
        for server in cluster.members:
            url = "https://" + server.at["peer"]
            restart(server, listen_peer_urls=url, initial_advertise_peer_urls=url)
            ask(server, "put", server.name, "v")
        for server in cluster.members:
            assert ask(server, "get", "--prefix", "m").split() == ["m0", "v", "m1", "v", "m2", "v"]


def member_outside():
    """Each member has one certificate for serving and one for dialling. The third member's are first not
    allowed, then good, then revoked, and nobody is restarted."""
    crl = file_of(CA.crl())

    def certificates(name, days=400):
        return [Cert(name, CA, ["127.0.0.1"], (-1, days), [usage]) for usage in (pki.SERVER, pki.CLIENT)]

    def member(own):
        return Server(["peer"], peer_trusted_ca_file=CA.file, peer_crl_file=crl, peer_cert_allowed_cn="member",
                      **pair(own[0], "peer_"), **pair(own[1], "peer_client_"))

    wrong, right = certificates("guest"), certificates("member", 50.5)
    cluster = cluster_of(member(certificates("member")), member(certificates("member")), member(wrong))
    first, second, third = (server.start() for server in cluster.members)
    ask(first, "put", "k", "one")
    first.wait_line("rejected connection on peer endpoint", '"CN=guest" is not allowed')
    first.wait_line("failed to reach the peer URL", third.at["peer"], '"CN=guest" is not allowed')
    third.wait_line("failed to reach the peer URL", "remote error: tls: bad certificate")

    for old, new in zip(wrong, right, strict=True):
        write(old.file, new.pem)
        write(old.key_file, new.key_pem)
    assert ask(third, "get", "k") == "k\none\n"
    gauge = 'coracle_tls_certificate_expiry_seconds{certificate="remote",side="peer"}'
    wait_for(lambda: gauge in first.metrics() and first.metric(gauge) // 86400 == 50, "its expiry shows", PATIENCE_S)

    write(crl, CA.crl(*right))
    for server in (first, second):
        server.wait_line("reloaded TLS file", crl)
    ask(first, "put", "k", "two")
    wait_for(lambda: third.metric("etcd_server_has_leader") == 0, "it is cut off", PATIENCE_S)
    assert ask(third, "get", "k", "--consistency=s") == "k\none\n"
    cluster.stop()


def automatic_beside_etcd():
    servers = [Server(["peer"], binary=binary, peer_auto_tls="true") for binary in (ETCD, debian_etcd())]
    with cluster_of(*servers):
        ask(servers[0], "put", "k", "v")
        assert ask(servers[1], "get", "k") == "k\nv\n"


main(from_http_to_https, member_outside, automatic_beside_etcd)

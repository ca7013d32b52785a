"""A setting that guards something works, or the start is refused.

    settings_test.py ETCD [CASE...]
"""
import json
import ssl

from harness.cluster import Cluster
from harness.pki import Cert, file_of
from harness.proxies import Proxy
from harness.tls_rig import CA, ETCD, SERVER, USER, Https, Server, has, main, outcome, pair

PORTS = {"Client": "client", "Peer": "peer"}
SECURITY = {"cert-file": SERVER.file, "key-file": SERVER.key_file, "trusted-ca-file": CA.file}


def from_file(keys, **flags):
    """A member with TLS on both ports, whose file has these keys as well."""
    server = Server(["client", "peer"])
    content = {name.replace("_", "-"): value for name, value in server.settings.items()}
    content |= {port + "-transport-security": SECURITY for port in PORTS.values()} | keys
    server.settings = {"config_file": file_of(json.dumps(content).encode())} | flags
    return server


def lets_in(server, port, cert, **how):
    return outcome(server.at[port], cert, path="/version", **how) == "200"


def refusal(server):
    server.start().wait_exit(1)
    return server.log_text()


def revocation_lists():
    revoked = Cert("revoked", CA)
    crl = file_of(CA.crl(revoked))
    with from_file({"ClientTLSInfo": {"CRLFile": crl}, "peertlsinfo": {"crlfile": crl}}) as server:
        for port in PORTS.values():
            assert lets_in(server, port, USER) and not lets_in(server, port, revoked), port


def names_with_commas():
    whole, part = Cert("Acme, Inc", CA), Cert("Acme", CA)
    with from_file({"client-transport-security": SECURITY | {"allowed-cn": ["Acme, Inc"]},
                    "PeerTLSInfo": {"AllowedCN": "Acme, Inc"}}) as server:
        for port in PORTS.values():
            assert lets_in(server, port, whole) and not lets_in(server, port, part), port


def protocol_of_one_side():
    suites = [0xc02b]
    with from_file({"ClientTLSInfo": {"CipherSuites": suites}, "PeerTLSInfo": {"MinVersion": 772}}) as server:
        assert lets_in(server, "peer", USER) and not lets_in(server, "peer", USER, version=ssl.TLSVersion.TLSv1_2)
        assert Https(server.at["client"], version=ssl.TLSVersion.TLSv1_2).ask()[0] == 200
        server.wait_line("starting with client TLS", "['TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256']")
    has(refusal(from_file({"ClientTLSInfo": {"EmptyCN": True}})), "Common Name")


def checks_that_would_not_be_made():
    crl = file_of(CA.crl())
    for side in ("", "peer_"):
        secure = ["peer" if side else "client"]
        guards = {side + "client_cert_auth": "true", side + "trusted_ca_file": CA.file,
                  (side or "client_") + "crl_file": crl, (side or "client_") + "cert_allowed_cn": "a",
                  (side or "client_") + "cert_allowed_hostname": "a"}
        for number, (name, value) in enumerate(guards.items()):
            flag = "--" + name.replace("_", "-")
            if name.endswith("trusted_ca_file"):  # a leftover, which promises nothing
                with Server([], **{name: value}) as server:
                    server.wait_line("no URL is https", flag)
            else:
                has(refusal(Server([], **{name: value})), flag, "has no https URL")
            has(refusal(Server(secure, **{name: value, side + "auto_tls": "true"})), flag, "verifies nobody")
            if number >= 2:
                has(refusal(Server(secure, **{name: value}, **pair(prefix=side))), flag, "nobody is asked")
    has(refusal(from_file({}, client_crl_file=crl)), "--client-crl-file would be ignored", "ClientTLSInfo.CRLFile")


def proxies():
    with Cluster(ETCD, 1) as cluster:
        listens = ["--cert-file=" + SERVER.file, "--key-file=" + SERVER.key_file]
        for flags in ([], ["--auto-tls"], listens):
            has(Proxy(cluster, "--client-crl-file=" + file_of(CA.crl()), *flags).refusal(), "would keep nobody out")
        has(Proxy(cluster, "--trusted-ca-file=" + CA.file, kind="gateway").refusal(), "would keep nobody out")


if __name__ == "__main__":
    main(revocation_lists, names_with_commas, protocol_of_one_side, checks_that_would_not_be_made, proxies)

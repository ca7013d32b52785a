"""A setting that guards something works, or is reported. With --strict-guards the start is refused then.

    settings_test.py ETCD [CASE...]
"""
import json
import ssl

from harness.cluster import Cluster
from harness.pki import Cert, file_of
from harness.programs import run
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
    server.settings["strict_guards"] = "true"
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
                    server.wait_line("no https listener", flag)
            else:
                has(refusal(Server([], **{name: value})), flag, "has no https URL")
            has(refusal(Server(secure, **{name: value, side + "auto_tls": "true"})), flag, "verifies nobody")
            if number >= 2:
                has(refusal(Server(secure, **{name: value}, **pair(prefix=side))), flag, "nobody is asked")
    has(refusal(from_file({}, client_crl_file=crl)), "--client-crl-file would be ignored", "ClientTLSInfo.CRLFile")


def idle_guards_are_reported():
    with Server([], client_cert_auth="true") as server:
        server.wait_line("error ", "has no effect", "--client-cert-auth")
    with Server(["client"], auto_tls="true", client_cert_auth="true", trusted_ca_file=CA.file) as server:
        server.wait_line("has no effect", "verifies nobody")
        url = server.settings["advertise_client_urls"] + "/version"
        has(run("curl", "-sk", "--noproxy", "*", url).stdout, "etcdserver")
    with from_file({"allowed-cn": ["a"]}, cors="http://a") as server:
        assert lets_in(server, "client", USER) and not lets_in(server, "client", None)
        has(str(Https(server.at["client"]).ask(path="/metrics")), "coracle_idle_guards 2")
        report = run(ETCD, "doctor", "--config-file", server.settings["config_file"], status=1)
        has(report.stdout, "allowed-cn: there is no such setting")


def ca_files_of_etcd_3_3():
    with Server(["client", "peer"], ca_file=CA.file, peer_ca_file=CA.file, **pair(), **pair(prefix="peer_")) as server:
        for port in PORTS.values():
            assert lets_in(server, port, USER) and not lets_in(server, port, None), port


def proxies():
    with Cluster(ETCD, 1) as cluster:
        listens = ["--cert-file=" + SERVER.file, "--key-file=" + SERVER.key_file]
        for flags in ([], ["--auto-tls"], listens):
            proxy = Proxy(cluster, "--strict-guards", "--client-crl-file=" + file_of(CA.crl()), *flags)
            has(proxy.refusal(), "would keep nobody out")
        idle = "--trusted-ca-file=" + CA.file
        has(Proxy(cluster, "--strict-guards", idle, kind="gateway").refusal(), "would keep nobody out")
        with Proxy(cluster, idle, kind="gateway") as gateway:
            gateway.wait_for_log("would keep nobody out")


if __name__ == "__main__":
    main(revocation_lists, names_with_commas, protocol_of_one_side, checks_that_would_not_be_made,
         idle_guards_are_reported, ca_files_of_etcd_3_3, proxies)

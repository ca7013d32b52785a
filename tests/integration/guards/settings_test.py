"""A setting that guards something works, or stops the start. With --strict-guards=false it is only reported.

    settings_test.py ETCD [CASE...]
"""
import json
import ssl

from harness import foreign, membership
from harness.cluster import Cluster
from harness.findings import Report
from harness.pki import Cert, file_of
from harness.programs import etcdctl, run
from harness.proxies import Proxy
from harness.tls_rig import CA, ETCD, ETCDCTL, SERVER, USER, Https, Server, has, main, outcome, pair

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


def preflight(server):
    done = run(ETCD, "doctor", "--preflight", "-w", "json", *server.args()[1:], environment=server.environment, status=None)
    return Report(done.returncode, done.stdout, done.stderr)


def refusal(server):
    """The preflight knows of it beforehand."""
    before = preflight(server)
    assert before.has("fail", "start", "would not start"), before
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
        has(refusal(Server(secure, **{side + "client_cert_auth": "true"}, **pair(prefix=side))), "every CA that the system trusts",
            "give --%strusted-ca-file, or remove" % side.replace("_", "-"))
    has(refusal(from_file({}, client_crl_file=crl)), "--client-crl-file would be ignored", "ClientTLSInfo.CRLFile")


def misspelt_variables():
    server = Server(**pair())
    server.environment = {"ETCD_CLIENT_TRUSTED_CA_FILE": CA.file, "ETCD_CACERT": CA.file, "ETCD_CLIENT_PORT": "tcp://10.0.0.1:2379"}
    has(refusal(server), "write ETCD_TRUSTED_CA_FILE, or remove")
    server.environment["ETCD_TRUSTED_CA_FILE"] = CA.file
    with server:
        assert lets_in(server, "client", USER) and not lets_in(server, "client", None)


def root_password():
    variable = {"ETCD_ROOT_PASSWORD": "sesame"}
    server = Server([])
    server.environment = dict(variable)
    has(refusal(server), "ETCD_ROOT_PASSWORD would keep nobody out", "rename it")
    assert not server.lines("ready to serve client requests") and "sesame" not in server.log_text()
    server.settings["strict_guards"] = "false"
    with server:
        server.wait_line("error ", "has no effect", "ETCD_ROOT_PASSWORD")

    with Cluster(ETCD, 1, ["--bcrypt-cost=4"]) as cluster:
        member, = cluster.members
        for words in ("user", "add", "root:sesame"), ("auth", "enable"):
            etcdctl(ETCDCTL, member, *words)
        member.environment |= variable
        assert not preflight(member).of("fail")
        member.kill()  # only its log knows that authentication is on
        member.start().wait_healthy()
        etcdctl(ETCDCTL, member, "--user=root:sesame", "auth", "disable")
        etcdctl(ETCDCTL, member, "put", "still", "running")
        member.stop()
        member.start().wait_exit(1)


def root_password_of_a_member_that_joins():
    with Cluster(ETCD, 1, ["--bcrypt-cost=4"]) as cluster:
        first, = cluster.members
        joiner = membership.new_member(cluster, "joiner", ETCD)
        membership.add(cluster, first, joiner, "--learner")
        for words in ("user", "add", "root:sesame"), ("auth", "enable"):
            etcdctl(ETCDCTL, first, *words)
        joiner.environment["ETCD_ROOT_PASSWORD"] = "sesame"
        joiner.start().wait_for_log("ready to serve client requests")
        joiner.wait_for_log("enabled authentication")


def the_preflight_warns_a_running_member():
    for old in foreign.etcd("3.7"), foreign.previous():
        with Cluster(old, 1) as cluster:
            member, = cluster.members
            assert not preflight(member).of("fail")
            for name in "ETCD_ROOT_PASSWORD", "ETCD_CLIENT_CERT_AUTH", "ETCD_PEER_CERT_AUTH":
                member.environment = {name: "true"}
                assert preflight(member).has("fail", "start", "would keep nobody out"), (old, name)
                member.environment["ETCD_STRICT_GUARDS"] = "false"
                report = preflight(member)
                assert report.has("warn", "guard", "would keep nobody out") and not report.of("fail"), report


def idle_guards_are_reported():
    with Server([], client_cert_auth="true", strict_guards="false") as server:
        server.wait_line("error ", "has no effect", "--client-cert-auth")
    with Server(["client"], auto_tls="true", client_cert_auth="true", trusted_ca_file=CA.file, strict_guards="false") as server:
        server.wait_line("has no effect", "verifies nobody")
        url = server.settings["advertise_client_urls"] + "/version"
        has(run("curl", "-sk", "--noproxy", "*", url).stdout, "etcdserver")
    with from_file({"allowed-cn": ["a"]}, host_whitelist="a", strict_guards="false") as server:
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
            proxy = Proxy(cluster, "--client-crl-file=" + file_of(CA.crl()), *flags)
            has(proxy.refusal(), "would keep nobody out")
        idle = "--trusted-ca-file=" + CA.file
        has(Proxy(cluster, idle, kind="gateway").refusal(), "would keep nobody out")
        with Proxy(cluster, "--strict-guards=false", idle, kind="gateway") as gateway:
            gateway.wait_for_log("would keep nobody out")


if __name__ == "__main__":
    main(revocation_lists, names_with_commas, protocol_of_one_side, checks_that_would_not_be_made,
         misspelt_variables, root_password, root_password_of_a_member_that_joins, the_preflight_warns_a_running_member,
         idle_guards_are_reported, ca_files_of_etcd_3_3, proxies)

"""The server's TLS settings: refusals, warnings, the file form, versions, suites and automatic certificates."""
import json
import os
import pathlib
import ssl

from cryptography.hazmat.primitives.serialization import BestAvailableEncryption

from harness import pki
from harness.cluster import http_get
from harness.pki import Cert, file_of
from harness.tls_rig import (
    CA,
    ETCDUTL,
    PATIENCE_S,
    SERVER,
    USER,
    Https,
    Server,
    both_sides,
    client_context,
    ctl,
    has,
    main,
    outcome,
    output_of,
    pair,
    run,
    tcp,
)

GCM = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"


def refused(secure, settings, *words):
    server = Server(secure, **settings).start()
    server.wait_exit(1)
    assert server.lines(*words), (words, server.log_tail())
    assert not os.path.exists(server.dir), "it has begun to join"
    assert SERVER.key_pem.decode().split("\n")[1] not in server.log_text()


def bad_files():
    missing = os.path.join(pki.FOLDER, "missing")
    locked = file_of(SERVER.key.private_bytes(pki.Encoding.PEM, pki.PrivateFormat.PKCS8, BestAvailableEncryption(b"x")))
    for side, prefix in (("client", ""), ("peer", "peer_")):
        good = {**pair(SERVER, prefix), **pair(SERVER, prefix + "client_"), prefix + "trusted_ca_file": CA.file}
        certs = [prefix + name for name in ("cert_file", "client_cert_file", "trusted_ca_file")]
        keys, crl = [prefix + "key_file", prefix + "client_key_file"], [side + "_crl_file"]
        for names, path, words in (
                (certs + keys + crl, missing, "no such file or directory"),
                (certs + keys + crl, pki.FOLDER, "is a directory"),
                (certs, SERVER.key_file, "failed to find any PEM data in certificate input"),
                (certs, file_of(SERVER.pem[:200]), "a block is cut off or damaged"),
                (keys, SERVER.file, "failed to find any PEM data in key input"),
                (keys, USER.key_file, "private key does not match public key"),
                (keys, locked, "protected by a password"),
                (certs[:2] + keys, None, "must both be present"),
                (crl, CA.file, "malformed crl")):
            for name in names:
                refused([side], {**good, name: path}, "--" + name.replace("_", "-"), path or "", words)


def bad_combinations():
    refused(["client"], {}, "(--cert-file, --key-file) must be provided for client url https://")
    refused(["metrics"], {}, "must be provided for metrics secure url")
    refused(["peer"], {}, "cannot listen on TLS for 127.0.0.1:", "--peer-cert-file")
    refused(["peer"], {"peer_auto_tls": "true", "self_signed_cert_validity": 0}, "failed to get peer self-signed certs")
    for settings, words in (
            ({"peer_cert_allowed_cn": "a", "peer_cert_allowed_hostname": "b,c"}, '(cns=["a"], hostnames=["b" "c"])'),
            ({"client_cert_allowed_cn": "a", "client_cert_allowed_hostname": "b"}, "mutually exclusive"),
            ({"cipher_suites": "AES"}, 'unexpected TLS cipher suite "AES"'),
            ({"cipher_suites": "TLS_RSA_WITH_AES_128_CBC_SHA"}, "missing an HTTP/2-required"),
            ({"cipher_suites": GCM, "tls_min_version": "TLS1.3"}, "when only TLS1.3 is enabled"),
            ({"tls_max_version": "TLS1.1"}, 'unexpected TLS version "TLS1.1"'),
            ({"tls_min_version": "TLS1.3", "tls_max_version": "TLS1.2"}, "greater than max version"),
            ({"listen_client_http_urls": "https://{client}"}, "cannot bind both"),
            ({"listen_metrics_urls": "http://{client}"}, "address already in use")):
        refused(["client", "peer"], {**both_sides(**pair()), **settings}, words)


def warnings():
    with Server([], listen_client_urls="http://{client},https://{client}", listen_peer_urls="http://{peer},https://{peer}",
                **both_sides(client_cert_auth="true", trusted_ca_file=CA.file, auto_tls="true", **pair())) as server:
        for words in ("http or unix while key and cert", "http or unix while --client-cert-auth", "HTTP while key",
                      "HTTP while --peer-client-cert-auth", "ignoring client auto TLS", "ignoring peer auto TLS"):
            server.wait_line("warn", words)
        server.stop()
        assert not server.lines("can read the key file")
    exposed = file_of(SERVER.key_pem)
    os.chmod(exposed, 0o644)
    with Server(cert_file=SERVER.file, key_file=exposed) as server:
        server.wait_line("all users can read the key file", exposed)


def configuration_file():
    """Certificate and key lie in one file, as Windows saves it."""
    both = file_of(b"\xef\xbb\xbf" + (SERVER.key_pem + b"a remark\n" + SERVER.pem).replace(b"\n", b"\r\n"))
    server = Server(["client", "peer", "metrics"])
    text = "".join("%s: %s\n" % (name.replace("_", "-"), value) for name, value in server.settings.items())
    for side in ("client", "peer"):
        text += (f"{side}-transport-security:\n  cert-file: {both}\n  key-file: {both}\n  client-cert-auth: true\n"
                 f"  trusted-ca-file: {CA.file}\n  skip-client-san-verification: true\n  allowed-cn: [a, {side}]\n")
    server.settings = {"config_file": file_of((text + f"tls-max-version: TLS1.2\ncipher-suites:\n- {GCM}\n").encode())}
    with server:
        for listener, name, path in (("metrics", "client", "/health"), ("peer", "peer", "/version")):
            connection = Https(server.at[listener], Cert(name, CA, ["127.0.0.9"]))
            assert connection.ask(path)[0] == 200 and connection.sock.cipher()[0] == "ECDHE-ECDSA-AES128-GCM-SHA256"
            has(outcome(server.at[listener], USER), "BAD_CERTIFICATE")


def suites_of(address):
    """In the server's order: each suite that it chooses is left out of the next offer."""
    found = []
    while True:
        context = client_context(version=ssl.TLSVersion.TLSv1_2)
        context.set_ciphers("ALL:eNULL:@SECLEVEL=0" + "".join(":!" + name for name in found))
        try:
            with context.wrap_socket(tcp(address), server_hostname="localhost") as connection:
                found.append(connection.cipher()[0])
        except ssl.SSLError:
            return [name.removeprefix("ECDHE-ECDSA-") for name in found]


def versions_and_suites():
    default = ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305", "AES128-SHA", "AES256-SHA"]
    named = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_ECDSA_WITH_RC4_128_SHA,TLS_AES_128_GCM_SHA256," + GCM
    for settings, versions, suites in (
            ({}, ["-tls1_2", "-tls1_3"], default),
            ({"tls_min_version": "TLS1.3"}, ["-tls1_3"], []),
            ({"tls_max_version": "TLS1.2", "cipher_suites": named}, ["-tls1_2"], [default[0], default[2]])):
        with Server(["client", "peer", "metrics"], **both_sides(**pair()), **settings) as server:
            for address in (server.at["client"], server.at["peer"], server.at["metrics"]):
                assert suites_of(address) == suites, suites_of(address)
                for version in ("-tls1", "-tls1_1", "-tls1_2", "-tls1_3"):
                    done = run("openssl", "s_client", "-connect", address, version, "-cipher", "ALL:@SECLEVEL=0",
                               "-CAfile", CA.file, "-brief")
                    has(done.stderr, "Verification: OK" if version in versions else "alert protocol version")
            server.wait_line("client offered only unsupported versions")


def key_exchange():
    """No client needs a second hello. Tests of programs with ML-KEM name a client that has it in OPENSSL."""
    openssl, hybrid = os.environ.get("OPENSSL", "openssl"), "X25519MLKEM768"
    offers = {"X25519:P-256": "X25519,", "P-256:X25519": "prime256v1"}
    if hybrid in run(openssl, "list", "-kem-algorithms").stdout:
        offers |= {hybrid: hybrid, "*X25519:*" + hybrid: hybrid}
    with Server(["client", "peer"], **both_sides(**pair())) as server:
        for port in "client", "peer":
            for offer, chosen in offers.items():
                done = run(openssl, "s_client", "-connect", server.at[port], "-groups", offer, "-brief", "-msg")
                has(done.stderr, chosen)
                assert done.stdout.count("ClientHello") == 1, (offer, done.stdout)


def costly_key_exchange():
    """A client that can do with a cheaper group is asked for another key. The others keep theirs."""
    with Server(**pair()) as server:
        for offer, version, chosen, hellos in (
                ("P-384:X25519:P-256", "-tls1_3", "X25519,", 2), ("P-521:P-256", "-tls1_3", "prime256v1", 2),
                ("P-384", "-tls1_3", "secp384r1", 1), ("P-521:P-384", "-tls1_3", "secp521r1", 1),
                ("P-384:P-256", "-tls1_2", "prime256v1", 1)):
            done = run("openssl", "s_client", "-connect", server.at["client"], version, "-groups", offer, "-brief", "-msg")
            has(done.stderr, chosen)
            assert done.stdout.count("ClientHello") == hellos, (offer, done.stdout)


def protocols():
    with Server(host_whitelist="127.0.0.1", trusted_ca_file=CA.file, **pair()) as server:
        address = server.at["client"]
        for offer, chosen in ((["http/1.1", "h2"], "h2"), (["http/1.1"], None), (None, None)):
            assert Https(address, alpn=offer).sock.selected_alpn_protocol() == chosen
        has(outcome(address, alpn=["spdy/3"]), "no application protocol")
        has(run("openssl", "s_client", "-connect", address, "-CAfile", CA.file).stdout, "CA names\nCN = authority")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            connection = Https(address, version=version)
            assert connection.ask(headers={"Host": "any.test"})[0] == 200
            assert not connection.sock.session.has_ticket and not connection.sock.session.id, "it could be resumed"
        with tcp(address) as plain:
            plain.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
            assert plain.recv(1) == b""
        server.wait_line("first record does not look like a TLS handshake")


def schemes_side_by_side():
    path = os.path.join(pki.FOLDER, "localhost:1")
    with Server(listen_client_urls="http://{client},https://{client},unixs://" + path, **pair()) as server:
        address = server.at["client"]
        assert outcome(address) == "200" and http_get("http://%s/health" % address, PATIENCE_S)[0] == 200
        for endpoint in ("http://" + address, "https://" + address, "unixs://" + path):
            has(ctl(endpoint, "put", "k", "v").stdout, "OK")


def automatic():
    with Server(["client", "peer"], self_signed_cert_validity=3, **both_sides(auto_tls="true")) as server:
        cert, key = (pathlib.Path(server.dir, "fixtures/client", name) for name in ("cert.pem", "key.pem"))
        first = cert.read_bytes()
        assert key.stat().st_mode & 0o777 == 0o600
        assert json.loads(output_of(ETCDUTL, "cert", "show", cert, "-w", "json"))[0]["daysLeft"] in (1094, 1095)
        has(ctl(server.at["client"], "--cacert", cert, "put", "k", "v", cert=None, ca=None).stdout, "OK")
        has(outcome(server.at["peer"], None, None, path="/version"), "200")
        server.stop()
        server.start().wait_healthy()
        assert Https(server.at["client"], None, None).shown() == first

        ending = Cert("ending", days=(-1, 0.5))
        pki.write(key, ending.key_pem)
        pki.write(cert, ending.pem)
        server.wait_line("automatically generate certificates", "fixtures/client", count=2)
        assert Https(server.at["client"], None, None).shown() not in (first, ending.pem)


main(bad_files, bad_combinations, warnings, configuration_file, versions_and_suites, key_exchange, costly_key_exchange,
     protocols, schemes_side_by_side, automatic)

"""Each kind of certificate on each listener over each protocol: the result, the alert and the log line."""
import ssl

import grpc
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from harness import pki
from harness.pki import Cert, file_of
from harness.tls_rig import CA, PATIENCE_S, USER, Server, both_sides, ctl, has, identity, main, outcome, pair, run
from harness.waiting import wait_for

EVERYWHERE = ("client", "peer", "metrics")
PATHS = {"client": "/health", "http": "/health", "metrics": "/health", "peer": "/version"}


def grpc_works(address, cert):
    shown = (cert.key_pem, cert.chain or cert.pem) if cert else ()
    options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
    with grpc.secure_channel(address, grpc.ssl_channel_credentials(CA.pem, *shown), options) as channel:
        try:
            return bool(channel.unary_unary("/etcdserverpb.Maintenance/Status")(b"", timeout=PATIENCE_S))
        except grpc.RpcError:
            return False


def check(server, cert, alert=None, logged=None, listeners=EVERYWHERE, suits_grpcio=True):
    """The certificate must be let in, or refused with that alert and that line in the log."""
    for listener in listeners:
        address, path = server.at[listener], PATHS[listener]
        line = ("rejected connection on %s endpoint" % ("peer" if listener == "peer" else "client"), logged)
        for version in (ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2):
            expected = "HANDSHAKE_FAILURE" if alert and not cert and version < ssl.TLSVersion.TLSv1_3 else alert
            has(outcome(address, cert, path=path, version=version), expected or "200")
        if logged:
            # The log keeps 100 lines of one kind a second, so the attempt may need repeating.
            wait_for(lambda a=address, parts=line: server.lines(*parts) or not outcome(a, cert), str(line))
        done = run("curl", "-s", "--http2", "-w", "|%{http_code} %{http_version}", *identity(cert),
                   "https://" + address + path)
        has(done.stdout, "|000" if alert else "|200 1.1" if listener == "peer" else "|200 2")
        if listener == "client" and suits_grpcio:
            assert grpc_works(address, cert) == (not alert)


def chains():
    middle, fallen = Cert("middle", CA, ca=True), Cert("fallen", CA, ca=True)
    revoked, expired = Cert("revoked", CA), Cert("expired", CA, days=(-9, -2))
    crl = file_of(CA.crl(revoked) + CA.crl(fallen) + b"\n")
    encipher_only = x509.KeyUsage(False, False, True, *[False] * 6)
    with Server(EVERYWHERE, client_crl_file=crl, peer_crl_file=crl,
                **both_sides(trusted_ca_file=CA.file, **pair())) as server:
        for good in USER, Cert("below", middle), Cert("any", CA, usage=[pki.ANY]):
            check(server, good)
        # grpcio does not load a certificate whose key may not sign.
        check(server, Cert("bits", CA, usage=[pki.CLIENT], more=encipher_only), suits_grpcio=False)
        for cert, alert, logged in (
                (None, "CERTIFICATE_REQUIRED", "tls: client didn't provide a certificate"),
                (expired, "CERTIFICATE_EXPIRED", "is after " + expired.end),
                (Cert("early", CA, days=(2, 9)), "CERTIFICATE_EXPIRED", "is before"),
                (Cert("a", Cert("old", CA, ca=True, days=(-9, -2))), "CERTIFICATE_EXPIRED", '"CN=old"'),
                (Cert("b", Cert("other")), "UNKNOWN_CA", 'unknown authority ("CN=b" is signed by "CN=other")'),
                (Cert("c", Cert("authority")), "UNKNOWN_CA", 'unknown authority ("CN=c"'),
                (Cert("self"), "UNKNOWN_CA", 'unknown authority ("CN=self"'),
                (Cert("root", USER), "BAD_CERTIFICATE", 'invalid CA certificate (certificate "CN=user")'),
                (Cert("d", CA, usage=[pki.SERVER]), "BAD_CERTIFICATE", '"CN=d" lacks clientAuth'),
                (Cert("e", Cert("web", CA, ca=True, usage=[pki.SERVER])), "BAD_CERTIFICATE", '"CN=web" lacks'),
                (revoked, "CERTIFICATE_REVOKED", "%x revoked" % revoked.serial),
                (Cert("f", fallen), "CERTIFICATE_REVOKED", "%x revoked" % fallen.serial)):
            check(server, cert, alert, logged)
        wait_for(lambda: server.metric('coracle_tls_rejected_connections_total{side="peer"}') >= 24, "all are counted")


def anchors():
    """Any certificate of the bundle is trusted: an intermediate, a leaf, and each of two namesakes."""
    middle, pinned, twins = Cert("middle", CA, ca=True), Cert("pinned", CA), [Cert("twin"), Cert("twin")]
    with Server(trusted_ca_file=file_of(b"".join(c.pem for c in [middle, pinned, *twins])), **pair()) as server:
        for cert in (Cert("a", middle), pinned, Cert("b", twins[0]), Cert("c", twins[1])):
            has(outcome(server.at["client"], cert), "200")
        for cert in (USER, Cert("pinned", CA), Cert("d", Cert("twin")), Cert("e", pinned)):
            has(outcome(server.at["client"], cert), "_ALERT_")


def named_like_its_authority():
    old, pinned, revoked = Cert("old", days=(-9, -1)), Cert("pinned", CA), Cert("authority", CA)
    with Server(trusted_ca_file=file_of(CA.pem + old.pem + pinned.pem), client_crl_file=file_of(CA.crl(revoked)),
                **pair()) as server:
        for cert, result in ((Cert("authority", CA), "200"),
                             (Cert("authority"), "UNKNOWN_CA"),
                             (Cert("authority", Cert("authority")), "UNKNOWN_CA"),
                             (Cert("pinned", pinned), "UNKNOWN_CA"),
                             (Cert("authority", CA, days=(-9, -1)), "CERTIFICATE_EXPIRED"),
                             (Cert("old", old), "CERTIFICATE_EXPIRED"),
                             (Cert("authority", CA, usage=[pki.SERVER]), "BAD_CERTIFICATE"),
                             (revoked, "CERTIFICATE_REVOKED")):
            has(outcome(server.at["client"], cert), result)


def old_bundle():
    """An expired authority hides no namesake, and a revoked client does not take its authority along."""
    twins = [Cert("twin"), Cert("twin", days=(-9, -1)), Cert("twin")]
    middle = Cert("middle", CA, ca=True, serial=0x1000)
    first = Cert("first", middle, serial=0x1000)
    with Server(trusted_ca_file=file_of(b"".join(c.pem for c in [*twins, middle])),
                client_crl_file=file_of(middle.crl(first)), **pair()) as server:
        for cert, result in ((Cert("a", twins[2]), "200"), (Cert("b", twins[1]), "CERTIFICATE_EXPIRED"),
                             (Cert("second", middle), "200"), (first, "CERTIFICATE_REVOKED")):
            has(outcome(server.at["client"], cert), result)


def renewed_and_cross_signed():
    """compare/certificates_test.py has the many cases. Here a member and etcdctl show that they judge alike."""
    old, new = Cert("old", days=(-9, -1)), Cert("new")
    renewed, crossed = Cert("old", key=old.key), Cert("old", new, ca=True, key=old.key)
    by_serial = x509.AuthorityKeyIdentifier(None, [x509.DirectoryName(old.subject)], old.serial)
    cert = Cert("both", old, ["127.0.0.1"], more=by_serial)
    cert.file = file_of(cert.pem + old.pem + crossed.pem)
    for trusted in (renewed, new):
        trusted.file = file_of(old.pem + trusted.pem)
        with Server(trusted_ca_file=trusted.file, **pair(cert)) as server:
            has(ctl("https://" + server.at["client"], "put", "a", "b", cert=cert, ca=trusted).stdout, "OK")
            has(ctl("https://" + server.at["client"], "put", "a", "b", cert=cert, ca=old).stderr, "has expired")


def files_from_templates():
    cert = Cert("server", CA, ["127.0.0.1"], more=x509.KeyUsage(False, False, True, *[False] * 6))
    cut_off = file_of(CA.pem + USER.pem[:200])
    with Server(cert_file=file_of(cert.pem.replace(b"\n", b"\n\n")), key_file=file_of(cert.key_pem.replace(b" EC ", b" RSA ")),
                trusted_ca_file=cut_off, tls_max_version="TLS1.2") as server:
        has(ctl("https://" + server.at["client"], "put", "a", "b").stdout, "OK")
        server.wait_line("skipped PEM blocks", cut_off)


def system_authorities():
    server = Server(client_cert_auth="true", strict_guards="false", **pair())
    server.environment |= {"SSL_CERT_FILE": CA.file, "SSL_CERT_DIR": "/missing"}
    with server:
        check(server, USER, listeners=["client"])
        check(server, Cert("a", Cert("other")), "UNKNOWN_CA", listeners=["client"])
        server.wait_line("every CA that the system trusts")


def no_certificate_asked():
    with Server(EVERYWHERE, **both_sides(**pair())) as server:
        check(server, None)


def key_types():
    for key in (rsa.generate_private_key(65537, 1024), rsa.generate_private_key(65537, 2048),
                ec.generate_private_key(ec.SECP521R1()), ed25519.Ed25519PrivateKey.generate()):
        cert = Cert("both", Cert("middle", CA, ca=True), ["127.0.0.1"], key=key)
        with Server(trusted_ca_file=CA.file, **pair(cert)) as server:
            for version in (ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2):
                has(outcome(server.at["client"], cert, version=version, curve="secp521r1"), "200")


def allowed_names():
    with Server(EVERYWHERE, "variables", client_cert_allowed_cn="one,zwölf", peer_cert_allowed_cn="one,zwölf",
                **both_sides(trusted_ca_file=CA.file, **pair())) as server:
        for name in ("one", "zwölf"):
            check(server, Cert(name, CA))
        for name in ("One", "one\0more"):
            check(server, Cert(name, CA), "BAD_CERTIFICATE", "client certificate authentication failed")


def allowed_hosts():
    allowed = "a.test,127.0.0.9"
    with Server(EVERYWHERE, client_cert_allowed_hostname=allowed, peer_cert_allowed_hostname=allowed,
                **both_sides(trusted_ca_file=CA.file, **pair())) as server:
        for host in ("A.test", "*.test", "127.0.0.9", "::ffff:127.0.0.9"):
            check(server, Cert("x", CA, [host, "127.0.0.1"]))
        for hosts in ([], ["b.test", "a*.test", "*.a.test", "*", "a.test\0.b", x509.DNSName("127.0.0.9"), "127.0.0.1"]):
            check(server, Cert("a.test", CA, hosts), "BAD_CERTIFICATE", "none of the hosts")


def addresses():
    """Names here are localhost or numeric, so no name server is asked."""
    elsewhere, misnamed = Cert("x", CA, ["127.0.0.9"]), Cert("x", CA, [x509.DNSName("127.0.0.9")])
    settings = both_sides(trusted_ca_file=CA.file, **pair())
    with Server(EVERYWHERE, **settings) as server:
        check(server, Cert("x", CA, ["localhost"]))
        check(server, Cert("x", CA, [x509.DNSName("127.0.0.1")]))
        check(server, elsewhere, listeners=["client"])
        check(server, elsewhere, "RemoteDisconnected", "valid for 127.0.0.9, not 127.0.0.1", ["peer", "metrics"])
        check(server, misnamed, "RemoteDisconnected", 'match any of DNSNames ["127.0.0.9"]', ["peer", "metrics"])
    with Server(EVERYWHERE, peer_skip_client_san_verification="true", metrics_skip_client_san_verification="true",
                **settings) as server:
        check(server, elsewhere)


def revoked_on_separate_ports():
    """GHSA-3wh4-j44w-pg92: etcd forgot the CRL on a port that serves gRPC alone."""
    revoked = Cert("revoked", CA)
    with Server(listen_client_http_urls="https://{http}", trusted_ca_file=CA.file,
                client_crl_file=file_of(CA.crl(revoked, encoding=pki.Encoding.PEM)), **pair()) as server:
        check(server, revoked, "CERTIFICATE_REVOKED", "revoked", ["client", "http"])
        check(server, USER, listeners=["http"])
        assert grpc_works(server.at["client"], USER) and not grpc_works(server.at["http"], USER)
        has(outcome(server.at["client"]), "415")


main(chains, anchors, named_like_its_authority, system_authorities, no_certificate_asked, key_types, allowed_names,
     allowed_hosts, addresses, old_bundle, renewed_and_cross_signed, files_from_templates, revoked_on_separate_ports)

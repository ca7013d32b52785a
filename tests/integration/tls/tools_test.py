"""etcdctl over TLS and its words for each failure, etcdutl cert, and the clients of others."""
import json
import os
import pathlib
import signal
from types import SimpleNamespace

import etcd3
from cryptography import x509

from harness import pki
from harness.cluster import debian_etcdctl
from harness.pki import Cert, file_of
from harness.programs import Live
from harness.tls_rig import (
    CA,
    ETCDCTL,
    ETCDUTL,
    PATIENCE_S,
    USER,
    Https,
    Server,
    ctl,
    has,
    identity,
    main,
    outcome,
    output_of,
    pair,
    run,
)
from harness.waiting import wait_for


def fails(done, *words, code=1):
    assert done.returncode == code and done.stderr.count("\n") == 1 and not done.stdout, done
    has(done.stderr, "Error: ", *words)


def bad_servers():
    expired = Cert("s", CA, ["127.0.0.1"], (-9, -2))
    for cert, words in ((expired, "is after " + expired.end),
                        (Cert("s", Cert("other"), ["127.0.0.1"]), '"CN=s" is signed by "CN=other"'),
                        (Cert("s", CA, ["a\x1b[2J\n.test", "10.1.1.1"]), "a?[2J?.test, 10.1.1.1, not 127.0.0.1"),
                        (Cert("127.0.0.1", CA), "not valid for any names"),
                        (Cert("s", CA, ["127.0.0.1"], usage=[pki.CLIENT]), "lacks serverAuth")):
        with Server(**pair(cert)) as server:
            fails(ctl(server.at["client"], "get", "k"), "TLS handshake failed", words)
            has(ctl(server.at["client"], "--insecure-skip-tls-verify", "put", "k", "v").stdout, "OK")


def bad_clients():
    expired, revoked = Cert("user", CA, days=(-9, -2)), Cert("user", CA)
    for version in ("TLS1.2", "TLS1.3"):
        with Server(trusted_ca_file=CA.file, client_cert_allowed_cn="user", tls_max_version=version,
                    client_crl_file=file_of(CA.crl(revoked)), **pair()) as server:
            at = server.at["client"]
            for cert, words in ((None, "the server wants a client certificate"), (expired, "until " + expired.end),
                                (Cert("user", Cert("other")), "does not trust the authority"),
                                (Cert("guest", CA), "refuses our certificate")):
                fails(ctl(at, "get", "k", cert=cert), "TLS handshake failed", words)
            wait_for(lambda at=at: "revocation list" in ctl(at, "--command-timeout=0.5s", "get", "k",
                                                            cert=revoked).stderr, "it tells why", PATIENCE_S)
            fails(ctl("http://" + at, "get", "k"), "the server expects TLS")
            fails(ctl("https://" + server.client, "get", "k"), "the server speaks plain text")
            fails(ctl(at, "--cacert", USER.key_file, "get", "k"), USER.key_file, code=128)
            for command in ("watch k", "endpoint health", "endpoint status", "lock k", "lease keep-alive 1",
                            "elect -l k", "cluster-health", "snapshot save " + os.path.join(pki.FOLDER, "db")):
                done = ctl(at, *command.split(), cert=None)
                assert done.returncode > 0 and "wants a client certificate" in done.stdout + done.stderr, done


def ways_to_ask():
    with Server(trusted_ca_file=CA.file, enable_v2="true", **pair()) as server:
        at = server.at["client"]
        variables = {"ETCDCTL_CACERT": CA.file, "ETCDCTL_CERT": USER.file, "ETCDCTL_KEY": USER.key_file}
        has(ctl(at, "put", "k", "v", cert=None, ca=None, environment=variables).stdout, "OK")
        has(ctl(at.replace("127.0.0.1", "https://localhost"), "get", "k").stdout, "v")
        has(ctl(server.client + "," + at, "get", "k").stdout, "v")  # one good endpoint is enough
        has(ctl(at, "endpoint", "status", "--cluster").stdout, "https://" + at)
        has(output_of("bash", "-c", '"$0" --endpoints "$1" --cacert <(cat "$2") --cert <(cat "$3") --key <(cat "$4") '
                      "--command-timeout=60s get k", ETCDCTL, at, CA.file, USER.file, USER.key_file), "v")
        has(output_of(ETCDCTL, "--endpoints", "https://" + at, "--ca-file", CA.file, "--cert-file", USER.file,
                      "--key-file", USER.key_file, "--timeout=60s", "set", "/k", "two",
                      environment={"ETCDCTL_API": "2"}), "two")
        other = Cert("other")
        with Server(**pair(Cert("s", other, ["127.0.0.1"]))) as second:
            there, trusted = second.at["client"], {"SSL_CERT_FILE": other.file, "SSL_CERT_DIR": "/missing"}
            fails(ctl("https://" + there, "get", "k", cert=None, ca=None), "unknown authority")
            mirror = Live(ETCDCTL, at, [*identity(USER), "make-mirror", "--prefix=k", "--dest-cacert", other.file, there])
            wait_for(lambda: ctl(there, "--insecure-transport=false", "get", "k", cert=None, ca=None,
                                 environment=trusted).stdout == "k\nv\n", mirror.errors)
            mirror.end(signal.SIGKILL)


def clients_of_others():
    with Server(trusted_ca_file=CA.file, **pair()) as server:
        at = server.at["client"]
        client = etcd3.client(*at.split(":"), CA.file, USER.key_file, USER.file, PATIENCE_S)
        value = bytes(range(256)) * 4000
        for i in range(3):
            client.put("large/%d" % i, value)
        assert [found for found, _ in client.get_prefix("large/")] == [value] * 3
        has(ctl("https://" + at, "put", "k", "v", program=debian_etcdctl()).stdout, "OK")
        for protocol in ("--http2", "--http1.1"):
            curl = ["curl", "-sS", protocol, *identity(USER), "https://%s/v3/kv/range" % at]
            answer = json.loads(output_of(*curl, "-d", '{"key":"AA==","range_end":"AA=="}'))
            assert len(answer["kvs"]) == 4 and answer["kvs"][0]["value"] == "dg=="
            has(output_of(*curl[:-1], "https://%s/metrics" % at), "etcd_server_version{", "process_open_fds")
            has(output_of(*curl, "-i", "-X", "OPTIONS", "-H", "Origin: https://page.test"), " 403", "--cors")


def own_authority():
    folder = pathlib.Path(pki.FOLDER, "new folder", "pki")

    def cert(command, *args):
        return run(ETCDUTL, "cert", command, folder, *args)

    def named(name):
        return SimpleNamespace(file=folder / (name + ".crt"), key_file=folder / (name + ".key"))

    for args, words in ((["m"], "NAME=HOST"), (["m=https://a"], "no host name"), (["m=a,"], "no host name"),
                        (["../m=a"], "is no name"), (["--clients=ca"], "kept for other files")):
        fails(cert("create", "good=a", *args), words)
    assert not folder.exists()
    assert cert("create", "m=127.0.0.1,::1,*.a.test", "--clients=alice,bob", "--days=10").returncode == 0
    before = {path: path.read_bytes() for path in folder.iterdir() if path.name != "issued.txt"}
    assert all(path.stat().st_mode & 0o077 == 0 for path in folder.glob("*.key"))
    has(cert("create", "m=127.0.0.1", "--clients=alice,carol").stdout, "Kept", "carol.crt")
    fails(cert("create", "m=10.0.0.1"), "is not valid for 10.0.0.1")
    assert all(path.read_bytes() == content for path, content in before.items())
    output_of("openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-CAfile", folder / "ca.crt", folder / "m.crt")

    ca, peer_ca = named("ca"), named("peer-ca")
    with Server(["client", "peer"], trusted_ca_file=ca.file, client_crl_file=folder / "ca.crl", **pair(named("m")),
                peer_trusted_ca_file=peer_ca.file, **pair(named("m-peer"), "peer_")) as server:
        at = server.at["client"]
        has(outcome(server.at["peer"], named("alice"), peer_ca), "UNKNOWN_CA")  # a client cannot pose as a member
        has(cert("show", "--days=30").stderr, "end within 30 days: 4")
        assert cert("renew", "--days=100").returncode == 0 and cert("show", "--days=30").returncode == 0
        old_ca = SimpleNamespace(file=file_of(before[ca.file]))
        assert Https(at, named("alice"), old_ca).shown() == named("m").file.read_bytes() != before[named("m").file]
        old_bob = SimpleNamespace(file=file_of(before[named("bob").file]), key_file=named("bob").key_file)
        assert len({output_of("openssl", "x509", "-noout", "-serial", "-in", bob.file)
                    for bob in (old_bob, named("bob"))}) == 2, "Firefox refuses a serial number that is used twice"
        assert cert("revoke", "bob").returncode == 0 and cert("revoke", "carol").returncode == 0
        for revoked in (old_bob, named("bob"), named("carol")):
            has(outcome(at, revoked, ca), "CERTIFICATE_REVOKED")
        has(outcome(at, named("alice"), ca), "200")
    named("stranger").file.write_bytes(USER.pem)
    has(cert("renew").stdout, "bob.crt is revoked", "stranger.crt is not signed by")
    assert named("stranger").file.read_bytes() == USER.pem
    has(cert("show", "-w", "table").stdout, "DAYS LEFT", "127.0.0.1, ::1, *.a.test, localhost")


def lost_files():
    folder = pathlib.Path(pki.FOLDER, "lost")

    def cert(command, *args):
        return output_of(ETCDUTL, "cert", command, folder, *args)

    def serials(pattern):
        return [x509.load_pem_x509_certificate(path.read_bytes()).serial_number for path in folder.glob(pattern + ".crt")]

    cert("create", "m=127.0.0.1", "--clients=m-backup,app,app-backup")
    (folder / "issued.txt").unlink()  # as an earlier release leaves the folder
    lost = serials("m*") + serials("app")
    cert("renew")
    lost += serials("m*") + serials("app")
    for path in [*folder.glob("m*"), *folder.glob("app.*")]:
        path.unlink()
    cert("create", "--clients=app")
    cert("revoke", "m", "app", "app")
    listed = [entry.serial_number for path in folder.glob("*.crl") for entry in x509.load_der_x509_crl(path.read_bytes())]
    assert sorted(listed) == sorted(lost + serials("app"))
    fails(run(ETCDUTL, "cert", "revoke", folder, "nobody"), "nobody.crt")

    (folder / "app-backup.crt").rename(folder / "app-backup.crt.pending")  # as a kill after the key leaves it
    has(cert("create", "--clients=app-backup"), "Wrote")
    (folder / "app.crt").unlink()  # a revoked key gets no new certificate
    fails(run(ETCDUTL, "cert", "create", folder, "--clients=app"), "app.key exists without")
    for damage in ("ca", "ca 12\n", "ca  app\n", "ca 1x app\n", "ca 12 ap", "\0"):
        (folder / "issued.txt").write_text(damage)
        fails(run(ETCDUTL, "cert", "revoke", folder, "app"), "issued.txt is damaged")


main(bad_servers, bad_clients, ways_to_ask, clients_of_others, own_authority, lost_files)

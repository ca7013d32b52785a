"""Certificates, authorities and revocation lists change under a running member; expiry is announced."""
import os
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import pki
from harness.pki import Cert, file_of, write
from harness.tls_rig import CA, PATIENCE_S, SERVER, USER, Https, Server, has, main, outcome, pair
from harness.waiting import wait_for

STALE = 'coracle_tls_files_stale{side="client"}'
KEPT = "still using the old one"
PUT = ("/v3/kv/put", '{"key":"aw==","value":"dg=="}')


def changeable():
    return {"cert_file": file_of(SERVER.pem), "key_file": file_of(SERVER.key_pem),
            "trusted_ca_file": file_of(CA.pem), "client_crl_file": file_of(CA.crl())}


def bad_files_change_nothing():
    files, revoked = changeable(), Cert("revoked", CA)
    new, expired = Cert("new", CA, ["127.0.0.1"]), Cert("old", CA, ["127.0.0.1"], (-9, -1), key=SERVER.key)
    with Server(**files) as server:
        address = server.at["client"]

        def as_before():
            connection = Https(address)
            assert connection.shown() == SERVER.pem and connection.ask()[0] == 200
            has(outcome(address, revoked), "CERTIFICATE_REVOKED")

        write(files["cert_file"], new.pem)  # its key is still to come
        write(files["client_crl_file"], CA.crl(revoked))
        as_before()
        server.wait_line(KEPT, "private key does not match")
        write(files["trusted_ca_file"], b"")
        server.wait_line(KEPT, files["trusted_ca_file"])
        assert len(server.lines(KEPT)) == 2, "the first fault was logged again meanwhile"
        for name, contents in (("cert_file", (b"", new.pem[:300], expired.pem)),
                               ("trusted_ca_file", (b"", USER.pem + CA.pem[:300], Cert("other").pem + CA.pem[:8])),
                               ("client_crl_file", (b"", CA.crl()[:-1], CA.crl() + CA.crl(revoked)[:-1]))):
            for content in contents:
                write(files[name], content)
                as_before()
            os.unlink(files[name])
            as_before()
            os.mkfifo(files[name])
            as_before()
            os.unlink(files[name])
        server.wait_line(KEPT, "no such file", count=3)
        wait_for(lambda: server.metric(STALE) == 1, "the files are stale")

        for path, content in zip(files.values(), (new.pem, new.key_pem, CA.pem, CA.crl()), strict=True):
            write(path, content)
        assert Https(address).shown() == new.pem and outcome(address, revoked) == "200"
        server.wait_line("reloaded TLS file", files["cert_file"])
        wait_for(lambda: server.metric(STALE) == 0, "the files are in use", PATIENCE_S)


def links_are_followed():
    """Kubernetes replaces a mounted secret by turning a symbolic link."""
    link = os.path.join(pki.FOLDER, "link")
    new = Cert("new", CA, ["127.0.0.1"])
    os.symlink(file_of(SERVER.pem + SERVER.key_pem), link)
    os.symlink(file_of(new.pem + new.key_pem), link + ".new")
    with Server(cert_file=link, key_file=link) as server:
        os.rename(link + ".new", link)
        assert Https(server.at["client"]).shown() == new.pem


def revocation_ends_connections():
    for fronts in ("0", "2"):
        files, victim = changeable(), Cert("victim", CA)
        server = Server(**files)
        server.environment["CORACLE_FRONTS"] = fronts
        with server:
            innocent, watcher = Https(server.at["client"]), Https(server.at["client"], victim)
            assert innocent.ask()[0] == 200
            watcher.request("POST", "/v3/watch", '{"create_request":{"key":"aw=="}}')
            events = watcher.getresponse()
            has(events.readline().decode(), "created")
            write(files["client_crl_file"], CA.crl(victim))
            assert events.fp.read().strip() == b""
            assert innocent.ask(*PUT)[0] == 200


def removal_of_an_authority_ends_connections():
    files, dropped, root = changeable(), Cert("dropped"), Cert("root")
    middle = Cert("middle", root, ca=True)
    write(files["trusted_ca_file"], CA.pem + dropped.pem + middle.pem)
    victim = Cert("victim", dropped)
    write(victim.file, victim.pem + CA.pem)  # to show a trusted certificate beside its own does not help
    with Server(**files) as server:
        innocent, moved, watcher = (Https(server.at["client"], cert) for cert in (USER, Cert("moved", middle), victim))
        assert innocent.ask()[0] == moved.ask()[0] == 200

        def ends(connection, trusted):
            connection.request("POST", "/v3/watch", '{"create_request":{"key":"aw=="}}')
            events = connection.getresponse()
            has(events.readline().decode(), "created")
            os.replace(file_of(trusted), files["trusted_ca_file"])
            return events.fp.read().strip() == b""

        assert ends(watcher, CA.pem + root.pem)
        assert innocent.ask(*PUT)[0] == moved.ask(*PUT)[0] == 200
        assert ends(moved, CA.pem)
        assert innocent.ask(*PUT)[0] == 200


def hundred_exchanges():
    """Each round brings a new authority and new certificates, while clients write and connect."""
    files, over, connecting = changeable(), threading.Event(), threading.Lock()
    user, lasting = USER, Cert("lasting authority")
    write(files["trusted_ca_file"], lasting.pem + CA.pem)
    with Server(**files) as server, ThreadPoolExecutor() as pool:
        address = server.at["client"]

        def on_one_connection(connection):
            while not over.wait(0.001):
                assert connection.ask(*PUT)[0] == 200

        def on_new_connections():
            while not over.wait(0.001):
                with connecting:
                    assert Https(address, user, None).ask(*PUT)[0] == 200

        first = Https(address, Cert("user", lasting))
        assert first.ask()[0] == 200
        loads = [pool.submit(on_one_connection, first), pool.submit(on_new_connections)]
        try:
            old = CA
            for turn in range(100):
                ca = Cert("authority")
                own, newcomer = Cert("server %d" % turn, ca, ["127.0.0.1"]), Cert("user", ca)
                write(files["trusted_ca_file"], lasting.pem + old.pem + ca.pem)
                write(files["cert_file"], own.pem)
                write(files["key_file"], own.key_pem)
                # Without a handshake here, the member might first look at the file when the next write has emptied it.
                assert Https(address, newcomer, ca).ask(*PUT)[0] == 200
                with connecting:
                    former, user = user, newcomer
                write(files["trusted_ca_file"], lasting.pem + ca.pem)
                assert Https(address, user, ca).ask(*PUT)[0] == 200
                has(outcome(address, former, ca), "UNKNOWN_CA")
                old = ca
        finally:
            over.set()
        for load in loads:
            load.result()


def expiry_is_announced():
    files, soon = changeable(), Cert("soon", CA, ["127.0.0.1"], (-335, 29.5), key=SERVER.key)
    write(files["trusted_ca_file"], CA.pem + Cert("second", days=(-1, 31.5)).pem)
    with Server(["client", "peer"], **files, **pair(Cert("gone", CA, days=(-9, -2.5)), "peer_")) as server:
        def days(kind, side):
            return server.metric(
                'coracle_tls_certificate_expiry_seconds{certificate="%s",side="%s"}' % (kind, side)) // 86400

        assert days("own", "client") >= 399 and days("ca", "client") == 31 and days("own", "peer") == -3
        server.wait_line("certificate has expired", "CN=gone")
        write(files["cert_file"], soon.pem)
        server.wait_line("certificate expires soon", files["cert_file"], soon.end)
        wait_for(lambda: days("own", "client") == 29, "the new expiry shows")
        assert len(server.lines("certificate expires soon")) == 1


main(bad_files_change_nothing, links_are_followed, revocation_ends_connections, removal_of_an_authority_ends_connections,
     hundred_exchanges, expiry_is_announced)

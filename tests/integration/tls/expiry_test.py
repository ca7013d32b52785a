#!/usr/bin/env python3
"""Certificates are named before they expire, and those that are renewed in time raise nothing."""
import json
import re
from pathlib import Path

from harness import pki
from harness.cluster import http_get
from harness.findings import Report
from harness.pki import Cert, file_of, write
from harness.tls_rig import (
    CA,
    ETCDUTL,
    SERVER,
    Https,
    Server,
    both_sides,
    ctl,
    has,
    main,
    outcome,
    output_of,
    pair,
)
from harness.waiting import wait_for

LATE = (-805, 20.5)
SECOND = 1 / 86400
# Subjects as Prometheus' text format has them.
SERIES = re.compile(r'^coracle_tls_client_certificate_expiry_seconds\{subject="((?:[^"\\]|\\["\\])*)"\} (-?\d+)$', re.M)


def member(**settings):
    return Server(**{**pair(), "trusted_ca_file": CA.file, "auto_compaction_retention": "1h", **settings})


def lists(server, **days_left):
    """Waits until the metric names exactly the clients with these common names."""
    def listed():
        page = http_get("http://%s/metrics" % server.at["health"], 30)[1]
        return sorted((subject, int(seconds) // 86400) for subject, seconds in SERIES.findall(page))
    wait_for(lambda: listed() == sorted(("CN=" + name, days) for name, days in days_left.items()), listed)


def doctor(server, **how):
    done = ctl(server.at["client"], "doctor", "-w", "json", **how)
    return Report(done.returncode, done.stdout, done.stderr)


def warnings(server, **how):
    return ["%(subject)s: %(text)s" % finding for finding in doctor(server, **how).complaints()
            if finding["rule"] == "certificate"]


def visit(server, *certs):
    for cert in certs:
        connection = Https(server.at["client"], cert)
        assert connection.ask()[0] == 200
        connection.close()


def nightly_client():
    old, new = Cert("job", CA, days=LATE), Cert("job", CA)
    with member(listen_metrics_urls="http://{health},https://{metrics}") as server:
        visit(server, Cert("early", CA, days=(-795, 30.5)), old)
        lists(server, job=20)
        assert warnings(server) == ['cluster: the certificate of the client "CN=job" at 127.0.0.1 expires in 20 days']
        server.wait_line("client certificate is due for renewal", "CN=job", old.end)
        visit(server, new)
        lists(server)
        assert not warnings(server)

        visit(server, old, new)  # so another host has not got the new file
        has(outcome(server.at["metrics"], Cert("prometheus", CA, days=LATE), path="/metrics"), "200")
        lists(server, job=20, prometheus=20)


def open_connections():
    """The notices begin after the handshakes."""
    with member() as server:
        brief = Https(server.at["client"], Cert("brief", CA, days=(-10 * SECOND, 4 * SECOND)))
        old = Https(server.at["client"], Cert("app", CA, days=(-795, 30 + 5 * SECOND)))
        lists(server, app=29)
        visit(server, Cert("app", CA))
        assert len(warnings(server)) == 1 and brief.ask()[0] == old.ask()[0] == 200
        old.close()
        lists(server)


def short_lives():
    # The bundle still has the CA before this one, and the first certificate of the test's CA.
    bundle = Cert("yesterday", days=(-2, -1)).pem + Cert("authority", days=(-900, -5), key=CA.key).pem + CA.pem
    bundle += Cert("today", days=(-0.5, 0.5)).pem
    own = Cert("server", CA, ["127.0.0.1"], (-0.94, 0.06), key=SERVER.key)
    with member(secure=["client", "peer"], **both_sides(**pair(own), trusted_ca_file=file_of(bundle))) as server:
        def gauge(name):
            return server.metric('coracle_tls_certificate_%s{certificate="own",side="client"}' % name)

        visit(server, Cert("manager", CA, days=(-61, 29)), Cert("by-hand", CA, days=(-75.5, 14.5)),
              Cert("vault", CA, days=(-29, 3)), Cert("forgotten", CA, days=(-0.96, 0.04)))
        lists(server, forgotten=0, **{"by-hand": 14})
        visit(server, Cert("forgotten", CA, days=(0, 1)), Cert("by-hand", CA, days=(0, 90)))
        lists(server)
        assert not warnings(server, cert=Cert("person", CA, days=(-0.5, 0.5))) and not gauge("expiring")
        assert not server.lines("certificate expires soon") and not server.lines("certificate has expired")

        write(own.file, Cert("server", CA, ["127.0.0.1"], (-0.96, 0.04), key=SERVER.key).pem)
        wait_for(lambda: gauge("expiring"), "it has not been renewed in time")
        assert "one: a certificate in --cert-file expires within a day" in warnings(server)

        # A leaf that is renewed in time must not hide its issuer, nor must a client's.
        issuer = Cert("issuer", CA, days=LATE, ca=True)
        write(own.file, Cert("server", issuer, ["127.0.0.1"], (-0.5, 0.5), key=SERVER.key).chain)
        wait_for(lambda: gauge("expiry_seconds") // 86400 == 20 and gauge("expiring"), "the issuer shows")
        visit(server, Cert("below", issuer))
        lists(server, below=20)


def short_lived_authority_beside_others():
    bundle = Cert("team", days=(-87.5, 2.5)).pem + Cert("another team", days=(-10, 80)).pem + CA.pem
    with member(trusted_ca_file=file_of(bundle)) as server:
        assert warnings(server) == ["one: a certificate in --trusted-ca-file expires in 2 days"]


def automatic():
    with Server(auto_tls="true") as server:
        folder, old = Path(server.dir, "fixtures/client"), Cert("old", days=(-363, 2))
        write(folder / "key.pem", old.key_pem)
        write(folder / "cert.pem", old.pem)
        labels = '{certificate="own",side="client"}'
        wait_for(lambda: server.metric("coracle_tls_certificate_expiry_seconds" + labels) // 86400 == 1, "it is in use")
        assert not server.metric("coracle_tls_certificate_expiring" + labels) and not server.lines("expires soon")


def crowd():
    with member() as server:
        visit(server, *(Cert("c%d" % n, CA, days=(-800, 5.5 + n * 7 % 50 / 200)) for n in range(50)))
        visit(server, Cert('"} 1\nü\\', CA, days=(-800, 1.5)))
        first = {"c%d" % n: 5 for n in range(50) if n * 7 % 50 < 9}
        lists(server, **first, **{r'\\\"} 1\\0A\\C3\\BC\\\\': 1})
        assert len(warnings(server)) == 10


def doctors_own_files():
    with member(trusted_ca_file=None) as server:  # so the member sees no certificate
        copy = Cert("authority", days=LATE, key=CA.key)
        assert warnings(server, cert=Cert("root", CA, days=LATE), ca=copy) == [
            "etcdctl: a certificate in --%s expires in 20 days" % flag for flag in ("cert", "cacert")]
        write(copy.file, CA.pem + Cert("unused", days=LATE).pem)
        assert not warnings(server, cert=Cert("unused", CA, days=(-400, -1)), ca=copy)


def renewal_of_a_member():
    folder = Path(pki.FOLDER, "renewed")
    output_of(ETCDUTL, "cert", "create", folder, "m=127.0.0.1", "--clients=m-backup,app,app-backup", "--days=5")
    output_of(ETCDUTL, "cert", "renew", folder, "m", "app")
    shown = json.loads(output_of(ETCDUTL, "cert", "show", folder, "-w", "json"))
    assert [Path(cert["file"]).name for cert in shown if cert["daysLeft"] < 800] == ["app-backup.crt"]
    output_of(ETCDUTL, "cert", "revoke", folder, "m-backup")
    has(output_of(ETCDUTL, "cert", "renew", folder, "m"), "m-peer.crt", "m-backup.crt is revoked")


main(nightly_client, open_connections, short_lives, short_lived_authority_beside_others, automatic, crowd,
     doctors_own_files, renewal_of_a_member)

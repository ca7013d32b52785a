"""Gives a member an https port for clients. Its files lie in the cluster's folder: ca.crt, NAME.crt and NAME.key."""
import contextlib
import http.client
import os

from harness.cluster import free_ports
from harness.pki import Cert, write

AUTHORITY = Cert("ca", days=(-1, 3650))


def certificate(folder, name, days=365):
    """Returns the paths of the certificate and of its key."""
    cert, stem = Cert(name, AUTHORITY, ["127.0.0.1"], (-365, days)), os.path.join(folder, name)
    write(os.path.join(folder, "ca.crt"), AUTHORITY.pem)
    return write(stem + ".crt", cert.pem), write(stem + ".key", cert.key_pem)


def visit(url, days):
    """Connects with a client's certificate that has so many days left."""
    cert = Cert("app", AUTHORITY, days=(-365, days))
    context = AUTHORITY.client_context()
    context.load_cert_chain(cert.file, cert.key_file)
    with contextlib.closing(http.client.HTTPSConnection(url.removeprefix("https://"), context=context)) as connection:
        connection.request("GET", "/version")
        assert connection.getresponse().status == 200


def add_tls_listener(member, days=365):
    """Returns the URL. The plain port stays."""
    cert, key = certificate(member.cluster.dir, member.name, days)
    url = "https://127.0.0.1:%d" % free_ports(1)[0]
    member.flags += ["--listen-client-urls", f"http://{member.client},{url}", "--cert-file", cert, "--key-file", key]
    return url

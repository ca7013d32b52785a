"""What the tests of TLS share: a member whose settings are all given by the test, and clients for it.

Each test is run as: TEST.py ETCD [CASE...]. The other programs lie beside ETCD."""
import http.client
import json
import os
import socket
import ssl
import sys

from harness import programs
from harness.cluster import Cluster, Member, free_ports
from harness.pki import Cert
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for_line

ETCD = os.path.abspath(sys.argv[1])
ETCDCTL, ETCDUTL, BENCH = ETCD + "ctl", ETCD + "utl", ETCD + "-bench"
CA = Cert("authority")
SERVER = Cert("server", CA, ["127.0.0.1", "localhost"])
USER = Cert("user", CA)


def pair(cert=SERVER, prefix=""):
    return {prefix + "cert_file": cert.file, prefix + "key_file": cert.key_file}


def both_sides(**settings):
    return {**settings, **{"peer_" + name: value for name, value in settings.items()}}


class Server(Member):
    """Settings are flags with _ for -; "{client}" and the like stand for addresses; None leaves one out.
    `secure` names the listeners with https. `source` is where the settings go: flags or variables."""

    def __init__(self, secure=("client",), source="flags", binary=ETCD, **settings):
        ports = free_ports(5)
        super().__init__(Cluster(binary, 0), "one", binary, ports[0], ports[1])
        self.cluster.members.append(self)
        self.at = {name: "127.0.0.1:%d" % port
                   for name, port in zip(("health", "peer", "client", "metrics", "http"), ports, strict=True)}
        url = {name: ("https://" if name in secure else "http://") + at for name, at in self.at.items()}
        settings = {"name": "one", "data_dir": self.dir, "initial_cluster": "one=" + url["peer"],
                    "listen_client_urls": url["client"], "advertise_client_urls": url["client"],
                    "listen_peer_urls": url["peer"], "initial_advertise_peer_urls": url["peer"],
                    "listen_metrics_urls": url["health"] + "," + url["metrics"], **settings}
        self.settings = {name: str(value).format(**self.at) for name, value in settings.items() if value is not None}
        if source == "variables":
            self.environment = {"ETCD_" + name.upper(): value for name, value in self.settings.items()}
            self.settings = {}

    def args(self):
        return [*self.wrapper, self.binary] + ["--%s=%s" % (name.replace("_", "-"), value) for name, value in self.settings.items()]

    def __enter__(self):
        self.cluster.__enter__()
        return self

    def __exit__(self, kind, *unused):
        if kind:
            print(self.log_tail())
        self.cluster.stop()

    def lines(self, *parts):
        """The log's lines that hold all parts, with JSON's escapes undone."""
        whole = [line for line in self.log_lines() if line.startswith("{") and line.endswith("}")]
        texts = (" ".join(str(value) for value in json.loads(line).values()).replace("\n", " ") for line in whole)
        return [text for text in texts if all(part in text for part in parts)]

    def wait_line(self, *parts, count=1):
        """As wait_for_log(), with JSON's escapes undone."""
        return wait_for_line(lambda: "\n".join(self.lines()) + "\n", *parts, count=count, writing=self.alive)


def run(*command, environment=None):
    return programs.run(*command, status=None, environment={"no_proxy": "*", **(environment or {})})


def output_of(*command, **how):
    done = run(*command, **how)
    assert done.returncode == 0, done
    return done.stdout


def identity(cert, ca=CA):
    """Flags that curl and etcdctl both take."""
    return (["--cacert", ca.file] if ca else []) + (["--cert", cert.file, "--key", cert.key_file] if cert else [])


def ctl(endpoint, *args, cert=USER, ca=CA, program=ETCDCTL, **how):
    return run(program, "--endpoints", endpoint, "--dial-timeout=60s", "--command-timeout=60s",
               *identity(cert, ca), *args, **how)


def client_context(cert=USER, ca=CA, alpn=None, version=None, curve="prime256v1"):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.set_ecdh_curve(curve)  # a system may prefer one that takes ten times as long
    if ca:
        context.load_verify_locations(ca.file)
    else:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if cert:
        context.load_cert_chain(cert.file, cert.key_file)
    if alpn:
        context.set_alpn_protocols(alpn)
    if version:
        context.minimum_version = context.maximum_version = version
    return context


def tcp(address):
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), PATIENCE_S)


class Https(http.client.HTTPSConnection):
    """One connection, which is never opened a second time."""

    def __init__(self, address, *args, **how):
        super().__init__(address, timeout=PATIENCE_S, context=client_context(*args, **how))
        self.connect()
        self.auto_open = False

    def ask(self, path="/health", body=None, headers=None):
        self.request("POST" if body else "GET", path, body, headers or {})
        answer = self.getresponse()
        return answer.status, answer.read().decode()

    def shown(self):
        return ssl.DER_cert_to_PEM_cert(self.sock.getpeercert(True)).encode()


def outcome(address, *args, path="/health", **how):
    """The status of a GET on a new connection, or the text of its failure."""
    try:
        return str(Https(address, *args, **how).ask(path)[0])
    except OSError as e:
        return repr(e)


def has(text, *parts):
    for part in parts:
        assert part in text, "%r is not in %r" % (part, text)


def main(*cases):
    run_cases(cases, only=sys.argv[2:])
    leave()

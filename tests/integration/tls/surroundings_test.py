"""What the machine adds to a connection: the names of addresses, the system's authorities, and a proxy.

The test runs in a network and a mount namespace of its own, with its own hosts file and name server. No packet can
leave it."""
import base64
import contextlib
import http.client
import os
import select
import socket
import socketserver
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import pki, programs
from harness.name_server import NO_SUCH_NAME, A, isolate
from harness.pki import Cert, file_of, write
from harness.tls_rig import CA, ETCDCTL, USER, Server, both_sides, client_context, ctl, has, identity, main, pair
from harness.waiting import PATIENCE_S, wait_for

PTR = 12
FAR = "10.7.0.1"
POINTERS = {"4.0.0.127.in-addr.arpa": ["first.test", "m4.dns.test", "last.test"],
            "2.0.0.127.in-addr.arpa": ["hidden.dns.test"],
            "5.0.0.127.in-addr.arpa": ["first.test", "dns.test"]}
ADDRESSES = {"m7.dns.test": "127.0.0.7", "m8.silent.test": "127.0.0.8"}
HOSTS = b"""127.0.0.1 localhost
127.0.0.2 m2 m2.hosts.test # m2.remark.test
127.0.0.3 m3
127.0.0.3\tM3.hosts.test.
"""
silence_ends = threading.Event()
asked_in_silence = []


def resolve(name, kind):
    if name.endswith(".silent.test") or name in ("7.0.0.127.in-addr.arpa", "8.0.0.127.in-addr.arpa"):
        asked_in_silence.append((name, kind))
        silence_ends.wait()
    if name in ADDRESSES:
        return 0, [socket.inet_aton(ADDRESSES[name])] if kind == A else []
    if kind != PTR or name not in POINTERS:
        return NO_SUCH_NAME, []
    return 0, [b"".join(bytes([len(label)]) + label.encode() for label in [*host.split("."), ""]) for host in POINTERS[name]]


def is_let_in(server, cert, source):
    connection = http.client.HTTPSConnection(server.at["peer"], timeout=PATIENCE_S, source_address=(source, 0),
                                             context=client_context(cert))
    with contextlib.closing(connection), contextlib.suppress(OSError):
        connection.request("GET", "/version")
        return connection.getresponse().status == 200
    return False


def reverse_names():
    with Server(["peer"], **both_sides(**pair()), peer_trusted_ca_file=CA.file) as server:
        for pattern, sources in (("*.hosts.test", "23"), ("*.dns.test", "4"), ("*.remark.test", "")):
            cert = Cert("peer", CA, [pattern])
            assert "".join(n for n in "23456" if is_let_in(server, cert, "127.0.0." + n)) == sources, pattern


def a_silent_name_server():
    """All members share a certificate. DNS is silent on the dead members' names, and on the callers' addresses."""
    cert = Cert("peer", CA, ["m%d.silent.test" % n for n in range(9)] + ["m7.dns.test"])
    with Server(["peer"], **both_sides(**pair()), peer_trusted_ca_file=CA.file) as server, ThreadPoolExecutor(9) as pool:
        stranger = pool.submit(is_let_in, server, cert, "127.0.0.6")
        late = [pool.submit(is_let_in, server, cert, "127.0.0.8") for _ in range(8)]
        assert all(is_let_in(server, cert, "127.0.0.7") for _ in range(2))
        assert not any(caller.done() for caller in [stranger, *late])
        assert asked_in_silence.count(("m0.silent.test", A)) == 1
        silence_ends.set()
        assert all(caller.result() for caller in late) and not stranger.result()

        silence_ends.clear()
        assert is_let_in(server, cert, "127.0.0.7")
        server.stop()  # while those lookups hang


def system_folders():
    empty, folder = tempfile.mkdtemp(dir=pki.FOLDER), tempfile.mkdtemp(dir=pki.FOLDER)
    write(folder + "/any name", Cert("other").pem[:300] + b"\n" + CA.pem)
    write(folder + "/key", CA.key_pem)
    os.mkfifo(folder + "/pipe")
    with Server(**pair()) as server:
        def answer(**environment):
            done = ctl("https://" + server.at["client"], "put", "a", "b", cert=None, ca=None,
                       environment={"SSL_CERT_FILE": USER.file, "SSL_CERT_DIR": "", **environment})
            return done.stdout + done.stderr
        has(answer(SSL_CERT_DIR=empty), "unknown authority")
        has(answer(SSL_CERT_DIR=":".join([empty, "/missing", folder])), "OK")
        if os.path.isdir("/etc/ssl/certs"):
            subprocess.run(["mount", "--bind", folder, "/etc/ssl/certs"], check=True)
            has(answer(), "OK")
            has(answer(SSL_CERT_DIR=empty), "unknown authority")


class Tunnel(socketserver.BaseRequestHandler):
    """Leads every host to loopback, if the request holds the server's `wanted`."""

    def handle(self):
        head = b""
        while not head.endswith(b"\r\n\r\n") and (more := self.request.recv(4096)):
            head += more
        self.server.heads.append(head.decode())
        if self.server.wanted not in head:
            self.request.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
            return
        port = int(head.split()[1].rsplit(b":", 1)[1])
        with socket.create_connection(("127.0.0.1", port)) as member, contextlib.suppress(ConnectionError):
            self.request.sendall(b"HTTP/1.0 200 Connection established\r\nVia: test\r\n\r\n")
            while True:
                source = select.select([self.request, member], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (member if source is self.request else self.request).sendall(data)


def https_proxy():
    subprocess.run(["ip", "address", "add", FAR + "/32", "dev", "lo"], check=True)
    proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel)
    proxy.daemon_threads, proxy.heads, proxy.wanted = True, [], b""
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    at = "localhost:%d" % proxy.server_address[1]

    def put(endpoint, *flags, **environment):
        """Its output, and the proxy's first line about it."""
        proxy.heads.clear()
        done = programs.run(ETCDCTL, "--endpoints", endpoint, "--dial-timeout=60s", "--command-timeout=60s", *flags,
                            "put", "a", "b", status=None, environment={"HTTPS_PROXY": "http://" + at, **environment})
        return done.stdout + done.stderr, "".join(head.split("\r")[0] for head in proxy.heads[:1])

    urls = "https://{client},http://{http},http://%s:2379" % FAR
    with Server(listen_client_urls=urls, **pair(Cert("server", CA, ["m1.far.test"]))) as server:
        secure, plain = (server.at[name].split(":")[1] for name in ("client", "http"))
        assert put("https://m1.far.test:" + secure, *identity(None)) == ("OK\n", "CONNECT m1.far.test:%s HTTP/1.1" % secure)
        has(put("https://m2.far.test:" + secure, *identity(None))[0], "valid for m1.far.test, not m2.far.test")
        assert put("[fd00::1]:" + plain, HTTPS_PROXY="", https_proxy=at) == ("OK\n", "CONNECT [fd00::1]:%s HTTP/1.1" % plain)
        for others in ("ar.test", ".m1.far.test", "far.test:1", "10.0.0.0/8"):
            assert put("m1.far.test:" + plain, NO_PROXY=others) == ("OK\n", "CONNECT m1.far.test:%s HTTP/1.1" % plain)
        assert put(FAR + ":" + plain, NO_PROXY="10.8.0.0/16,0.1")[1]
        for endpoint, exempt in (("127.0.0.1:" + plain, ""), ("localhost:" + plain, ""), (FAR + ":2379", "*"),
                                 (FAR + ":2379", "a, 10.6.0.0/15"), (FAR + ":2379", FAR + ":2379"),
                                 ("near.hosts.test:2379", "HOSTS.test"), ("near.hosts.test:2379", "*.test:2379")):
            assert put(endpoint, no_proxy=exempt) == ("OK\n", ""), (endpoint, exempt)
        with tempfile.TemporaryDirectory() as folder:  # the proxy is meant for S3
            for endpoint, flags, tunnels in (FAR + ":2379", [], False), ("https://m1.far.test:" + secure, identity(None), True):
                proxy.heads.clear()
                programs.run(ETCDCTL.removesuffix("ctl") + "-backup", "nightly", "--config=/dev/null", "--endpoints", endpoint,
                             *flags, environment={"HTTPS_PROXY": "http://" + at, "BACKUP_DIR": folder})
                assert bool(proxy.heads) == tunnels, proxy.heads
        proxy.wanted = b"\r\nProxy-Authorization: Basic " + base64.b64encode(b"me:p@ss") + b"\r\n"
        assert put("m1.far.test:" + plain, HTTPS_PROXY="http://me:p%40ss@" + at + "/")[0] == "OK\n"
        wait_for(lambda: "407 Proxy Authentication Required" in put("m1.far.test:" + plain, "--command-timeout=1s")[0],
                 "etcdctl tells the proxy's answer")


isolate(resolve)
subprocess.run(["mount", "--bind", file_of(HOSTS + FAR.encode() + b" near.hosts.test\n"), "/etc/hosts"], check=True)
main(reverse_names, a_silent_name_server, system_folders, https_proxy)

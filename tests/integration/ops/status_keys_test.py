#!/usr/bin/env python3
"""The status page's keys, leases, locks, space and clients in Chromium: over TLS, as several users, by the keyboard and
on a phone, with hostile, binary and large keys and values.

    status_keys_test.py BUILD [KEYS]      KEYS: how many lie under one prefix
"""
import contextlib
import random
import re
import select
import signal
import socketserver
import sys
import threading
from pathlib import Path
from socket import create_connection

from harness.browser import Keys, open_page
from harness.client import Client
from harness.cluster import Cluster
from harness.pki import Cert, file_of
from harness.programs import Live
from harness.verdict import leave
from harness.waiting import wait_for

from listeners import AUTHORITY, add_tls_listener
from ops_common import BIN, ETCD, enable_auth
from status_common import PASSWORD, add_user, as_root, put_all

KEY_COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 1000
MARKUP = "<img src=x onerror=alert(1)><b>&amp;"
ODD_KEY = b"/odd/" + MARKUP.encode() + "\x1b[2J\n\u202e日本#?%\\".encode() + b"\xff\0"
ODD_KEY_SHOWN = MARKUP + r"\x1b[2J\x0a\u{202e}日本#?%\\xff\x00"
ODD_USER = MARKUP + "\u202e"
ELEMENTS_MAX = 4000


def check_harmless(page):
    assert not page.count("img, b")
    assert page.count("*") < ELEMENTS_MAX
    errors = page.errors()
    assert not errors, errors


def check_versions_by_keyboard(page, client):
    first = client.put(b"/app/config", b'{"id":12345678901234567890,"mode":"calm","hosts":["a"]}').header.revision
    second = client.put(b"/app/config", b'{"id":12345678901234567890,"mode":"storm","hosts":["a"]}').header.revision
    for label, text in (("Keys", "All keys Name"), ("/", "app/ 1 key"), ("app/", "config 56 B 2"), ("config", "created")):
        page.choose(label)
        page.shows(text)
    page.shows(f"Values are hidden .* {second} changed .* {first} created")
    assert "storm" not in page.driver.page_source
    assert not page.evaluate("performance.getEntriesByType('resource').some(entry => entry.name.includes('/range'))")
    page.choose("Show the value")
    page.shows('"id": 12345678901234567890, "mode": "storm"')
    page.choose(f"Difference at revision {second}")
    page.shows(r'- "mode": "calm", \+ "mode": "storm", "hosts"')
    page.choose("Hide")
    page.shows("Values are hidden")
    assert "storm" not in page.driver.page_source

    page.choose("Watch")
    page.shows("Watching this key")
    third = client.delete(b"/app/config").header.revision
    page.shows(f"1 change seen.* /app/config deleted .* Versions .* {third} deleted")
    page.choose("Stop")
    wait_for(lambda: client.member.metric("etcd_debugging_mvcc_watcher_total") == 0, "the watch ends")


def check_protobuf(page, client):
    def field(number, *parts):
        body = b"".join(parts)
        return bytes([number << 3 | 2, *([len(body)] if len(body) < 128 else [len(body) & 127 | 128, len(body) >> 7])]) + body

    def pod(image):
        """The name "hi" is also a valid message, and so is the container with a long name valid text."""
        metadata = field(1, field(1, b"web"), field(11, field(1, b"app"), field(2, MARKUP.encode())))
        spec = field(2, field(2, field(1, b"hi"), field(2, image)), field(2, field(1, b"n" * 40)),
                     b"\x20" + b"\xff" * 9 + b"\x01", field(9, b"\xff\0"))
        return b"k8s\0" + field(1, field(1, b"v1"), field(2, b"Pod")) + field(2, metadata, spec)

    deep = b""
    for _ in range(3000):
        deep = field(1, deep)
    first, second, cut, nested = (client.put(b"/pod", value).header.revision
                                  for value in (pod(b"nginx:1"), pod(b"nginx:1.27"), pod(b"")[:-1], deep))
    page.go("key?key=/pod")
    page.click(f"Value at revision {first}")
    page.shows(f'kind: "Pod" object: metadata: name: "web" labels: key: "app" value: "{re.escape(MARKUP)}" '
               '2: 2: 1: "hi" 2: "nginx:1" 2: 1: "n{40}" 4: -1 9: <ff 00> Shown as protobuf')
    check_harmless(page)
    page.click(f"Difference at revision {second}")
    page.shows(r'- object.2.2.2: "nginx:1" \+ object.2.2.2: "nginx:1.27"')
    assert page.count("ins, del") == 2
    page.click(f"Value at revision {cut}")
    page.shows("Shown as binary")
    page.click(f"Value at revision {nested}")
    page.shows("(1: ){20}<0a .* Shown as protobuf")
    check_harmless(page)


def check_odd_bytes(page, client):
    client.put(ODD_KEY, MARKUP.encode() + "\x1b[31m\u202e".encode())
    client.put(b"/odd/" + b"long" * 100000)
    page.go("keys")
    page.tab_to("Prefix")
    page.press(r"/o\x64\u{64}/", Keys.ENTER)
    page.shows(re.escape(ODD_KEY_SHOWN) + ".*longlon… 1 key")
    assert page.width() <= 320
    page.click(ODD_KEY_SHOWN)
    page.click("Show the value")
    page.shows(re.escape(MARKUP + r"\x1b[31m\u{202e}") + " Shown as text")
    assert page.width() <= 320
    check_harmless(page)


def check_large_values(page, client):
    rng = random.Random(1)
    noise, lines = rng.randbytes(1400000), b"".join(b"line %d\n" % i for i in range(100000))
    cases = {"binary": (noise, noise[:-1] + bytes([noise[-1] ^ 1]), r"- 155cb0 .* \+ 155cb0 .* Shown as binary"),
             "lines": (lines, lines.replace(b"line 99990\n", b""), "line 99989 - line 99990 line 99991"),
             "other": (lines, lines.upper(), "first 400 of 200,000 lines"),
             "codes": (b"a\1" * 700000, b"b\1" * 700000, "first 400 of"),
             "deep": (b"[" * 100000 + b"]" * 100000, b"[]", "first 400 of")}
    for name, (before, after, difference) in cases.items():
        first, second = (client.put(b"/large/" + name.encode(), value).header.revision for value in (before, after))
        page.go("key?key=/large/" + name)
        page.click(f"Value at revision {first}")
        page.shows("These are the first 400 of")
        check_harmless(page)
        page.click(f"Difference at revision {second}")
        page.shows(f"From revision {first} to {second} .*{difference}")
        check_harmless(page)
        assert page.width() <= 320


def check_many_keys(page, client):
    put_all(client, [b"/many/%07d" % i for i in range(KEY_COUNT)])
    page.go("keys?prefix=/")
    page.shows(f"many/ {KEY_COUNT:,} keys")
    page.click("many/")
    page.click("Next page")
    page.shows(f"0000100 .* 0000199 .* {KEY_COUNT:,} keys under this prefix")
    check_harmless(page)
    page.go("space?prefix=/")
    page.shows(f"/many/ {KEY_COUNT:,} ")
    assert page.width() <= 320
    page.go("keys?prefix=/many/")
    page.click("Watch")
    page.shows("Watching this prefix")
    client.delete(b"/many/", end=b"/many0")
    page.shows(f"({KEY_COUNT:,} changes seen|Too much changes here).* There is no key here")
    check_harmless(page)


def check_locks(page, client):
    def contend():
        return Live(BIN / "etcdctl", client.member.client, ["--dial-timeout=60s", "lock", "--ttl=600", "/jobs/" + MARKUP])
    holder = contend()
    [held] = wait_for(lambda: client.get(b"/jobs/", end=b"/jobs0").kvs, "the lock is held")
    waiter = contend()
    wait_for(lambda: client.get(b"/jobs/", end=b"/jobs0").count == 2, "the other waits")
    [waits] = {kv.lease for kv in client.get(b"/jobs/", end=b"/jobs0").kvs} - {held.lease}
    page.go("locks")
    page.shows(f"/jobs/{re.escape(MARKUP)} {held.lease:x} since revision {held.create_revision} .* of 10 min {waits:016x}")
    assert page.width() <= 320
    page.click(f"{waits:016x}")
    page.shows(f"Lease {waits:016x} Time left .* of 10 min Keys 1 /jobs/{re.escape(MARKUP)}/{waits:x}")
    assert page.width() <= 320
    check_harmless(page)
    for contender in (waiter, holder):
        contender.end(signal.SIGKILL)


def check_users(page, client):
    member = client.member
    client.put(b"/app/mine")
    add_user(member, ODD_USER, [("READ", b"/app/", b"/app0")])
    page.go("keys?prefix=/")
    page.shows("odd/")
    enable_auth(member, PASSWORD)
    page.shows("Authentication is on")
    assert "odd/" not in page.driver.page_source
    page.sign_in(ODD_USER, PASSWORD)
    page.shows(re.escape("Signed in as " + MARKUP + r"\u{202e}") + ".* app/ 1 key 1 key under")
    page.click("Watch")
    page.shows("Watching this prefix")
    as_root(member, "put", "/odd/secret", "v")
    as_root(member, "put", "/app/mine", "v")
    page.shows("1 change seen.* /app/mine changed")
    for route, text in (("key?key=/large/lines", "Permission denied"), ("keys?prefix=/odd/", "You may read no key"),
                        ("locks", "No lock that you may see"), ("space", "needs the role root"), ("clients", "needs the role root")):
        page.go(route)
        page.shows(text)
    check_harmless(page)


@contextlib.contextmanager
def with_certificate(url, name):
    """Yields a plain address, whose connections go on to the URL with this user's certificate. A headless Chromium
    takes a certificate only from the machine's own settings."""
    context, cert = AUTHORITY.client_context(), Cert(name, AUTHORITY)
    context.load_cert_chain(cert.file, cert.key_file)
    host, port = url.removeprefix("https://").split(":")

    def relay(near, *unused):
        with contextlib.suppress(OSError), context.wrap_socket(create_connection((host, port)), server_hostname=host) as far:
            far.settimeout(0.05)  # a session ticket makes it readable, but brings no data
            while True:
                for source in select.select([near, far], [], [])[0]:
                    with contextlib.suppress(TimeoutError):
                        if not (data := source.recv(65536)):
                            return
                        (far if source is near else near).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield "%s:%d" % server.server_address
        server.shutdown()


def check_certificate(page, member, url):
    with with_certificate(url, ODD_USER) as address:
        page.driver.get(f"http://{address}/status/#/key?key=/app/mine")
        page.shows("Signed in as <img.* A certificate shows no keys")
        page.click("Switch user")
        page.sign_in("root", PASSWORD)
        page.shows("Signed in as root")
        page.go("clients")
        page.shows(r"root 127\.0\.0\.1 ", lambda: as_root(member, "get", ODD_USER))
        page.click("By prefix")
        page.shows(re.escape(MARKUP), lambda: as_root(member, "get", ODD_USER + "/a/b"))
        assert page.width() <= 320
        check_harmless(page)


def main():
    cluster = Cluster(ETCD, flags=["--bcrypt-cost=4"])
    [member] = cluster.members
    url = add_tls_listener(member)
    with open_page(Path(cluster.dir, member.name + ".crt").read_bytes()) as page, cluster, Client(member) as client:
        page.emulate(1280, 800, "light")
        page.driver.get(url + "/status")
        page.shows("Healthy")
        check_versions_by_keyboard(page, client)
        check_protobuf(page, client)
        page.emulate(320, 640, "dark")
        for check in (check_odd_bytes, check_large_values, check_many_keys, check_locks, check_users):
            check(page, client)
        member.stop()
        member.flags += ["--client-cert-auth", "--trusted-ca-file", file_of(AUTHORITY.pem)]
        member.start().wait_healthy()
        check_certificate(page, member, url)


if __name__ == "__main__":
    leave(main())

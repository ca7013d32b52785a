"""A name server of the test's own.

The test moves into a network and a mount namespace. There /etc/resolv.conf names this server on loopback, and no
question can leave the machine."""
import contextlib
import os
import socket
import struct
import subprocess
import sys
import tempfile
import threading

from harness.verdict import skip

A, SRV = 1, 33
SERVER_FAILURE, NO_SUCH_NAME, REFUSED = 2, 3, 5
SUPPRESSIONS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "resolver.supp")


def answer(question, resolve):
    at, labels = 12, []
    while question[at]:
        labels.append(question[at + 1:at + 1 + question[at]].decode())
        at += 1 + question[at]
    kind = struct.unpack_from("!H", question, at + 1)[0]
    code, records = resolve(".".join(labels).lower(), kind)
    return (question[:2] + struct.pack("!5H", 0x8580 | code, 1, len(records), 0, 0) + question[12:at + 5]
            + b"".join(struct.pack("!3HIH", 0xC00C, kind, 1, 0, len(data)) + data for data in records))


def serve(server, resolve):
    def reply(question, sender):
        server.sendto(answer(question, resolve), sender)
    while True:
        threading.Thread(target=reply, args=server.recvfrom(4096), daemon=True).start()


def isolate(resolve):
    """Runs the test again inside. resolve(name, kind) returns (code, [the data of each record]), and may wait."""
    if not os.environ.get("NAME_SERVER_ISOLATED"):
        unshare = ["unshare", "--net", "--mount"] + (["--map-root-user"] if os.getuid() else [])
        if subprocess.run(unshare + ["mount", "--bind", "/dev/null", "/etc/resolv.conf"]).returncode:
            skip("no namespaces can be made")
        os.execvpe("unshare", unshare + [sys.executable] + sys.argv, dict(os.environ, NAME_SERVER_ISOLATED="1"))
    os.environ["LSAN_OPTIONS"] = "print_suppressions=0:suppressions='%s'" % SUPPRESSIONS
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for path, text in (("/etc/resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:4\n"),
                       ("/etc/nsswitch.conf", "hosts: files dns\n")):
        with tempfile.NamedTemporaryFile("w") as own:
            print(text, file=own, flush=True)
            subprocess.run(["mount", "--bind", own.name, path], check=os.path.exists(path))
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=serve, args=(server, resolve), daemon=True).start()


@contextlib.contextmanager
def search_list(domains):
    """Adds search domains to the resolv.conf of isolate()."""
    assert os.environ.get("NAME_SERVER_ISOLATED") and os.stat("/etc/resolv.conf").st_nlink == 0, "it is the machine's"
    with open("/etc/resolv.conf", "a") as settings:
        size = settings.tell()
        print("search", domains, file=settings, flush=True)
        try:
            yield
        finally:
            settings.truncate(size)

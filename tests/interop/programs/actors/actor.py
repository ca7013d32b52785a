"""python-etcd3, or kube-apiserver with a user, in a twin story; tests/interop/twin/actors.py describes the output.

    actor.py python|kubernetes NAME ENDPOINT DEADLINE GRACE
"""
import atexit
import contextlib
import itertools
import json
import select
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

import etcd3

from harness import foreign, pki
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

PERIOD_S = 0.25


def python_calls(endpoint, deadline_s):
    url = urllib.parse.urlsplit(endpoint)
    client = etcd3.client(url.hostname, url.port, timeout=deadline_s)
    return {"put": lambda: client.put("/python", "value"), "get": lambda: client.get("/python")}


def kubernetes_calls(endpoint, deadline_s):
    authority = pki.Cert("authority")
    own = pki.Cert("server", authority, ["127.0.0.1"])
    server = subprocess.Popen([
        foreign.program("kubernetes") + "/kube-apiserver", "--etcd-servers=" + endpoint, "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--tls-cert-file=" + own.file,
        "--tls-private-key-file=" + own.key_file, "--service-account-issuer=twin",
        "--service-account-key-file=" + own.key_file, "--service-account-signing-key-file=" + own.key_file,
        "--token-auth-file=" + pki.file_of(b"token,admin,1,system:masters\n")], stdout=sys.stderr)
    atexit.register(server.kill)
    context = authority.client_context()

    def call(path, body=None):
        request = urllib.request.Request("https://127.0.0.1:6443/api/v1/namespaces/default" + path, body,
                                         {"Authorization": "Bearer token", "Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=deadline_s, context=context) as answer:
                answer.read()
        except urllib.error.HTTPError as error:
            raise OSError(error.code, json.load(error).get("message")) from None

    return {"put": lambda: call("/configmaps", b'{"metadata": {"generateName": "twin-"}}'), "get": lambda: call("")}


def succeeds(call):
    with contextlib.suppress(Exception):
        call()
        return True
    return False


class Call(threading.Thread):
    def __init__(self, row, function):
        super().__init__(daemon=True)
        self.row, self.function = row, function
        self.began = self.ended = time.monotonic()
        self.error = "unanswered"
        self.start()

    def run(self):
        try:
            self.function()
            error = ""
        except Exception as failure:
            error = " ".join(repr(failure).split())
        self.ended, self.error = time.monotonic(), error


def main(library, name, endpoint, *times):
    deadline_s, grace_s = map(float, times)
    functions = {"python": python_calls, "kubernetes": kubernetes_calls}[library](endpoint, deadline_s)
    wait_for(lambda: succeeds(functions["put"]), "a first write", 3 * PATIENCE_S)
    print("ready", flush=True)
    input()

    start, calls = time.monotonic(), []
    for turn, kind in enumerate(itertools.cycle(functions)):
        if select.select([sys.stdin], [], [], max(0, start + turn * PERIOD_S - time.monotonic()))[0]:
            break
        calls.append(Call(name + " " + kind, functions[kind]))
    end = time.monotonic() + grace_s
    for call in calls:
        call.join(end - time.monotonic())
        print("call\t%s\t%.3f\t%.3f\t%s" % (call.row, call.began - start, call.ended - start, call.error))


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

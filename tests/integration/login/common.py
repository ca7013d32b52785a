"""What the tests of this folder share: a way to run etcdctl, and requests to the v2 API."""
import base64
import http.client
import json
import re

from harness.programs import Live, run
from harness.waiting import PATIENCE_S

CHEAP_PASSWORDS = "--bcrypt-cost=4"


def equal(got, expected, what=""):
    assert got == expected, "%s\n     got: %r\nexpected: %r" % (what, got, expected)


class Etcdctl:
    def __init__(self, program, endpoints):
        self.endpoints = endpoints
        self.command = [program, "--endpoints=" + endpoints, "--dial-timeout=30s", "--command-timeout=30s"]

    def run(self, *args, stdin="", **variables):
        """(exit code, stdout, the last line of stderr if the command failed)"""
        done = run(*self.command, *args, stdin=stdin, environment=variables, status=None)
        return done.returncode, done.stdout, done.stderr.rstrip().split("\n")[-1] if done.returncode else ""

    def start(self, *args):
        return Live(self.command[0], self.endpoints, self.command[2:] + list(args))

    def __call__(self, *args, **options):
        code, out, error = self.run(*args, **options)
        assert code == 0, (args, code, error)
        return out


def begin(member, method, path, body=None, user=None):
    headers = {"Content-Type": "application/json", "Connection": "close"}
    if user is not None:
        headers["Authorization"] = "Basic " + base64.b64encode(user.encode()).decode()
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    connection.request(method, "/v2/" + path, json.dumps(body) if isinstance(body, dict) else body, headers)
    return connection.getresponse()


def ask(member, *request, **options):
    with begin(member, *request, **options) as answer:
        return answer.status, re.sub(r'ndex":\d+', 'ndex":0', answer.read().decode())

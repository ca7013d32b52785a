"""What the tests of this folder share. Each is run as `NAME.py ETCD [CASE...]`; the tools lie beside ETCD."""
import base64
import http.client
import json
import os
import subprocess
import sys

from harness import raw
from harness.cluster import Cluster, free_ports
from harness.verdict import leave
from harness.waiting import wait_for

__all__ = ["Cluster", "free_ports", "raw", "wait_for"]
ETCD = os.path.abspath(sys.argv[1])


def b64(data):
    return base64.b64encode(data).decode()


def ask(member, method, path, body=None, headers=None):
    """(status, body, headers)"""
    connection = http.client.HTTPConnection(member.client, timeout=60)
    connection.request(method, path, body, headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read(), answer.headers


def post(member, path, **fields):
    status, body, _ = ask(member, "POST", "/v3/" + path, json.dumps(fields))
    assert status == 200, (path, body)
    return json.loads(body)


def tool(name, *args, code=0):
    """Its output, both streams."""
    done = subprocess.run([os.path.join(os.path.dirname(ETCD), name), *args], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=120)
    assert done.returncode == code, (args, done.returncode, done.stdout)
    return done.stdout.decode("latin-1")


def ctl(member, *args):
    return tool("etcdctl", "--endpoints", member.client, "--dial-timeout=30s", "--command-timeout=60s", *args)


def refusal(*flags):
    """Why a member with these flags does not start."""
    return json.loads(tool("etcd", *Cluster(ETCD, flags=flags).members[0].args()[1:], code=1))["error"]


def wait_log(member, text, count=1):
    wait_for(lambda: member.log_tail(1 << 24).count(text) >= count, lambda: "%s in\n%s" % (text, member.log_tail()))


def every(message, number):
    """The values of one field of an encoded protobuf message."""
    return [value for n, value, _ in raw.fields(message) if n == number]


def run(*cases):
    for case in cases:
        if case.__name__ in sys.argv[2:] or len(sys.argv) == 2:
            print(case.__name__, flush=True)
            case()
    leave(0)

"""What the tests of this folder share. Each is run as `NAME_test.py ETCD [CASE...]`; the tools lie beside ETCD."""
import http.client
import json
import os
import sys

from harness import client, programs, raw
from harness.cluster import Cluster
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S

ETCD = os.path.abspath(sys.argv[1])


def ask(member, method, path, body=None, headers=None):
    """(status, body, headers)"""
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    connection.request(method, path, body, headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read(), answer.headers


def post(member, path, **fields):
    return client.post(member, path, fields)


def tool(name, *args, code=0):
    """Its output, both streams."""
    done = programs.run(os.path.join(os.path.dirname(ETCD), name), *args, status=code)
    return done.stdout + done.stderr


def ctl(member, *args):
    return tool("etcdctl", "--endpoints", member.client, "--dial-timeout=30s", "--command-timeout=60s", *args)


def refusal(*flags):
    """Why a member with these flags does not start."""
    member = Cluster(ETCD, flags=flags).members[0]
    member.start().wait_exit(1)
    return json.loads(member.log_text())["error"]


def every(message, number):
    """The values of one field of an encoded protobuf message."""
    return [value for n, value, _ in raw.fields(message) if n == number]


def run(*cases):
    run_cases(cases, only=sys.argv[2:])
    leave()

"""Shared by the tests of the status page."""
import base64
import contextlib
import http.client
import json

from harness.client import b64, post, rpc
from harness.waiting import PATIENCE_S

from ops_common import ctl

PASSWORD = 'sé"cret'


def parameter(value):
    if isinstance(value, dict):
        value = json.dumps(value).encode()
    return base64.urlsafe_b64encode(value).rstrip(b"=").decode() if isinstance(value, bytes) else str(value)


def fetch(connection, path, headers=(), verb="GET", **query):
    """(status, the first line of the body) of /status/PATH. Closes the connection."""
    with contextlib.closing(connection):
        target = "/status/%s?%s" % (path, "&".join(f"{name}={parameter(value)}" for name, value in query.items()))
        connection.request(verb, target, headers=dict(headers))
        answer = connection.getresponse()
        return answer.status, answer.readline().decode()


def dial(member):
    return http.client.HTTPConnection(member.client, timeout=PATIENCE_S)


def ask(member, path, headers=(), **query):
    status, body = fetch(dial(member), path, headers, **query)
    assert status == 200, (path, query, status, body)
    return json.loads(body)


def put_all(client, keys, value=b"v"):
    for i in range(0, len(keys), 128):
        client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key in keys[i:i + 128]))


def add_user(member, name, *roles):
    """Each role is a list of (READ or WRITE, key, range_end). Call it before authentication is enabled."""
    post(member, "auth/user/add", {"name": name, "password": PASSWORD})
    for i, permissions in enumerate(roles):
        role = f"{name}-{i}"
        post(member, "auth/role/add", {"name": role})
        post(member, "auth/user/grant", {"user": name, "role": role})
        for kind, key, end in permissions:
            post(member, "auth/role/grant", {"name": role, "perm": {"permType": kind, "key": b64(key), "range_end": b64(end)}})


def log_in(member, name):
    """The headers of that user's requests."""
    return {"Authorization": post(member, "auth/authenticate", {"name": name, "password": PASSWORD})["token"]}


def as_root(member, *args, **more):
    return ctl(member, "--user", f"root:{PASSWORD}", *args, **more)

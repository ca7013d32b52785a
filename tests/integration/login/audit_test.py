#!/usr/bin/env python3
"""--audit-log has one record for each refused or changing call, and no value, password or token.

    audit_test.py ETCD SCHEMA
"""
import json
import os
import socket
import stat
import sys
import tempfile

from harness.cluster import Cluster
from harness.verdict import leave
from harness.waiting import wait_for

from calls import Gateway, Grpc, load_schema
from common import CHEAP_PASSWORDS, ask, equal

DENIED = "etcdserver: permission denied"
SECRET = b"SECRET"


def read_lines(path):
    if not os.path.exists(path):
        return []
    with open(path) as file:
        return file.read().split("\n")[:-1]


def make_calls(door):
    """Returns the records that must follow, as (user, method, request, result)."""
    tokens = {name: door.log_in(name) for name in ("root", "ann")}
    expected = [(name, "Authenticate", {"name": name}, "ok") for name in tokens]
    span = {"key": b"a", "range_end": b"b"}
    shown = {"key": "a", "range_end": "b"}
    for user, method, message, request, result in [
        ("root", "Range", span, None, None),
        ("root", "Txn", {"success": [{"request_range": span}]}, None, None),
        ("root", "Alarm", {}, None, None),
        ("root", "Put", {"key": b'"\n{', "value": SECRET}, {"key": '"\n{'}, "ok"),
        ("root", "Put", {"key": b"\xff", "lease": 7}, {"key": {"base64": "/w=="}, "lease": "7"},
         "etcdserver: requested lease not found"),
        ("root", "Txn", {"compare": [{"key": b"c", "target": "VALUE", "value": SECRET}],
                         "failure": [{"request_txn": {"success": [{"request_delete_range": span}]}}]},
         {"compare": [{"key": "c"}], "failure": [{"request_txn": {"success": [{"request_delete_range": shown}]}}]}, "ok"),
        ("ann", "Txn", {"success": [{"request_put": {"key": b"k", "value": bytes(100)}}] * 129}, None,
         "etcdserver: too many operations in txn request"),
        ("root", "UserAdd", {"name": "ann", "password": "SECRET"}, {"name": "ann"}, "etcdserver: user name already exists"),
        ("ann", "RoleGrantPermission", {"name": "r", "perm": span}, {"name": "r", "perm": {"permType": "READ", **shown}}, DENIED),
        ("ann", "Range", span, shown, DENIED),
        ("ann", "Watch", {"create_request": span}, {"create_request": shown}, DENIED),
        ("ann", "Lock", {"name": b"l"}, {"name": "l"}, DENIED),
        ("", "DeleteRange", span, shown, "etcdserver: invalid auth token"),
        ("ann", "Authenticate", {"name": "ann", "password": "SECRET"}, {"name": "ann"},
         "etcdserver: authentication failed, invalid user ID or password"),
    ]:
        door.call(method, message, tokens.get(user, "SECRET"))
        if result:
            expected.append((user, method, request, result))
    return expected


def records_are_complete(program, target):
    flags = [CHEAP_PASSWORDS, "--audit-log=" + target, "--enable-v2", "--log-level=error"]
    with Cluster(program, flags=flags) as cluster:
        member = cluster.members[0]
        door = Grpc(member)
        door.must("Txn", success=[{"request_put": {"key": b"%d" % i + b"\1" * 600}} for i in range(100)])
        for _ in range(150):  # more than the process's log lets through of one message
            door.must("Put", key=b"k")
        door.add_user("root", "root")
        door.add_user("ann")
        door.must("AuthEnable")
        expected = make_calls(door) + make_calls(Gateway(member))
        ask(member, "PUT", "keys/a?value=SECRET", user="root:root")
        ask(member, "GET", "keys/a", user="root:root")
        ask(member, "GET", "keys/a", user="ann:SECRET")
        expected += [("root", "PUT", "/v2/keys/a", "ok"), ("ann", "GET", "/v2/keys/a", DENIED)]

        def read():
            lines = [json.loads(line) for line in read_lines(member.log_path if target == "log" else target)]
            return [line["record"] for line in lines if "record" in line] if target == "log" else lines

        wait_for(lambda: any(record["method"] == "GET" for record in read()), "the last record")
        records = read()
    assert "SECRET" not in str(records)
    assert records[0]["truncated"] and all(record["address"].startswith("127.0.0.1:") for record in records)
    equal([(r["user"], r["method"], r.get("request", r.get("path")), r["result"]) for r in records[155:]], expected)


def troubles_leave_a_trace(program, path):
    with Cluster(program, flags=["--audit-log=" + path]) as cluster:
        member = cluster.members[0]
        door = Grpc(member)
        equal(stat.S_IMODE(os.stat(path).st_mode), 0o600)

        os.remove(path)
        os.symlink("/dev/full", path)
        door.must("Put", key=b"lost")
        member.wait_for_log("cannot write the audit log")
        os.rename(path, path + ".1")
        door.must("Lock", name=b"l")
        wait_for(lambda: len(read_lines(path)) == 2, "a new file")
        equal(json.loads(read_lines(path)[0]), {"lost": 1})

        with socket.create_connection(tuple(member.client.split(":"))) as waiter:
            waiter.sendall(b'POST /v3/lock/lock HTTP/1.1\r\nHost: x\r\nContent-Length: 15\r\n\r\n{"name":"bA=="}')
            wait_for(lambda: door.must("Range", key=b"l/", range_end=b"l0")["count"] == "2", "the second lock waits")
        wait_for(lambda: len(read_lines(path)) == 3, "a record of the client that left")
        equal(json.loads(read_lines(path)[2])["result"], "unknown")

        member.stop()
        member.flags = ["--audit-log=%s.none/x" % path]
        member.start().wait_exit(1)
        member.wait_for_log("cannot open the audit log")


def main():
    load_schema(sys.argv[2])
    with tempfile.TemporaryDirectory() as folder:
        records_are_complete(sys.argv[1], os.path.join(folder, "complete"))
        records_are_complete(sys.argv[1], "log")
        troubles_leave_a_trace(sys.argv[1], os.path.join(folder, "troubled"))


if __name__ == "__main__":
    leave(main())

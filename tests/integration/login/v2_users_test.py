#!/usr/bin/env python3
"""Users and roles of the v2 API. Our tool and server answer as Debian's etcd 3.4 does, and the v2
API is no way around the permissions of the v3 API.

    v2_users_test.py ETCDCTL [ETCD]        without ETCD: our tool against Debian's server
"""
import http.client
import json
import random
import re
import sys

from harness.cluster import Cluster, debian_etcd, debian_etcdctl
from harness.programs import run

from common import CHEAP_PASSWORDS, Etcdctl, ask, begin, equal

COMMANDS = """auth enable; user list; user add root:r; user add ann; user add bob:; user add; user get ann; user get x
role add team; role list; role get team; role get x; role grant team --path /t/* --rw
role grant team --path /t/* --read; role grant team --path /one --write; role grant team --path a//b/ --read
role grant team --path /a; role grant team --read; role revoke team --path /x --read; role grant x --path /a --read
role get team; user grant ann --roles team; user grant ann --roles team; user grant ann; role add guest
role grant guest --path /* --rw; auth enable; user list
-u root:r role revoke guest --path /* --write; set /t/a 1; -u ann set /t/a 1; -u ann:x get /t/a; get /t/a
-u ann:typed set /two 1; -u ann:typed auth disable; -u root:r user remove root; -u root:r auth disable; auth disable
user passwd ann; user get ann; user revoke ann --roles team; user remove ann; user remove ann; role remove team
role remove root; user list; role list"""
ROOT, ANN = "root:r", "ann:a:ü"


def run_commands(program, member):
    ctl = Etcdctl(program, "")
    ctl.command = [program, "--endpoints=http://" + member.client, "--timeout=30s", "--total-timeout=30s"]
    for line in re.split("[;\n]", COMMANDS):
        code, out, error = ctl.run(*line.split(), stdin="typed\n", ETCDCTL_API="2")
        yield line, code, out.replace("Roles:  ", "Roles: "), error  # etcd's tool adds a blank for each role


def paths(read=None, write=None):
    return {"kv": {"read": read, "write": write}}


def random_changes(rng):
    some = lambda items: rng.sample(items, rng.randrange(3))
    patterns = lambda: paths(some(["/a", "/b*", "/<"]), rng.choice([None, some(["/a", "/c"])]))
    for _ in range(400):
        kind = rng.choice(["user", "role"])
        name = rng.choice(["a", "z z"] + ["root"] * (kind == "role"))
        lists = patterns if kind == "role" else lambda: some(["a", "z z", "root"])
        body = {field: lists() for field in some(["roles" if kind == "user" else "permissions", "grant", "revoke"])}
        body = {field: value for field, value in body.items() if kind == "user" or any(value["kv"].values())}
        body.update({kind: name}, **{"password": "p"} if rng.random() < 0.2 else {})
        path = "auth/%ss/%s" % (kind, name.replace(" ", "%20"))
        yield rng.choice([("PUT", path, body)] * 8 + [("GET", path), ("GET", "auth/%ss" % kind), ("DELETE", path)])


def requests():
    yield from random_changes(random.Random(1))
    yield from [("PUT", "auth/users/a", "{"), ("PUT", "auth/users/a", {"user": "b"}), ("GET", "auth/users/a/b"),
                ("PUT", "auth/roles/a", {}), ("POST", "auth/enable"), ("PUT", "auth/users"), ("POST", "auth/roles/a"),
                ("GET", "auth/roles/"), ("GET", "auth/other"), ("GET", "auth/enable")]
    yield "PUT", "auth/roles/team", {"role": "team", "permissions": paths(["/t/*", "/d"], ["/t/a"])}
    yield "PUT", "auth/users/ann", {"user": "ann", "password": ANN[4:], "roles": ["gone", "team"]}
    yield "PUT", "auth/roles/guest", {"role": "guest", "revoke": paths(["/*"]), "grant": paths(["/d"])}
    yield "PUT", "keys/d/e/f?value=1"
    yield "PUT", "auth/enable"
    for user in None, "nobody:x", "ann", ANN:
        for request in ("GET keys/t/a", "GET keys/t/", "PUT keys/t/a?value=2", "DELETE keys/t/a?recursive=true",
                        "PUT keys/t/ab", "GET keys/d", "GET keys/d/e", "GET auth/users/ann", "GET auth/enable",
                        "DELETE members/1"):
            yield *request.split(), None, user
    yield "GET", "keys/d?recursive=true", None, ANN
    yield "GET", "keys/?recursive=true&sorted=true", None, ROOT
    yield "DELETE", "members/1", None, ROOT


def assert_cut_off(stream):
    try:
        rest = stream.readline()
    except (http.client.HTTPException, ConnectionError):
        return
    equal(rest, b"", "a wait outlived its permission")


def stricter_than_etcd(member):
    equal(ask(member, "GET", "keys/d?recursive=true")[0], 401, "a guest with one path lists all below it")
    equal(ask(member, "GET", "keys/t/%2e%2e/d/e/f", user=ANN)[0], 401)
    equal(ask(member, "GET", "keys/%00users/root", user=ROOT)[0], 400)
    equal(ask(member, "GET", "keys/t/a", user="root\0x:r")[0], 401)
    stream = begin(member, "GET", "keys/t/a?wait=true&stream=true", user=ANN)
    everything = begin(member, "GET", "keys/?wait=true&recursive=true", user=ROOT)
    ask(member, "DELETE", "auth/roles/guest", user=ROOT)
    ask(member, "PUT", "keys/t/a?value=3", user=ROOT)
    for wait in stream, everything:
        equal(json.loads(wait.readline())["node"]["value"], "3")
    ask(member, "PUT", "auth/users/ann", {"user": "ann", "revoke": ["team"]}, ROOT)
    ask(member, "PUT", "keys/t/a?value=4", user=ROOT)
    assert_cut_off(stream)


def no_way_around_v3(member, ctl):
    ctl("del", "", "--prefix")
    equal(ask(member, "GET", "keys/t/a")[0], 401, "deleting all keys of the v3 API opened the v2 API")
    equal(ask(member, "DELETE", "auth/enable", user=ROOT)[0], 200)
    stream = begin(member, "GET", "keys/t/a?wait=true")
    for line in "user add root:three", "user add eve:e", "auth enable":
        ctl(*line.split())
    for request, status in [("GET keys/t/a", 200), ("PUT keys/t/a?value=5&ttl=600", 200),
                            ("GET auth/users", 200), ("PUT auth/enable", 200)]:
        for user in None, "eve:e", ROOT:
            equal(ask(member, *request.split(), user=user)[0], 401, (request, user))
        equal(ask(member, *request.split(), user="root:three")[0], status, request)
        if request.startswith("PUT keys"):
            assert_cut_off(stream)
    # The root of the v3 API has handed the nodes to the users of the v2 API, but not the members.
    equal([ask(member, "PUT", "keys/t/a?value=6", user=user)[0] for user in (None, ROOT)], [401, 200])
    equal(ask(member, "GET", "members")[0], 200)
    equal(ask(member, "DELETE", "members/1", user=ROOT)[0], 401)


def enabling_keeps_guests_out(program, flags, etcdctl):
    """In etcd it gives guests all rights. Its guides then take these away, with either tool."""
    with Cluster(program, flags=flags) as cluster:
        member, = cluster.members
        ask(member, "PUT", "auth/users/root", {"user": "root", "password": "r"})
        ask(member, "PUT", "keys/k?value=1")
        ask(member, "PUT", "auth/enable")
        equal([ask(member, *request)[0] for request in (("GET", "keys/k"), ("PUT", "keys/k?value=2"))], [401, 401])

        def role(tool, *words):
            run(tool, "--endpoints=http://" + member.client, "--timeout=30s", "--total-timeout=30s", "-u", ROOT, "role", *words,
                environment={"ETCDCTL_API": "2"})
        for tool in etcdctl, debian_etcdctl():
            for access in "--write", "--read", "--rw":
                role(tool, "revoke", "guest", "--path=/*", access)
        role(etcdctl, "grant", "guest", "--path=/*", "--read")
        equal([ask(member, *request)[0] for request in (("GET", "keys/k"), ("PUT", "keys/k?value=2"))], [200, 401])
        role(debian_etcdctl(), "remove", "guest")

        ctl = Etcdctl(etcdctl, member.client)  # a new member would get all keys
        add = "member", "add", "new", "--learner", "--peer-urls=http://127.0.0.1:1"
        for words in add, ("member", "remove", "1"), ("member", "update", "1", add[-1]), ("member", "promote", "1"):
            assert "needs --user root" in ctl.run(*words)[2], words
        ctl("--user=" + ROOT, *add)


def main():
    program = sys.argv[2] if len(sys.argv) > 2 else debian_etcd()
    flags = ["--enable-v2", CHEAP_PASSWORDS]
    with Cluster(program, flags=flags) as one, Cluster(debian_etcd(), flags=flags) as other:
        ours, theirs = one.members[0], other.members[0]
        for got, expected in zip(run_commands(sys.argv[1], ours), run_commands(debian_etcdctl(), theirs)):
            equal(got, expected)
        if len(sys.argv) > 2:
            for request in requests():
                equal(ask(ours, *request), ask(theirs, *request), request)
            stricter_than_etcd(ours)
            no_way_around_v3(ours, Etcdctl(sys.argv[1], ours.client))
            enabling_keeps_guests_out(program, flags, sys.argv[1])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A member that is cut off from its peers, under client libraries that others wrote. Go's repeats a declined write,
which rests on the text of the error. The others wait, and get etcd's error.

    cut_off_test.py ETCD SWITCH CLIENT,CLIENT,...

Needs root, network namespaces and /dev/net/tun; where they are not permitted it is skipped.
"""
import argparse
import concurrent.futures
import functools
import os
import subprocess

from harness import foreign
from harness.client import Client, b64, error_of, post, try_post, wait_leader
from harness.cluster import Cluster, debian_etcdctl
from harness.namespaces import FarMember, Orders, again_inside, net_up
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

DECLINED = "there is no connection available"
UNSENT = "context deadline exceeded"
PUT_ONCE = foreign.SOURCES / "put_once"
PROGRAMS = {"go-3.5": "go-caller-3.5", "go-3.6": "go-caller-3.6", "go-3.7": "go-caller", "node": "node", "java": "java"}


def declined(member, method):
    return sum(count for name, count in member.metrics().items()
               if name.startswith("grpc_server_handled_total") and '"%s"' % method in name and '"Unavailable"' in name)


def output_of(*command, **environment):
    return subprocess.run(command, env=os.environ | environment, stdout=subprocess.PIPE, text=True, check=True,
                          timeout=5 * PATIENCE_S).stdout.strip()


def go(program, cluster, cut_off):
    """On all endpoints. No call fails, although many come to the wrong member first. The kinds do not take turns,
    because the client's round robin could then bring only one of them to that member."""
    for kind, method in ("put", "Put"), ("get", "Range"):
        enough = declined(cut_off, method) + 10
        with subprocess.Popen([foreign.program(program), cluster.endpoints(), kind, "50"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as caller:
            wait_for(lambda: declined(cut_off, method) >= enough, kind + "s come to the member")
            calls = caller.communicate()[0].splitlines()[1:]
        assert len(calls) >= 10 and not [call for call in calls if len(call.split()) > 3], calls
    go_without_choice(program, cut_off)


def go_without_choice(program, cut_off):
    """With this endpoint alone, each call lasts until its deadline, and is not repeated all the while."""
    before = declined(cut_off, "Put")
    with subprocess.Popen([foreign.program(program), cut_off.client, "put", "5"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as caller:
        wait_for(lambda: cut_off.metric("etcd_server_proposals_pending") >= 10, "puts wait")
        calls = caller.communicate()[0].splitlines()[1:]
    assert all("deadline" in call.lower() for call in calls), calls
    assert declined(cut_off, "Put") - before < 9 * len(calls)


def go_3_4(cluster, cut_off):
    """Debian's etcdctl has that library. Each run picks the member that it has connected to first."""
    before = declined(cut_off, "Put")

    def put_meets_member():
        assert output_of(debian_etcdctl(), "--endpoints=" + cluster.endpoints(), "--command-timeout=60s", "put", "k",
                         "v") == "OK"
        return declined(cut_off, "Put") > before
    wait_for(put_meets_member, "a put comes to the member", 5 * PATIENCE_S)


def python(cluster, cut_off):
    with Client(cut_off) as client:
        assert error_of(client.put, b"python") == ("DEADLINE_EXCEEDED", UNSENT)


def node(cluster, cut_off):
    said = output_of("node", PUT_ONCE / "put_once.js", cut_off.client,
                     NODE_PATH=foreign.program("node") + "/node_modules")
    assert said.startswith("GRPCDeadlineExceededError") and UNSENT in said, said


def java(cluster, cut_off):
    said = output_of("java", "-cp", foreign.program("java") + "/lib/*", PUT_ONCE / "PutOnce.java", cut_off.client)
    assert said == "DEADLINE_EXCEEDED: " + UNSENT, said


CLIENTS = {"go-3.4": go_3_4, "python": python, "node": node, "java": java} | {
    name: functools.partial(go, program) for name, program in PROGRAMS.items() if name.startswith("go-")}


def contenders(member):
    keys = {"key": b64("lock/"), "range_end": b64("lock0"), "count_only": True, "serializable": True}
    return int(post(member, "kv/range", keys).get("count", 0))


def cut_off_within_a_lock(orders, leader, member):
    """The member learns that its waiter is next, and can no longer ask whether that still holds. The call has put
    a key, so the client must not be told to repeat it."""
    held = post(leader, "lock/lock", {"name": b64("lock")})["key"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(try_post, member, "lock/lock", {"name": b64("lock")})
        wait_for(lambda: contenders(member) == 2, "a waiter")
        for other in range(3):
            orders.set(member.number, other, cut=1)
        post(leader, "lock/unlock", {"key": held})
        wait_for(lambda: contenders(member) == 1, "the member hears of it")
        for other in range(3):
            orders.set(other, member.number, cut=1)
        assert waiter.result()[1]["message"] == "etcdserver: request timed out", waiter.result()


def inside(args):
    cluster = Cluster(args.etcd, members=3)
    cluster.members = [FarMember(cluster, i, args.etcd, args.inside) for i in range(3)]
    with cluster, cluster.logs_on_failure():
        leader = wait_leader(cluster.members)
        cut_off = next(m for m in cluster.members if m is not leader)
        cut_off_within_a_lock(Orders(args.orders), leader, cut_off)
        with Client(cut_off, repeats=True) as client:
            wait_for(lambda: error_of(client.get, b"k") == ("UNAVAILABLE", DECLINED), "it declines")
        for name in args.clients:
            CLIENTS[name](cluster, cut_off)
            print("ok", name, flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("switch")
    parser.add_argument("clients", type=lambda text: text.split(","))
    parser.add_argument("--inside", help="the namespaces' prefix; for the call that this one makes")
    parser.add_argument("--orders")
    args = parser.parse_args()
    if args.inside:
        leave(inside(args))
    for name in PROGRAMS.keys() & args.clients:
        foreign.program(PROGRAMS[name])  # no package can be fetched inside
    prefix = "cut%d" % os.getpid()
    return again_inside(prefix, net_up(args.switch, prefix, 3))


if __name__ == "__main__":
    raise SystemExit(main())

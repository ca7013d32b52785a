#!/usr/bin/env python3
"""Careless clients use three members and their proxies, while the leader moves, authentication comes and goes, and a
member receives a snapshot. It is made for the sanitizers.

    careless_test.py ETCD DESCRIPTOR_SET [--seed N] [--seconds S]

Each of those events happens once. Until S seconds have passed, more follow at random, among them restarts and lost
quorums. No process may crash, no acknowledged write may be lost, and no call may outlive its client.

The seed chooses the calls, the events and the pauses of the members' threads. It cannot repeat their timing, so a
failure may need several runs to show again.
"""
import argparse
import collections
import contextlib
import http.client
import os
import random
import signal
import time

from harness import falling_behind, schema
from harness.client import Client, attempt, b64, try_post, wait_same
from harness.cluster import Cluster, free_ports
from harness.falling_behind import leading
from harness.proxies import Proxy
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

from careless_calls import PASSWORD
from careless_clients import Crowd, Route, grpc, json_over_http2, open_bodies, pages, websocket, whole_bodies

FLAGS = falling_behind.FLAGS + ["--auto-tls", "--enable-v2", "--bcrypt-cost=4", "--watch-progress-notify-interval=200ms"]
CALLS_BETWEEN_EVENTS = 100
AWAY_S = 2  # a leader keeps its log for a follower until that has been silent for an election timeout
CAREFUL = b"careful/"


class Operator:
    """Causes the events. Any call can fail during an election, so each is repeated until it has had its effect."""

    def __init__(self, members, crowd, seed):
        self.members, self.crowd, self.chance = members, crowd, random.Random(seed)
        self.has_auth = False
        self.acknowledged = set()
        self.events = collections.Counter()

    def ask(self, member, path, body):
        """As root. Returns the answer, or the error."""
        try:
            status, answer = try_post(member, path, body, {"Authorization": self.crowd.tokens["root"]})
            if status != 200:  # a member forgets its tokens with a restart or a snapshot
                self.log_in(member)
            return answer
        except (OSError, http.client.HTTPException) as error:
            assert member.alive(), member.name + " has ended"
            return {"message": repr(error)}

    def log_in(self, member):
        for name in self.crowd.tokens:
            _, answer = try_post(member, "auth/authenticate", {"name": name, "password": PASSWORD})
            self.crowd.tokens[name] = answer.get("token", "")

    def must(self, path, member=None, **body):
        answers = []

        def is_done():
            answers.append(self.ask(member or leading(self.members), path, body))
            return "message" not in answers[-1] or "already exists" in answers[-1]["message"]
        wait_for(is_done, lambda: "%s: %s" % (path, answers[-3:]), 3 * PATIENCE_S)
        return answers[-1]

    def add_users(self):
        for name in self.crowd.tokens:
            self.must("auth/user/add", name=name, password=PASSWORD)
            self.must("auth/role/add", name=name)
            self.must("auth/user/grant", user=name, role=name)
        self.must("auth/role/grant", name="user", perm={"permType": "READWRITE", "key": b64("k"), "range_end": b64("z")})

    def write(self, member):
        key = CAREFUL + b"%d" % len(self.acknowledged)
        self.crowd.revision = int(self.must("kv/put", member, key=b64(key))["header"]["revision"])
        self.acknowledged.add(key)

    def a_follower(self):
        leader = leading(self.members)
        return self.chance.choice([member for member in self.members if member is not leader])

    @contextlib.contextmanager
    def frozen(self, *members):
        all_members, self.members = self.members, [member for member in self.members if member not in members]
        for member in members:
            member.signal(signal.SIGSTOP)
        yield
        for member in members:
            member.signal(signal.SIGCONT)
        self.members = all_members

    def move_leader(self):
        target = self.must("maintenance/status", self.a_follower())["header"]["member_id"]
        self.must("maintenance/transfer-leadership", targetID=target)

    def switch_authentication(self):
        self.has_auth = not self.has_auth
        self.must("auth/enable" if self.has_auth else "auth/disable")

    def send_snapshot(self):
        """To a member that keeps its clients."""
        follower = self.a_follower()
        since = follower.log_size()

        def catches_up_by_snapshot():
            with self.frozen(follower):
                self.move_leader()  # the old leader would go on sending entries into the follower's socket
                time.sleep(AWAY_S)
                for _ in range(20):
                    self.write(self.members[0])
            self.crowd.hurry(CALLS_BETWEEN_EVENTS)
            self.write(follower)
            return follower.log_lines("applied snapshot", since=since)
        wait_for(catches_up_by_snapshot, "a snapshot", 5 * PATIENCE_S)

    def restart_member(self):
        member = self.chance.choice(self.members)
        self.chance.choice([member.stop, member.kill])()
        member.start().wait_healthy(3 * PATIENCE_S)

    def lose_quorum(self):
        survivor, *others = self.chance.sample(self.members, len(self.members))
        with self.frozen(*others):
            wait_for(lambda: not survivor.metric("etcd_server_has_leader"), "the survivor misses its leader")
            self.crowd.hurry(CALLS_BETWEEN_EVENTS)

    def schedule(self, seconds):
        end = time.monotonic() + seconds
        usual = [self.move_leader, self.switch_authentication, self.switch_authentication, self.send_snapshot]
        yield from self.chance.sample(usual, len(usual))
        while time.monotonic() < end:
            yield self.chance.choice(usual + [self.move_leader, self.restart_member, self.lose_quorum])
        if self.has_auth:
            yield self.switch_authentication

    def cause(self, event):
        self.crowd.hurry(CALLS_BETWEEN_EVENTS)
        print("after %d calls: %s" % (self.crowd.begun(), event.__name__), flush=True)
        event()
        self.events[event.__name__] += 1
        for member in self.members:
            self.write(member)


def routes(members, proxy, tls_proxy, gateway):
    plain, secure = [member.client for member in members], [member.secure_client for member in members]
    protocols = [grpc, grpc, whole_bodies, open_bodies, websocket, pages]
    return [*(Route(protocol.__name__, protocol, plain, False) for protocol in protocols),
            *(Route(protocol.__name__ + " with TLS", protocol, secure, True) for protocol in protocols + [json_over_http2]),
            *2 * [Route("proxy", grpc, [proxy.client], False)],
            Route("proxy's pages", pages, [proxy.client], False),
            Route("proxy with TLS", grpc, [tls_proxy.client], True),
            Route("gateway", grpc, [gateway.client], False)]


def leftovers(member):
    """The watchers and the calls that the member still serves."""
    counts = collections.Counter()
    for name, value in member.metrics().items():
        if name.startswith(("grpc_server_started_total", "grpc_server_handled_total")):
            method = name.split('grpc_method="')[1].split('"')[0]
            counts[method] += value if "started" in name else -value
        elif name in ("etcd_debugging_mvcc_watcher_total", "etcd_debugging_mvcc_watch_stream_total"):
            counts[name] = value
    return {name: count for name, count in counts.items() if count}


def check_members(members, acknowledged):
    for member in members:
        member.wait_healthy()
        wait_for(lambda: not leftovers(member), lambda: "%s ends all calls: %s" % (member.name, leftovers(member)))
        with Client(member) as client:
            listed = wait_for(lambda: attempt(client.get, CAREFUL, end=CAREFUL + b"\xff")[0], "a list")
        assert {kv.key for kv in listed.kvs} == acknowledged, (listed, acknowledged)
    wait_same(members)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("descriptor_set")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=0)
    options = parser.parse_args()
    print("SEED: --seed %d --seconds %g" % (options.seed, options.seconds), flush=True)
    os.environ.setdefault("CORACLE_PAUSES", str(options.seed))
    cluster = Cluster(options.etcd, members=3, flags=FLAGS)
    members = cluster.members
    for member, port in zip(members, free_ports(3)):
        member.secure_client = "127.0.0.1:%d" % port
        member.flags = ["--listen-client-urls=http://%s,https://%s" % (member.client, member.secure_client)]
    for member, fronts in zip(members[1:], ("0", "3")):
        member.environment["CORACLE_FRONTS"] = fronts
    with cluster, cluster.logs_on_failure(), contextlib.ExitStack() as stack:
        proxies = [stack.enter_context(proxy) for proxy in (
            Proxy(cluster), Proxy(cluster, "--auto-tls", "--namespace=n/"), Proxy(cluster, kind="gateway"))]
        with Client(members[0]) as client:
            cluster_id = client.status().header.cluster_id
        crowd = Crowd(routes(members, *proxies), schema.methods(options.descriptor_set, own=True), cluster_id, options.seed)
        operator = Operator(members, crowd, options.seed)
        operator.add_users()
        with crowd:
            for event in operator.schedule(options.seconds):
                operator.cause(event)
                assert all(proxy.alive() for proxy in proxies), "a proxy has ended"
            wait_for(lambda: all(crowd.answers().values()), lambda: "answers on each route: %s" % crowd.answers(), 5 * PATIENCE_S)
        check_members(members, operator.acknowledged)
    print("answers:", crowd.answers())
    print("%d calls, %d revisions, events: %s" % (crowd.begun(), crowd.revision, dict(operator.events)))


if __name__ == "__main__":
    leave(main())

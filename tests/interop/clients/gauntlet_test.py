#!/usr/bin/env python3
"""The same clients, in several languages and in all their habits at once, against etcd 3.7 and
against ours. What they were told is held against each store's history; ours must do nothing wrong
that etcd did not do in the same run.

    gauntlet_test.py OURS [--seconds N] [--members N] [--seed N] [--only go,…] [--no-theirs]

A client program takes ENDPOINT,… NAME SEED SECONDS JOURNAL and writes its journal in the form of
gauntlet_history.py. Languages that cannot be had here count as skipped parts.
"""
import argparse
import collections
import contextlib
import functools
import http.client
import json
import os
import random
import select
import signal
import subprocess
import sys
import threading
import time

from harness import foreign
from harness.client import b64
from harness.cluster import Cluster
from harness.verdict import leave, skip, skip_part
from harness.waiting import wait_for

from gauntlet_history import Checker, History, Report

LANGUAGES = {
    "go": lambda: [foreign.build("go-gauntlet")],
    "python": lambda: [sys.executable, foreign.SOURCES / "gauntlet.py"],
    "node": lambda: ["node", foreign.build("node") + "/gauntlet.js"],
    "java": lambda: ["java", "-Xmx512m", "-cp", "{0}:{0}/lib/*".format(foreign.build("java")), "Gauntlet"],
    "rust": lambda: [foreign.build("rust")],
}
QUOTA = ["--quota-backend-bytes", str(8 << 30)]
LOCK_WAIT_S = 60  # a lock that nobody holds comes at once; one of a client that is gone only when its lease ends
GIVES_UP_S = 2  # not at once: a key stays if its thread sees the hang-up before it hears that the key is written


def commands(only):
    found = {}
    for name in only:
        try:
            found[name] = LANGUAGES[name]()
        except foreign.Unavailable as reason:
            skip_part("the client in %s: %s" % (name, reason))
    return found or skip("no client can be had")


class Load:
    """The clients of one cluster."""

    def __init__(self, cluster, args, languages):
        self.cluster, self.args = cluster, args
        self.random = random.Random(args.seed)
        self.over = time.monotonic() + args.seconds
        self.programs = {}
        for name, command in languages.items():
            self.start(name, command)
        if "go" in languages:
            self.start("stopped", languages["go"], "light")
            self.start("vanished", languages["go"], "light")
        self.json = Report("json")
        self.threads = [threading.Thread(target=t) for t in (self.stop_and_go, self.vanish, self.locks)]
        for thread in self.threads:
            thread.start()

    def journal(self, name):
        return os.path.join(self.cluster.dir, name + ".journal")

    def start(self, name, command, *more):
        self.programs[name] = subprocess.Popen(command + [
            self.cluster.endpoints(), name, str(self.args.seed), str(self.args.seconds),
            self.journal(name), *more])

    def pause(self, longest_s):
        time.sleep(max(0, min(self.random.uniform(0, longest_s), self.over - time.monotonic())))

    def stop_and_go(self):
        """A client that stands still again and again, with all its connections."""
        process = self.programs.get("stopped")
        while process and process.poll() is None and time.monotonic() < self.over:
            process.send_signal(signal.SIGSTOP)
            self.pause(self.args.standstill)
            process.send_signal(signal.SIGCONT)
            self.pause(2)

    def vanish(self):
        if "vanished" in self.programs:
            time.sleep(self.args.seconds * 0.6)
            self.programs["vanished"].kill()

    def request(self, path, message, timeout_s, member=None):
        """A connection on which the answer will come."""
        self.json.calls += 1
        member = member or self.random.choice(self.cluster.members)
        connection = http.client.HTTPConnection(member.client, timeout=timeout_s)
        connection.request("POST", "/v3/" + path, json.dumps(message))
        return connection

    def call(self, path, message, timeout_s, member=None):
        with contextlib.closing(self.request(path, message, timeout_s, member)) as connection:
            answer = connection.getresponse()
            body = answer.read().decode()
            assert answer.status == 200, body
            return json.loads(body)

    def has_waiter(self, name, member):
        """Asks the waiter's own member: if a call ends before that member has written its key, the key stays."""
        contenders = {"key": b64(name + b"/"), "range_end": b64(name + b"0"), "count_only": True}
        return self.call("kv/range", contenders, LOCK_WAIT_S, member)["count"] == "2"

    def waits_and_leaves(self, take, name, lease):
        """The key of a waiter that hangs up must be removed while the lock is still held."""
        member = self.random.choice(self.cluster.members)
        with contextlib.closing(self.request(take, {"name": b64(name), "lease": lease}, LOCK_WAIT_S, member)) as waiter:
            wait_for(functools.partial(self.has_waiter, name, member), "a second contender", LOCK_WAIT_S)
            if select.select([waiter.sock], [], [], GIVES_UP_S)[0]:
                self.json.find("a waiter is answered while the lock is held", take)
        try:
            wait_for(lambda: not self.has_waiter(name, member), "its key is gone", LOCK_WAIT_S)
        except AssertionError:
            self.json.find("a lock held for a client that has left", take)
            self.call("lease/revoke", {"ID": lease}, LOCK_WAIT_S)

    def locks(self):
        """JSON clients wait for a lock or an election and hang up; the next one must not wait for
        them."""
        rounds = 0
        while time.monotonic() < self.over:
            name = b"json/%d" % rounds
            rounds += 1
            take, give, answer_key = (
                ("lock/lock", "lock/unlock", "key") if rounds % 2 else
                ("election/campaign", "election/resign", "leader"))
            leases = [self.call("lease/grant", {"TTL": 600}, LOCK_WAIT_S)["ID"] for _ in range(3)]
            held = self.call(take, {"name": b64(name), "lease": leases[0]}, LOCK_WAIT_S)[answer_key]
            self.waits_and_leaves(take, name, leases[1])
            self.call(give, {answer_key: held}, LOCK_WAIT_S)
            try:
                self.call(take, {"name": b64(name), "lease": leases[2]}, LOCK_WAIT_S)
            except OSError:
                self.json.find("a free lock is not given", take)

    def wait(self):
        for thread in self.threads:
            thread.join()
        for name, process in self.programs.items():
            status = process.wait(self.args.seconds + 600)
            assert status == 0 or name == "vanished", "%s: exit status %s" % (name, status)

    def reports(self):
        history = History(self.cluster.members[0].client)
        store = Report("store")
        for gap in history.gaps:
            store.find("revisions that the history lacks", gap)
        yield store
        yield self.json
        for name in self.programs:
            yield Checker(history, name).journal(self.journal(name))


def run(label, binary, args, languages):
    """Everything that was wrong, each with its examples."""
    wrong = collections.defaultdict(list)
    begin = time.monotonic()
    with Cluster(binary, members=args.members, flags=QUOTA, keep=args.keep) as cluster:
        load = Load(cluster, args, languages)
        load.wait()
        for report in load.reports():
            print(label, json.dumps(report.as_dict()), flush=True)
            for what in report.findings:
                wrong[what] += report.examples[what]
            for why, count in report.failed.items():
                if why != "wished":
                    wrong["a call that fails: " + why].append("%s: %d times" % (report.name, count))
    print("%s: %.0f s" % (label, time.monotonic() - begin), flush=True)
    return wrong


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--members", type=int, default=1)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--standstill", type=float, default=2, help="the longest, in seconds")
    parser.add_argument("--only", default=",".join(LANGUAGES))
    parser.add_argument("--no-theirs", action="store_true")
    parser.add_argument("--keep", action="store_true", help="leave directories and journals")
    args = parser.parse_args()
    languages = commands(args.only.split(","))
    theirs = {}
    if not args.no_theirs:
        theirs = run("theirs", foreign.etcd("3.7"), args, languages)
    ours = run("ours", args.ours, args, languages)
    ours_alone = sorted(set(ours) - set(theirs))
    for what in ours_alone:
        print("WRONG %s: %s" % (what, "; ".join(ours[what][:3])))
    return 1 if ours_alone else 0


if __name__ == "__main__":
    leave(main())

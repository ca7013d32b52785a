#!/usr/bin/env python3
"""An error that may pass costs nothing. In a start, a takeover from etcd, a join and a cleaning, the calls on files
from one call stack after the other fail, once or for good. The member goes on, or exits with the system's reason. It
never speaks of damage or of its replacement, and afterwards has its keys, its origin and its history.

    stacks_test.py ETCD ETCDCTL ETCDUTL FAULT_LIBRARY [--errors NAME,...] [--every N] [--seed N] [CASE...]

--every strikes only one of so many stacks.
"""
import argparse
import errno
import itertools
import os
import pathlib
import random
import re
import shutil

from harness import membership, rot
from harness.client import Client, attempt, error_of, rpc
from harness.cluster import debian_etcd, free_ports
from harness.faults import Fault
from harness.origins import Stopped, restore
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

parser = argparse.ArgumentParser()
for name in "etcd", "etcdctl", "etcdutl", "library":
    parser.add_argument(name, type=os.path.abspath)
parser.add_argument("--errors", default="ESTALE")
parser.add_argument("--every", type=int, default=1)
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("cases", nargs="*")
ARGS = parser.parse_intermixed_args()
TOOLS = Tools(ARGS.etcd, ARGS.etcdctl, ARGS.etcdutl)
FALSE_ALARM = re.compile(r"damaged|is corrupt|bad bytes|input/output|replace (it|this|the)|restore a backup|member replace")
KEYS = [(b"k%d" % n, b"value %d" % n) for n in range(5)]


def fill(member):
    with Client(member) as client:
        for key, value in KEYS:
            client.put(key, value)


def keys_of(member):
    with Client(member) as client:
        answer, _ = attempt(client.get, b"k", end=b"l", serializable=True, timeout=2)
    return answer and [(kv.key, kv.value) for kv in answer.kvs]


def serves(member):
    return keys_of(member) == KEYS


def marks(member):
    """The origin, and the history's ID. Each file begins with the ID of the log."""
    def read(name):
        return [pathlib.Path(path).read_text().split()[1] for path in rot.store_files(member, name)]
    return read("origin") + [history.split("-")[0] for history in read("history")]


def restored(cluster):
    """Its origin and history cannot be made anew from its log."""
    member, = cluster.start().members
    fill(member)
    snapshot = TOOLS.save(member, member.dir + ".db")
    member.stop()
    restore(TOOLS, snapshot, member)
    member.start().wait_healthy()
    wait_for(lambda: len(marks(member)) == 2, "the marks")
    return member


def copier(member):
    """Returns a function that puts the member's present files back."""
    shutil.copytree(member.dir, member.dir + ".copy")

    def put_back():
        shutil.rmtree(member.dir)
        shutil.copytree(member.dir + ".copy", member.dir)
    return put_back


def sweep(member, prepare, is_done, check=lambda: None):
    """prepare(strike) starts the member, and calls strike() where the failures are to begin."""
    chance, struck, exits = random.Random(ARGS.seed), 0, 0
    for number in (getattr(errno, name) for name in ARGS.errors.split(",")):
        fault = Fault(member, ARGS.library, member.name + ".data")
        while True:
            since, count = member.log_size(), chance.choice((1, 20, 20))
            spare = chance.randrange(2 * ARGS.every - 1)
            prepare(lambda: fault.strike_new_stack(number, spare, count))  # noqa: B023
            wait_for(lambda: not member.alive() or is_done(), member.log_tail)
            fault.clear()
            member.may_exit(1)
            if not wait_for(lambda: (not member.alive() or serves(member)) and [member.alive()], member.log_tail)[0]:
                exits += 1
                assert os.strerror(number) in member.log_text(since), member.log_text(since)
                member.start()
                wait_for(lambda: member.alive() and is_done(), member.log_tail)
            check()
            member.kill()
            assert not FALSE_ALARM.search(member.log_text(since)), member.log_text(since)
            if not fault.get("blow_struck"):
                break
            struck += 1
    assert struck
    return "%d stacks, %d exits" % (struck, exits)


def a_start():
    with Stopped(ARGS.etcd) as cluster:
        member = restored(cluster)
        rot.settle(Client(member), [member])
        member.stop()
        put_back, before = copier(member), marks(member)

        def prepare(strike):
            put_back()
            strike()
            member.start()

        def check():
            assert marks(member) == before, (marks(member), before, member.log_tail())
        return sweep(member, prepare, lambda: serves(member) and member.healthy(), check)


def a_takeover():
    with Stopped(debian_etcd(), flags=["--snapshot-count=3"]) as cluster:
        member, = cluster.start().members
        fill(member)
        member.stop()
        for path in pathlib.Path(member.dir, "member/wal").iterdir():  # its 64 MB are zeros, and slow to copy
            os.truncate(path, 1 << 20)
        put_back, member.binary = copier(member), ARGS.etcd

        def prepare(strike):
            put_back()
            strike()
            member.start()
        return sweep(member, prepare, lambda: serves(member) and member.healthy())


def a_join():
    with Stopped(ARGS.etcd, flags=["--strict-reconfig-check=false"]) as cluster:
        first = restored(cluster)
        member = membership.new_member(cluster, "joiner", ARGS.etcd)
        ports = itertools.cycle(free_ports(40))  # within a second, the same URL would give the removed ID again

        def prepare(strike):
            shutil.rmtree(member.dir, ignore_errors=True)
            if member in cluster.members:
                membership.remove(cluster, first, member)
            member.peer_url = member.listen_peer_url = "http://127.0.0.1:%d" % next(ports)
            membership.add(cluster, first, member, "--learner")
            strike()
            member.start()

        def check():
            wait_for(lambda: marks(member) == marks(first), member.log_tail)
        return sweep(member, prepare, lambda: serves(member), check)


def a_cleaning():
    with Stopped(ARGS.etcd) as cluster:
        member, = cluster.start().members
        fill(member)
        rot.settle(Client(member), [member])
        revision = Client(member).put(b"~filler").header.revision
        member.stop()
        put_back = copier(member)

        def prepare(strike):
            put_back()
            member.start().wait_healthy()
            strike()

        def is_clean():
            with Client(member) as client:
                attempt(client.compact, revision)
                return not error_of(client.maintenance.Defragment, rpc.DefragmentRequest(), timeout=5) and (
                    status := attempt(client.status)[0]) and status.dbSize < 100_000
        return sweep(member, prepare, is_clean)


run_cases([a_start, a_takeover, a_join, a_cleaning], only=ARGS.cases, at_once=2)
leave(0)

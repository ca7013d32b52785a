#!/usr/bin/env python3
"""Three members in network namespaces of their own, with real links between them that lose packets
one way or both; members are killed, stopped, given a wrong clock, a disk whose nth call fails and
one that is full. Nothing acknowledged is lost, no read is stale, all end up the same.

    network_test.py ETCD DISK_FAULT_LIBRARY SWITCH [--seed N] [--rounds N]

Needs root, network namespaces and mounts; what is not permitted is skipped and counted.
"""
import argparse
import atexit
import errno
import os
import random
import shutil
import signal
import time

from harness.client import Client, error_of, leader_of, rpc
from harness.cluster import Cluster
from harness.faults import SYNC, WRITE, Fault
from harness.namespaces import FarMember, Orders, again_inside, net_up, run
from harness.verdict import leave, skip_part
from harness.waiting import wait_for
from registers import Registers


class NetMember(FarMember):
    def __init__(self, cluster, number, binary, prefix, library):
        super().__init__(cluster, number, binary, prefix)
        self.fault = Fault(self, library, part=self.name + ".data")


class Chaos:
    def __init__(self, cluster, chance, orders):
        self.cluster, self.chance, self.orders = cluster, chance, orders
        self.members = cluster.members
        self.counts = {}

    def count(self, what):
        self.counts[what] = self.counts.get(what, 0) + 1

    def victim(self):
        leader = leader_of(self.members)
        return leader if leader and self.chance.random() < 0.7 else self.chance.choice(self.members)

    def drop(self, out, into):
        victim = self.victim()
        for other in self.members:
            if other is not victim:
                self.orders.set(victim.number, other.number, cut=out)
                self.orders.set(other.number, victim.number, cut=into)
        time.sleep(self.chance.uniform(2.0, 3.5))
        self.orders.set_all(len(self.members))

    def hamper(self, **orders):
        """All links are bad for a while."""
        self.orders.set_all(len(self.members), **orders)
        time.sleep(self.chance.uniform(2.0, 3.5))
        self.orders.set_all(len(self.members))

    def kill(self):
        victim = self.victim()
        victim.kill()
        victim.start()

    def stop(self):
        victim = self.victim()
        victim.signal(signal.SIGSTOP)
        time.sleep(self.chance.uniform(1.5, 3.0))
        victim.signal(signal.SIGCONT)

    def fail_nth_call(self):
        """The member ends itself at the failed call, as it must, and comes back without the fault."""
        victim = self.victim()
        victim.fault.set(fail_with=errno.EIO, spare=self.chance.randrange(40),
                         fail=self.chance.choice((WRITE, SYNC)))
        victim.wait_exit(1)
        victim.fault.clear()
        victim.start()

    def wrong_clock(self):
        self.victim().fault.set(clock_ns=self.chance.choice((-3600, 3600, 86400)) * 10**9)

    def move_to_small_disk(self, victim):
        """Returns whether that is possible here."""
        victim.kill()
        held = victim.dir + ".held"
        os.rename(victim.dir, held)
        os.mkdir(victim.dir)
        size = sum(os.path.getsize(os.path.join(at, f)) for at, _, files in os.walk(held) for f in files)
        if run("mount", "-t", "tmpfs", "-o", "size=%d" % (size + (160 << 20)), "tmpfs", victim.dir).returncode == 0:
            atexit.register(run, "umount", "-l", victim.dir)
        shutil.copytree(held, victim.dir, dirs_exist_ok=True)
        shutil.rmtree(held)
        victim.start().wait_healthy()
        return os.path.ismount(victim.dir)

    def full_disk(self):
        """A member whose data lies on a small disk of its own: full, with room again."""
        victim = self.members[2]
        if not os.path.ismount(victim.dir) and not self.move_to_small_disk(victim):
            skip_part("a full disk: no tmpfs can be mounted here")
            return
        # Without a buffer, because close() would fail on a last block that is left in it.
        with open(os.path.join(victim.dir, "filler"), "wb", buffering=0) as filler:
            try:
                while True:
                    filler.write(b"x" * (1 << 20))
            except OSError:
                pass
        time.sleep(2.0)  # the fault itself: how long the disk is full
        os.unlink(os.path.join(victim.dir, "filler"))
        if not victim.alive():  # no room for what it had begun: it ends, and comes back
            victim.wait_exit(1)
            victim.start()

    def disarm(self):
        def lower(client):
            for member_id, kind in client.alarms():
                client.maintenance.Alarm(rpc.AlarmRequest(action=2, memberID=member_id, alarm=kind), timeout=10)
        return any(not error_of(lower, Client(member)) for member in self.members)

    def all_healthy(self):
        for member in self.members:
            if not member.alive():
                raise AssertionError("%s ended by itself:\n%s" % (member.name, member.log_tail()))
        return self.disarm() and all(m.healthy() for m in self.members)

    def round(self, number):
        kinds = [("one way, out", lambda: self.drop(1, 0)),
                 ("one way, in", lambda: self.drop(0, 1)),
                 ("killed", self.kill), ("full disk", self.full_disk), ("nth call fails", self.fail_nth_call),
                 ("stopped", self.stop), ("wrong clock", self.wrong_clock),
                 ("both ways", lambda: self.drop(1, 1)),
                 ("slow links", lambda: self.hamper(delay_ms=80, jitter_ms=30)),
                 ("lossy links", lambda: self.hamper(lost_permille=100, kbit=10000))]
        what, do = kinds[number % len(kinds)]
        do()
        self.count(what)
        wait_for(self.all_healthy, "round %d (%s): all healthy" % (number, what))


def inside(args):
    chance = random.Random(args.seed)
    cluster = Cluster(args.etcd, members=3)
    cluster.members = [NetMember(cluster, i, args.etcd, args.inside, args.library) for i in range(3)]
    with cluster:
        chaos = Chaos(cluster, chance, Orders(args.orders))
        registers = Registers(cluster.members, 4)
        for number in range(args.rounds):
            chaos.round(number)
            registers.wait_more("round %d" % number)
        registers.finish()
        print(chaos.counts)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("library")
    parser.add_argument("switch")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--inside", help="the namespaces' prefix; for the call that this one makes")
    parser.add_argument("--orders")
    args = parser.parse_args()
    if args.inside:
        return inside(args)
    prefix = "cor%d" % os.getpid()
    return again_inside(prefix, net_up(args.switch, prefix, 3))


if __name__ == "__main__":
    leave(main())

#!/usr/bin/env python3
"""The table of operators' mistakes: each way to bring a cluster's files into service, crossed with each mistake.

    mistakes_test.py ETCD DISK_FAULT [--sample] [--kills] [--only REGEX]

One member, the victim, suffers the mistake. It must then serve exactly the acknowledged data, or refuse with cause and
remedy and leave its files as they were. After a refusal the mistake is undone. Each cell ends with three members
that hold all data, after the victim has received a snapshot.
"""
import argparse
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import traceback

from common import SNAPSHOT_COUNT, Hosts, copy, files_in
from harness import foreign
from harness.client import Client, attempt, rpc
from harness.cluster import debian_etcdctl
from harness.faults import KILLS_BEFORE, Orders
from harness.programs import clean_environment, run
from harness.verdict import fail, leave
from harness.waiting import PATIENCE_S, wait_for

REMEDY = re.compile(r"\b(restore (it )?again|move|remove|replace|put .* back|give|set|start (it|them|the member) with)\b", re.I)
DIFFERENT_DATA = "members began with different data"
OTHER_CLUSTER = "request cluster ID mismatch"
FILE_CALLS = ("mkdirat", "pwritev64", "fallocate64", "ftruncate64", "fsync", "fdatasync", "renameat", "unlinkat")
WRITES_MAX = 12  # a starting member's later writes only fill spare files with zeros


class Past:
    """The files of a cluster that one program has run, kept at two moments, and a snapshot of each moment."""

    def __init__(self, hosts, program, folder):
        self.old, self.new = folder + "/old", folder + "/new"
        self.backups = folder + "/backups"
        self.old_snapshot, self.snapshot = self.backups + "/b.db", self.backups + "/a.db"
        hosts.acknowledged = {}
        for member in hosts.members:
            member.wipe()
            member.binary = program
        for files, snapshot in (self.old, self.old_snapshot), (self.new, self.snapshot):
            hosts.start()
            hosts.write(SNAPSHOT_COUNT + 5)
            hosts.verify()
            hosts.save(snapshot)
            for member in hosts.members:
                member.kill() if member.theirs else member.stop()  # etcd takes seconds to stop without a quorum
            for member in hosts.members:
                member.keep(files)
        os.utime(self.old_snapshot)
        self.acknowledged = dict(hosts.acknowledged)


# ── Ways ─────────────────────────────────────────────────────────────────────────────────────────


class Start:
    """All members were stopped, and start again."""
    program = None  # that has run before; None: ours
    alone = False  # the victim starts without the others, and they join it
    restores = False
    forgotten_says = DIFFERENT_DATA  # a host with its old files, or with none
    first_flags = []

    def __init__(self, hosts, past):
        self.hosts, self.past = hosts, past

    def prepare(self, member):
        """Everything except the tool."""
        member.take(self.past.new)

    def tool(self, member, snapshot):
        """The command that finishes the member's files, if there is one."""
        return None


class Force(Start):
    alone = True
    first_flags = ["--force-new-cluster"]


class Copy(Start):
    """`cp -a` to other paths; the original stays."""

    def prepare(self, member):
        super().prepare(member)
        for name in "dir", "wal":
            self.transfer(getattr(member, name), getattr(member, name) + "-2")
            setattr(member, name, getattr(member, name) + "-2")

    transfer = staticmethod(copy)


class Move(Copy):
    transfer = staticmethod(os.rename)


class Backup(Force):
    """The v2 tool's copy."""

    def prepare(self, member):
        super().prepare(member)
        for folder in member.dir, member.wal:
            os.rename(folder, folder + "-2")

    def tool(self, member, snapshot):
        return ["env", "ETCDCTL_API=2", self.hosts.etcdctl, "backup", "--data-dir", member.dir + "-2", "--wal-dir",
                member.wal + "-2", "--backup-dir", member.dir, "--backup-wal-dir", member.wal]


class Restore(Start):
    """Its bump gives the members new IDs."""
    restores = True
    forgotten_says = OTHER_CLUSTER

    def prepare(self, member):
        pass

    def tool(self, member, snapshot):
        return [self.hosts.etcdutl, "snapshot", "restore", snapshot, *self.hosts.identity(member)]


class RestoreFolder(Restore):
    def tool(self, member, snapshot):
        backup = self.past.backups if snapshot == self.past.snapshot else snapshot
        return [self.hosts.etcdctl, "restore", "--config", os.devnull, "--backup-dir", backup, *self.hosts.identity(member)]


class RestoreUnbumped(Restore):
    """With the old token, so the members have their old IDs."""
    forgotten_says = DIFFERENT_DATA

    def tool(self, member, snapshot):
        return [*super().tool(member, snapshot), "--bump-revision=0"]


class RestoreByEtcd(RestoreUnbumped):
    def tool(self, member, snapshot):
        return [debian_etcdctl(), "snapshot", "restore", snapshot, *self.hosts.identity(member)]


class TakeOver34(Start):
    program = "3.4"


class TakeOver37(Start):
    program = "3.7"


class Export(Start):
    """Handed to etcd, and taken over again."""

    def tool(self, member, snapshot):
        return [self.hosts.etcdutl, "export", "--remove-store", "--data-dir", member.dir, "--wal-dir", member.wal]


WAYS = {"start": Start, "force": Force, "copy": Copy, "move": Move, "backup": Backup, "restore": Restore,
        "restore-folder": RestoreFolder, "restore-unbumped": RestoreUnbumped, "restore-by-etcd": RestoreByEtcd,
        "take-over-3.4": TakeOver34, "take-over-3.7": TakeOver37, "export": Export}

# ── Mistakes ─────────────────────────────────────────────────────────────────────────────────────

# Where the victim's data directory and its log come from; None: they are right.
MIX_UPS = {
    "none": (None, None),
    "old-log": (None, "old"),
    "old-store": ("old", None),
    "old-both": ("old", "old"),
    "no-log": (None, "nowhere"),
    "no-store": ("nowhere", None),
    "no-files": ("nowhere", "nowhere"),
    "other-log": (None, "other"),
    "other-store": ("other", None),
    "other-both": ("other", "other"),
    "old-store-other-log": ("old", "other"),
    "no-store-other-log": ("nowhere", "other"),
}
MISTAKES = [*MIX_UPS, "different-snapshot", "flag-left"]
SAMPLE = ["start/old-log", "force/flag-left", "move/no-log", "restore/old-log", "restore-folder/different-snapshot",
          "take-over-3.4/other-store", "take-over-3.4/old-store-other-log", "restore/kill-tool/renameat/1",
          "take-over-3.4/kill-start/renameat/1"]


def data_of(member):
    """Its files, except for the empty spares that a store makes anew whenever it is opened."""
    return {path: stamp for path, stamp in files_in(member.dir, member.wal).items() if "/spare-" not in path}


def applies(way, mistake):
    if mistake == "different-snapshot":
        return way.restores
    # A member that is told to go on alone has nobody who could contradict a consistent pair of store and log.
    return not (way.alone and mistake.endswith(("-both", "no-files")))


class Cell:
    def __init__(self, table, way):
        self.hosts = hosts = table.hosts
        self.library = table.library
        self.past = table.past_of(way.program)
        table.reset()
        self.way = way(hosts, self.past)
        self.victim, *self.others = hosts.members
        self.right = os.path.join(hosts.dir, "right")  # the victim's files without the mistake
        hosts.acknowledged = dict(self.past.acknowledged)
        for member in hosts.members:
            self.way.prepare(member)
        for member in self.others:
            self.run_tool(member)
        self.victim.flags = list(way.first_flags)

    def run_tool(self, member, snapshot=None):
        command = self.way.tool(member, snapshot or self.past.snapshot)
        if command:
            run(*command)

    def start_others(self):
        """They hold a write that the victim lacks, so that an older copy of its files cannot pass for a whole one."""
        if self.way.alone:
            return
        for member in self.others:
            member.start()
        self.hosts.verify(self.others)
        self.hosts.write(1, self.others[0])

    def try_start(self, by_peers=False, says=DIFFERENT_DATA):
        """Whether the victim serves. by_peers: only the other members can reveal the mistake, so the victim opens its
        files before it refuses. says: what it logs if it refuses and keeps running."""
        victim = self.victim
        before, since = data_of(victim), victim.log_size()
        victim.start()
        wait_for(lambda: not victim.alive() or victim.log_lines(says, since=since) or victim.healthy(),
                 lambda: "the victim serves or refuses; " + self.hosts.log_tails())
        if victim.alive() and not victim.log_lines(says, since=since):
            self.hosts.verify([victim])
            return True
        if victim.alive() and not victim.log_lines('"fatal"', since=since):
            assert not victim.healthy()
            victim.stop()
            line = victim.wait_for_log(says, since=since)
        else:
            victim.wait_exit(1)
            line = victim.wait_for_log('"fatal"', since=since)
        # If a refusal has etcd's exact words, a line of its own gives the remedy.
        lines = victim.log_lines("cannot join its cluster", since=since) + [line]
        reason = " ".join(str(value) for line in lines for name, value in json.loads(line).items()
                          if name not in ("level", "ts", "caller"))
        print("    refused:", reason)
        names_its_page = json.loads(line).get("problem") == "cluster-id"  # its remedy depends on the cause
        assert REMEDY.search(reason) or names_its_page, "no remedy in: " + reason
        changed = dict(data_of(victim).items() ^ before.items())
        assert by_peers or not changed, "the refusal has changed %s" % sorted(changed)
        return False

    def mix_up(self, mistake):
        victim = self.victim
        self.run_tool(victim)
        victim.keep(self.right)
        for source, target, kind in zip(MIX_UPS[mistake], (victim.dir, victim.wal), ("data", "wal")):
            if source:
                copy({"old": "%s/%s.%s" % (self.past.old, victim.name, kind), "nowhere": self.right + "/nothing",
                      "other": self.others[0].dir if kind == "data" else self.others[0].wal}[source], target)
        self.start_others()
        is_forgotten = mistake in ("old-both", "no-files")
        if not self.try_start(is_forgotten, self.way.forgotten_says if is_forgotten else DIFFERENT_DATA):
            assert mistake != "none"
            victim.take(self.right)
            victim.start()

    def different_snapshot(self):
        self.run_tool(self.victim, self.past.old_snapshot)
        self.start_others()
        assert not self.try_start(by_peers=True)
        self.victim.wipe()
        self.run_tool(self.victim)
        self.victim.start()

    def flag_left(self):
        """The flags of the first start stay, and so do those of a member that once joined another cluster."""
        self.run_tool(self.victim)
        self.victim.flags += ["--initial-cluster-state=existing", "--initial-cluster-token=another"]
        self.start_others()
        assert self.try_start()

    def kill_orders(self, call, number):
        orders = Orders(os.path.join(self.hosts.dir, "orders"), self.library, self.hosts.dir)
        orders.strike(call, KILLS_BEFORE, spare=number)
        return orders

    def kill_tool(self, call, number):
        """Returns whether the tool got as far as that call."""
        done = subprocess.run(self.way.tool(self.victim, self.past.snapshot), capture_output=True, timeout=PATIENCE_S,
                              env=clean_environment(**self.kill_orders(call, number).environment))
        if done.returncode != -signal.SIGKILL:
            assert done.returncode == 0, done.stderr
            return False
        self.start_others()
        # Without any file the member is a new one, as on a fresh host.
        if not os.path.exists(self.victim.dir + "/member") and not os.path.exists(self.victim.dir + "/member.restoring"):
            self.run_tool(self.victim)
        if not self.try_start():
            self.run_tool(self.victim)
            self.victim.start()
        return True

    def kill_start(self, call, number):
        victim = self.victim
        self.run_tool(victim)
        self.start_others()
        orders = self.kill_orders(call, number)
        victim.environment = orders.environment
        victim.start()
        wait_for(lambda: not victim.alive() or victim.healthy(), lambda: "the victim serves; " + victim.log_tail())
        victim.kill()
        victim.wait_exit(-signal.SIGKILL)
        victim.environment = {}
        if not orders.get("blow_struck"):
            return False
        assert self.try_start()
        return True

    def grow(self):
        """The others join the lone victim, as new members."""
        hosts, victim = self.hosts, self.victim
        hosts.verify([victim])
        hosts.members = [victim]
        with Client(victim) as client:
            own = client.status().header.member_id
            client.cluster.MemberUpdate(rpc.MemberUpdateRequest(ID=own, peerURLs=[victim.peer_url]))
            for member in self.others:
                request = rpc.MemberAddRequest(peerURLs=[member.peer_url])
                wait_for(lambda: attempt(client.cluster.MemberAdd, request, timeout=10)[0], member.name + " is added")
                hosts.members.append(member)
                member.wipe()
                member.flags = ["--initial-cluster-state=existing"]
                member.start().wait_healthy()

    def go_on(self, keeps_flags=False):
        if self.way.alone:
            self.grow()
        self.hosts.verify()
        if not keeps_flags:
            self.victim.flags = []
        self.hosts.send_snapshot_to(self.victim, keep_running=keeps_flags and self.way.alone)


class Table:
    def __init__(self, etcd, library):
        self.library = library
        self.hosts = Hosts(etcd, 3)
        self.members = list(self.hosts.members)
        self.pasts = {}

    def reset(self):
        self.hosts.members = list(self.members)
        for member in self.members:
            if member.alive():
                member.kill()
            member.dir, member.wal = member.dir.removesuffix("-2"), member.wal.removesuffix("-2")
            for folder in member.dir, member.wal, member.dir + "-2", member.wal + "-2":
                shutil.rmtree(folder, ignore_errors=True)
            member.binary, member.flags, member.environment = self.hosts.etcd, [], {}

    def past_of(self, version):
        if version not in self.pasts:
            self.reset()
            program = foreign.etcd(version) if version else self.hosts.etcd
            self.pasts[version] = Past(self.hosts, program, os.path.join(self.hosts.dir, "past-%s" % version))
        return self.pasts[version]

    def run_cell(self, name):
        """Returns False if the cell fails, or if its kill lies beyond the last such call."""
        way, mistake, *kill = name.split("/")
        print(name, flush=True)
        try:
            cell = Cell(self, WAYS[way])
            if mistake in MIX_UPS:
                cell.mix_up(mistake)
            elif not kill:
                getattr(cell, mistake.replace("-", "_"))()
            elif not getattr(cell, mistake.replace("-", "_"))(kill[0], int(kill[1])):
                return False
            cell.go_on(keeps_flags=mistake == "flag-left")
        except AssertionError:
            fail("%s\n%s" % (name, traceback.format_exc()))
            return False
        return True


def kill_rows():
    """A copy or a move is made by cp and mv, and its start is that of the row "start". A restore from a folder
    or without a bump writes as the row "restore" does. etcd's tool is not ours."""
    steps = ["%s/kill-tool" % way for way in ("backup", "restore", "export")]
    steps += ["%s/kill-start" % way for way in WAYS if way not in ("copy", "move", "restore-folder", "restore-unbumped")]
    return ["%s/%s" % row for row in itertools.product(steps, FILE_CALLS)]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("library")
    parser.add_argument("--sample", action="store_true", help="a few cells")
    parser.add_argument("--kills", action="store_true", help="the kills, instead of the other mistakes")
    parser.add_argument("--only", default="", type=re.compile)
    args = parser.parse_args()
    table = Table(os.path.abspath(args.etcd), os.path.abspath(args.library))
    if args.kills:
        for row in filter(args.only.search, kill_rows()):
            numbers = range(WRITES_MAX) if row.endswith("kill-start/pwritev64") else itertools.count()
            all(table.run_cell("%s/%d" % (row, number)) for number in numbers)
        return
    cells = ["%s/%s" % (way, mistake) for way in WAYS for mistake in MISTAKES if applies(WAYS[way], mistake)]
    for name in filter(args.only.search, SAMPLE if args.sample else cells):
        if not table.run_cell(name):
            fail(name + " did not reach its end")


if __name__ == "__main__":
    leave(main())

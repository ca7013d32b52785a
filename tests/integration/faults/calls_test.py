#!/usr/bin/env python3
"""One call after the other of a member on its files and sockets fails, with each error that it may
have, once or for a while; or it takes long, or the process is killed right there; or the disk forgets
a write, and tells of that once. The same happens to the tools while they save and restore backups.

A member goes on, or it ends itself and says why; it starts again once all is well, and then nothing
acknowledged is missing, nothing deleted is there, and all members have the same hash. A backup that
a tool called good holds just what was there.

    calls_test.py ETCD FAULT_LIBRARY ETCDCTL ETCDUTL [--seed N] [--blows N | --part I/N] [--only TEXT]

The seed chooses so many blows; --part walks through the Ith of N parts of all. --only: those with
this in their name, as "run pwritev64 forgotten" or "EIO".
"""
import argparse
import errno
import os
import random
import shutil
import subprocess
import time

from harness.cluster import Cluster
from harness.faults import FAILS, IS_FORGOTTEN, IS_SLOW, KILLS_BEFORE, KILLS_BEHIND, Fault, Orders, calls_of
from harness.history import History, Upkeep
from harness.programs import clean_environment
from harness.snapshots import Restored, Tools
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

# What the manual pages name, and what a filesystem or socket below may add.
ERRORS = {
    "openat64": "EIO EMFILE ENFILE ENOSPC EDQUOT EACCES ENOMEM EROFS EINTR",
    "pread64": "EIO EINTR",
    "pwritev64": "EIO ENOSPC EDQUOT EFBIG EINTR",
    "fdatasync": "EIO ENOSPC EDQUOT EROFS",
    "fsync": "EIO ENOSPC EDQUOT EROFS",
    "sync_file_range": "EIO ENOSPC ENOMEM",
    "fallocate64": "ENOSPC EDQUOT EIO EFBIG EOPNOTSUPP EINTR",
    "ftruncate64": "EIO EINTR",
    "renameat": "EIO ENOSPC EDQUOT EROFS",
    "unlinkat": "EIO EROFS",
    "mkdirat": "EIO ENOSPC EDQUOT EROFS",
    "mmap64": "ENOMEM EAGAIN",
    "fstat64": "EIO ENOMEM",
    "fstatfs64": "EIO ENOSYS",
    "fcntl64": "ENOLCK",
    "accept4": "EMFILE ENFILE ENOBUFS ENOMEM ECONNABORTED EPERM EINTR",
    "socket": "EMFILE ENFILE ENOBUFS ENOMEM",
    "bind": "EADDRINUSE EACCES",
    "listen": "EADDRINUSE",
    "connect": "ECONNREFUSED ETIMEDOUT ENETUNREACH EADDRNOTAVAIL EINTR",
    "recv": "ECONNRESET ETIMEDOUT ENOMEM EINTR EAGAIN",
    "sendmsg": "EPIPE ECONNRESET ETIMEDOUT ENOBUFS EINTR EAGAIN",
    "sendto": "EPIPE ECONNRESET ETIMEDOUT ENOBUFS EINTR EAGAIN",
    "getsockopt": "ENOBUFS",
    "setsockopt": "ENOBUFS ENOPROTOOPT",
    "getsockname": "ENOBUFS",
    "getpeername": "ENOTCONN ENOBUFS",
    "shutdown": "ENOTCONN",
}
AGAIN = (errno.EINTR, errno.EAGAIN)  # nobody ends for one of these
AT_START, RUNNING, SAVING, RESTORING = "start", "run", "save", "restore"
PHASES = (AT_START, RUNNING, RUNNING, RUNNING, SAVING, RESTORING)
ONCE_A_LIFE = ("mkdirat", "bind", "listen", "socket", "getsockname", "fcntl64")
ON_SOCKETS = list(ERRORS)[list(ERRORS).index("accept4"):]
SLOW_MS = 400
CHECK_AFTER = 12  # blows


def all_blows():
    """(phase, call, how, errno or milliseconds, how often)"""
    for call, names in ERRORS.items():
        phases = (AT_START, RUNNING) if call in ON_SOCKETS else (AT_START, RUNNING, SAVING, RESTORING)
        for phase in phases:
            if phase == RUNNING and call in ONCE_A_LIFE:
                continue
            for name in names.split():
                yield phase, call, FAILS, getattr(errno, name), 1
                if phase in (AT_START, RUNNING) and getattr(errno, name) not in AGAIN:
                    yield phase, call, FAILS, getattr(errno, name), 1000
            yield phase, call, KILLS_BEFORE, 0, 1
            yield phase, call, KILLS_BEHIND, 0, 1
            yield phase, call, IS_SLOW, SLOW_MS, 3
            if call == "pwritev64":
                yield phase, call, IS_FORGOTTEN, 0, 1


def name_of(blow):
    phase, call, how, number, count = blow
    what = {FAILS: errno.errorcode.get(number), IS_SLOW: "slow", KILLS_BEFORE: "killed before",
            KILLS_BEHIND: "killed behind", IS_FORGOTTEN: "forgotten"}[how]
    return "%s %s %s%s" % (phase, call, what, " and on" if how == FAILS and count > 1 else "")


class Calls:
    def __init__(self, args, cluster, tools):
        self.args, self.cluster, self.tools = args, cluster, tools
        self.members = cluster.members
        self.chance = random.Random(args.seed)
        self.counts = {"struck": 0, "not met": 0, "ended": 0, "verified": 0}

    # ---- members -----------------------------------------------------------------------------

    def check_end(self, member, blow):
        """It has ended as it may."""
        status = member.wait_exit(1, -9)
        killed = blow[2] in (KILLS_BEFORE, KILLS_BEHIND)
        assert status == (-9 if killed else 1), "%s: %s ended with %d:\n%s" % (
            name_of(blow), member.name, status, member.log_tail())
        # From mmap, EAGAIN means that too much memory is locked.
        is_passing = blow[2] == FAILS and blow[3] in AGAIN and blow[1] != "mmap64"
        assert not is_passing, "%s ends a member:\n%s" % (name_of(blow), member.log_tail())
        self.counts["ended"] += 1

    def strike(self, member, blow):
        phase, call, how, number, count = blow
        fault = member.fault
        if phase == AT_START:
            member.kill()
        fault.strike(call, how, number, self.chance.randrange(4 if phase == AT_START else 12), count)
        if phase == AT_START:
            member.start()
        end = time.monotonic() + (3 if phase == AT_START else 1.5)
        while member.alive() and not fault.get("blow_struck") and time.monotonic() < end:
            time.sleep(0.01)  # a call that does not come is no failure: there is no condition
        struck = fault.get("blow_struck")
        self.counts["struck" if struck else "not met"] += 1
        # What it does about it comes soon; where it stays up that is for good.
        end = time.monotonic() + (0.5 if struck else 0)
        while member.alive() and time.monotonic() < end:
            time.sleep(0.01)
        if how == IS_FORGOTTEN and struck:
            self.forgotten(member)
        fault.clear()
        if struck and (call, how, number) == ("pread64", FAILS, errno.EIO) and member.alive():
            member.kill()  # it takes unreadable bytes for damaged until a start has read them again
            member.start()
        self.come_back(member, blow)

    def come_back(self, member, blow):
        """It may have been on its way out already when all became well."""
        ends = []

        def is_back():
            if member.alive():
                return member.healthy()
            self.check_end(member, blow)
            ends.append(member.log_tail())
            assert len(ends) < 3, "%s: %s ends again and again:\n%s" % (
                name_of(blow), member.name, ends[-1])
            member.start()
            return False
        wait_for(is_back, lambda: "%s is healthy after %s; %s" % (
            member.name, name_of(blow), member.log_tail()))

    def forgotten(self, member):
        """Whether it has heard of it or not: the bytes are gone with the process."""
        if member.alive():
            member.kill()
            member.fault.lose(member.dir)
            member.start()
        else:
            member.fault.lose(member.dir)

    # ---- tools -------------------------------------------------------------------------------

    def run_tool(self, blow, *command):
        orders = Orders(os.path.join(self.cluster.dir, "tool.fault"), self.args.library, "tool/")
        phase, call, how, number, count = blow
        orders.strike(call, how, number, self.chance.randrange(4), count)
        done = subprocess.run(command, env=clean_environment(ETCDCTL_API="3", **orders.environment),
                              capture_output=True, text=True, timeout=10 * PATIENCE_S)
        struck = orders.get("blow_struck")
        self.counts["struck" if struck else "not met"] += 1
        killed = struck and how in (KILLS_BEFORE, KILLS_BEHIND)
        assert done.returncode in ((-9,) if killed else (0, 1, 2, 5)), "%s: %d\n%s" % (
            name_of(blow), done.returncode, done.stderr)
        if how == IS_FORGOTTEN and struck:
            orders.lose(os.path.join(self.cluster.dir, "tool"))
        return done.returncode == 0

    def strike_tool(self, blow):
        folder = os.path.join(self.cluster.dir, "tool")
        shutil.rmtree(folder, ignore_errors=True)
        os.mkdir(folder)
        path, member = os.path.join(folder, "backup.db"), self.chance.choice(self.members)
        save = (self.args.etcdctl, "--endpoints", member.client, "snapshot", "save", path)
        if blow[0] == SAVING:
            if self.run_tool(blow, *save) and blow[2] != IS_SLOW:
                self.restore(path, name_of(blow))
            self.tools.save(member, path)  # nothing that is left stands in its way
            return
        self.tools.save(member, path)
        target = os.path.join(folder, "restored")
        command = (self.args.etcdutl, "snapshot", "restore", path, "--data-dir", target)
        if not self.run_tool(blow, *command):
            shutil.rmtree(target, ignore_errors=True)
            self.tools(*command)

    # ---- what must be there ------------------------------------------------------------------

    def restore(self, path, what):
        with Restored(self.tools, path) as cluster:
            self.history.rest()  # the backup may hold a change whose writer has no answer yet
            self.history.check(cluster.members[0].client, "the backup of " + what)
            self.history.resume()

    def settle(self, member, blow):
        self.history.wait_more(4, "writes go on after " + name_of(blow))
        self.come_back(member, blow)

    def verify(self):
        self.history.rest()
        self.history.check_all(self.members)
        self.history.resume()
        self.counts["verified"] += 1

    def blows(self):
        every = [blow for blow in all_blows() if self.args.only in name_of(blow)]
        if self.args.part:
            part, parts = map(int, self.args.part.split("/"))
            yield from every[part - 1::parts]
            return
        for _ in range(self.args.blows):
            phase = self.chance.choice(PHASES)
            yield self.chance.choice([blow for blow in every if blow[0] == phase] or every)

    def run(self):
        begin = time.monotonic()
        self.history = History(self.members, self.args.seed, writers=3, value_bytes=30000, pause_s=0.03).start()
        upkeep = Upkeep(self.history, self.tools, self.members[0], self.args.seed, backups=False)
        upkeep.start()
        wait_for(lambda: self.history.acknowledged() > 10, "writes")
        for number, blow in enumerate(self.blows(), 1):
            print(number, name_of(blow), flush=True)
            if blow[0] in (SAVING, RESTORING):
                self.strike_tool(blow)
            else:
                member = self.chance.choice(self.members)
                self.strike(member, blow)
                self.settle(member, blow)
            if number % CHECK_AFTER == 0:
                self.verify()
        self.verify()
        self.history.stop()
        upkeep.join()
        assert self.counts["struck"], "no call was struck"
        print("%s in %.0f s; %d transactions acknowledged, %d failed" % (
            ", ".join("%s %d" % item for item in self.counts.items()), time.monotonic() - begin,
            self.history.acknowledged(), sum(w.failed for w in self.history.writers)))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("library")
    parser.add_argument("etcdctl")
    parser.add_argument("etcdutl")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--blows", type=int, default=12)
    parser.add_argument("--part")
    parser.add_argument("--only", default="")
    args = parser.parse_args()
    assert calls_of(args.library) == list(ERRORS), "the library strikes other calls"
    cluster = Cluster(args.etcd, members=3, flags=["--snapshot-count", "500"])
    for member in cluster.members:
        member.fault = Fault(member, args.library, member.name + ".data")
    with cluster:
        Calls(args, cluster, Tools(args.etcd, args.etcdctl, args.etcdutl)).run()
    return 0


if __name__ == "__main__":
    leave(main())

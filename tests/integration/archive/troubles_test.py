"""Days pass while mounts, objects, clocks, settings and followers fail in a random order, and a second cluster
writes to the archive. Each fault must turn the follower red. Each moment within the retention must restore exactly,
unless the test has removed an object that it needs; after a wrong clock, a restore may ask for the revision.

    troubles_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [--etcd VERSION] [--seeds N...] [--rounds N]
"""
import argparse
import os
import random
import re
import shutil
import time

from harness import foreign
from harness.archives import DAY_NS, HOUR_NS, Archive, History, check_restore, moment_between
from harness.cluster import Cluster
from harness.faults import Orders
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import wait_for

KEEP_DAYS = 9  # more than the default


class Run:
    def __init__(self, tools, program, library, cluster, other, seed):
        self.tools, self.cluster, self.other, self.rng = tools, cluster, other, random.Random(seed)
        self.archive = Archive(program)
        self.archive.mount("share")
        self.clock = Orders(os.path.join(self.archive.scratch, "orders"), library, "/target")
        self.archive.environment |= self.clock.environment
        self.history = History(cluster.members, random.Random(seed))
        self.day, self.moments, self.lost = 0, [], set()
        self.has_rival = self.had_wrong_clock = False
        self.start("--keep=%dd" % KEEP_DAYS)
        self.follower.wait_for_log("the retention is recorded")

    def launch(self, *flags):
        self.follower = self.archive.follow(self.cluster.endpoints(), "--check-interval=200ms",
                                            "--state-dir", os.path.join(self.archive.scratch, "state"), *flags)

    def start(self, *flags):
        self.launch(*flags)
        self.follower.wait_revision(self.history.revision)

    def restart(self, *flags):
        self.follower.kill()
        self.start(*flags)

    def write(self):
        self.follower.wait_revision(self.history.write(self.rng.randint(1, 3)))

    def remember(self):
        self.write()
        self.moments.append((self.day, moment_between(self.day * DAY_NS), self.history.revision))
        self.write()

    def days_pass(self):
        for _ in range(self.rng.randint(2, 4)):
            self.day += 1
            self.follower.set_clock(self.clock, self.day * DAY_NS)
            self.remember()

    def lost_mount(self):
        below = self.archive.mount("below")
        self.history.write(3)
        self.follower.wait_healthy(False)
        if self.rng.random() < 0.5:
            self.follower.kill()
            self.launch()
            self.follower.wait_for_log("does not hold the archive")
        self.archive.mount("share")
        shutil.rmtree(below)
        self.follower.wait_revision(self.history.revision)

    def late_mount(self):
        self.follower.kill()
        below = self.archive.mount("below")
        self.start("--keep=1ms", "--state-dir=")
        self.follower.wait_for_log("the retention is recorded")
        self.write()
        self.archive.mount("share")
        self.history.write(2)
        self.follower.wait_healthy(False)
        self.restart()
        shutil.rmtree(below)

    def missing_object(self):
        self.restart()  # each process takes only a few extra bases in a row
        self.follower.wait_healthy()
        self.write()
        path, faults = self.archive.files("changes")[-1], self.follower.metric("faults_total")
        self.write()
        if self.rng.random() < 0.5:
            os.remove(path)
        else:
            self.follower.kill()
            os.remove(path)
            faults = 0
            self.start()
        wait_for(lambda: self.follower.metric("faults_total") > faults and self.follower.log_lines("took a base"),
                 self.follower.log_text)
        self.lost.update(range(int(os.path.basename(path).split("-")[1]) + 1, self.history.revision))

    def wrong_clock(self):
        error_ns = self.rng.choice([-400 * DAY_NS, -HOUR_NS // 2, HOUR_NS // 2, 400 * DAY_NS])
        self.restart()
        self.had_wrong_clock = True
        self.clock.set(clock_ns=self.day * DAY_NS + error_ns)
        if abs(error_ns) > DAY_NS:
            self.restart()  # a follower prunes when it starts
            wait_for(lambda: self.follower.metric("prunings_total"), self.follower.log_text)
        if error_ns > DAY_NS:  # a base that is due must not come after the fall, and hide it
            due_s = (time.time_ns() + (self.day - 1) * DAY_NS + error_ns) / 1e9
            wait_for(lambda: self.follower.metric("base_timestamp_seconds") > due_s, self.follower.log_text)
        self.write()
        self.clock.set(clock_ns=self.day * DAY_NS)
        self.write()
        if error_ns > -DAY_NS:  # else the next base was due at once
            self.follower.wait_for_log("needs a base", "a clock was wrong")

    def second_cluster(self):
        intruder = self.archive.follow(self.other.endpoints(), "--keep=1ms")
        intruder.wait_healthy()
        wait_for(lambda: intruder.metric("prunings_total"), intruder.log_text)
        intruder.kill()
        self.has_rival = True

    def changed_settings(self):
        self.restart(self.rng.choice(["--base-interval=6h", "--interval=20ms", "--keep=%dd" % KEEP_DAYS]))

    def kill(self):
        self.history.write(3)
        self.follower.kill()
        self.history.write(3)
        self.start()

    def check_moment(self, moment, revision):
        done = self.archive.run("snapshot", self.archive.output, "--time", moment, status=None)
        if self.has_rival and "choose one with --timeline" in done.stderr:
            done = self.archive.run("snapshot", self.archive.output, "--time", moment, "--timeline=1", status=None)
        if self.had_wrong_clock and (asked := re.search(r"some revision from (\d+) to (\d+)", done.stderr)):
            assert int(asked[1]) <= revision <= int(asked[2]), (moment, revision, done)
        else:
            assert "Timeline 1, revision %d:" % revision in done.stdout, (moment, revision, done)

    def check(self):
        self.follower.wait_healthy()
        self.remember()
        drill = self.archive.run("drill", "--timeline=1", "--endpoints", self.cluster.endpoints(), "--command-timeout=60s")
        if "the present restores" in drill.stderr:  # its older moment may need an object that the test has deleted
            assert any("lacks the object with revision %d\n" % revision in drill.stderr for revision in self.lost), drill
        kept = [(moment, revision) for day, moment, revision in self.moments if day > self.day - KEEP_DAYS]
        offered = {revision for timeline, state, first, last in self.archive.spans()
                   if (timeline, state) == (1, "restorable") for revision in range(first, last + 1)}
        promised = set(range(kept[0][1], self.history.revision + 1)) - self.lost
        assert promised <= offered, (promised - offered, self.archive.spans())
        for moment, revision in kept:
            self.check_moment(moment, revision)
        revision = self.rng.choice(sorted(promised))
        check_restore(self.tools, self.archive, revision, self.history.ranges[revision], "--timeline=1", "--rev", revision)

    def live(self, rounds):
        troubles = rounds * [self.days_pass, self.days_pass, self.lost_mount, self.late_mount, self.missing_object,
                             self.wrong_clock, self.second_cluster, self.changed_settings, self.kill]
        self.rng.shuffle(troubles)
        self.remember()
        for trouble in troubles:
            print("day %d, revision %d: %s" % (self.day, self.history.revision, trouble.__name__), flush=True)
            trouble()
            self.check()
        self.follower.stop()
        for row in self.archive.rows():
            if row["timeline"] == 1 and row["state"] in ("restorable", "late"):
                for revision in range(row["first_revision"], row["last_revision"] + 1):
                    said = self.archive.snapshot("--timeline=1", "--rev", revision)
                    assert ": %d keys" % len(self.history.ranges[revision]) in said and "left out" not in said, said


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", nargs=5)
    parser.add_argument("--etcd")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3])
    parser.add_argument("--rounds", type=int, default=2)
    args = parser.parse_args()
    tools = Tools(*args.programs[:3])
    server = foreign.etcd(args.etcd) if args.etcd else tools.etcd
    for seed in args.seeds:
        print("seed", seed, flush=True)
        with Cluster(server) as cluster, Cluster(server) as other:
            Run(tools, *args.programs[3:], cluster, other, seed).live(args.rounds)


if __name__ == "__main__":
    leave(main())

"""Repairs that the release 14e6a3c has begun are finished. tests/data/repairs-1 holds the directories of three members
for each step at which the third was killed.

    kept_repairs_test.py ETCD ETCDCTL ETCDUTL DISK_FAULT [--make | CASE...]

With --make, these programs write the directories anew.
"""
import glob
import os
import subprocess
import sys
from pathlib import Path

from harness import faults, kept, membership, rot
from harness.client import Client, wait_same
from harness.origins import Stopped, restore, shown, write
from harness.replacing import ALL, segments, wait_ready
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

TOOLS = Tools(*map(os.path.abspath, sys.argv[1:4]))
DATA = kept.DATA / "repairs-1"
RENAMES_BEFORE_KILL = {"doubted": 2, "cleared": 4, "joined": 8}


def three():
    return kept.use_sockets(Stopped(TOOLS.etcd, 3))


def start(*members):
    for member in members:
        member.start()


def make(step):
    with three() as cluster, cluster.logs_on_failure(), Stopped(TOOLS.etcd) as source:
        write(source.start().members[0], 3)
        snapshot = TOOLS.save(source.members[0], source.dir + "/snapshot")
        first, second, sick = cluster.members
        for member in cluster.members:  # so that no log begins at entry 1
            restore(TOOLS, snapshot, member)
        sick.flags = ["--scrub-interval=1s", ALL]
        start(*cluster.members)
        for member in cluster.members:
            wait_ready(member)
        write(first, 6, b"precious")
        wait_same(cluster.members)
        Path(cluster.dir, "old-id").write_text(str(Client(sick).member_id()))
        if step == "condemned":
            second.stop()
            rot.flip(rot.store_files(sick, "*.seg")[-1], 20)
            sick.wait_for_log("asks the leader")
        else:
            sick.stop()
            rot.flip(segments(sick)[0], Path(segments(sick)[0]).read_bytes().index(b"precious"))
            disk = faults.Fault(sick, os.path.abspath(sys.argv[4]))
            disk.strike("renameat", faults.KILLS_BEHIND, spare=RENAMES_BEFORE_KILL[step] - 1)
            start(sick)
            sick.wait_exit(-9)
            assert step in Path(sick.dir, "member/replacing").read_text()
        for member in cluster.members:
            member.kill()
        for path in glob.glob(cluster.dir + "/**/*.wal", recursive=True):  # zeros that a start adds again
            os.truncate(path, 1 << 16)
        subprocess.run(["tar", "--sparse", "--owner=0", "--group=0", "--exclude=spare*.tmp", "-C", cluster.dir, "-cJf",
                        DATA / (step + ".tar.xz"), "old-id", *(m.name + ".data" for m in cluster.members)], check=True)


def finish(step, keeps_id):
    if "--make" in sys.argv:
        return make(step)
    with three() as cluster, cluster.logs_on_failure():
        kept.unpack("repairs-1/" + step, cluster.dir)
        first, _, sick = cluster.members
        record = Path(sick.dir, "last-repair").read_text() if keeps_id else None
        sick.flags = [] if keeps_id else [ALL]
        start(*cluster.members)
        for member in cluster.members:
            wait_ready(member)
            assert shown(member) == (10, b"precious")
        wait_for(lambda: [learns for _, _, learns in membership.ids(first).values()] == [False] * 3, "three members vote")
        assert (str(Client(sick).member_id()) == Path(cluster.dir, "old-id").read_text()) == keeps_id
        assert glob.glob(sick.dir + "/**/*.damaged/**/*.seg", recursive=True)
        assert Path(sick.dir, "member/last-repair").exists() and not Path(sick.dir, "last-repair").exists()
        assert not keeps_id or Path(sick.dir, "member/last-repair").read_text() == record, "the hour began anew"


def waiting_for_a_store():
    finish("condemned", True)


def half_of_the_files_moved():
    finish("doubted", False)


def all_files_moved():
    finish("cleared", False)


def added_as_a_learner():
    finish("joined", False)


run_cases([waiting_for_a_store, half_of_the_files_moved, all_files_moved, added_as_a_learner],
          only=[word for word in sys.argv[5:] if word != "--make"], at_once=4)
leave()

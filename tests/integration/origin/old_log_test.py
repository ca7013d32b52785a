"""A restored store never meets an old log, whichever tool restored it and whichever server wrote the log.

Arguments: etcd, etcdctl, etcdutl."""
import os
import shutil
import sys

from harness import kept
from harness.origins import Stopped, etcd_tools, refused, restore, shown, write
from harness.snapshots import Tools
from harness.verdict import leave

OURS = Tools(*map(os.path.abspath, sys.argv[1:4]))
OTHER = etcd_tools()
APART = "do not belong together"


def run(member, tools, writes):
    member.binary = tools.etcd
    member.start().wait_healthy()
    revision = write(member, writes)
    member.binary = OURS.etcd
    return revision


def old_log_is_refused(server, tool, was_restored):
    with Stopped(OURS.etcd, log_apart=True) as cluster:
        member, = cluster.members
        revision = run(member, server, 10)
        snapshot = OURS.save(member, os.path.join(cluster.dir, "snapshot"))
        member.stop()
        if was_restored:  # then even the old log began with this snapshot
            shutil.rmtree(member.wal_dir)
            restore(server, snapshot, member, "--wal-dir", member.wal_dir)
            run(member, server, 5)
            member.stop()

        restore(tool, snapshot, member)
        check_refusals(member, revision)


def kept_log_is_refused(name, restores_again):
    with kept.use_sockets(Stopped(OURS.etcd, log_apart=True)) as cluster:
        member, = cluster.members
        kept.unpack("old-logs-1/" + name, cluster.dir)
        if restores_again:
            restore(OURS, cluster.dir + "/snapshot", member)
        check_refusals(member, 11)


def check_refusals(member, revision):
    refused(member, APART, member.dir, member.wal_dir, "restore again")

    shutil.rmtree(member.wal_dir)
    refused(member, "no write-ahead log", member.wal_dir, member.dir + "/member/wal", "move its files")

    shutil.copytree(member.dir + "/member/wal", member.wal_dir)
    assert run(member, OURS, 1) == revision + 1
    member.kill()
    member.start().wait_healthy()
    assert shown(member)[0] == revision + 1


def log_of_another_founding_is_refused():
    """Same name, URL and token, so the same ids, and the same indexes and terms too."""
    with Stopped(OURS.etcd, log_apart=True) as cluster:
        member, = cluster.members
        run(member, OURS, 3)
        member.stop()
        os.rename(member.dir, member.dir + ".first")
        shutil.rmtree(member.wal_dir)
        run(member, OURS, 10)
        member.stop()
        shutil.rmtree(member.dir)
        os.rename(member.dir + ".first", member.dir)
        refused(member, APART, "has another log")


def restored_log_is_not_replayed_alone():
    """The entries of a restored log do not add up to the snapshot's keys."""
    with Stopped(OURS.etcd) as cluster:
        member, = cluster.members
        run(member, OURS, 3)
        snapshot = OURS.save(member, os.path.join(cluster.dir, "snapshot"))
        member.stop()
        restore(OTHER, snapshot, member)
        run(member, OURS, 1)
        member.stop()
        shutil.rmtree(member.dir + "/member/store")
        shutil.rmtree(member.dir + "/member/snap", ignore_errors=True)
        refused(member, "no store beside it")


def log_may_lie_in_the_data_directory():
    with Stopped(OURS.etcd) as cluster:
        member, = cluster.members
        revision = run(member, OURS, 3)
        snapshot = OURS.save(member, os.path.join(cluster.dir, "snapshot"))
        for inside in ("/member/wal", "/wal"):
            member.stop()
            restore(OURS, snapshot, member, "--wal-dir", member.dir + inside)
            cluster.flags.append("--wal-dir=" + member.dir + inside)
            assert run(member, OURS, 1) == revision + 1


for case in [(OURS, OURS, False), (OURS, OURS, True), (OURS, OTHER, False), (OTHER, OURS, False),
             (OTHER, OTHER, False), (OTHER, OTHER, True)]:
    old_log_is_refused(*case)
for case in ("founded", False), ("founded", True), ("restored", False):
    kept_log_is_refused(*case)
log_of_another_founding_is_refused()
restored_log_is_not_replayed_alone()
log_may_lie_in_the_data_directory()
leave()

"""A start that is refused names cause, file or folder, and remedy, and changes nothing.

Arguments: etcd, etcdctl, etcdutl."""
import contextlib
import glob
import os
import shutil
import sys

from harness import membership
from harness.origins import LogApart, Stopped, origin_of, refused, shown, write
from harness.rot import flip, flipped
from harness.verdict import leave
from harness.waiting import wait_for

ETCD = sys.argv[1]
REPLACE = "replace this member"


@contextlib.contextmanager
def without(*paths):
    for path in paths:
        os.rename(path, path + ".away")
    yield
    for path in paths:
        os.rename(path + ".away", path)


def lost_and_damaged_files():
    with Stopped(ETCD, flags=["--auto-repair=off"], log_apart=True) as cluster:
        member, = cluster.start().members
        write(member, 10, bytes(1 << 20))
        member.stop()  # the first log file would go if one run wrote a file's worth
        member.start().wait_healthy()
        revision = write(member, 10, bytes(1 << 20))
        wait_for(lambda: glob.glob(member.dir + "/member/store/*/*.checkpoint"), "a checkpoint")
        member.stop()
        segments = sorted(glob.glob(member.dir + "/member/store/*/*.seg"))
        logs = sorted(glob.glob(member.wal_dir + "/*.wal"))
        assert len(segments) >= 3 and len(logs) == 2, (segments, logs)

        for lost in (segments[:1], segments[1:2], segments[1:], segments):
            with without(*lost):
                refused(member, lost[0].rsplit("-", 2)[0] + "-*.seg is missing", "put it back", REPLACE)
        with flipped(segments[-1], 20):
            refused(member, "the store is corrupt", segments[-1], REPLACE)
        with without(logs[1]):
            refused(member, "newest .wal file", member.wal_dir, REPLACE)
        with without(*logs):
            refused(member, "no write-ahead log", member.wal_dir, "check --wal-dir")
        with flipped(logs[0], 100000):
            refused(member, "the write-ahead log is corrupt", logs[0], REPLACE)

        # The log has all that the newest segment held, and the other files say what the origin was.
        for path in segments[-1:] + glob.glob(member.dir + "/member/store/*/*.checkpoint"):
            os.unlink(path)
        flip(os.path.dirname(segments[0]) + "/origin", 3)
        member.start().wait_for_log("origin file is corrupt")
        member.wait_healthy()
        assert shown(member)[0] == revision and origin_of(member) == "an empty store"


def directories_of_others():
    with Stopped(ETCD, 3, log_apart=True) as cluster:
        first, second, _ = cluster.start().members
        write(first, 1)
        second.stop()
        second.wal_dir = first.wal_dir
        second.start().wait_for_log(first.wal_dir, "locked by another process", "stop the member")
        second.stop()
        cluster.halt()
        refused(second, "do not belong together", second.dir, first.wal_dir)
        os.unlink(glob.glob(second.dir + "/member/store/*/origin")[0])  # as an earlier release has left it
        refused(second, "another member's", second.dir, "set --data-dir and --wal-dir")
        shutil.rmtree(second.dir)
        refused(second, "is another host's", first.wal_dir, "put this host's own directories back")


def copy_for_an_added_member():
    """An operator gives the new host a copy of a member's directories, or of its log alone."""
    with Stopped(ETCD, flags=["--strict-reconfig-check=false"], log_apart=True) as cluster:
        first, = cluster.start().members
        added = membership.new_member(cluster, "added", ETCD, LogApart)
        added.wal_dir, added.flags = added.dir + ".wal", ["--initial-cluster-state=existing"]
        membership.add(cluster, first, added, "--learner")
        assert membership.ctl(first, "defrag")[0] == 0  # flushes the store, which a slow stop may leave undone
        first.stop()
        shutil.copytree(first.wal_dir, added.wal_dir)
        refused(added, "is another host's", added.wal_dir, "starts with empty")
        shutil.copytree(first.dir, added.dir)
        refused(added, "is another host's", added.wal_dir, "starts with empty")


def moved_to_a_removed_members_host():
    """The log still names the member that was there, but also its removal."""
    with Stopped(ETCD, 2, log_apart=True) as cluster:
        first, second = cluster.start().members
        revision, moved_id = write(first, 1), membership.id_of(first, first)
        cluster.halt()
        second.dir, second.wal_dir = first.dir, first.wal_dir
        second.flags = ["--force-new-cluster", "--force-new-cluster-bump-amount=0"]  # a jump would begin the log anew
        second.start().wait_healthy()
        assert membership.ctl(second, "member", "update", moved_id, "--peer-urls", second.peer_url)[0] == 0
        second.stop()
        shutil.rmtree(second.dir)
        second.flags = []
        second.start().wait_healthy()
        assert shown(second)[0] == revision and membership.id_of(second, second) == moved_id


lost_and_damaged_files()
directories_of_others()
copy_for_an_added_member()
moved_to_a_removed_members_host()
leave()

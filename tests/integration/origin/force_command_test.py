"""`etcd force`, `etcdutl newest` and `etcd-backup compare`: nobody forces the wrong member, or at the wrong time.

    force_command_test.py ETCD DISK_FAULT [CASE...]"""
import errno
import itertools
import os
import re
import shutil
import signal
import sys
from pathlib import Path

from harness import faults, membership
from harness.archives import Archive
from harness.client import wait_leader, wait_same
from harness.origins import Stopped, files_of, jumps_of, shown, wait_one_history, write
from harness.programs import run
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, LIBRARY, *ONLY = sys.argv[1:]
ETCDUTL, BACKUP = ETCD + "utl", ETCD + "-backup"


def force(member, lost, *flags, **more):
    names = ",".join(getattr(each, "name", each) for each in lost)
    done = run(ETCD, "force", "--without=" + names, *flags, "--", *member.args()[1:], **more)
    return done.stdout + done.stderr


def refused(member, lost, reason, *flags):
    before = not member.alive() and files_of(member)
    said = force(member, lost, *flags, status=1)
    assert reason in said, said
    assert not before or files_of(member) == before


def add_standby(cluster, name):
    standby = membership.add_learner(cluster, name, ETCD, "--learner-role=replica").start()
    standby.wait_healthy()
    wait_one_history(cluster.members)
    return standby


def a_takeover_happens_once():
    with Stopped(ETCD, 3, ["--max-learners=2"]) as cluster, cluster.logs_on_failure():
        voters = list(cluster.start().members)
        older, standby = add_standby(cluster, "older"), add_standby(cluster, "standby")
        refused(standby, voters, "has a leader", "--check")
        older.stop()
        refused(older, voters, "has a leader")
        revision = write(standby, 3)
        for voter in voters:
            voter.kill()
        refused(older, voters, "standby has newer data")
        refused(standby, voters, "the member runs")
        refused(standby, voters[1:], "must name all other voters", "--check")
        refused(standby, [*voters, "typo"], "typo is no other member", "--check")
        assert "can be forced" in force(standby, voters, "--check")
        standby.stop()

        said = force(standby, voters)
        assert "shares with the old cluster is %d." % revision in said, said
        copy = re.search(r"copy of the data is in (.*)\.", said)[1]
        assert " voters=0" in run(ETCDUTL, "identity", "--data-dir", copy).stdout
        assert '"revision":%d,' % revision in run(ETCDUTL, "snapshot", "salvage", standby.dir + ".db", "--data-dir", copy,
                                                  "--replay-wal", "-w", "json").stdout
        before = files_of(standby)
        assert "shares with the old cluster is %d." % revision in force(standby, voters) and files_of(standby) == before
        standby.flags = []
        standby.start().wait_healthy()
        assert jumps_of(standby) == [(revision, shown(standby)[0])]
        refused(standby, voters, "only voter already. It was last forced at revision %d." % revision, "--check")
        older.start().wait_exit(0, 1)
        refused(older, voters, "stays out")

        cluster.members[:] = [standby]
        for name in "second", "third":
            membership.wait_voter(membership.add_learner(cluster, name, ETCD).start())
        cluster.halt()
        refused(standby, voters, "is no other member")
        standby.start().wait_for_log("starting local member", count=3)
        refused(standby, voters, "is no other member", "--check")


def a_majority_that_runs_is_not_lost():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        first, second, third = cluster.start().members
        wait_one_history(cluster.members)
        write(first, 1)
        wait_same(cluster.members)
        third.kill()
        first.kill()
        second.kill()
        lines = "".join("%s %s" % (member.name, run(ETCDUTL, "identity", "--data-dir", member.dir).stdout)
                        for member in (first, second))
        newest, other = (first, second) if run(ETCDUTL, "newest", stdin=lines).stdout == first.name + "\n" else (second, first)
        other.start().wait_for_log("starting local member", count=2)
        wait_for(lambda: "a majority of the voters runs" in force(newest, [other, third], "--check", status=None), "the refusal")
        other.stop()
        assert "can be forced" in force(newest, [other, third], "--check")


def stopped_survivor(cluster):
    survivor, *lost = cluster.start().members
    wait_one_history(cluster.members)
    revision = write(survivor, 3)
    cluster.halt()
    return survivor, lost, revision


def an_interrupted_command_is_run_again():
    """The member was rolled back, so it needs the start's last step too."""
    with Stopped(ETCD, 3, log_apart=True) as cluster, cluster.logs_on_failure():
        survivor, lost, revision = stopped_survivor(cluster)
        folders = survivor.dir, survivor.wal_dir
        Path(survivor.dir, "member/replacing").touch()
        for folder in folders:
            run("cp", "-a", "--sparse=always", folder, folder + ".kept")
        orders = faults.Orders(os.path.join(cluster.dir, "orders"), LIBRARY, "")
        for spare in itertools.count():
            for folder in folders:
                shutil.rmtree(folder)
                run("cp", "-a", "--sparse=always", folder + ".kept", folder)
            orders.strike("renameat", faults.KILLS_BEFORE, spare=spare)
            try:
                force(survivor, lost, "--force-new-cluster-bump-amount=1000", environment=orders.environment, status=-signal.SIGKILL)
            except AssertionError:
                assert not orders.get("blow_struck") and spare > 4
                return
            assert "cluster is %d." % revision in force(survivor, lost, "--force-new-cluster-bump-amount=1000")
            copy, = Path(survivor.dir, "member.before-force").iterdir()
            assert " voters=3" in run(ETCDUTL, "identity", "--data-dir", copy, "--wal-dir", copy / "wal").stdout
            assert write(survivor.start(), 1) == revision + 1001
            survivor.stop()


def forcing_after_an_undo_copies_again():
    for log_apart in False, True:
        with Stopped(ETCD, 3, log_apart=log_apart) as cluster, cluster.logs_on_failure():
            survivor, lost, revision = stopped_survivor(cluster)
            places = {"member": survivor.dir + "/member"} | ({"wal": survivor.wal_dir} if log_apart else {})
            for leaves_folders in False, True, False:
                force(survivor, lost)
                copy, = Path(survivor.dir, "member.before-force").iterdir()
                for name, place in places.items():
                    shutil.rmtree(place)
                    os.rename(copy / name, place)
                    if leaves_folders:
                        (copy / name).mkdir()
            wait_leader(cluster.start().members)
            assert wait_same(cluster.members) == revision


def a_second_survivor_passes_the_first():
    """The first has served and is lost. Each kind of trace shows how far it came."""
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        first, (second, third), revision = stopped_survivor(cluster)
        folder, original = Path(cluster.dir), second.dir + ".original"
        shutil.copytree(second.dir, original)
        force(first, [second, third])
        reached = write(first.start(), 3)
        assert reached == revision + 200_000_003
        run(BACKUP, "--config=/dev/null", environment={
            "ETCDCTL_ENDPOINTS": first.client, "BACKUP_DIR": str(folder / "nightly"), "BACKUP_COPY_TO": str(folder / "copies")})
        archive = Archive(BACKUP)
        follower = archive.follow(first.client)
        follower.wait_for_log("took a base")
        follower.stop()
        first.stop()
        for trace in "BACKUP_DIR", "BACKUP_COPY_TO", "BACKUP_ARCHIVE", "folder":
            shutil.rmtree(second.dir)
            shutil.copytree(original, second.dir)
            places = {"BACKUP_DIR": folder / "nightly", "BACKUP_COPY_TO": folder / "copies", "BACKUP_ARCHIVE": archive.place}
            if trace == "folder":
                shutil.copytree(first.dir + "/member", second.dir + "-old-1")
            environment = {name: str(place) for name, place in places.items() if name == trace}
            assert run(ETCD, "doctor", "--show=revision", *second.args()[1:], environment=environment).stdout == "%d\n" % reached
            assert "revision %d from an earlier" % reached in force(second, [first, third], environment=environment), trace
            assert 200_000_000 < write(second.start(), 1) - reached < 200_000_100
            second.stop()


def the_check_counts_disk_space():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        survivor, lost, _ = stopped_survivor(cluster)
        with open(survivor.dir + "/member/large", "w") as sparse:  # a copy would fill its holes
            sparse.truncate(shutil.disk_usage(survivor.dir).free + (10 << 30))
        assert "MiB of disk space" in force(survivor, lost, "--check", status=1)


def a_full_disk_changes_nothing():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        survivor, lost, revision = stopped_survivor(cluster)
        for part, advice in ("unfinished", "makes no copy"), (".new", "--force-new-cluster-bump-amount=0"):
            orders = faults.Orders(os.path.join(cluster.dir, "orders"), LIBRARY, part)
            orders.set(fail_with=errno.ENOSPC, fail=faults.WRITE | faults.ALLOCATE)
            assert advice in force(survivor, lost, environment=orders.environment, status=1)
            assert not os.listdir(survivor.dir + "/member.before-force")
        wait_leader(cluster.start().members)
        assert wait_same(cluster.members) == revision


def newest_names_a_member_or_refuses():
    def newest(*lines, status=0):
        done = run(ETCDUTL, "newest", stdin="\n".join(lines), status=status)
        return done.stdout + done.stderr
    known = "a cluster=c1 history=f0 index=9 member=1 voters=3 term=3 entry=10"
    assert newest(known, "", "b cluster=c1 history=0 term=2 entry=99\r") == "a\n"
    assert newest(known, "b cluster=c1 history= term=3 entry=11 later=field") == "b\n"
    for other, reason in {"b": "b cannot be read", "b cluster=c1 history=f0 term= entry=": "b cannot be read",
                          "b cluster=c2 term=3 entry=9": "different clusters", "cluster=c1 term=3 entry=11": "line 2",
                          "b cluster=c1 history=f1 term=3 entry=9": "different histories", known + " " + known: "line 2",
                          "b cluster=c1 term=3 entry=1x": "line 2", "b Error: cannot read": "line 2"}.items():
        assert reason in newest(known, other, status=1), other
    assert "names no member" in newest(status=1)


def the_archive_is_compared_without_a_leader():
    with Stopped(ETCD, 1) as cluster, cluster.logs_on_failure():
        def compare(*flags, status):
            done = archive.run("compare", "--endpoints", standby.client, *flags, status=status)
            return done.stdout + done.stderr

        def archive_up_to(revision):
            wait_for(lambda: re.search(r"(restorable|late), revisions \d+ to %d," % revision, archive.run("list", status=None).stdout),
                     "the archive is current")

        voter, = cluster.start().members
        standby, archive = add_standby(cluster, "standby"), Archive(BACKUP)
        archiver = archive.follow(voter.client)
        shared = write(standby, 3)
        archive_up_to(shared)
        assert "lacks nothing" in compare(status=0)
        standby.stop()
        archive_up_to(write(voter, 30, b"lost"))
        archiver.kill()
        voter.kill()
        assert shown(standby.start())[0] == shared
        newer = "the archive is newer: it has revision %d, and the member %d." % (shared + 30, shared)
        wait_for(lambda: newer in compare(status=1), lambda: compare(status=1))
        assert newer in compare("--rev=%d" % shared, status=1)
        standby.stop()
        force(standby, [voter])
        standby.start().wait_healthy()
        wait_one_history([standby])
        assert "has parted them" in compare(status=1)
        archive.snapshot()
        revert = ETCD + "ctl", "--endpoints", standby.client, "revert", "", "--prefix", "--from", archive.output, "--shared", shared
        preview = run(*revert)
        run(*revert, "--apply", *re.search(r"--seen[ =]\S+", preview.stdout + preview.stderr)[0].split())
        assert shown(standby)[1] == b"lost"


if __name__ == "__main__":
    leave(run_cases([a_takeover_happens_once, a_majority_that_runs_is_not_lost, an_interrupted_command_is_run_again,
                     forcing_after_an_undo_copies_again, a_second_survivor_passes_the_first, the_check_counts_disk_space,
                     a_full_disk_changes_nothing, newest_names_a_member_or_refuses,
                     the_archive_is_compared_without_a_leader], only=ONLY, at_once=2))

"""Nightly backups, archives and drills on a member's small disk leave it the space that it needs.

    space_test.py ETCD ETCD_BACKUP [CASE...]
"""
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

from harness import s3
from harness.archives import Archive
from harness.client import Client, attempt
from harness.cluster import Cluster
from harness.disks import hide_mounts
from harness.programs import clean_environment, run
from harness.verdict import leave, run_cases, skip
from harness.waiting import wait_for

ETCD, BACKUP = sys.argv[1:3]
MIB = 1 << 20
STORE_MIB = 4
RESERVE_MIB = 128
LACK = "not enough disk space"


class Site:
    def __init__(self, cluster, archive, disk):
        self.cluster, self.archive, self.disk = cluster, archive, disk
        self.settings = {"BACKUP_MEMBER_DIR": str(disk), "BACKUP_DIR": str(disk / "backups"), "BACKUP_TEMP_DIR": str(disk),
                         "BACKUP_METRICS": archive.scratch + "/metrics", "ETCDCTL_COMMAND_TIMEOUT": "60s"}

    def leave_free(self, mib):
        run("mount", "-o", "remount,size=%d" % (shutil.disk_usage(self.disk).used + mib * MIB), self.disk)

    def run(self, *words, status=0, **more):
        return run(BACKUP, *words, "--config=/dev/null", "--endpoints", self.cluster.endpoints(), status=status,
                   environment=self.settings | more).stderr


def fill(member, mib):
    with Client(member) as client:
        for number in range(mib):
            client.put(b"%d" % number, random.Random(number).randbytes(MIB))


def nightly(site):
    folder = site.disk / "backups"
    site.run("nightly")
    today, = folder.iterdir()
    old = [folder / ("etcd-snapshot-2020010%d-%s.db" % (day, os.uname().nodename)) for day in (1, 2, 3)]
    for path in old[:2]:
        shutil.copy(today, path)
    os.truncate(today.rename(old[2]), MIB)

    def refuses(keep, left):
        assert LACK in site.run("nightly", status=1, BACKUP_KEEP=keep)
        assert sorted(folder.iterdir()) == left
        assert "last_run_failed 1" in Path(site.settings["BACKUP_METRICS"]).read_text()

    site.leave_free(RESERVE_MIB + 2)
    refuses("14", old)
    site.leave_free(RESERVE_MIB - 2)
    refuses("1", old)  # it would take the last intact snapshot
    site.leave_free(RESERVE_MIB + 2)
    site.run("nightly", BACKUP_KEEP="3")
    assert len(list(folder.iterdir())) == 3 and not old[0].exists()
    assert shutil.disk_usage(site.disk).free >= RESERVE_MIB * MIB
    assert LACK in site.run("nightly", status=1, BACKUP_DIR=site.archive.scratch, BACKUP_COPY_TO=str(site.disk / "copies"))
    site.leave_free(2 * STORE_MIB)
    site.run("nightly", BACKUP_MEMBER_DIR=site.archive.scratch)  # a disk for backups alone may be filled


def the_oldest_make_room(site):
    """On the member's disk, and on one for backups alone. The newest old snapshot is damaged."""
    folder = site.disk / "short"
    old = [folder / ("etcd-snapshot-2020010%d-%s.db" % (day, os.uname().nodename)) for day in range(1, 6)]
    for member_dir, reserve_mib in (site.disk, RESERVE_MIB), (site.archive.scratch, 0):
        settings = {"BACKUP_DIR": str(folder), "BACKUP_MEMBER_DIR": str(member_dir)}
        site.leave_free(2 * RESERVE_MIB)
        site.run("nightly", **settings)
        today, = folder.iterdir()
        for path in old:
            shutil.copy(today, path)
        os.truncate(old[-1], MIB)
        for keep, status, left in ("0", 1, old), ("14", 0, old[1:]), ("14", 0, old[2:]), ("14", 1, old[2:]):
            today.unlink(missing_ok=True)
            site.leave_free(reserve_mib + 2)
            assert (LACK if status else "warning") in site.run("nightly", status=status, BACKUP_KEEP=keep, **settings)
            assert sorted(folder.iterdir()) == left + [today] * (not status)
        shutil.rmtree(folder)


def the_space_comes_late(site):
    """As on Btrfs. The member ends the silent call meanwhile, and the old snapshot must not be gone for nothing."""
    folder = site.disk / "late"
    old = [folder / ("etcd-snapshot-2020010%d-%s.db" % (day, os.uname().nodename)) for day in (1, 2, 3)]
    with Cluster(ETCD, flags=["--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=8s"]) as cluster:
        member = cluster.members[0]
        fill(member, 8 * STORE_MIB)  # more than the sockets hold
        settings = site.settings | {"BACKUP_DIR": str(folder), "BACKUP_MEMBER_DIR": site.archive.scratch}
        nightly_backup = [BACKUP, "nightly", "--config=/dev/null", "--endpoints", member.client]
        site.leave_free(2 * RESERVE_MIB)
        run(*nightly_backup, environment=settings)
        today, = folder.iterdir()
        for path in old:
            shutil.copy(today, path)
        today.unlink()
        site.leave_free(2)
        with old[0].open("rb") as holder, subprocess.Popen(nightly_backup, env=clean_environment(**settings)) as backup:
            wait_for(lambda: not old[0].exists(), "the oldest snapshot is removed")
            wait_for(lambda: not run("ss", "-Htn", "state", "established", "src", member.client).stdout,
                     "the member has closed the connection")
            holder.close()
        assert backup.returncode == 0 and sorted(folder.iterdir()) == [*old[1:], today]
    shutil.rmtree(folder)


def the_oldest_copies_make_room(site):
    """The first old copy is marked to stay, and the last is damaged."""
    folder = site.disk / "full" / os.uname().nodename
    settings = {"BACKUP_DIR": site.archive.scratch, "BACKUP_MEMBER_DIR": site.archive.scratch,
                "BACKUP_COPY_TO": str(folder.parent)}
    kept, *old = [folder / ("etcd-snapshot-2020010%dT010000Z-revision-1.db" % day) for day in range(1, 7)]
    site.leave_free(RESERVE_MIB)
    site.run("nightly", **settings)
    next(folder.iterdir()).rename(kept)
    kept.with_suffix(".db.keep").touch()
    for path in old:
        shutil.copy(kept, path)
    os.truncate(old[-1], MIB)
    run("cp", "-al", folder, site.disk / "rotated")  # as rsnapshot does; no deletion then frees anything
    site.leave_free(2)
    site.run("nightly", status=1, **settings)
    assert sorted(folder.glob("*.db")) == [kept, *old]
    shutil.rmtree(site.disk / "rotated")
    for keep, status, left in ("0", 1, old), ("14", 0, old[1:]), ("14", 0, old[2:]), ("14", 1, old[2:]):
        site.leave_free(2)
        assert ("warning" in site.run("nightly", status=status, BACKUP_KEEP=keep, **settings)) == (not status)
        if not status:
            max(folder.glob("*.db")).unlink()
        assert sorted(folder.glob("*.db")) == [kept, *left]
    shutil.rmtree(folder)


def the_copy_needs_no_local_space(site):
    old = "%s/etcd-snapshot-20200101T010000Z-revision-1.db" % os.uname().nodename
    for member_dir, free_mib in (site.disk, RESERVE_MIB), (site.archive.scratch, 1):
        mock = s3.Mock()
        mock.objects[old] = s3.Stored(b"old")
        site.leave_free(free_mib)
        said = site.run("nightly", status=1, BACKUP_DIR=str(site.disk / "none"), BACKUP_MEMBER_DIR=str(member_dir),
                        BACKUP_COPY_TO="s3://backups", BACKUP_KEEP="1", **mock.settings)
        assert len(mock.objects) == 2 and not list(site.disk.glob("none/*")), said
        assert max(mock.objects).endswith("-revision-%d.db" % (1 + STORE_MIB))
        site.run("download", "s3://backups/" + max(mock.objects), site.archive.output, **mock.settings)


def an_archive_on_the_disk(site):
    """A base waits at the reserve, and changes later. The archive then goes on without a gap."""
    archive = Archive(BACKUP, str(site.disk / "archive"), {"BACKUP_MEMBER_DIR": str(site.disk)})
    site.leave_free(RESERVE_MIB + 2)
    follower = archive.follow(site.cluster.endpoints(), "--drill-interval=0")
    follower.wait_for_log("cannot take a base", LACK)
    assert shutil.disk_usage(site.disk).free >= RESERVE_MIB * MIB
    site.leave_free(2 * RESERVE_MIB)
    follower.wait_healthy()
    site.leave_free(RESERVE_MIB - 2)
    with Client(site.cluster.members[0]) as client:
        follower.wait_revision(client.put(b"is small").header.revision)
        site.leave_free(RESERVE_MIB * 3 // 4 - 2)
        revision = client.put(b"waits").header.revision
    follower.wait_for_log("cannot write to the archive", LACK)
    site.leave_free(2 * RESERVE_MIB)
    follower.wait_revision(revision)
    follower.stop()
    assert archive.spans() == [(1, "restorable", revision - 2, revision)]


def few_inodes(site):
    """The archive leaves some to the member and to the nightly backup. If others take those, all name the cause."""
    def leave_inodes(count):
        def is_limited():  # a new member may make a file meanwhile, and tmpfs takes no limit below what is in use
            facts = os.statvfs(site.disk)
            limit = facts.f_files - facts.f_ffree + count
            return run("mount", "-o", "remount,nr_inodes=%d" % limit, site.disk, status=None).returncode == 0
        wait_for(is_limited, "the limit on inodes is set")
    site.leave_free(2 * RESERVE_MIB)
    archive = Archive(BACKUP, str(site.disk / "many"), {"BACKUP_MEMBER_DIR": str(site.disk)})
    follower = archive.follow(site.cluster.endpoints(), "--drill-interval=0")
    follower.wait_healthy()
    leave_inodes(400)
    with Client(site.cluster.members[0]) as client:
        revision = client.put(b"waits").header.revision
    follower.wait_for_log("cannot write to the archive", "not enough inodes")
    site.run("nightly")
    for count in 100, 0:
        leave_inodes(count)
        assert "not enough inodes" in site.run("nightly", status=1)
    leave_inodes(10000)
    follower.wait_revision(revision)
    follower.stop()
    with Cluster(ETCD, flags=["--data-dir=%s/data" % site.disk]) as cluster, Client(cluster.members[0]) as client:
        leave_inodes(0)
        for _ in range(5):  # the log asks for its next file
            attempt(client.put, b"k", bytes(MIB))
        cluster.members[0].wait_for_log("no room for", "inodes")
        assert "inodes free" in run(ETCD + "ctl", "doctor", "--endpoints", cluster.endpoints(), status=1).stdout
        leave_inodes(10000)


def drills(site):
    """Only the member's disk has a reserve."""
    site.leave_free(RESERVE_MIB + STORE_MIB)
    said = site.run("drill", site.archive.place, status=1)
    assert LACK in said and "[backup-space]" in said, said
    site.leave_free(STORE_MIB)
    site.archive.environment["BACKUP_MEMBER_DIR"] = site.archive.scratch
    follower = site.archive.follow(site.cluster.endpoints(), "--drill-interval=500ms", "--temp-dir", site.disk)
    follower.wait_for_log("skipped a drill", LACK)
    follower.wait_healthy()
    site.leave_free(RESERVE_MIB - 2)
    follower.wait_for_log("a drill has passed")
    follower.stop()


def little_memory(site):
    """Only this test's processes see the mount."""
    meminfo = Path(site.archive.scratch, "meminfo")
    meminfo.write_text("MemTotal: 99000 kB\nMemFree: 60000 kB\nMemAvailable: 60000 kB\n")
    run("mount", "--bind", meminfo, "/proc/meminfo")
    follower = site.archive.follow(site.cluster.endpoints(), "--drill-interval=500ms")
    follower.wait_for_log("skipped a drill", "not enough memory")
    follower.wait_revision(1 + STORE_MIB)
    follower.wait_healthy()
    follower.stop()
    run("umount", "--lazy", "/proc/meminfo")


def the_disk_fills_meanwhile(site):
    """The drill waits for a revision that nobody archives. It warns of a foreign file each time that it looks."""
    with Client(site.cluster.members[0]) as client:
        client.put(b"later")
    Path(site.archive.place, "timelines/stranger").touch()
    site.leave_free(2 * RESERVE_MIB)
    with subprocess.Popen([BACKUP, "drill", site.archive.place, "--endpoints", site.cluster.endpoints()], text=True,
                          env=clean_environment(**site.settings), stderr=subprocess.PIPE) as drill:
        assert any("stranger" in line for line in drill.stderr)
        site.leave_free(RESERVE_MIB - 2)
        assert LACK in drill.stderr.read() and drill.wait() == 1
    assert not list(site.disk.glob("etcd-backup-drill-*"))


def main():
    archive = Archive(BACKUP)
    disk = Path(archive.scratch, "disk")
    disk.mkdir()
    if not hide_mounts() or run("mount", "-t", "tmpfs", "-o", "size=300m", "tmpfs", disk, status=None).returncode:
        skip("mounts are not permitted")
    try:
        with Cluster(ETCD) as cluster:
            fill(cluster.members[0], STORE_MIB)
            run_cases([nightly, the_oldest_make_room, the_space_comes_late, the_oldest_copies_make_room,
                       the_copy_needs_no_local_space, drills, little_memory, the_disk_fills_meanwhile,
                       an_archive_on_the_disk, few_inodes],
                      Site(cluster, archive, disk), only=sys.argv[3:])
    finally:
        run("umount", "--lazy", disk)


if __name__ == "__main__":
    leave(main())

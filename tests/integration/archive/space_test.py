"""Nightly backups, archives and drills on a member's small disk leave it the space that it needs.

    space_test.py ETCD ETCD_BACKUP
"""
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

from harness import s3
from harness.archives import Archive
from harness.client import Client
from harness.cluster import Cluster
from harness.disks import hide_mounts
from harness.programs import clean_environment, run
from harness.verdict import leave, run_cases, skip

ETCD, BACKUP = sys.argv[1:]
MIB = 1 << 20
STORE_MIB = 4
RESERVE_MIB = 128 + STORE_MIB * 3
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
    """It waits at the reserve, with a base as with changes, and then goes on without a gap."""
    archive = Archive(BACKUP, str(site.disk / "archive"), {"BACKUP_MEMBER_DIR": str(site.disk)})
    site.leave_free(RESERVE_MIB + 2)
    follower = archive.follow(site.cluster.endpoints(), "--drill-interval=0")
    follower.wait_for_log("cannot take a base", LACK)
    assert shutil.disk_usage(site.disk).free >= RESERVE_MIB * MIB
    site.leave_free(2 * RESERVE_MIB)
    follower.wait_healthy()
    site.leave_free(RESERVE_MIB - 2)
    with Client(site.cluster.members[0]) as client:
        revision = client.put(b"waits").header.revision
    follower.wait_for_log("cannot write to the archive", LACK)
    site.leave_free(2 * RESERVE_MIB)
    follower.wait_revision(revision)
    follower.stop()
    assert archive.spans() == [(1, "restorable", revision - 1, revision)]


def drills(site):
    site.leave_free(RESERVE_MIB + STORE_MIB)
    follower = site.archive.follow(site.cluster.endpoints(), "--drill-interval=500ms", "--temp-dir", site.disk)
    follower.wait_for_log("skipped a drill", LACK)
    assert LACK in site.run("drill", site.archive.place, status=1)
    site.leave_free(2 * RESERVE_MIB)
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
    assert not follower.metric("healthy")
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
            with Client(cluster.members[0]) as client:
                for number in range(STORE_MIB):
                    client.put(b"%d" % number, random.Random(number).randbytes(MIB))
            run_cases([nightly, the_copy_needs_no_local_space, drills, little_memory, the_disk_fills_meanwhile,
                       an_archive_on_the_disk], Site(cluster, archive, disk))
    finally:
        run("umount", "--lazy", disk)


if __name__ == "__main__":
    leave(main())

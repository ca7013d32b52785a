"""Many nights of snapshots and copies on a tight disk: what stays, and what monitoring sees.

    nights_test.py ETCD ETCD_BACKUP CLOCK_SHIFT [CASE...]

The cases a_full_xfs_rotates and sixty_nights run only if they are named.
"""
import contextlib
import json
import os
import random
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path

from harness import foreign
from harness.client import Client
from harness.clock import DAY_S
from harness.cluster import Cluster
from harness.disks import MKFS, hide_mounts
from harness.programs import need, preloading, run
from harness.verdict import leave, run_cases, skip, skip_part

ETCD, BACKUP, CLOCK_SHIFT = map(os.path.abspath, sys.argv[1:4])
KIB, MIB = 1 << 10, 1 << 20
RESERVE = 129 * MIB  # a member's, with the space for a file's metadata
OLDEST, LOST = "oldest_restore_point_timestamp_seconds", "lost_restore_points"


class Site:
    """The snapshots or the copies share a disk with a member."""

    def __init__(self, member, work, kind):
        self.kind = kind
        self.disk, self.metrics = work / "disk", work / "metrics"
        self.now = int(time.time()) // DAY_S * DAY_S - 100 * DAY_S + 3600
        self.settings = {"BACKUP_MEMBER_DIR": self.disk, "BACKUP_DIR": self.disk, "BACKUP_METRICS": self.metrics,
                         "ETCDCTL_ENDPOINTS": member.client, "ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s",
                         "TZ": "UTC", **preloading(CLOCK_SHIFT)}
        if kind == "copy":
            self.settings |= {"BACKUP_DIR": work / "local", "BACKUP_COPY_TO": self.disk}

    def files(self):
        return sorted(self.disk.rglob("*.db"))

    def resize(self, size):
        run("mount", "-o", "remount,size=%d" % max(size, shutil.disk_usage(self.disk).used), self.disk)

    def lack(self, snapshots):
        """The next backup lacks the space of so many snapshots."""
        self.resize(shutil.disk_usage(self.disk).used + RESERVE + (1 - snapshots) * self.files()[-1].stat().st_size)

    def run(self, *words, status=0):
        settings = self.settings | {"CLOCK_SHIFT_S": self.now - int(time.time())}
        return run(BACKUP, "--config=/dev/null", *words, status=status,
                   environment={name: str(value) for name, value in settings.items()})

    def night(self, status=0):
        self.now += DAY_S
        earlier = set(self.disk.parent.rglob("*.db"))
        done = self.run(status=status)
        for path in set(self.disk.parent.rglob("*.db")) - earlier:
            os.utime(path, (self.now, self.now))
        return done

    def nights(self, count):
        for _ in range(count):
            self.night()
        return self.files()

    def metric(self, name):
        return int(re.search(r'coracle_backup_%s\{kind="%s"\} (.*)' % (name, self.kind), self.metrics.read_text())[1])


@contextlib.contextmanager
def open_site(member, kind="snapshot"):
    site = Site(member, Path(tempfile.mkdtemp(dir=member.cluster.dir)), kind)
    site.disk.mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=300m", "tmpfs", site.disk, status=None).returncode:
        skip("mounts are not permitted")
    try:
        yield site
    finally:
        run("umount", "--lazy", site.disk)


def both_kinds(case):
    def run_both(member):
        for kind in "snapshot", "copy":
            with open_site(member, kind) as site:
                case(site)
    run_both.__name__ = case.__name__
    return run_both


def grow(member, key, size):
    with Client(member) as client:
        client.put(b"%d" % key, random.Random(key).randbytes(size))


@both_kinds
def a_tight_night_costs_two_or_none(site):
    old = site.nights(8)
    site.lack(2.5)
    assert "lower BACKUP_KEEP" in site.night(status=1).stderr
    assert site.files() == old and site.metric(LOST) == 0
    site.lack(1.5)
    site.metrics.unlink()  # as in the first night after an upgrade
    assert site.nights(1)[:-1] == old[2:] and site.metric(LOST) == 2
    assert "lost: the %s of 2 " % site.kind in site.run("--check").stdout
    site.lack(3.5)
    site.settings["BACKUP_KEEP"] = 3
    assert site.nights(1)[:-2] == old[-1:] and site.metric(LOST) == 0


@both_kinds
def failed_nights_share_the_allowance(site):
    """Each night fails for a lack of inodes after it has made space, and something else takes that space."""
    old = site.nights(7)
    run("mount", "-o", "remount,nr_inodes=100", site.disk)
    for lack, gone, removes in (.5, 1, True), (1.5, 1, False), (.5, 2, True), (.5, 2, False):
        site.lack(lack)
        said = site.night(status=1).stderr
        assert site.files() == old[gone:] and site.metric(LOST) == gone, said
        assert ("the remaining snapshots" in said) == (removes and site.kind == "snapshot"), said
        for mark in site.disk.rglob(".etcd-*"):
            os.utime(mark, (site.now - DAY_S,) * 2)  # it must not pass for the leftover of a killed run
    for program in [BACKUP, foreign.previous("etcd-backup")] * (site.kind == "copy"):
        assert len(run(program, "copies", site.disk).stdout.splitlines()) == 5
    run("mount", "-o", "remount,nr_inodes=10000", site.disk)
    site.lack(-.5)
    site.night()
    site.lack(1.5)
    assert site.nights(1)[:-2] == old[4:] and not list(site.disk.rglob(".etcd-*"))


@both_kinds
def a_small_disk_rotates(site):
    """The store was nearly empty in its first three nights."""
    for path in site.nights(6)[:3]:
        os.truncate(path, 4 * KIB)
    site.lack(.5)
    latest = [site.nights(1)[-1] for _ in range(5)]
    assert site.files() == latest[-3:] and site.metric(LOST) == 8


@both_kinds
def only_an_early_deletion_is_a_loss(site):
    for keep, count in (3, 4), (2, 1), (4, 3):
        site.settings["BACKUP_KEEP"] = keep
        site.now += 2 * DAY_S  # the host was off
        for _ in range(count):
            site.night()
            assert site.metric(LOST) == 0
    oldest_s = site.files()[0].stat().st_mtime
    assert abs(site.metric(OLDEST) - oldest_s) < 3600
    assert time.strftime("oldest %s: %%FT" % site.kind, time.gmtime(oldest_s)) in site.run("--check").stdout
    site.files()[2].unlink()
    for lost in 1, 1, 0:
        site.night()
        assert site.metric(LOST) == lost
    with Cluster(ETCD) as empty:
        site.settings["ETCDCTL_ENDPOINTS"] = empty.endpoints()
        assert "went back" in site.night().stderr and site.metric(LOST) == 0
        site.settings["BACKUP_COPY_TO" if site.kind == "copy" else "BACKUP_DIR"] = site.disk / "elsewhere"
        site.night()
        assert site.metric(LOST) == 0


@both_kinds
def one_from_before_a_restore_waits_for_its_turn(site):
    """Another cluster with a higher revision stands for the restored one."""
    good_s = site.nights(4)[-1].stat().st_mtime
    with Cluster(ETCD) as other:
        grow(other.members[0], 1, 512 * KIB)
        grow(other.members[0], 2, 1)
        site.settings["ETCDCTL_ENDPOINTS"] = other.endpoints()
        site.now += 3600
        site.run()
        for stays in True, True, True, True, False:
            site.lack(.5)
            assert (good_s in [path.stat().st_mtime for path in site.nights(1)]) == stays
    assert not list(site.disk.rglob("*before-restore*"))


def a_full_xfs_rotates(member):
    """It refuses even an empty file. No member shares this disk, so nothing is reserved."""
    need("mkfs.xfs")
    with open_site(member, "copy") as site, tempfile.NamedTemporaryFile(dir=member.cluster.dir) as image:
        image.truncate(300 * MIB)
        run(*MKFS["xfs"], image.name)
        if run("mount", "-o", "loop", image.name, site.disk, status=None).returncode:
            skip("XFS cannot be mounted")
        try:
            del site.settings["BACKUP_MEMBER_DIR"]
            for key in 1, 2:
                grow(member, key, MIB)
            old = site.nights(5)
            with open(site.disk / "other", "ab", buffering=0) as other, contextlib.suppress(OSError):
                os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(site.disk).free - 2 * MIB)
                while True:
                    other.write(bytes(4 * KIB))
            assert "No space" in run("touch", site.disk / "empty", status=1).stderr
            assert site.nights(1)[:-1] == old[2:] and not list(site.disk.rglob(".etcd-*"))
        finally:
            run("umount", site.disk)


def sixty_nights(member):
    """The store grows until the disk is too small for 14. In some nights, other files take a share of that space."""
    space, taken = 28 * MIB, {18: .85, 27: .35, 34: 1, 35: 1, 36: 1, 46: .1, 53: .6, 54: .6}
    missed = []
    with open_site(member) as site:
        for night in range(1, 61):
            grow(member, night, 40 * KIB)
            before = set(site.files())
            site.resize(RESERVE + space * (1 - taken.get(night, 0)))
            missed += [night] * bool(site.night(status=None).returncode)
            assert len(before - set(site.files())) <= (0 if night in missed else 2)
            assert site.metric(LOST) == min(night, 14) - len(site.files())
    assert set(missed) <= taken.keys() - {27}, missed


@both_kinds
def a_loss_is_known_without_metrics(site):
    """An empty file system hides any folder of the node exporter."""
    site.settings |= {"BACKUP_METRICS": "", "BACKUP_STATE_DIR": site.disk.parent / "state"}
    if os.path.isdir("/var/lib/prometheus"):
        run("mount", "-t", "tmpfs", "tmpfs", "/var/lib/prometheus")
    site.nights(2)[0].unlink()
    assert "lost: the %s of 1 " % site.kind in site.run("--check").stdout


def an_unreadable_folder_is_not_empty(member):
    with open_site(member) as site:
        folder = site.settings["BACKUP_DIR"] = site.disk / "folder"
        site.night()
        folder.rename(site.disk / "aside")
        folder.symlink_to(folder)  # not even root can list that
        assert site.run("--check", status=1).stdout == "unreadable: %s\n" % folder


def a_damaged_inode_stops_no_copy(member):
    need("debugfs")
    with open_site(member) as site, tempfile.NamedTemporaryFile(dir=member.cluster.dir) as image:
        damaged, = site.nights(1)
        image.truncate(32 * MIB)
        run(*MKFS["ext4"], "-e", "continue", "-d", site.disk, image.name)
        run("debugfs", "-w", "-R", "clri " + damaged.name, image.name)
        damaged.unlink()
        folder = Path(tempfile.mkdtemp(dir=member.cluster.dir))
        if run("mount", "-o", "loop", image.name, folder, status=None).returncode:
            skip_part("ext4 cannot be mounted")
            return
        try:
            site.settings |= {"BACKUP_DIR": folder, "BACKUP_COPY_TO": site.disk, "BACKUP_KEEP": 2}
            site.now += 200 * DAY_S  # so that no file is young
            for _ in range(3):
                assert "cannot read %s" % (folder / damaged.name) in site.night(status=1).stderr
            assert len(site.files()) == len(set(os.listdir(folder)) - {damaged.name, "lost+found"}) == 2
        finally:
            run("umount", "--lazy", folder)


def a_full_disk_makes_space_for_a_mark(member):
    """An encrypted mark is not empty. Without a snapshot to compare, the day's earlier copy needs a mark."""
    with open_site(member, "copy") as site, tempfile.NamedTemporaryFile("w", dir=member.cluster.dir) as keys:
        print("5a" * 32, file=keys, flush=True)
        site.settings |= {"BACKUP_KEY_FILE": keys.name, "BACKUP_MEMBER_DIR": member.dir}
        earlier = site.nights(6)[-1]
        site.resize(0)
        site.settings |= {"BACKUP_DIR": site.disk.parent / "empty", "BACKUP_KEEP": 2}
        site.now += 3600
        site.run()
        assert site.files()[-2] == earlier and os.path.exists("%s.before-restore" % earlier)


def a_refused_login_names_its_setting(_):
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, open_site(cluster.members[0]) as site:
        for path, body in (("user/add", {"name": "root", "password": "secret"}),
                           ("user/add", {"name": "ann", "password": "secret"}),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            run("curl", "-sSf", cluster.members[0].client + "/v3/auth/" + path, "-d", json.dumps(body))
        for user in "", "root:wrong", "ann:secret":
            site.settings["ETCDCTL_USER"] = user
            assert "ETCDCTL_USER='root:PASSWORD' in backup.secrets" in site.night(status=1).stderr, user
        site.settings["ETCDCTL_USER"] = "root:secret"
        site.night()
        settings = Path(cluster.dir, "backup.conf")
        settings.write_text("ETCDCTL_USER=root\nETCDCTL_PASSWORD=old\n")
        settings.with_suffix(".secrets").write_text("ETCDCTL_USER='root:secret'\n")
        assert "unrecognized" not in run(BACKUP, "--config", settings, environment={
            "ETCDCTL_ENDPOINTS": cluster.members[0].client, "BACKUP_DIR": cluster.dir + "/other"}).stderr


def main():
    if not hide_mounts():
        skip("mounts are not permitted")
    cases = [a_tight_night_costs_two_or_none, failed_nights_share_the_allowance, a_small_disk_rotates,
             only_an_early_deletion_is_a_loss, one_from_before_a_restore_waits_for_its_turn,
             a_loss_is_known_without_metrics, an_unreadable_folder_is_not_empty, a_refused_login_names_its_setting,
             a_damaged_inode_stops_no_copy, a_full_disk_makes_space_for_a_mark]
    with Cluster(ETCD) as cluster:
        grow(cluster.members[0], 0, 512 * KIB)
        run_cases(cases + [a_full_xfs_rotates, sixty_nights] * bool(sys.argv[4:]), cluster.members[0], only=sys.argv[4:])


if __name__ == "__main__":
    leave(main())

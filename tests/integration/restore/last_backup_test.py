"""The last nightly backup from before a restore stays as long as its day does, in the folder and among the copies.

    last_backup_test.py ETCD ETCD_BACKUP CLOCK_SHIFT [CASE...]
"""
import contextlib
import os
import re
import sys
import time
from pathlib import Path

from common import Hosts
from harness import foreign, s3
from harness.client import Client, post, wait_same
from harness.clock import DAY_S
from harness.cluster import debian_etcdctl
from harness.programs import preloading, run
from harness.verdict import leave, run_cases, skip_part
from harness.waiting import wait_for

ETCD, BACKUP, CLOCK_SHIFT = map(os.path.abspath, sys.argv[1:4])
KEEP, HOUR_S = 3, 3600


class Site:
    """One member and its backups. A backup is the pair of a snapshot's bytes and the name of its copy."""

    def __init__(self, hosts):
        self.hosts, self.member, self.work = hosts, hosts.members[0], Path(hosts.dir)
        self.folder, self.copies = self.work / "backups", self.work / "copies"
        self.now = int(time.time()) - 100 * DAY_S
        self.settings = {"BACKUP_DIR": self.folder, "BACKUP_COPY_TO": self.copies, "BACKUP_KEEP": KEEP, "TZ": "UTC",
                         "BACKUP_METRICS": self.work / "metrics", **preloading(CLOCK_SHIFT),
                         "ETCDCTL_ENDPOINTS": self.member.client, "ETCDCTL_COMMAND_TIMEOUT": "60s",
                         "ETCDCTL_DIAL_TIMEOUT": "60s"}

    def run(self, *words, status=0, **more):
        settings = self.settings | more | {"CLOCK_SHIFT_S": self.now - int(time.time())}
        return run(BACKUP, *words, "--config=/dev/null", status=status,
                   environment={name: str(value) for name, value in settings.items()}).stdout

    def back_up(self, writes=1, **more):
        self.now += HOUR_S
        self.hosts.write(writes)
        saved, *copy = re.findall("Snapshot (?:saved at|copied to) (.*)", self.run(**more))
        os.utime(saved, (self.now, self.now))
        self.newest = Path(saved)
        return self.newest.read_bytes(), "".join(copy)

    def night(self, **more):
        self.now += DAY_S - self.now % DAY_S
        return self.back_up(**more)

    def restore(self, backup, bump=None):
        (self.work / "chosen.db").write_bytes(backup[0])
        self.hosts.stop_all()
        self.member.wipe()
        run(self.hosts.etcdutl, "snapshot", "restore", self.work / "chosen.db", *self.hosts.identity(self.member),
            *([] if bump is None else ["--bump-revision=%d" % bump]))
        self.hosts.start()

    def listed(self):
        return {line.split("\t")[0] for line in self.run("copies", self.settings["BACKUP_COPY_TO"]).splitlines()}

    def holds_only(self, *backups):
        assert sorted(path.read_bytes() for path in self.folder.iterdir()) == sorted(content for content, _ in backups), (
            "the folder should hold %d snapshots: %s" % (len(backups), sorted(os.listdir(self.folder))))
        assert self.listed() == {copy for _, copy in backups if copy}, self.listed()

    def keeps_for_the_retention(self, *backups):
        """Of today's backups, exactly these stay until the day expires."""
        nights = [self.night() for _ in range(KEEP - 1)]
        self.holds_only(*backups, *nights)
        self.holds_only(*nights, self.night())
        assert not list(self.copies.rglob("*.before-restore"))


@contextlib.contextmanager
def open_site(server=ETCD):
    hosts = Hosts(ETCD, 1)
    hosts.members[0].binary = server
    with hosts:
        yield Site(hosts)


def two_wrong_restores_in_a_day():
    """With a bump and a closing backup, as the playbook does it. The copies lie encrypted in a bucket."""
    with open_site() as site:
        bucket, keys = s3.Mock(), site.work / "keys"
        keys.write_text(32 * "ab")
        site.settings |= bucket.settings | {"BACKUP_COPY_TO": "s3://backups", "BACKUP_KEY_FILE": keys}
        oldest, good = site.night(), site.night()
        site.restore(oldest, bump=10**6)
        site.back_up()
        between = site.back_up()
        site.restore(oldest, bump=10**7)
        closing = site.back_up(writes=0)
        assert site.run("--check").startswith("ok: %s, revision " % site.newest)
        site.keeps_for_the_retention(good, between, closing)
        assert len(bucket.objects) == KEEP


def only_the_history_id_tells():
    """A forced cluster goes on with the same member, log and changes."""
    with open_site() as site:
        try:
            os.setxattr(site.work, "user.probe", b"1")
        except OSError:
            skip_part("the history ID of a snapshot: no extended attributes")
            return
        good = site.night()
        site.hosts.stop_all()
        site.member.flags = ["--force-new-cluster"]
        site.hosts.start()
        site.keeps_for_the_retention(good, site.back_up())


def etcd_without_a_bump():
    """The revision has caught up by the next backup."""
    with open_site(foreign.etcd("3.4")) as site:
        oldest, good = site.night(), site.back_up()
        site.hosts.etcdutl = debian_etcdctl()
        site.restore(oldest)
        site.hosts.write(5)
        site.keeps_for_the_retention(good, site.back_up())


def backups_without_attributes():
    """As 0.6.0 has left them."""
    def stripped(backup):
        for name in os.listxattr(site.newest):
            if name.startswith("user.coracle."):
                os.removexattr(site.newest, name)
        return backup

    with open_site() as site:
        oldest = stripped(site.night())
        site.back_up()
        good = stripped(site.back_up())
        site.restore(oldest, bump=10**6)
        site.back_up()
        site.keeps_for_the_retention(good, stripped(site.back_up()))


def the_closing_backup_is_not_copied():
    with open_site() as site:
        good = site.night()
        site.restore(good, bump=10**6)
        site.back_up(BACKUP_COPY_TO="")
        site.keeps_for_the_retention(good, site.back_up())


def the_host_keeps_no_snapshot():
    """As in a container. Only the first copy lacks a history ID, because it could have been the day's only one."""
    def copy_of(backup):
        site.newest.unlink()
        return backup[1]

    with open_site() as site:
        oldest = site.night()
        first, _, second = copy_of(oldest), copy_of(site.back_up()), copy_of(site.back_up())
        _, good = copy_of(site.night()), copy_of(site.back_up())
        site.restore(oldest, bump=10**6)
        _, last = copy_of(site.back_up()), copy_of(site.back_up())
        site.now += DAY_S
        newest = copy_of(site.night())
        assert site.listed() == {first, second, good, last, newest}
        nights = {copy_of(site.night()) for _ in range(KEEP)}
        assert {str(path).split(".history-")[0] for path in site.copies.glob("*/*")} == nights


def local_midnight_lies_between():
    """The copies share a day, and the snapshots do not."""
    with open_site() as site:
        site.settings |= {"TZ": "WEST+1:30", "BACKUP_KEEP": 9}
        oldest, second, good = site.night(), site.back_up(), site.night()
        site.restore(oldest, bump=10**6)
        later = [site.back_up(), site.night(), site.night()]
        assert site.listed() == {copy for _, copy in (second, good, *later)}


def a_damaged_snapshot_proves_nothing():
    with open_site() as site:
        _, copy = site.night()
        site.newest.write_bytes(b"rotten")
        site.keeps_for_the_retention((b"rotten", copy), site.back_up())


def a_lower_revision_keeps_for_good():
    """Also beneath the default bump, beneath those of several restores, and beneath the playbooks' clock."""
    for bump in 0, None, 3 * 10**9, 3 * 10**9 + 5 * 10**7, int(time.time()) * 10000:
        with open_site() as site:
            oldest = site.night()
            site.hosts.write(5)
            good = site.night()
            site.restore(oldest, bump)
            site.back_up()
            site.holds_only(good, *[site.night() for _ in range(KEEP)])


def a_restore_that_loses_nothing_keeps_nothing():
    for bump in None, int(time.time()) * 10000:
        with open_site() as site:
            site.restore(site.night(), bump)
            site.night()
            site.holds_only(*[site.night() for _ in range(KEEP)])


def a_forced_start_keeps_what_it_has_lost():
    for has_lagged in True, False:
        with Hosts(ETCD, 3) as hosts:
            site, survivor = Site(hosts), hosts.members[-1]
            hosts.write(1)
            if has_lagged:
                survivor.stop()
                for _ in range(5):
                    with Client(site.member) as client:
                        client.put(b"lost", wait=True)
            good = site.night(writes=0)
            if not has_lagged:
                wait_same(hosts.members)
            hosts.stop_all()
            survivor.flags = ["--force-new-cluster"]
            survivor.start().wait_healthy()
            site.settings["ETCDCTL_ENDPOINTS"] = survivor.client
            site.night(writes=0)
            site.holds_only(*[good] * has_lagged, *[site.night(writes=0) for _ in range(KEEP)])


def a_member_without_a_leader_displaces_nothing():
    with Hosts(ETCD, 2) as hosts:
        site = Site(hosts)
        good = [site.night() for _ in range(KEEP)]
        hosts.members[1].stop()
        wait_for(lambda: "leader" not in post(site.member, "maintenance/status"), "the member has no leader")
        site.now += DAY_S
        saved = re.search("Snapshot saved at (.*)", site.run(status=1))[1]
        os.utime(saved, (site.now, site.now))
        assert site.run("--check", status=1).startswith("stale: " + saved)
        assert "coracle_backup_last_run_failed 1" in (site.work / "metrics").read_text()
        assert len(list(site.folder.glob("*.db"))) == len(site.listed()) == len(good) + 1
        hosts.members[1].start().wait_healthy()
        site.back_up()
        assert site.run("--check").startswith("ok: ")


def main():
    run_cases([two_wrong_restores_in_a_day, only_the_history_id_tells, etcd_without_a_bump,
               backups_without_attributes, the_closing_backup_is_not_copied, local_midnight_lies_between,
               a_damaged_snapshot_proves_nothing, a_lower_revision_keeps_for_good, the_host_keeps_no_snapshot,
               a_restore_that_loses_nothing_keeps_nothing, a_forced_start_keeps_what_it_has_lost,
               a_member_without_a_leader_displaces_nothing],
              only=sys.argv[4:])


if __name__ == "__main__":
    leave(main())

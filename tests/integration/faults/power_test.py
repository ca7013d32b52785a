#!/usr/bin/env python3
"""Power cuts on real filesystems: each acknowledged write stays, and all members return without a person or a repair.

    power_test.py ETCD POWER_DISK STORY... [--filesystem KIND] [--seed N] [--rounds N]

The seed chooses the victims, the flush at which the power fails, and the sectors that are lost.
"""
import argparse
import contextlib
import ctypes
import itertools
import random
import re
import shutil
import threading
from pathlib import Path

from harness import foreign
from harness.client import Client, attempt, rpc, wait_leader, wait_same
from harness.cluster import Cluster, debian_etcd, http_get
from harness.membership import add, ctl, id_of, ids, new_member, settled
from harness.power import KINDS, LIBC, Power
from harness.programs import etcdctl, run
from harness.waiting import PATIENCE_S, wait_for

NOISE = random.Random(0).randbytes(1 << 18)
SHORT_LOG = ("--snapshot-count=40", "--snapshot-catchup-entries=10")
SIGNS_OF_DAMAGE = re.compile(r'"level":"(warn|error|fatal)".*"msg":"[^"]*'
                             r"(damaged|rebuilding|no usable|bad bytes|different (hist|data)|older copy|rolled back)")
SYNC_FILE_RANGE_WRITE = 2
NEVER = 1 << 30  # flushes
MEMBERS_MAX = 7
JUMP = 1000000


class LostWrites(AssertionError):
    pass


def value_of(number, size):
    return b"%d %d " % (number, size) + NOISE[number % 999:][:size]


def answer_of(member, call):
    with Client(member) as client:
        return wait_for(lambda: attempt(call, client)[0], member.name + " answers")


class Writers:
    """Each write makes a small key of its own, and overwrites one of 40 larger ones."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = {}  # the revision of each small key
        self.numbers = itertools.count()

    def write(self, client, number, size):
        puts = {b"own/%d" % number: b"", b"shared/%d" % (number % 40): value_of(number, number * 7919 % size)}
        answer = client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value))
                              for key, value in puts.items()), timeout=2)
        self.acknowledged[b"own/%d" % number] = answer.header.revision

    @contextlib.contextmanager
    def writing(self, size=300):
        def write_to(member):
            with Client(member) as client:
                while not ended.wait(0.01 + size / 1e7):
                    attempt(self.write, client, next(self.numbers), size)
        ended = threading.Event()
        threads = [threading.Thread(target=write_to, args=[member]) for member in (self.cluster.members * 4)[:4]]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            ended.set()
            for thread in threads:
                thread.join()

    def wait_more(self, count):
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal, "acknowledged writes")

    def fill(self, count, size):
        with self.writing(size):
            self.wait_more(count)

    def check(self, member):
        own = answer_of(member, lambda client: client.get(b"own/", end=b"own0")).kvs
        lost = self.acknowledged.items() - {(kv.key, kv.mod_revision) for kv in own}
        if lost:
            raise LostWrites("%s lacks %s" % (member.name, sorted(lost)))
        for kv in answer_of(member, lambda client: client.get(b"shared/", end=b"shared0")).kvs:
            assert kv.value == value_of(*map(int, kv.value.split(b" ", 2)[:2])), kv.key


class LeaseWriters(Writers):
    """Each write also grants a lease with a key. A third of the leases stay, are revoked, or expire."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.kept, self.revoked, self.expiring = set(), set(), set()

    def write(self, client, number, size):
        fate = (self.kept, self.revoked, self.expiring)[number % 3]
        lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=2 if fate is self.expiring else 3600), timeout=2).ID
        client.put(b"leased/%d" % number, lease=lease, timeout=2)
        if fate is self.revoked:
            client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=2)
        fate.add(lease)
        super().write(client, number, size)

    def check(self, member):
        def with_keys():
            return {kv.lease for kv in answer_of(member, lambda client: client.get(b"leased/", end=b"leased0")).kvs}
        super().check(member)
        assert self.kept <= with_keys() and not self.revoked & with_keys()
        listed = {int(word, 16) for word in ctl(member, "lease", "list")[1].splitlines()[1:]}
        assert self.kept <= listed and not self.revoked & listed
        wait_for(lambda: not self.expiring & with_keys(), "the short leases expire")


class Stage:
    """The cluster of one story."""

    def __init__(self, etcd, power, choice):
        self.etcd, self.power, self.choice = etcd, power, choice
        self.etcdctl, self.etcdutl, self.backup = (etcd + suffix for suffix in ("ctl", "utl", "-backup"))
        self.ending = contextlib.ExitStack()

    def prepare(self, count, *flags, program=None, writers=Writers):
        self.ending.close()
        self.cluster = Cluster(program or self.etcd, count, flags)
        self.ending.callback(self.cluster.stop)
        self.ending.enter_context(self.cluster.logs_on_failure())
        self.members, self.writers = self.cluster.members, writers(self.cluster)
        for number, member in enumerate(self.members):
            self.power.house(member, number)

    def start(self, *settings, **more):
        self.prepare(*settings, **more)
        self.cluster.start()

    def any_of(self, *things):
        return self.choice.choice(things)

    def some_members(self):
        return self.any_of(self.members, self.members, [wait_leader(self.members)],
                           self.choice.sample(self.members, self.choice.randint(1, len(self.members))))

    def arm(self, victims, flushes_each):
        self.power.arm(victims, self.choice.randint(1, flushes_each * len(victims)))

    def cut_now(self):
        self.power.arm(self.members, 0)
        self.power.cut(PATIENCE_S)

    def cut_start(self, victims, flushes_each, within_s):
        self.arm(victims, flushes_each)
        self.power.start(self.members)
        self.power.cut(within_s)

    def cut_writes(self, victims, size=300):
        with self.writers.writing(size):
            self.writers.wait_more(10)
            for member in victims:
                self.write_back(member)
            self.arm(victims, 30)
            self.power.cut(3)

    def write_back(self, member):
        """The kernel may write any dirty pages at any time."""
        ranges = [(self.choice.randrange(1024) << 12, 4096 << self.choice.randrange(8))
                  for _ in range(self.any_of(0, 3, 30))]
        for path in sorted(Path(member.dir).glob("member/store/*/*.seg"))[-1:]:
            with contextlib.suppress(FileNotFoundError), open(path) as segment:
                for place in ranges:
                    LIBC.sync_file_range(segment.fileno(), *map(ctypes.c_long, place), SYNC_FILE_RANGE_WRITE)

    def recover(self):
        """One recovery in three loses the power again."""
        if self.any_of(True, False, False):
            self.cut_start(self.power.victims, 14, 1)
        self.check()

    def check(self, may_repair=False):
        self.power.start(self.members)
        for member in self.members:
            member.wait_healthy()
            wait_for(lambda m=member: m.theirs or http_get("http://%s/readyz" % m.client)[0] == 200, "it is ready")
        answer_of(self.members[0], lambda client: client.put(b"written"))
        for member in self.members:
            self.writers.check(member)
            sign = SIGNS_OF_DAMAGE.search(member.log_text())
            assert may_repair or not sign, sign[0]
        wait_same(self.members)

    def restoring(self, snapshot):
        member, = self.members
        return (self.etcdutl, "snapshot", "restore", snapshot, "--data-dir", member.dir, "--name", member.name,
                "--initial-cluster", self.cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url)


def control(stage):
    """The checks can fail: disks that ignore flushes lose acknowledged writes."""
    stage.start(1)
    stage.power.ignore_flushes(stage.members)
    stage.writers.fill(20, 300)
    stage.cut_now()
    stage.power.ignore_flushes([])
    with contextlib.suppress(LostWrites):
        stage.check()
        raise AssertionError("nobody noticed that the disk ignores flushes")


def writes(stage):
    stage.start(stage.any_of(1, 3, 3), *stage.any_of((), (), SHORT_LOG))
    for size in (300, 8000, 250000):
        stage.cut_writes(stage.some_members(), size)
        stage.recover()


def cleaning(stage):
    stage.start(stage.any_of(1, 1, 3))
    for _ in range(2):
        stage.writers.fill(100, 250000)
        victims = stage.some_members()
        stage.arm(victims, 22)
        tool = stage.etcdctl, "--endpoints", victims[0].client
        stage.power.tool(*tool, "compact", str(max(stage.writers.acknowledged.values()))).wait()
        if stage.any_of(True, False):
            stage.power.tool(*tool, "defrag")
        stage.power.cut(2)
        stage.recover()


def bootstrap(stage):
    for count in (1, 3):
        stage.prepare(count)
        with stage.writers.writing():
            stage.cut_start(stage.members, 45, 4)
        stage.check()


def snapshot(stage):
    stage.start(3, *SHORT_LOG)
    stage.writers.fill(40, 250000)
    late, *others = stage.choice.sample(stage.members, 3)
    late.stop()
    needed = [path for member in others for path in Path(member.dir).glob("member/wal/*.wal")]
    with stage.writers.writing(250000):
        wait_for(lambda: not any(path.exists() for path in needed), "the others release their logs", 5 * PATIENCE_S)
    stage.cut_start([late], 75, 3)
    stage.recover()
    assert any(member.log_lines("sending", "snapshot") for member in others)


def leases(stage):
    stage.start(stage.any_of(1, 3, 3), *stage.any_of((), SHORT_LOG), writers=LeaseWriters)
    for _ in range(3):
        stage.cut_writes(stage.some_members())
        stage.recover()


def full_disks(stage):
    """The power fails while disks are full, and again while the members start on them."""
    stage.start(stage.any_of(1, 3))
    victims = stage.some_members()
    with stage.writers.writing(250000):
        for member in victims:
            member.may_exit(1).disk.fill(stage.any_of(0, 2, 10))
            member.disk.sync()
        wait_for(lambda: any(re.search("no room for|no space left", m.log_text()) for m in victims), "a disk is full")
        stage.arm(victims, 10)
        stage.power.cut(1)
    stage.cut_start(victims, 14, 2)
    for member in victims:
        member.disk.empty()
    stage.check()


def membership(stage):
    """From one member to seven and back. All lose power during each join, and right after each removal."""
    stage.start(1, "--strict-reconfig-check=false", *stage.any_of((), SHORT_LOG))
    for number in range(1, MEMBERS_MAX):
        stage.cut_writes(stage.some_members())
        stage.check()
        joiner = new_member(stage.cluster, "m%d" % number, stage.etcd)
        stage.power.house(joiner, number)
        add(stage.cluster, stage.members[0], joiner)
        with stage.writers.writing():
            stage.cut_start(stage.members, 35, 3)
        joiner.may_exit(1)  # as with etcd, if no member answers yet; systemd starts it again
        wait_for(lambda m=joiner: stage.power.start(stage.members) or m.healthy(), "the new member has joined")
        stage.check()
    while len(stage.members) > 1:
        remove_and_cut(stage, *stage.choice.sample(stage.members, 2))


def last_removal(stage):
    """The survivor of two must elect itself."""
    for _ in range(4):
        stage.start(2, "--strict-reconfig-check=false")
        remove_and_cut(stage, *stage.choice.sample(stage.members, 2))


def remove_and_cut(stage, asked, leaver):
    leaver_id = id_of(asked, leaver.may_exit(0))
    stage.power.arm(stage.members, NEVER)
    settled(lambda: ctl(asked, "member", "remove", leaver_id), "the removal", lambda: leaver.peer_url not in ids(asked))
    stage.power.cut()
    stage.members.remove(leaver)
    stage.check()
    assert ids(asked).keys() == {member.peer_url for member in stage.members}


def takeover(stage):
    stage.start(stage.any_of(1, 1, 3), program=stage.any_of(foreign.etcd("3.7"), debian_etcd(), foreign.previous()))
    stage.writers.fill(50, 200000)
    stage.cut_writes(stage.members)
    for member in stage.members:
        member.binary = stage.etcd
    for flushes in (20, 40, 60):
        stage.cut_start(stage.members, flushes, 2)
    stage.check()


def export(stage):
    stage.start(1)
    stage.writers.fill(50, 200000)
    member, = stage.members
    for _ in range(3):
        member.stop()
        stage.arm([member], 24)
        is_done = stage.power.tool(stage.etcdutl, "export", "--data-dir", member.dir).wait() == 0
        stage.power.cut()
        if is_done:
            member.binary = foreign.etcd("3.7")
            stage.check()
            member.stop()
            member.binary = stage.etcd
        stage.check()


def restore(stage):
    stage.start(1)
    stage.writers.fill(50, 200000)
    member, = stage.members
    saved = stage.cluster.dir + "/saved.db"
    etcdctl(stage.etcdctl, member, "snapshot", "save", saved)
    for _ in range(3):
        member.stop()
        stage.power.house(member, 0)
        stage.arm([member], 40)
        is_done = stage.power.tool(*stage.restoring(saved)).wait() == 0
        stage.power.cut()
        if not is_done and not Path(member.dir, "member").exists():
            run(*stage.restoring(saved))
        stage.recover()


def backup_host(stage):
    """Starts one member. Returns another host, and the settings for backups to that host's disk."""
    stage.prepare(2, "--quota-backend-bytes=%d" % (64 << 20))
    host = stage.members.pop()
    stage.cluster.start()
    stage.writers.fill(30, 100000)
    return host, {"BACKUP_DIR": host.dir, "BACKUP_METRICS": stage.cluster.dir + "/metrics",
                  "ETCDCTL_ENDPOINTS": stage.cluster.endpoints()}


def nightly(stage):
    host, settings = backup_host(stage)
    has_succeeded = False
    for _ in range(3):
        stage.arm([host], 14)
        has_succeeded |= stage.power.tool(stage.backup, **settings).wait() == 0
        stage.power.cut()
        copies = list(Path(host.dir).glob("*.db"))
        assert copies or not has_succeeded
        for copy in copies:
            run(stage.etcdutl, "snapshot", "status", copy)
    run(stage.backup, environment=settings)


def archive(stage):
    def archive_all():
        archiver = stage.power.tool(stage.backup, "follow", host.dir, **settings)
        newest = r"(restorable|late), revisions \d+ to %d," % answer_of(member, lambda client: client.put(b"last")).header.revision
        wait_for(lambda: re.search(newest, run(stage.backup, "list", host.dir, status=None).stdout), "the archive is current")
        archiver.kill()
        archiver.wait()

    host, settings = backup_host(stage)
    member, = stage.members
    archive_all()  # changes before the first base cannot be restored, and `verify` would say so
    for _ in range(3):
        with stage.writers.writing():
            stage.arm(stage.any_of([host], [host], [host, member]), 20)
            stage.power.tool(stage.backup, "follow", host.dir, **settings)
            stage.power.cut(2.5)
        stage.check()
    archive_all()
    saved = stage.cluster.dir + "/saved.db"
    run(stage.backup, "verify", host.dir)
    run(stage.backup, "snapshot", host.dir, saved)
    member.stop()
    stage.power.house(member, 0)
    run(*stage.restoring(saved))
    stage.check()


def forcing(stage):
    stage.start(3)
    stage.writers.fill(50, 8000)
    stage.check()
    stage.cut_now()
    del stage.members[1:]
    stage.cluster.flags = ["--force-new-cluster", "--force-new-cluster-bump-amount=%d" % JUMP]
    for flushes in (10, 20, 30, 45):
        stage.cut_start(stage.members, flushes, 1.5)
    stage.check()
    assert answer_of(stage.members[0], lambda client: client.get(b"written")).header.revision // JUMP == 1
    stage.cut_now()
    stage.cluster.flags = []
    stage.check()


def repair(stage):
    stage.start(3, "--auto-repair=all", *stage.any_of((), SHORT_LOG))
    stage.writers.fill(120, 50000)
    member, part = stage.any_of(*stage.members), stage.any_of("store", "wal")
    member.stop()
    shutil.rmtree(Path(member.dir, "member", part))
    member.disk.sync()
    for _ in range(3):
        stage.cut_start(stage.any_of([member], [member], stage.members), 30, 8 if part == "wal" else 2)
    stage.check(may_repair=True)


STORIES = {story.__name__: story for story in (
    control, writes, cleaning, bootstrap, snapshot, leases, full_disks, membership, last_removal, takeover, export,
    restore, nightly, archive, forcing, repair)}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("power_disk")
    parser.add_argument("stories", nargs="+", choices=["all", *STORIES])
    parser.add_argument("--filesystem", choices=KINDS, default="ext4")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=1)
    args = parser.parse_args()
    names = list(STORIES) if "all" in args.stories else args.stories
    with Power(args.power_disk, args.filesystem, MEMBERS_MAX if "membership" in names else 3, args.seed) as power:
        for seed, name in itertools.product(range(args.seed, args.seed + args.rounds), names):
            print("seed %d: %s" % (seed, name), flush=True)
            stage = Stage(args.etcd, power, random.Random("%s %d" % (name, seed)))
            with stage.ending:
                STORIES[name](stage)
        print("%d cuts dropped %d unflushed bytes" % (power.cuts, power.lost_bytes))


if __name__ == "__main__":
    main()

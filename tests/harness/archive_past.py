"""Writes the past days of an archive directly, as archivers that do not merge have left them."""
import bisect
import hashlib
import os
import random
import re
import shutil
import struct
import time
from pathlib import Path

from harness import s3
from harness.archives import check_restore, is_note
from harness.client import Client
from harness.cluster import Cluster
from harness.damage import crc32c
from harness.waiting import PATIENCE_S, wait_for

HOUR_MS = 3600 * 1000
DAY_MS = 24 * HOUR_MS
KEYS = 50
TIMELINE = "timelines/0001/"


def hours_ago(hours):
    """The beginning of that hour, in milliseconds."""
    return (int(time.time() * 1000) // HOUR_MS - hours) * HOUR_MS


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def record(kind, body):
    return kind + varint(len(body)) + body


def zstd_frame(content):
    """Of blocks that are not compressed."""
    blocks = [content[at:at + 65536] for at in range(0, len(content) or 1, 65536)]
    return b"\x28\xb5\x2f\xfd\xa0" + struct.pack("<I", len(content)) + b"".join(
        (len(block) << 3 | (i == len(blocks))).to_bytes(3, "little") + block for i, block in enumerate(blocks, 1))


def put_of(revision):
    """The model: revisions put the keys in turn. As archives.keys_of has a key."""
    version, key = divmod(revision - 2, KEYS)
    return b"%02d" % key, b"%d" % revision, key + 2, revision, version + 1, 0


def put_record(revision):
    key, value, created, _, version, _ = put_of(revision)
    return record(b"P", b"".join([record(b"\x0a", key), b"\x10", varint(created), b"\x18", varint(revision),
                                  b"\x20", varint(version), record(b"\x2a", value)]))


def time_of(name):
    return int(os.path.basename(name).split("-")[2])


class Past:
    """In the archive's folder, or at the top of the mock's bucket. `with` starts a cluster that continues it."""

    def __init__(self, tools, archive, begin_ms, mock=None):
        self.tools, self.archive, self.mock, self.rng = tools, archive, mock, random.Random(1)
        self.times, self.digests = [0, begin_ms], [0, 0]  # by revision
        self.cluster = Cluster(tools.etcd, token="restored")
        self.cluster.start()
        member = self.cluster.members[0]
        with Client(member) as client:
            self.cluster_id = client.get(b"k").header.cluster_id
        tools.save(member, archive.output)
        member.kill()
        for folder in () if mock else ("bases", "changes"):
            Path(archive.place, TIMELINE, folder).mkdir(parents=True)
        self.store(TIMELINE + "start", 1, 1, b"")
        self.store_range("bases", 1, 1, begin_ms, Path(archive.output).read_bytes())

    @property
    def revision(self):
        return len(self.times) - 1

    def store(self, name, after, last, content):
        body = b"CORACLEA" + struct.pack("<II7QI", 1, 0, self.cluster_id, last, 0, 2, self.digests[after],
                                         self.digests[last], 0, len(name)) + name.encode() + zstd_frame(content)
        body += hashlib.sha256(body).digest()
        if self.mock:
            self.mock.objects[name] = s3.Stored(body)
        else:
            with open(self.archive.place + "/" + name, "wb", buffering=0) as file:
                file.write(body)
        return name

    def store_range(self, folder, after, last, time_ms, content, suffix=""):
        name = "%s%s/%019d-%019d-%013d-%016x%s" % (TIMELINE, folder, last, after, time_ms, self.rng.getrandbits(64), suffix)
        return self.store(name, after, last, content)

    def store_changes(self, after, last, late_ms=0, clock=int):
        """`clock` turns the true time into the archiver's."""
        content = b"".join(record(b"R", varint(late_ms or clock(self.times[revision]))) + put_record(revision)
                           for revision in range(after + 1, last + 1))
        return self.store_range("changes", after, last, late_ms or clock(self.times[last]), content,
                                "-late" if late_ms else "")

    def store_batches(self, after, batch_max, clock):
        """What one archiver writes of the later revisions."""
        while after < self.revision:
            last = min(after + self.rng.randint(1, batch_max), self.revision)
            self.store_changes(after, last, clock=clock)
            after = last

    def write(self, times_ms, archivers=1, batch_max=1, skew_ms=0):
        """A change at each time. Each archiver cuts its objects at other revisions."""
        first = self.revision
        for time_ms in times_ms:
            self.times.append(time_ms)
            self.digests.append(1 << 32 | crc32c(put_record(self.revision)))
        for archiver in range(archivers):
            self.store_batches(first, batch_max, lambda time_ms, shift_ms=archiver * skew_ms: time_ms + shift_ms)

    def go_on(self, duration_ms, step_ms, **more):
        self.write(range(self.times[-1] + step_ms, self.times[-1] + duration_ms + 1, step_ms), **more)

    def take_base(self, clock=int):
        self.archive.snapshot()
        self.store_range("bases", self.revision, self.revision, clock(self.times[-1]), Path(self.archive.output).read_bytes())

    def __enter__(self):
        member = self.cluster.members[0]
        shutil.rmtree(member.dir)
        self.archive.snapshot()
        self.tools.restore(self.archive.output, member.dir, member.name, self.cluster.initial_cluster(), member.peer_url)
        return self.cluster.__enter__()

    def __exit__(self, *failure):
        return self.cluster.__exit__(*failure)

    def names(self):
        """Of the objects of changes, without notes."""
        if not self.mock:
            names = {TIMELINE + "changes/" + name for name in os.listdir(Path(self.archive.place, TIMELINE, "changes"))}
        else:
            with self.mock.lock:
                names = {name for name in self.mock.objects if "/changes/" in name}
        return {name for name in names if not is_note(name)}

    def age(self, names):
        """As if they had been stored six hours ago."""
        then = time.time() - 6 * 3600
        for name in names:
            if self.mock:
                self.mock.objects[name].time = then
            else:
                os.utime(Path(self.archive.place, name), (then, then))

    def follow(self, *flags, **more):
        return self.archive.follow(self.cluster.endpoints(), "--keep=0", "--drill-interval=0", "--base-interval=30d",
                                   *flags, **more)

    def merge(self, archivers=1):
        """Runs archivers until each has merged and deleted what is due. Returns the new names."""
        before = self.names()
        for follower in [self.follow() for _ in range(archivers)]:
            wait_for(lambda f=follower: f.metric("merges_total"), follower.log_text, 10 * PATIENCE_S)
            follower.stop()
            assert not follower.log_lines("began a timeline") + follower.log_lines("cannot merge"), follower.log_text()
        return self.names() - before

    def shrink(self):
        """Merges, and deletes the originals."""
        with self:
            self.age(self.merge())
            self.merge()

    def answer_at(self, time_ms, archive=None):
        """The revision that is restored, or the refusal."""
        archive = archive or self.archive
        done = archive.run("snapshot", archive.output, "--time", "@%d" % (time_ms // 1000), status=None)
        return done.stderr if done.returncode else int(re.search(r"revision (\d+):", done.stdout)[1])

    def check(self, count, archive=None, starts_member=True):
        """Restores random seconds. Each file must hold the model's keys, and a member serves the last."""
        archive = archive or self.archive
        for _ in range(count):
            time_ms = self.rng.randint(self.times[1] // 1000, self.times[-1] // 1000) * 1000
            revision = bisect.bisect_right(self.times, time_ms) - 1
            assert (answer := self.answer_at(time_ms, archive)) == revision, (time_ms, answer, revision)
            puts, content = range(max(2, revision - KEYS + 1), revision + 1), Path(archive.output).read_bytes()
            assert all(put_record(put)[2:] in content for put in puts), revision
        if starts_member:
            check_restore(self.tools, archive, revision, sorted(map(put_of, puts)), "--rev", revision)

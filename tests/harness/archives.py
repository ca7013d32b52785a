"""Followers, their archives, and random histories whose every revision is recorded."""
import atexit
import datetime
import functools
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile

from harness.client import Client, attempt, rpc
from harness.cluster import Process, free_ports, http_get
from harness.programs import clean_environment, run
from harness.snapshots import Restored
from harness.verdict import fail
from harness.waiting import PATIENCE_S, lines_with, wait_for, wait_for_line

ALL = {"key": b"\0", "end": b"\0"}
HOUR_NS = 3600 * 10**9
DAY_NS = 24 * HOUR_NS


class Follower:
    """One run of `etcd-backup follow`. It may end only by a signal that the test has sent or expects."""

    def __init__(self, archive, endpoints, *flags, environment=()):
        self.address = "127.0.0.1:%d" % free_ports(1)[0]
        log, self.log_path = tempfile.mkstemp(suffix=".log", dir=archive.scratch)
        self.process = Process(
            [archive.program, "follow", archive.place, "--endpoints", endpoints, "--metrics-addr", self.address,
             "--interval=50ms", "--command-timeout=20s", "--dial-timeout=20s", *flags],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            env=clean_environment(**{"TMPDIR": archive.scratch} | archive.environment | dict(environment)))
        os.close(log)
        atexit.register(self.kill)

    def alive(self):
        return self.process.poll() is None

    def log_text(self):
        with open(self.log_path, errors="replace") as f:
            return f.read()

    def log_lines(self, *parts):
        return lines_with(self.log_text(), *parts)

    def wait_for_log(self, *parts, count=1):
        return wait_for_line(self.log_text, *parts, count=count, writing=self.alive)

    def metric(self, name):
        """Of coracle_archive_NAME; 0 while the follower does not answer."""
        _, body = http_get("http://%s/metrics" % self.address)
        values = [line.split()[-1] for line in body.splitlines() if line.startswith("coracle_archive_%s " % name)]
        return float(values[0]) if values else 0

    def wait_revision(self, revision, timeout_s=PATIENCE_S):
        """Waits until the archive can restore it, or a later one."""
        def reached():
            assert self.alive(), self.log_text()
            return self.metric("revision") >= revision
        wait_for(reached, lambda: "revision %d is archived; the log is\n%s" % (revision, self.log_text()), timeout_s)

    def wait_healthy(self, healthy=True, timeout_s=PATIENCE_S):
        wait_for(lambda: self.metric("healthy") == healthy and self.alive(), self.log_text, timeout_s)

    def set_clock(self, clock, shift_ns):
        """For a shift that makes a base due. Waits for that base, and for a pruning."""
        wait_for(lambda: self.metric("prunings_total"), self.log_text)
        prunings, bases = self.metric("prunings_total"), len(self.log_lines("took a base"))
        clock.set(clock_ns=shift_ns)
        self.wait_for_log("took a base", count=bases + 1)
        wait_for(lambda: self.metric("prunings_total") > prunings, self.log_text)

    def sanitized(self):
        return self.memory_kib("VmSize") > 1 << 30

    def memory_kib(self, field):
        with open("/proc/%d/status" % self.process.pid) as f:
            return next(int(line.split()[1]) for line in f if line.startswith(field + ":"))

    def stop(self, status=0):
        self.process.terminate()
        assert self.process.wait(PATIENCE_S) == status, self.log_text()
        self.process.expected.add(status)

    def kill(self):
        self.process.kill()
        if self.process.wait() not in self.process.expected:
            fail("a follower ended with status %d" % self.process.returncode)

    def expect_kill(self):
        self.process.expected.add(-signal.SIGKILL)
        return self


class Archive:
    """A folder of its own, unless `place` names another. `environment` is for each run of the program."""

    def __init__(self, program, place=None, environment=()):
        self.program, self.environment = program, dict(environment)
        self.scratch = tempfile.mkdtemp(prefix="coracle-archive-")
        atexit.register(shutil.rmtree, self.scratch, ignore_errors=True)
        self.place = place or os.path.join(self.scratch, "target")
        self.output = os.path.join(self.scratch, "out.db")

    def follow(self, endpoints, *flags, **more):
        return Follower(self, endpoints, *flags, **more)

    def run(self, command, *words, status=0, **more):
        return run(self.program, command, self.place, *words, status=status,
                   environment=self.environment | {"TMPDIR": self.scratch}, **more)

    def mount(self, name):
        """Lets `place` show the folder of that name, in one step as a mount does. Returns the folder."""
        folder = os.path.join(self.scratch, name)
        os.makedirs(folder, exist_ok=True)
        os.symlink(folder, self.place + ".new")
        os.replace(self.place + ".new", self.place)
        return folder

    def open_rows(self):
        """Without the time of the end, which each archiver that stops moves on."""
        *rows, last = self.rows()
        return [*rows, last | {"to": None}]

    def files_with_changes(self):
        return {path for path in self.files("changes") if not is_note(path)}

    def rows(self):
        return json.loads(self.run("list", "-w", "json").stdout)

    def spans(self):
        """[(timeline, state, first revision, last revision)], with late revisions among the restorable ones."""
        spans = []
        for row in self.rows():
            span = (row["timeline"], row["state"].replace("late", "restorable"), row["first_revision"])
            if spans and spans[-1][:2] == span[:2]:
                span = spans.pop()[:3]
            spans.append((*span, row["last_revision"]))
        return spans

    def snapshot(self, *flags):
        """Makes `output`, and returns all that the program has said."""
        done = self.run("snapshot", self.output, *flags)
        return done.stdout + done.stderr

    def refusal(self, *flags):
        path = os.path.join(self.scratch, "refused.db")
        done = self.run("snapshot", path, *flags, status=1)
        assert not os.path.exists(path)
        return done.stderr

    def files(self, folder, timeline=1):
        """Without the notes of archivers that have stopped, which no restore reads."""
        paths = glob.glob("%s/timelines/%04d/%s/*" % (self.place, timeline, folder))
        return sorted(path for path in paths if not path.endswith("-%016x" % 1))


def is_note(path):
    """An object of changes without a revision, such as each archiver leaves when it stops."""
    return bool(re.search(r"/(\d{19})-\1-", path))


def moment(shift_ns=0):
    """The present, as --time takes it, by a clock that is shifted so far."""
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(microseconds=shift_ns // 1000)).isoformat()


def moment_between(shift_ns=0):
    """A moment that lies at least a millisecond away from all that happens before and after the call."""
    def next_millisecond():
        now = moment()[:23]
        return wait_for(lambda: moment()[:23] > now and moment(shift_ns), "the clock")
    found = next_millisecond()
    next_millisecond()
    return found


def keys_of(answer):
    return [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease) for kv in answer.kvs]


def ttl_of(lease):
    """The TTL with which a History grants the lease of that ID."""
    return 100000 + lease


class History:
    """Random writes through any member that answers. `ranges` has all keys as they were at each revision."""

    def __init__(self, members, rng, ranges=()):
        self.members, self.rng = members, rng
        self.clients = functools.cache(Client)
        self.ranges = dict(ranges)
        self.revision = max(self.ranges, default=0)
        self.leases = []
        self.record()

    def client(self):
        return self.clients(self.rng.choice([m for m in self.members if m.alive()]))

    def read(self, **more):
        return wait_for(lambda: attempt(self.client().get, wait=True, **ALL, **more)[0], "a range")

    def record(self):
        newest = self.read()
        for revision in range(self.revision + 1, newest.header.revision):
            self.ranges[revision] = keys_of(self.read(revision=revision))
        self.revision = newest.header.revision
        self.ranges[self.revision] = keys_of(newest)

    def put(self, number):
        value = self.rng.randbytes(self.rng.choice([0, 3, 20, 20, 300]))
        lease = self.rng.choice(self.leases) if self.leases and self.rng.random() < 0.3 else 0
        return rpc.RequestOp(request_put=rpc.PutRequest(key=b"k\0\xff%02d" % number, value=value, lease=lease))

    def delete(self, number, count):
        end = b"k\0\xff%02d" % (number + count) if count > 1 else b""
        return rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"k\0\xff%02d" % number, range_end=end))

    def step(self):
        """A call may fail during an election, and take effect all the same."""
        client, rng, roll = self.client(), self.rng, self.rng.random()
        if roll < 0.05:
            lease = rng.randrange(1, 1 << 20)
            self.leases += [lease] if attempt(client.grant, ttl_of(lease), lease)[0] else []
        elif roll < 0.08 and self.leases:
            client.call("LeaseRevoke", rpc.LeaseRevokeRequest(ID=self.leases.pop(0)))
        elif roll < 0.2:
            attempt(client.txn, self.delete(rng.randrange(40), rng.choice([1, 1, 3, 40])))
        elif roll < 0.4:
            attempt(client.txn, *map(self.put, rng.sample(range(20), 3)), self.delete(rng.randrange(20, 40), 2))
        else:
            attempt(client.txn, self.put(rng.randrange(40)))
        self.record()

    def write(self, revisions):
        """Returns the newest revision."""
        goal = self.revision + revisions
        while self.revision < goal:
            self.step()
        return self.revision

    def compact(self, revision):
        def compacted():
            _, error = attempt(self.client().compact, revision)
            return not error or "has been compacted" in error[1]
        wait_for(compacted, "a compaction")


def check_restore(tools, archive, revision, keys, *flags):
    """Restores the snapshot that the flags ask for, and compares it with the keys of a History."""
    said = archive.snapshot(*flags)
    with Restored(tools, archive.output) as cluster, Client(cluster.members[0]) as client:
        answer = client.get(**ALL)
        assert answer.header.revision == revision, (answer.header.revision, revision, said)
        assert keys_of(answer) == keys, (revision, said)
        for lease in {key[5] for key in keys} - {0}:
            left = client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=PATIENCE_S)
            assert left.grantedTTL == ttl_of(lease) or (left.grantedTTL == 60 and "the TTL of" in said), (left, said)
            assert sorted(left.keys) == [key[0] for key in keys if key[5] == lease]
        assert client.put(b"next").header.revision == revision + 1
        cluster.members[0].kill()  # etcd takes a second to stop
    assert "left out" not in said, said
    return said

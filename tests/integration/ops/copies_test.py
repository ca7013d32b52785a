#!/usr/bin/env python3
"""Nightly snapshots go to a bucket and come back. No copy is removed before its successor is verified."""
import os
import re
import time
from pathlib import Path

from harness import s3
from harness.cluster import Cluster

from ops_common import ETCD, ctl, run

FOLDER = "nightly/%s/" % os.uname().nodename
OLD = [FOLDER + "etcd-snapshot-2023010%sZ-revision-1.db" % time for time in ("1T010000", "2T010000", "2T090000")]
THEIRS = [FOLDER + "etcd-snapshot-20200101.db", FOLDER + "notes",
          "nightly/another.host/etcd-snapshot-20200101T010000Z-revision-1.db"]


class Nightly:
    def __init__(self, member):
        self.mock, self.work = s3.Mock(), Path(member.cluster.dir)
        self.mock.objects |= {name: s3.Stored(b"old") for name in OLD + THEIRS}
        settings = self.mock.settings | {
            "BACKUP_DIR": self.work / "local", "BACKUP_METRICS": self.work / "metrics", "BACKUP_KEEP": 2,
            "BACKUP_COPY_TO": "s3://backups/nightly/", "ETCDCTL_ENDPOINTS": member.client,
            "ETCDCTL_COMMAND_TIMEOUT": "10m", "ETCDCTL_DIAL_TIMEOUT": "10m"}
        (self.work / "conf").write_text("".join("%s=%s\n" % item for item in settings.items()))

    def run(self, *words, status=0, **env):
        done = run("etcd-backup", *words, "--config", self.work / "conf", status=status, env=env)
        assert "is not a setting" not in done.stderr and s3.SECRET not in done.stdout + done.stderr, done
        return done.stdout + done.stderr

    def let_days_pass(self):
        then = time.time() - 2 * 86400
        for stored in self.mock.objects.values():
            stored.time = then
        for path in (self.work / "local").iterdir():
            os.utime(path, (then, then))

    def new(self):
        return sorted(self.mock.objects.keys() - {*OLD, *THEIRS})


def check_failures_remove_nothing(nightly):
    before = dict(nightly.mock.objects)
    nightly.mock.fail_next(s3.error(507, "Full"), when=lambda request: request.command == "PUT")
    assert "cannot write s3://backups/" + FOLDER in nightly.run(status=1)
    assert "last_run_failed 1" in (nightly.work / "metrics").read_text()
    assert len(list((nightly.work / "local").iterdir())) == 1, "the local snapshot is saved all the same"
    nightly.mock.fail_next((200, b"rotten", {}), when=lambda request: request.command == "GET" and request.key in nightly.new())
    assert "other bytes" in nightly.run(status=1)
    assert "AWS_SECRET_ACCESS_KEY" in nightly.run(status=1, AWS_SECRET_ACCESS_KEY="")
    assert nightly.mock.objects == before
    assert "BACKUP_COPY_TO" in nightly.run(status=2, BACKUP_DIR="s3://backups")


def check_copy_and_rotation(nightly):
    said = nightly.run()
    name, = nightly.new()
    assert nightly.mock.objects.keys() == {name, OLD[2], *THEIRS} and all(old in said for old in OLD[:2])
    assert nightly.run("--check").count("ok: ") == 2
    nightly.run("--check", AWS_SESSION_TOKEN="of-another-key")
    assert "x-amz-security-token" not in nightly.mock.requests[-1].headers
    for bad in b"", nightly.mock.objects[name].content.replace(b"precious", b"previous"):
        nightly.mock.fail_next((200, bad, {}), when=lambda request: request.key)
        assert "damaged: s3://backups/" + name in nightly.run("--check", status=1)
    for stored in nightly.mock.objects.values():
        stored.time = time.time() - 2 * 86400
    assert "too old: s3://" in nightly.run("--check", status=1)
    return name


def check_download(nightly, name):
    nightly.mock.page_size, nightly.mock.order = 1, lambda key: key[::-1]
    listed = [line.split("\t")[0] for line in nightly.run("copies", "s3://backups/nightly").splitlines()]
    assert listed == ["s3://backups/" + key for key in (name, OLD[2], THEIRS[2])], "the newest of all hosts is first"
    target = nightly.work / "back.db"
    good = nightly.mock.objects[name].content
    nightly.mock.fail_next((200, good.replace(b"precious", b"previous"), {}))
    for key, words in (name, "is damaged"), (OLD[2], "is damaged"), (OLD[0], "does not exist"):
        said = nightly.run("download", "s3://backups/" + key, target, status=1)
        assert key in said and words in said and not target.exists(), said
    nightly.run("download", "s3://backups/" + name, target)
    assert target.read_bytes() == good == next((nightly.work / "local").iterdir()).read_bytes()


def check_emptied_cluster(nightly, name):
    with Cluster(ETCD) as empty:
        for _ in range(2):
            nightly.run(ETCDCTL_ENDPOINTS=empty.endpoints(), BACKUP_KEEP="1")
            nightly.let_days_pass()
    assert len(nightly.new()) == 3 and {name, name + ".keep"} < set(nightly.new()), nightly.new()


def check_second_backup_of_a_day(nightly, member):
    """After a wrong deletion, somebody takes backups before the restore."""
    def kept():
        return ([path.read_bytes() for path in (nightly.work / "local").iterdir()],
                [nightly.mock.objects[name].content for name in nightly.new()])

    ctl(member, "put", "needed", "1")
    good = Path(re.search("Snapshot saved at (.*)", nightly.run())[1]).read_bytes()
    for words in ("del", "needed"), ("put", "more", "1"):
        ctl(member, *words)
        nightly.run(BACKUP_KEEP="1")
        assert all(good in contents for contents in kept())
    nightly.let_days_pass()
    nightly.run()
    assert not any(good in contents for contents in kept())


def check_encryption(nightly, member):
    keys, target = nightly.work / "keys", nightly.work / "decrypted.db"
    keys.write_text(32 * "ab")
    with open(nightly.work / "conf", "a") as conf:
        conf.write("BACKUP_KEY_FILE=%s\n" % keys)
    ctl(member, "put", "encrypted", "1")
    saved, copy = re.findall("Snapshot (?:saved at|copied to) (.*)", nightly.run())
    stored = nightly.mock.objects[copy.removeprefix("s3://backups/")]
    assert b"precious" not in stored.content
    assert "set BACKUP_KEY_FILE" in nightly.run("download", copy, target, status=1, BACKUP_KEY_FILE="")
    nightly.mock.objects[THEIRS[2]] = stored
    assert "another name" in nightly.run("download", "s3://backups/" + THEIRS[2], target, status=1)
    assert not target.exists()
    nightly.run("download", copy, target)
    assert target.read_bytes() == Path(saved).read_bytes()

    for name in nightly.new():
        nightly.mock.objects[name].time -= 0 if nightly.mock.objects[name] is stored else 60
    for copies in dict(nightly.mock.objects), {THEIRS[2]: stored}:  # this host's, or only another's
        nightly.mock.objects = dict(copies)
        assert "set BACKUP_KEY_FILE" in nightly.run(status=1, BACKUP_KEY_FILE="")
        assert nightly.mock.objects == copies, "no plain text beside encrypted copies"


def check_other_host_gets_a_key(nightly):
    """This host has made readable copies before. A host that has stopped long ago does not count."""
    encrypted, = nightly.mock.objects.values()
    nightly.mock.objects = {}
    nightly.run(BACKUP_KEY_FILE="")
    nightly.mock.objects[THEIRS[2]] = encrypted
    nightly.run(BACKUP_KEY_FILE="")
    nightly.mock.objects[time.strftime("nightly/third.host/etcd-snapshot-%Y%m%dT%H%M%SZ-revision-1.db", time.gmtime())] = encrypted
    before = dict(nightly.mock.objects)
    said = nightly.run(status=1, BACKUP_KEY_FILE="")
    assert "Snapshot saved at" in said and "the line `unencrypted`" in said and nightly.mock.objects == before, said
    (nightly.work / "keys").write_text("unencrypted\n" + 32 * "ab")
    assert "Snapshot copied to" in nightly.run()


def main():
    with Cluster(ETCD) as cluster:
        ctl(cluster.members[0], "put", "key", "precious")
        nightly = Nightly(cluster.members[0])
        check_failures_remove_nothing(nightly)
        name = check_copy_and_rotation(nightly)
        check_download(nightly, name)
        check_emptied_cluster(nightly, name)
        check_second_backup_of_a_day(nightly, cluster.members[0])
        check_encryption(nightly, cluster.members[0])
        check_other_host_gets_a_key(nightly)
        assert "BACKUP_ARCHIVE" in nightly.run("follow", status=2)


if __name__ == "__main__":
    main()

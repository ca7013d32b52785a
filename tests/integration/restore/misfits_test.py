"""What is given to a restore, a salvage or an undelete by mistake gets its true cause and a remedy that works.

    misfits_test.py ETCD
"""
import os
import re
import shlex
import sys
from pathlib import Path

from common import Hosts
from harness import foreign
from harness.archives import Archive
from harness.cluster import Cluster
from harness.programs import run
from harness.verdict import leave, skip_part

ETCD = os.path.abspath(sys.argv[1])
NOBODY = {"user": 65534, "group": 65534, "extra_groups": [], "cwd": "/"}


def first_lines(hosts, path, **more):
    """The errors of each command that takes a snapshot."""
    target = ["--data-dir", hosts.dir + "/drop/new"]
    return [re.search("^Error: .*", run(*command, status=1, **more).stderr, re.MULTILINE)[0] for command in (
        [hosts.etcdctl, "restore", "--config=/dev/null", "--initial-cluster=default=http://localhost:2380", *target,
         "--backup-dir", path],
        [hosts.etcdutl, "snapshot", "restore", path, *target],
        [hosts.etcdctl, "--endpoints", hosts.members[0].client, "undelete", "key/", "--prefix", "--from", path])]


def salvage(hosts, path, *flags, status=1, **more):
    return run(hosts.etcdutl, "snapshot", "salvage", hosts.dir + "/drop/salvaged", "--data-dir", path, *flags,
               status=status, **more).stderr


def follow(hosts, advice, environment=(), **names):
    """Runs the command in the message, which must make a snapshot."""
    file = Path(hosts.dir, "made.db")
    program, *words = ((names | {"FILE": file}).get(word, word) for word in shlex.split(re.search("`(.*?)`", advice)[1]))
    run(Path(ETCD).with_name(program), *words, environment=environment)
    run(hosts.etcdutl, "snapshot", "status", file)
    file.unlink()


def backups(hosts):
    member, program, keys = hosts.members[0], Path(ETCD).with_name("etcd-backup"), Path(hosts.dir, "keys")
    keys.write_text(32 * "ab")
    settings = {"BACKUP_KEY_FILE": str(keys), "BACKUP_DIR": hosts.dir + "/nightly", "BACKUP_COPY_TO": hosts.dir + "/copies",
                "ETCDCTL_ENDPOINTS": member.client, "BACKUP_MEMBER_DIR": member.dir}
    run(program, "nightly", "--config=/dev/null", environment=settings)
    copy, = Path(hosts.dir, "copies").glob("*/*.db")
    for line in *first_lines(hosts, copy), first_lines(hosts, copy.parent)[0], salvage(hosts, copy):
        assert "encrypted" in line and "damaged" not in line, line
    follow(hosts, line, {"BACKUP_KEY_FILE": str(keys)}, **{"HOST/NAME": copy})

    archive = Archive(program)
    follower = archive.follow(member.client)
    follower.wait_healthy()
    follower.stop()
    for line in *first_lines(hosts, archive.place), salvage(hosts, archive.place):
        assert "is an archive" in line, line
    follow(hosts, line)


def old_data(hosts, snapshot):
    member, = hosts.members
    member.stop()
    run(hosts.etcdctl, "restore", "--config=/dev/null", "--set-aside", "--backup-dir", snapshot, *hosts.identity(member))
    hosts.start()
    folder, = Path(member.dir).glob("member.replaced/*")
    for line in *first_lines(hosts, folder), *first_lines(hosts, folder.parent), salvage(hosts, folder.parent):
        assert "a member's data" in line, line
        follow(hosts, line)
    assert all("--wal-dir WAL_DIR" in line for line in first_lines(hosts, member.dir))
    assert "add --wal-dir %s/wal.copy" % folder in salvage(hosts, folder)
    assert all("is a write-ahead log" in line for line in first_lines(hosts, folder / "wal.copy"))
    assert "needs no salvage" in salvage(hosts, snapshot)

    with Cluster(foreign.etcd("3.7")) as theirs:
        theirs.members[0].stop()
        old = theirs.members[0].dir + "/member"
        for line in *first_lines(hosts, old), salvage(hosts, old), salvage(hosts, theirs.members[0].dir):
            assert "is etcd's data" in line and old + "/snap/db" in line, line
    return folder


def another_user(hosts, snapshot, folder):
    """Also in a folder where that user may write, but not read."""
    drop = Path(hosts.dir, "drop")
    os.chmod(hosts.dir, 0o755)
    drop.chmod(0o733)
    for line in *first_lines(hosts, snapshot, **NOBODY), salvage(hosts, folder, **NOBODY):
        assert "as the user that owns" in line, line
    run(hosts.etcdctl, "--endpoints", hosts.members[0].client, "snapshot", "save", drop / "saved.db", **NOBODY)
    run(hosts.etcdutl, "snapshot", "status", drop / "saved.db")
    run("chmod", "-R", "a+rX", hosts.members[0].dir)
    assert "as the user that owns" in salvage(hosts, folder, "--replay-wal", "--wal-dir", folder / "wal.copy", **NOBODY)
    salvage(hosts, folder, "--replay-wal=false", status=0, **NOBODY)


def main():
    with Hosts(ETCD, 1) as hosts:
        hosts.write(3)
        os.mkdir(hosts.dir + "/drop")
        snapshot = hosts.save(Path(hosts.dir, "old.db"))
        backups(hosts)
        folder = old_data(hosts, snapshot)
        if os.geteuid() == 0:
            another_user(hosts, snapshot, folder)
        else:
            skip_part("another user needs root")


leave(main())

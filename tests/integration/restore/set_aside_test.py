"""`etcdctl restore --set-aside` is all or nothing: each of its calls on files fails in turn.

    set_aside_test.py ETCD DISK_FAULT [--all]      without --all, only the calls that change names or sync them
"""
import errno
import filecmp
import itertools
import json
import os
import re
import shutil
import sys
from pathlib import Path

from common import Hosts, copy, files_in
from harness import disks, foreign, rot
from harness.faults import FAILS, KILLS_BEFORE, Orders
from harness.programs import run
from harness.verdict import leave, run_cases, skip_part

ETCD, DISK_FAULT = map(os.path.abspath, sys.argv[1:3])
CALLS = ["renameat", "unlinkat", "mkdirat", "fsync", "fallocate64"]
if "--all" in sys.argv:
    CALLS += ["openat64", "pread64", "pwritev64", "fdatasync", "mmap64", "fstat64", "fcntl64"]
FOR_GOOD = 1 << 20


def restore(hosts, snapshot, *flags, **more):
    return run(hosts.etcdctl, "restore", "--config=/dev/null", "--set-aside", "--backup-dir", snapshot,
               *hosts.identity(hosts.members[0]), *flags, **more)


def save_and_write(hosts):
    hosts.write(3)
    snapshot = hosts.save(Path(hosts.dir, "old.db"))
    hosts.write(3)
    return snapshot


def holds(copied, original, pattern):
    paths = [path for path in Path(original).rglob(pattern) if path.is_file()]
    assert paths, original
    return all((there := Path(copied, path.relative_to(original))).exists() and filecmp.cmp(there, path, shallow=False)
               for path in paths)


def each_call_fails(is_log_apart=True):
    """Once, and from then on, so that the way back fails too."""
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        inside, kept = Path(member.dir, "member"), Path(hosts.dir, "kept")
        snapshot = save_and_write(hosts)
        member.stop()
        for segment in Path(member.wal).glob("*.wal"):  # the rest is zeros, which would be copied hundreds of times
            os.truncate(segment, 1 << 16)
        if not is_log_apart:
            member.wal = Path(member.wal).rename(inside / "wal")
        copy(member.wal, kept.with_suffix(".wal"))
        copy(inside, kept)
        orders, outcomes = Orders(hosts.dir + "/orders", DISK_FAULT, hosts.dir), set()
        for call, count in itertools.product(CALLS, (1, FOR_GOOD)):
            for spare in itertools.count():
                member.wipe()
                shutil.copytree(kept, inside)
                copy(kept.with_suffix(".wal"), member.wal)
                orders.strike(call, FAILS, errno.EIO, spare, count)
                done = restore(hosts, snapshot, status=None, environment=orders.environment)
                if not orders.get("blow_struck"):
                    assert done.returncode == 0 and (spare or not is_log_apart), (call, done)
                    break
                outcome = judge(hosts, done, kept, (call, spare, count, done))
                assert outcome != "named" or count == FOR_GOOD, "one failure must leave the member in place: %s" % done
                outcomes.add(outcome)
        assert {"in place", "named"} <= outcomes, outcomes


def judge(hosts, done, kept, context):
    member, = hosts.members
    inside, folders = Path(member.dir, "member"), list(Path(member.dir).glob("member.replaced/*"))
    if not folders:
        assert done.returncode and holds(inside, kept, "*") and holds(member.wal, kept.with_suffix(".wal"), "*.wal"), context
        return "in place"
    folder, = folders
    log = folder / ("wal.copy" if (folder / "wal.copy").exists() else "wal")
    assert holds(folder, kept, "*") and holds(log, kept.with_suffix(".wal"), "*.wal"), context
    if not done.returncode:
        assert str(folder.parent) in done.stderr and list(inside.glob("store/*/*.seg")), context
        return "restored"
    assert str(folder) in done.stderr, context
    if not inside.exists():
        for backup in hosts.dir + "/nowhere", os.devnull:
            assert str(folder) in restore(hosts, backup, status=1).stderr, context
        since = member.log_size()
        member.start().wait_exit(1)
        assert member.log_lines("did not finish", str(folder.parent), since=since), context
    return "named"


def each_call_fails_with_the_log_inside():
    each_call_fails(is_log_apart=False)


def folder_is_put_back_without_its_log():
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        snapshot = save_and_write(hosts)
        member.stop()
        restore(hosts, snapshot)
        folder, = Path(member.dir).glob("member.replaced/*")
        assert "--wal-dir lies in" in restore(hosts, snapshot, "--wal-dir", folder / "wal.copy", status=1).stderr
        shutil.rmtree(member.dir + "/member")
        folder.rename(member.dir + "/member")
        commands = re.findall(r"^  (etcd[uc]tl .*)", restore(hosts, snapshot).stderr, re.MULTILINE)
        run("/bin/sh", "-ec", "\n".join(commands), environment={"PATH": os.path.dirname(ETCD)})
        hosts.start().verify()


def data_that_kills_its_reader_is_set_aside():
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        snapshot = save_and_write(hosts)
        member.stop()
        orders = Orders(hosts.dir + "/orders", DISK_FAULT, "/member/store/")
        orders.strike("mmap64", KILLS_BEFORE, count=FOR_GOOD)
        assert "snapshot salvage" in restore(hosts, snapshot, environment=orders.environment).stderr
        assert orders.get("blow_struck")
        member.start().wait_healthy()


def running_member_is_not_moved():
    """The operator forgets both to stop it and to name its --wal-dir."""
    for binary in ETCD, os.path.join(foreign.program(foreign.PREVIOUS), "etcd"), foreign.etcd("3.7"):
        hosts = Hosts(ETCD, 1)
        hosts.members[0].binary = binary
        with hosts:
            snapshot = save_and_write(hosts)
            if binary != foreign.etcd("3.7"):
                rot.wait_in_store(hosts.members[0], b"value 1")  # until then it has no file open
            assert "stop it first" in restore(hosts, snapshot, "--wal-dir=", status=1).stderr
            assert os.listdir(hosts.members[0].dir) == ["member"]
            hosts.verify()


def set_aside(hosts, data, wal, **more):
    return run(hosts.etcdctl, "set-aside", "--config=/dev/null", "--data-dir", data, "--wal-dir", wal, **more)


def only_a_stopped_member_is_set_aside_and_the_doctor_lists_it():
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        hosts.write(3)
        assert "stop it first" in set_aside(hosts, member.dir, member.wal, status=1).stderr
        assert os.listdir(member.dir) == ["member"]
        hosts.verify()
        member.stop()
        said = set_aside(hosts, member.dir, member.wal).stdout
        folder, = Path(member.dir).glob("member.replaced/*")
        assert str(folder) in said and list(folder.glob("wal.copy/*.wal")) and not os.listdir(member.wal), said
        before = files_in(member.dir)
        assert "holds no member" in set_aside(hosts, member.dir, member.wal).stdout
        assert files_in(member.dir) == before
        report = json.loads(run(ETCD, "doctor", "-w", "json", *member.args()[1:], status=None).stdout)
        kept = [finding for finding in report["findings"] if finding["rule"] == "set-aside"]
        assert len(kept) == 1 and str(folder) in kept[0]["text"] and kept[0]["values"]["bytes"] > 0, report


def mistyped_folder_keeps_its_owner():
    if os.geteuid() or run("id", "etcd", status=None).returncode:
        return skip_part("only root gives folders to the user etcd")
    with Hosts(ETCD, 0) as hosts:
        other = Path(hosts.dir, "other")
        other.mkdir()
        assert "holds no member" in set_aside(hosts, other, "").stdout
        assert "holds no member" in set_aside(hosts, other, hosts.dir + "/other-wal").stdout
        assert other.stat().st_uid == 0
    return None


def check_changes_nothing():
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        snapshot = save_and_write(hosts)
        assert "can be restored" in restore(hosts, snapshot, "--check").stdout
        assert os.listdir(member.dir) == ["member"]
        hosts.write(1)
        hosts.verify()
        member.stop()
        before, cut, new = files_in(member.dir, member.wal), Path(hosts.dir, "cut.db"), Path(hosts.dir, "new")
        cut.write_bytes(snapshot.read_bytes()[:-4096])
        restore(hosts, snapshot, "--check")
        restore(hosts, cut, "--check", status=1)
        restore(hosts, snapshot, "--check", "--data-dir", new / "data", "--wal-dir", new / "wal")
        assert files_in(member.dir, member.wal) == before and os.listdir(member.dir) == ["member"] and not new.exists()


def check_refuses_a_small_disk():
    if os.geteuid():
        return skip_part("mounts need root")
    with Hosts(ETCD, 1) as hosts:
        snapshot, point = save_and_write(hosts), Path(hosts.dir, "small")
        point.mkdir()
        disks.must("mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", str(point))
        try:
            said = restore(hosts, snapshot, "--check", "--data-dir", point / "data", "--wal-dir=", status=1).stderr
            assert "MiB of disk space" in said and "8 MiB are free" in said and not os.listdir(point), said
        finally:
            disks.run("umount", str(point))
    return None


def mounted_disk_is_not_moved():
    if os.geteuid():
        return skip_part("mounts need root")
    with Hosts(ETCD, 1) as hosts:
        member, = hosts.members
        snapshot = save_and_write(hosts)
        member.stop()
        point = Path(member.dir, "member/wal")
        point.mkdir()
        disks.must("mount", "--bind", member.wal, str(point))
        try:
            before = files_in(member.dir)
            assert "is mounted at %s" % point in restore(hosts, snapshot, "--wal-dir=", status=1).stderr
            assert files_in(member.dir) == before
        finally:
            disks.run("umount", str(point))
    return None


if os.geteuid() == 0:
    disks.hide_mounts()
run_cases([each_call_fails, each_call_fails_with_the_log_inside, folder_is_put_back_without_its_log,
           data_that_kills_its_reader_is_set_aside, running_member_is_not_moved, mounted_disk_is_not_moved,
           only_a_stopped_member_is_set_aside_and_the_doctor_lists_it, mistyped_folder_keeps_its_owner,
           check_changes_nothing, check_refuses_a_small_disk], at_once=2)
leave()

"""`etcdctl restore --set-aside` keeps what it replaces, wherever it fails or is killed, and its printed commands bring that back.

    undo_test.py ETCD DISK_FAULT
"""
import errno
import itertools
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from common import Hosts, copy, files_in
from harness import foreign
from harness.faults import FAILS, KILLS_BEFORE, Orders
from harness.programs import clean_environment, run
from harness.verdict import leave


def restore_command(hosts, snapshot):
    return [hosts.etcdctl, "restore", "--config=/dev/null", "--set-aside", "--backup-dir", str(snapshot), "--bump-revision=0",
            *hosts.identity(hosts.members[0])]


def undo(hosts, said, status=0):
    hosts.stop_all()
    commands = re.findall(r"^  (etcd[uc]tl .*)", said, re.MULTILINE)
    assert len(commands) == 2, said
    return run("/bin/sh", "-ec", "\n".join(commands), environment={"PATH": os.path.dirname(hosts.etcd)},
               cwd="/", status=status).stderr


def refusals_move_nothing(hosts, snapshot):
    member, = hosts.members
    assert "stop it first" in run(*restore_command(hosts, snapshot), status=1).stderr
    member.stop()
    before, cut = files_in(member.dir, member.wal), Path(hosts.dir, "cut.db")
    cut.write_bytes(snapshot.read_bytes()[:-4096])
    run(*restore_command(hosts, cut), status=1)
    assert "With --set-aside" in run(*restore_command(hosts, snapshot), "--set-aside=false", status=1).stderr
    link = Path(member.dir, "member/wal")
    link.symlink_to("../elsewhere")
    assert "symbolic link" in run(*restore_command(hosts, snapshot), status=1).stderr
    link.unlink()
    assert files_in(member.dir, member.wal) == before


def crash_with_a_lagging_store(hosts):
    member, = hosts.members
    store, older = member.dir + "/member/store", hosts.dir + "/older"
    copy(store, older)
    hosts.start().write(5)
    member.kill()
    copy(older, store)


def interruptions(hosts, snapshot, disk_fault):
    member, = hosts.members
    orders, kept = Orders(hosts.dir + "/orders", disk_fault, ""), hosts.dir + "/kept"
    member.keep(kept)
    for call, how in ("renameat", KILLS_BEFORE), ("unlinkat", KILLS_BEFORE), ("renameat", FAILS):
        for spare in itertools.count():
            member.take(kept)
            orders.strike(call, how, errno.ENOSPC, spare)
            done = subprocess.run(restore_command(hosts, snapshot), env=clean_environment(**orders.environment),
                                  capture_output=True)
            if not done.returncode or Path(member.dir, "member/wal-dir").exists():  # the restore is complete
                break
            assert done.returncode in (1, -signal.SIGKILL), done
            assert {"member", "member.restoring"} & set(os.listdir(member.dir)), "the member would start empty"
            undo(hosts, run(*restore_command(hosts, snapshot)).stderr)
            hosts.start().verify()
            member.kill()
        assert spare, call
    member.take(kept)


def two_wrong_restores(hosts, snapshot, saved):
    """Each state can be had back, also the one that an undo has replaced."""
    states = []
    for _ in range(2):
        hosts.stop_all()
        states.append((hosts.acknowledged, run(*restore_command(hosts, snapshot)).stderr))
        hosts.acknowledged = dict(saved)
        hosts.start().write(2)
        hosts.verify()
    assert "before 2 restores" in states[1][1]
    for at in range(3):
        states.append((hosts.acknowledged, undo(hosts, states[at][1])))
        hosts.acknowledged = states[at][0]
        hosts.start().verify()


def no_older_data_passes_for_the_replaced(hosts, snapshot):
    member, = hosts.members
    member.stop()
    run(hosts.etcdutl, "export", "--data-dir", member.dir, "--wal-dir", member.wal)
    member.binary = foreign.etcd("3.7")
    hosts.start().write(2)
    member.stop()
    assert "etcd has written newer data" in undo(hosts, run(*restore_command(hosts, snapshot)).stderr, status=1)
    assert "had no write-ahead log" in run(*restore_command(hosts, snapshot), "--wal-dir=").stderr
    os.rename(member.dir + "/member", hosts.dir + "/by-hand")
    assert "member.replaced" not in run(*restore_command(hosts, snapshot)).stderr


def main(etcd, disk_fault):
    hosts = Hosts(etcd, 1)
    hosts.members[0].dir += " that isn't plain"
    with hosts:
        hosts.write(3)
        snapshot, saved = hosts.save(Path(hosts.dir, "old.db")), dict(hosts.acknowledged)
        refusals_move_nothing(hosts, snapshot)
        crash_with_a_lagging_store(hosts)
        interruptions(hosts, snapshot, disk_fault)
        two_wrong_restores(hosts, snapshot, saved)
        no_older_data_passes_for_the_replaced(hosts, snapshot)


if __name__ == "__main__":
    leave(main(*map(os.path.abspath, sys.argv[1:])))

#!/usr/bin/env python3
"""`etcdctl restore`: which snapshot it takes from a folder, where it puts it, and what it says."""
import os
import pty
import re
import select
import shutil
import subprocess
import sys
from pathlib import Path

from common import Hosts, files_in
from harness.client import Client
from harness.cluster import debian_etcd
from harness.faults import SYNC, Orders
from harness.programs import clean_environment, run
from harness.verdict import leave, skip_part
from harness.waiting import wait_for

THREE = "m0=%s,second=http://127.0.0.1:1,third=http://127.0.0.1:2"


class Operator:
    def __init__(self, etcd):
        self.hosts = Hosts(etcd, 1)
        self.member, = self.hosts.members
        self.work = Path(self.hosts.dir)
        self.settings = self.work / "etcd.conf"
        self.configure(ETCD_DATA_DIR=self.member.dir, ETCD_WAL_DIR=self.member.wal)

    def configure(self, **more):
        settings = {"ETCD_NAME": "m0", "ETCD_INITIAL_CLUSTER": self.hosts.initial_cluster(),
                    "ETCD_INITIAL_CLUSTER_TOKEN": self.hosts.token,
                    "ETCD_INITIAL_ADVERTISE_PEER_URLS": self.member.peer_url} | more
        self.settings.write_text("".join('%s="%s"\n' % pair for pair in settings.items()))

    def command(self, backup, *flags):
        return [self.hosts.etcdctl, "restore", "--config", self.settings, "--backup-dir", backup, "--bump-revision=0", *flags]

    def restore(self, backup, *flags, status=0):
        self.hosts.stop_all()
        self.member.wipe()
        return run(*self.command(backup, *flags), status=status)

    def save(self, name, writes=5, compact=False):
        self.hosts.write(writes)
        if compact:
            with Client(self.member) as client:
                client.compact(client.status().header.revision, physical=True)
        return self.hosts.save(self.work / "saved" / name)

    def folder(self, files):
        """A folder with these contents, whose times rise in the order given."""
        folder = self.work / "folder"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        for i, (name, content) in enumerate(files.items()):
            (folder / name).write_bytes(content if isinstance(content, bytes) else content.read_bytes())
            os.utime(folder / name, (i, i))
        return folder

    def chooses(self, wanted, files):
        folder = self.folder(files)
        done = self.restore(folder)
        assert done.stdout == "Restored m0 from %s into %s\n" % (folder / wanted, self.member.dir), done
        return done.stderr

    def refuses(self, cause, files):
        said = self.restore(self.folder(files), status=1).stderr
        assert cause in said and all(name in said for name in files), said
        assert not os.path.exists(self.member.dir) and not os.path.exists(self.member.wal)
        return said


def flipped(snapshot):
    return snapshot.read_bytes().replace(b"value 1", b"velue 1")


def check_one_history(operator):
    hosts = operator.hosts
    first, second, third = operator.save("1"), operator.save("2", compact=True), operator.save("3")
    with Client(operator.member) as client:
        lease = client.grant(1000)
    leased = operator.save("4", writes=0)

    said = operator.chooses("b", {"b": third, "a": first, "c": second})
    assert re.search(r"Chose \S+/b: of 3 .*\n.*revision 16 with digest [0-9a-f]{16}", said), said
    hosts.start().verify()
    operator.chooses("a", {"a": leased, "b": third})
    hosts.start()
    assert "%016x" % lease in run(hosts.etcdctl, "--endpoints", operator.member.client, "lease", "list").stdout
    operator.chooses("one.db", {"one.db": third, "copy.db": third})

    others = {"README": b"text", "x.db.part": third.read_bytes()[:5000], "old.db": flipped(first)}
    said = operator.chooses("good.db", {"good.db": second, ".hidden.db": third} | others)
    assert all(name in said.split("Passed over")[1] for name in others), said
    for broken in flipped(third), third.read_bytes()[:9000], third.read_bytes()[:-32], b"":
        assert "--backup-dir" in operator.refuses("may be newer", {"good.db": second, "broken.db": broken})
    operator.refuses("there is no snapshot", {"README": b"text"})
    return first, second, third


def check_history_ids(operator, first, second):
    """Nothing in the contents shows a restore, as after a bump."""
    folder = operator.folder({"before": first, "after": second})
    try:
        os.setxattr(folder / "before", "user.coracle.history", b"%016x" % 1)
    except OSError as e:
        return skip_part("no extended attributes: %s" % e)
    for history, status, says in (1, 0, "Chose"), (2, 1, "the history ID has changed"):
        os.setxattr(folder / "after", "user.coracle.history", b"%016x" % history)
        assert says in operator.restore(folder, status=status).stderr


def check_other_histories(operator, first, second, third):
    hosts = operator.hosts
    operator.restore(first)
    hosts.start()
    operator.refuses("different changes", {"given-up": third, "current": operator.save("fork", writes=7)})

    # Compactions have removed what would show the fork.
    operator.restore(second)
    hosts.start()
    operator.refuses("restored between them", {"before": first, "after": operator.save("later", writes=0)})
    operator.hosts.stop_all()
    operator.member.wipe()
    run(hosts.etcdctl, "restore", "--config", operator.settings, "--backup-dir", first)
    hosts.start()
    operator.refuses("does not continue", {"given-up": third, "bumped": operator.save("bumped", compact=True)})
    operator.refuses("later day", {"etcd-2024-01-03.db": third, "etcd-snapshot-20240114.db": first})

    operator.member.wipe()
    hosts.token = "another cluster"
    hosts.start()
    operator.refuses("different clusters", {"ours": third, "theirs": operator.save("theirs", writes=30)})
    hosts.token = "tests"


def check_idle_etcd_3_4(operator):
    """It compacts without raising its index, and names need not sort by time."""
    hosts, ours = operator.hosts, operator.member.binary
    hosts.stop_all()
    operator.member.wipe()
    operator.member.binary = debian_etcd()
    hosts.start()
    files = {"thursday": operator.save("written"), "friday": operator.save("compacted", writes=0, compact=True)}
    operator.chooses("friday", files)
    operator.member.binary = ours


def check_directories(operator, snapshot):
    home = operator.work / "var-lib-etcd"
    operator.configure(ETCD_DATA_DIR=home / "data.etcd", ETCD_WAL_DIR=operator.member.wal,
                       ETCD_INITIAL_CLUSTER=THREE % operator.member.peer_url)
    for flag, setting in ("--data-dir", "ETCD_DATA_DIR"), ("--wal-dir", "ETCD_WAL_DIR"):
        assert setting in operator.restore(snapshot, flag, operator.work / "var-lib", status=1).stderr
    assert not home.exists() and not (operator.work / "var-lib").exists()

    home.mkdir()
    grown = "--initial-cluster", THREE % operator.member.peer_url
    said = operator.restore(snapshot, "--data-dir", home, *grown).stderr
    assert os.listdir(home) == ["data.etcd"] and os.listdir(home / "data.etcd") == ["member"]
    assert "Restore second, third from a copy of this very file" in said and "--initial-cluster-token tests" in said, said

    shutil.rmtree(home)
    old_log = files_in(operator.member.wal)
    assert "move its old data and its old log away" in run(*operator.command(snapshot, *grown), status=1).stderr
    assert old_log and files_in(operator.member.wal) == old_log and not home.exists()
    operator.configure(ETCD_DATA_DIR=operator.member.dir, ETCD_WAL_DIR=operator.member.wal)


def check_progress(operator, library, command, step):
    """The disk stalls until a terminal shows the step. The same command beside it writes into a pipe, from earlier on."""
    orders = Orders(str(operator.work / "orders"), library, str(operator.work))
    orders.set(stall=SYNC)
    reader, terminal = pty.openpty()
    shown = bytearray()

    def shows(pattern):
        while select.select([reader], [], [], 0)[0]:
            shown.extend(os.read(reader, 4096))
        return re.search(pattern, shown)

    def launch(name, errors):
        return subprocess.Popen(command(str(operator.work / name)), stdout=subprocess.PIPE, stderr=errors,
                                env=clean_environment(**orders.environment))

    with launch("piped", subprocess.PIPE) as piped, launch("seen", terminal) as seen:
        try:
            wait_for(lambda: shows(step + rb":.* ([2-9]|\d\d+) s +\r"), lambda: "progress in %r" % shown)
        finally:
            orders.clear()
        out, errors = piped.communicate()
        assert b"\r" not in out + errors + seen.communicate()[0]
    assert piped.returncode == seen.returncode == 0, errors
    assert shows(rb" {60}\r"), "the line is wiped"


def main(etcd, library):
    operator = Operator(os.path.abspath(etcd))
    hosts, library = operator.hosts, os.path.abspath(library)
    with hosts:
        check_progress(operator, library, lambda to: [hosts.etcdctl, "--endpoints", operator.member.client,
                                                      "snapshot", "save", to + ".db"], b"Reading the file back")
        snapshots = check_one_history(operator)
        check_history_ids(operator, *snapshots[:2])
        check_other_histories(operator, *snapshots)
        check_idle_etcd_3_4(operator)
        check_directories(operator, snapshots[0])
        check_progress(operator, library, lambda to: [hosts.etcdutl, "snapshot", "restore", snapshots[0],
                                                      "--data-dir", to], b"Restoring")


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

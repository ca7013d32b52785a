#!/usr/bin/env python3
"""Nothing deletes a file that somebody else has made: etcd-backup, a start, a restore, a package's removal, and
the quickstart."""
import os
import shutil
import sys
from pathlib import Path

from common import Hosts, files_in
from harness.programs import run
from harness.verdict import leave

ROOT = Path(__file__).resolve().parents[3]
HOST = os.uname().nodename


def plant(folder, *names):
    for name in names:
        path = Path(folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("somebody's")
        os.utime(path, (0, 0))


def check_backup(hosts, folder):
    settings = {"BACKUP_KEEP": "2", "BACKUP_DIR": str(folder), "BACKUP_METRICS": hosts.dir + "/metrics",
                "ETCDCTL_ENDPOINTS": hosts.endpoints()}

    def backup(*args, status=0):
        done = run(hosts.etcd + "-backup", "--config", os.devnull, *args, status=status, environment=settings)
        return done.stdout + done.stderr

    plant(folder, *["etcd-snapshot-202301%02d.db" % day for day in range(1, 20)], "etcd-snapshot-29990101.db",
          "etcd-snapshot-20230101-%s.example.db" % HOST, ".etcd-snapshot-%s.example.12.new" % HOST)
    (folder / ("etcd-snapshot-20200101-%s.db" % HOST)).symlink_to("etcd-snapshot-20230101.db")
    theirs = files_in(folder)
    assert "no snapshot" in backup("--check", status=1)

    expired = ["etcd-snapshot-2023010%d-%s.db" % (day, HOST) for day in (1, 2)] + [".etcd-snapshot-%s.12.new" % HOST]
    plant(folder, *expired, "etcd-snapshot-20230103-%s.db" % HOST)
    said = backup()
    assert all("removed %s" % (folder / name) in said and not (folder / name).exists() for name in expired), said
    now = files_in(folder)
    assert theirs.items() <= now.items() and len(now) == len(theirs) + 2, sorted(now)
    assert backup("--check").startswith("ok: ")


def check_log_folder(hosts, snapshot):
    """An operator moves the old log to WAL.tmp before the restore, and keeps a file beside the new one."""
    member, = hosts.members
    hosts.stop_all()
    os.rename(member.wal, member.wal + ".tmp")
    old_log = files_in(member.wal + ".tmp")
    member.wipe()
    run(hosts.etcdutl, "snapshot", "restore", snapshot, *hosts.identity(member))
    plant(member.wal, "notes.tmp")
    hosts.start().verify()
    assert files_in(member.wal + ".tmp") == old_log and os.path.exists(member.wal + "/notes.tmp")


def check_socket_path(hosts):
    member, = hosts.members
    hosts.stop_all()
    plant(hosts.dir, "taken:1")
    member.flags = ["--listen-client-urls", "unix://taken:1"]
    member.start(cwd=hosts.dir).wait_exit(1)
    assert Path(hosts.dir, "taken:1").read_text() == "somebody's"


def check_package_state(folder):
    """The function with which postrm and hand-back clear /var/lib/coracle."""
    def forget():
        plant(folder, "tool/etcdutl", "etcdutl", "hand-back", "data-dir", "debian-settings")
        return run("sh", "-ec", '. "$0"; STATE=$1 DROP_INS=$1; forget_state', ROOT / "packaging/deb/common.sh", folder).stderr

    assert not forget() and not folder.exists()
    plant(folder, "member/wal/0.wal")
    assert "is kept" in forget() and os.listdir(folder) == ["member"]


def check_quickstart(root):
    (root / "scripts").mkdir(parents=True)
    shutil.copy(ROOT / "scripts/quickstart.sh", root / "scripts")
    plant(root / "quickstart.data", "infra1/member/wal/0.wal", "infra1.log", "certs/ca.crt", "saved.db")
    assert "is kept" in run(root / "scripts/quickstart.sh", "clean").stdout
    assert os.listdir(root / "quickstart.data") == ["saved.db"]


def main(etcd):
    with Hosts(os.path.abspath(etcd), 1) as hosts:
        work = Path(hosts.dir)
        hosts.write(3)
        check_backup(hosts, work / "backups")
        check_log_folder(hosts, hosts.save(work / "one.db"))
        check_socket_path(hosts)
        check_package_state(work / "state")
        check_quickstart(work / "checkout")


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

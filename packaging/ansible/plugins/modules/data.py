#!/usr/bin/python
DOCUMENTATION = """
module: data
short_description: Restore or copy a member's data, or set it aside
description: Old data moves to C(old-LABEL) inside the data directory, which may be a file system of its own.
author: Coracle maintainers
options:
  state:
    description:
      - C(staged) restores a snapshot into C(restore-LABEL), while the member may run.
      - C(swapped) stops the member, and puts the staged data in place. It does nothing if nothing is staged.
      - C(retired) disables the services, sets the data aside, and deletes the member's keys and credentials.
      - C(copied) stops etcd while it copies the data to C(/var/backups/etcd-before-upgrade-LABEL).
    choices: [staged, swapped, retired, copied]
    required: true
  data_dir: {description: The data directory., type: path, required: true}
  wal_dir: {description: The log of the etcd to copy. Empty means inside the data directory., type: str}
  label: {description: Names this restore or removal., type: str, required: true}
  snapshot: {description: A copy of the snapshot. It is deleted after use., type: path}
  flags: {description: For C(etcdutl snapshot restore). A read replica has none., type: list, elements: str}
"""

import re
import shutil
from pathlib import Path

from ..module_utils import files
from ..module_utils.host import BACKUP_SETTINGS, SETTINGS, TLS, Failure, Host, written_setting

UNITS = ("etcd-archive.service", "etcd-backup.timer", "etcd.service")
# Staged in place of `member` for a read replica, which joins again with no data.
EMPTY = "empty"
COPIES = Path("/var/backups")


def stage(host: Host, data_dir: Path, staged: Path) -> None:
    host.run("install", "-d", "-o", "etcd", "-g", "etcd", "-m", "700", data_dir)
    for abandoned in data_dir.iterdir():
        if re.fullmatch(r"restore-\d{8}T\d{6}Z-[0-9a-f]{8}", abandoned.name):
            shutil.rmtree(abandoned)
    host.change("install", "-d", "-o", "etcd", "-g", "etcd", "-m", "700", staged)
    if host.params["flags"]:
        host.run("/usr/bin/etcdutl", "snapshot", "restore", host.params["snapshot"], "--data-dir", staged,
                 "--owner", "etcd", *host.params["flags"])
        Path(host.params["snapshot"]).unlink()
    else:
        files.write(staged / EMPTY, b"")
    files.sync(data_dir)


def set_aside(host: Host, data_dir: Path) -> None:
    """The service stays disabled until its settings fit its data again."""
    if host.installed_version():
        host.change("systemctl", "disable", "--now", *UNITS)
    if (data_dir / "member").exists():
        old = data_dir / ("old-" + host.params["label"])
        host.change("install", "-d", "-o", "etcd", "-g", "etcd", "-m", "700", old)
        if not written_setting("ANSIBLE_CLUSTER"):  # the operator's own files, which the playbooks will replace
            host.run("cp", "-aT", SETTINGS.parent, old / "etc")
        files.move(data_dir / "member", old / "member")


def swap(host: Host, data_dir: Path, staged: Path) -> None:
    if (staged / "member").exists():
        set_aside(host, data_dir)
        files.move(staged / "member", data_dir / "member")
    elif (staged / EMPTY).exists():
        set_aside(host, data_dir)
    if staged.exists():
        shutil.rmtree(staged)
        files.sync(data_dir)


def retire(host: Host, data_dir: Path) -> None:
    set_aside(host, data_dir)
    host.run("rm", "-f", BACKUP_SETTINGS, *(TLS / f"{name}.pem" for name in ("server", "peer", "backup")))


def copy(host: Host, data_dir: Path) -> None:
    """A snapshot from etcd lacks the v2 keys, and the files of a running etcd do not fit together."""
    parts = {"snap": data_dir / "member/snap", "wal": Path(host.params["wal_dir"] or data_dir / "member/wal")}
    target, unfinished = COPIES / ("etcd-before-upgrade-" + host.params["label"]), COPIES / ".etcd-before-upgrade.part"
    shutil.rmtree(unfinished, ignore_errors=True)
    host.change("install", "-d", "-m", "700", unfinished, unfinished / "member")
    need = 2 * sum(path.stat().st_size for part in parts.values() for path in part.iterdir())
    if shutil.disk_usage(COPIES).free < need:  # the member may share this disk
        raise Failure(f"the backup of etcd's v2 keys needs {need >> 20} MiB of free disk space in {COPIES}")
    ran = host.process() is not None
    host.run("systemctl", "stop", "etcd.service")
    try:
        for name, part in parts.items():
            host.run("cp", "-aLT", part, unfinished / "member" / name)
    finally:
        if ran:
            host.run("systemctl", "start", "etcd.service")
    for path in (*unfinished.rglob("*"), unfinished):
        files.sync(path)
    files.move(unfinished, target)


def main(host: Host) -> None:
    state, data_dir = host.params["state"], Path(host.params["data_dir"])
    if state == "retired":
        retire(host, data_dir)
    elif state == "copied":
        copy(host, data_dir)
    else:
        (stage if state == "staged" else swap)(host, data_dir, data_dir / ("restore-" + host.params["label"]))


if __name__ == "__main__":
    Host(state={"choices": ["staged", "swapped", "retired", "copied"], "required": True}, wal_dir={},
         data_dir={"type": "path", "required": True}, label={"required": True}, snapshot={"type": "path"},
         flags={"type": "list", "elements": "str"}).serve(main)

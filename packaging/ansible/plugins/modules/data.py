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
      - C(emptied) disables the member, and sets its data aside. The backups stay on, as with C(swapped).
      - C(retired) also disables the backups, and deletes the member's keys and credentials.
      - C(copied) stops etcd while it copies the data to C(/var/backups/etcd-before-upgrade-LABEL).
      - C(started) starts a member that was set up by hand. Without data it joins the peers in I(join).
    choices: [staged, swapped, emptied, retired, copied, started]
    required: true
  data_dir: {description: The data directory., type: path, required: true}
  by_hand: {description: 'The host keeps its settings, its keys and the owner of its data.', type: bool}
  join: {description: Peer URLs., type: str}
  key_file: {description: A file of backup keys that C(retired) deletes., type: str}
  wal_dir: {description: The log of the etcd to copy. Empty means inside the data directory., type: str}
  label: {description: Names this restore or removal., type: str, required: true}
  committed: {description: The label of an unfinished restore whose data C(staged) keeps., type: str}
  undo_label: {description: For C(swapped) on a host of the replaced cluster. It names the old data., type: str}
  source: {description: The backup that C(swapped) notes beside that data., type: str}
  snapshot: {description: A copy of the snapshot. It is deleted after use., type: path}
  flags: {description: For C(etcdutl snapshot restore). A read replica has none., type: list, elements: str}
"""

import contextlib
import re
import shutil
from pathlib import Path

from ..module_utils import files
from ..module_utils.etcdctl import our_programs
from ..module_utils.host import (BACKUP_SECRETS, BACKUP_SETTINGS, PROFILE, REPLACED_BY, TLS, Failure, Host,
                                 drill_metrics, has_data)

BACKUP_UNITS = ("etcd-archive.service", "etcd-backup.timer", "etcd-backup-metrics.socket", "etcd-drill.timer")
JOIN_DROP_IN = Path("/etc/systemd/system/etcd.service.d/ansible-join.conf")
# Staged in place of `member` for a read replica, which joins again with no data.
EMPTY = "empty"
COPIES = Path("/var/backups")


def owner(host: Host) -> str:
    return (host.unit_property("etcd.service", "User") or "root") if host.params["by_hand"] else "etcd"


def make_folder(host: Host, folder: Path) -> None:
    user = owner(host)
    host.change("install", "-d", "-o", user, "-g", host.run("id", "-g", user).strip(), "-m", "700", folder)


def delete_staged(data_dir: Path, but: str = "") -> None:
    for staged in data_dir.iterdir():
        if re.fullmatch(r"restore-\d{8}T\d{6}Z-[0-9a-f]{8}", staged.name) and staged.name != f"restore-{but}":
            shutil.rmtree(staged)


def stage(host: Host, data_dir: Path, staged: Path) -> None:
    if not (host.params["by_hand"] and data_dir.exists()):
        make_folder(host, data_dir)
    delete_staged(data_dir, but=host.params["committed"])
    make_folder(host, staged)
    if host.params["flags"]:
        host.run((our_programs(host) or Path()) / "etcdutl", "snapshot", "restore", host.params["snapshot"],
                 "--data-dir", staged, "--owner", owner(host), *host.params["flags"])
        Path(host.params["snapshot"]).unlink()
    else:
        files.write(staged / EMPTY, b"")
    files.sync(data_dir)


def disable(host: Host, *units: str) -> None:
    loaded = [unit for unit in units if host.unit_property(unit, "LoadState") == "loaded"]
    if loaded:
        host.change("systemctl", "disable", "--now", *loaded)


def set_aside(host: Host, data_dir: Path, label: str, source: str = "") -> None:
    """The service stays disabled until its settings fit its data again."""
    disable(host, "etcd.service")
    if (data_dir / "member").exists():
        old = data_dir / ("old-" + label)
        make_folder(host, old)
        if source:
            with contextlib.suppress(OSError):  # a full disk must not stop the restore, and an undo does without
                files.write(old / REPLACED_BY, source.encode())
        files.move(data_dir / "member", old / "member")


def swap(host: Host, data_dir: Path, staged: Path) -> None:
    if (staged / "member").exists() or (staged / EMPTY).exists():
        label = host.params["undo_label"]
        if label and not (data_dir / f"old-{label}/member").exists():
            set_aside(host, data_dir, label, host.params["source"])
        else:  # not the replaced cluster's data, so an undo must not find it
            set_aside(host, data_dir, host.params["label"] + "-other")
    if (staged / "member").exists():
        files.move(staged / "member", data_dir / "member")
    if staged.exists():
        delete_staged(data_dir)
        files.sync(data_dir)


def empty(host: Host, data_dir: Path) -> None:
    set_aside(host, data_dir, host.params["label"])
    if not host.params["by_hand"] and not host.is_enabled("etcd-drill.timer"):
        host.run("rm", "-f", drill_metrics())  # no drill would refresh them, so an alert would never end


def retire(host: Host, data_dir: Path) -> None:
    disable(host, *filter(host.is_our_backup_unit, BACKUP_UNITS))
    empty(host, data_dir)
    host.run("rm", "-f", BACKUP_SETTINGS, BACKUP_SECRETS, PROFILE, *filter(None, [host.params["key_file"]]),
             *(TLS / f"{name}.pem" for name in ("server", "peer", "backup")))


def start(host: Host, data_dir: Path) -> None:
    """--join overrules the operator's initial cluster, so the operator's files need no edit."""
    if not has_data(data_dir):
        JOIN_DROP_IN.parent.mkdir(exist_ok=True)
        files.write(JOIN_DROP_IN, f"[Service]\nEnvironment=ETCD_JOIN={host.params['join']}\n".encode(), 0o644)
        host.change("systemctl", "daemon-reload")
    if not host.process():
        host.change("systemctl", "enable", "etcd.service")
        host.restart()
    if JOIN_DROP_IN.exists() and has_data(data_dir):
        JOIN_DROP_IN.unlink()
        host.change("systemctl", "daemon-reload")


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
    try:
        host.run("systemctl", "stop", "etcd.service")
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
    if state in ("emptied", "retired", "copied", "started"):
        {"emptied": empty, "retired": retire, "copied": copy, "started": start}[state](host, data_dir)
    else:
        (stage if state == "staged" else swap)(host, data_dir, data_dir / ("restore-" + host.params["label"]))


if __name__ == "__main__":
    Host(state={"choices": ["staged", "swapped", "emptied", "retired", "copied", "started"], "required": True},
         wal_dir={}, by_hand={"type": "bool"}, join={}, key_file={}, committed={}, undo_label={}, source={},
         data_dir={"type": "path", "required": True}, label={"required": True}, snapshot={"type": "path"},
         flags={"type": "list", "elements": "str"}).serve(main)

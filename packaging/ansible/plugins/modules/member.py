#!/usr/bin/python
DOCUMENTATION = """
module: member
short_description: Write a member's firewall rules, keys and settings, and run it
description: Only for hosts that the playbooks have set up.
author: Coracle maintainers
options:
  state:
    description:
      - C(configured) writes all that needs no restart, and returns whether a restart is C(due).
      - C(started) also starts a stopped member, and C(restarted) also restarts a running one.
    choices: [configured, started, restarted]
    required: true
  data_dir: {description: The data directory., type: path}
  settings: {description: The text of etcd.conf., type: str}
  firewall: {description: The sources that may reach each port., type: dict}
  shell: {description: The variables of etcdctl for root's shell., type: str}
  verify_at: {description: Fail if the member with this URL serves worse after a change., type: str}
  timeout: {description: Seconds to wait for that member., type: int}
  tls: {description: 'The files of /etc/etcd/tls, in base64.', type: dict}
"""

import base64
import grp
import json
import shutil
from pathlib import Path

from ..module_utils import files, firewall
from ..module_utils.etcdctl import Etcdctl
from ..module_utils.host import PROFILE, SETTINGS, TLS, Host, Result, differing_names, has_data, written_setting

DROP_IN = Path("/etc/systemd/system/etcd.service.d/ansible.conf")
# The problems from before a restart, until the member serves no worse. So a second run stops at this host again.
UNVERIFIED = Path("/etc/etcd/unverified-restart.json")


def write_keys(host: Host) -> None:
    group = grp.getgrnam("etcd").gr_gid
    TLS.mkdir(exist_ok=True)
    shutil.chown(str(TLS), "root", "etcd")
    TLS.chmod(0o750)
    changed = False
    for name, content in host.params["tls"].items():
        changed |= files.write(TLS / name, base64.b64decode(content), 0o600 if name == "backup.pem" else 0o640, group)
    if changed:
        host.change("systemctl", "try-restart", "etcd-archive.service")


def prepare_data_dir(host: Host, data_dir: Path) -> None:
    host.run("install", "-d", "-o", "etcd", "-g", "etcd", "-m", "700", data_dir)
    DROP_IN.parent.mkdir(exist_ok=True)
    text = f"[Unit]\nRequiresMountsFor={data_dir}\n[Service]\nReadWritePaths=-{data_dir}\n"
    if files.write(DROP_IN, text.encode(), 0o644):
        host.change("systemctl", "daemon-reload")


def needs_restart(host: Host) -> bool:
    process = host.process()
    if not process:
        return False
    digest = "ANSIBLE_SETTINGS_DIGEST=" + written_setting("ANSIBLE_SETTINGS_DIGEST")
    return files.read(SETTINGS) != host.params["settings"] or digest not in files.read(process / "environ").split("\0")


def main(host: Host) -> Result:
    state, settings, data_dir = host.params["state"], host.params["settings"], Path(host.params["data_dir"])
    etcdctl = Etcdctl(host, host.params["verify_at"]) if host.params["verify_at"] else None
    before = etcdctl.problems() if etcdctl else []
    if host.params["firewall"]:
        firewall.converge(host, host.params["firewall"])
    write_keys(host)
    host.changed |= files.write(PROFILE, host.params["shell"].encode(), 0o644)
    prepare_data_dir(host, data_dir)
    starts = state == "restarted" or (state == "started" and not host.process())
    # New settings reach a member only in its turn. Else a mistake and a power cut could stop all members.
    is_risky = has_data(data_dir) and bool(differing_names(SETTINGS, settings))
    if starts and is_risky:
        host.check_settings(settings)
    if starts or not is_risky:
        host.changed |= files.write(SETTINGS, settings.encode(), 0o640, grp.getgrnam("etcd").gr_gid)
    if state in ("started", "restarted") and not host.is_enabled("etcd.service"):
        host.change("systemctl", "enable", "etcd.service")
    if starts and etcdctl:
        before = json.loads(files.read(UNVERIFIED)) if UNVERIFIED.exists() else before
        files.write(UNVERIFIED, json.dumps(before).encode())
    if starts:
        host.restart()
    if etcdctl and host.changed:
        etcdctl.wait_until_no_worse(before, host.params["timeout"])
        if starts:
            UNVERIFIED.unlink()
    return {"due": UNVERIFIED.exists() or needs_restart(host)}


if __name__ == "__main__":
    Host(state={"choices": ["configured", "started", "restarted"], "required": True},
         data_dir={"type": "path"}, settings={"no_log": True}, firewall={"type": "dict"}, shell={}, verify_at={},
         timeout={"type": "int"}, tls={"type": "dict", "no_log": True}).serve(main)

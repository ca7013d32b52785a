#!/usr/bin/python
DOCUMENTATION = """
module: survey
short_description: Report what a host has of etcd
description: Changes nothing. It also finds the data of an etcd that is stopped or uninstalled.
author: Coracle maintainers
options:
  data_dir: {description: The inventory's data directory., type: path, required: true}
  deploys: {description: Look at I(data_dir) even if the host's own settings name another., type: bool}
  address: {description: The inventory's address., type: str}
  endpoint: {description: The operator's URL for a member that was set up by hand., type: str}
  login: {description: See the module C(etcdctl)., type: str}
  settings: {description: The wanted text of etcd.conf. Only the names of differences are returned., type: str}
  backup: {description: The same for backup.conf., type: str}
  firewall: {description: The wanted sources of the ports for clients and monitors., type: dict}
  users: {description: The wanted users., type: dict}
  outsiders: {description: Addresses of former members that may still run., type: list, elements: str, default: []}
  finds_revision: {description: Also read the stopped data and the folders and backups of this host., type: bool}
  authority: {description: The CA of those members., type: str}
"""

import os
import re
from pathlib import Path
from typing import Iterator

from ..module_utils import firewall, network, service, users
from ..module_utils.etcdctl import Etcdctl, line_of, our_programs
from ..module_utils.files import read
from ..module_utils.host import (BACKUP_SETTINGS, PROGRAM, REPLACED_BY, SETTINGS, TLS, UNIT_MARK, Failure, Host, Result,
                                 assignments, backup_keys, differing_names, fingerprint, has_data, written_setting)

REPORTED_SETTINGS = ("name", "initial-advertise-peer-urls", "initial-cluster", "learner-role", "wal-dir",
                     "config-file", "join", "force-new-cluster")
PACKAGED_SETTINGS = {"name": "default", "initial-advertise-peer-urls": "http://127.0.0.1:2380",
                     "advertise-client-urls": "http://127.0.0.1:2379"}
IDENTITY = {"ETCD_NAME", "ETCD_DATA_DIR", "ETCD_ADVERTISE_CLIENT_URLS"}
USUAL_SETTINGS = ("etc/etcd/*.conf*", "etc/etcd/*.y*ml", "etc/etcd/*.env", "etc/default/etcd", "etc/sysconfig/etcd",
                  "etc/etcd.env", "etc/kubernetes/manifests/etcd.yaml")
USUAL_DATA = ("var/lib/etcd*", "var/lib/etcd*/*", "*.etcd")


def paths_after(name: str, text: str) -> Iterator[Path]:
    pattern = name + r"""["']?[=: ]+-?(?:"(/[^"\n]*)"|'(/[^'\n]*)'|(/[^\s"']*))"""
    return (Path("".join(match)) for match in re.findall(pattern, text, re.IGNORECASE))


def possible_data_dirs(unit: str) -> Iterator[Path]:
    """Our programs may not be installed yet, so this search is rough. It errs towards too many directories."""
    files = [path for pattern in USUAL_SETTINGS for path in Path("/").glob(pattern)]
    files += paths_after("EnvironmentFile", unit)
    text = "\n".join([unit] + [read(path) for path in files if path.is_file()])
    text = "\n".join([text] + [read(path) for path in paths_after("config[-_]file", text) if path.is_file()])
    yield from paths_after("data[-_]dir", text)
    for folder in paths_after("WorkingDirectory", unit):
        yield from folder.glob("*.etcd")
    for pattern in USUAL_DATA:  # a name alone is no sign of data: root may be shut out of a share for backups
        yield from (path for path in Path("/").glob(pattern) if os.path.isdir(path / "member"))


def has_open_log(process: Path) -> bool:
    """False if the data was deleted or moved away under the running member."""
    logs = [Path(os.path.realpath(link)) for link in process.glob("fd/*")]
    return any(log.suffix == ".wal" and (log.parent.parent.name == "member" or not (log.parent / "../snap").exists())
               for log in logs)


def is_shared(host: Host, folder: Path) -> bool:
    has_files = any(path.name != "lost+found" for path in folder.glob("[!.]*"))
    return has_files and host.run("stat", "-Lc", "%U", folder) != "etcd\n"


def replaced_by(old: Path) -> str:
    try:
        return read(old / REPLACED_BY)
    except OSError:  # an old folder's trouble must not make the host count as down
        return ""


def is_recent_debian() -> bool:
    release = assignments(read(Path("/etc/os-release")))
    return release.get("ID") == "debian" and int(release.get("VERSION_ID", "99").partition(".")[0]) >= 12


def ask_member(host: Host, url: str) -> Result:
    """Asks only this host's member, so the answers cannot be those of another cluster."""
    etcdctl = Etcdctl(host, url)
    found: Result = {}
    if not etcdctl.program:
        return found
    try:
        status = etcdctl.ask_json("endpoint", "status", patience_s=3)[0]["Status"]
        found.update(cluster_id=f"{status['header']['cluster_id']:x}", member_id=f"{status['header']['member_id']:x}",
                     used_bytes=status.get("dbSizeInUse", 0), is_learner=status.get("isLearner", False),
                     revision=status["header"].get("revision", 0))
        if not found["is_learner"]:
            found["listed"] = etcdctl.ask("member", "list", "--write-out=json", patience_s=8)
            if host.params["users"] is not None:
                commands = users.commands(etcdctl, host.params["users"], deletes_unlisted=True)
                found["user_commands"] = [" ".join(words) for words in commands]
    except Failure as failure:
        found["problems"] = [line_of(finding) for finding in etcdctl.problems()] or [str(failure)]
    return found


def refusal_of(host: Host, settings: str) -> str:
    try:
        host.check_settings(settings)
    except Failure as failure:
        return str(failure)
    return ""


def compare(host: Host, data_dir: Path) -> Result:
    """What the inventory would change here."""
    found: Result = {"is_address_local": network.is_local(host.params["address"])}
    try:
        found["firewall"], found["locked_out"] = firewall.preview(host, host.params["firewall"] or {})
    except Failure as failure:
        found["mistake"] = f"in coracle_clients or coracle_monitors, {failure}"
    key_file = assignments(host.params["backup"]).get("BACKUP_KEY_FILE")
    found["backup_keys"] = [fingerprint(key) for key in backup_keys(read(Path(key_file)))] if key_file else []
    if written_setting("ANSIBLE_CLUSTER"):
        found["new_backup"] = [name for name in differing_names(BACKUP_SETTINGS, host.params["backup"])
                               if name != "ETCDCTL_ENDPOINTS"]
        names = found["new_settings"] = [name for name in differing_names(SETTINGS, host.params["settings"])
                                         if name.startswith("ETCD_")]
        if names and IDENTITY.isdisjoint(names) and has_data(data_dir):
            first_start = "".join(re.findall(r"(?m)^ETCD_(?:JOIN|INITIAL_CLUSTER).*\n", read(SETTINGS)))
            refusal = refusal_of(host, host.params["settings"] + first_start)
            if refusal and not refusal_of(host, read(SETTINGS)):  # else the data may be the cause
                found["mistake"] = f"would not start with coracle_settings. {refusal}"
    return found


def inspect(host: Host, data_dir: Path) -> Result:
    unit = host.attempt("systemctl", "cat", "etcd.service")[1]
    process = host.process()
    is_marked = re.search(UNIT_MARK, unit, re.M) or "(Coracle)" in unit  # also an edited copy of an older unit
    is_our_unit = (is_marked and re.findall(r"^ExecStart=(.*)", unit, re.M)[-1:] == [str(PROGRAM)] and
                   str(SETTINGS) in host.unit_property("etcd.service", "EnvironmentFiles"))
    return {
        "token": written_setting("ANSIBLE_CLUSTER"),
        "name": written_setting("ETCD_NAME"),
        "edition": int(read(TLS / "edition") or 0),
        "version": host.installed_version(),
        "package_format": host.package_format(),
        "has_etcd_rpm": host.package_format() == "rpm" and host.succeeds("rpm", "-q", "etcd"),
        "is_recent_debian": is_recent_debian(),
        "machine": os.uname().machine,
        "has_foreign_unit": bool(unit) and not is_our_unit,
        "shuts_out_members": firewall.shuts_out_members(),
        "runs": process is not None,
        "has_backups": bool(written_setting("ANSIBLE_CLUSTER")) and host.is_enabled("etcd-backup.timer"),
        "has_open_log": process is not None and has_open_log(process),
        "has_data": has_data(data_dir),
        "is_data_dir_shared": is_shared(host, data_dir),
        "other_data": sorted({str(path) for path in possible_data_dirs(unit) if has_data(path) and
                              path.resolve() != data_dir.resolve() and not path.name.startswith(("old-", "restore-"))}),
        "staged": [path.name[len("restore-"):] for path in data_dir.glob("restore-*")],
        "set_aside": {path.name[len("old-"):]: replaced_by(path) for path in data_dir.glob("old-*") if has_data(path)},
    }


def survey(host: Host) -> Result:
    data_dir, token = Path(host.params["data_dir"]), written_setting("ANSIBLE_CLUSTER")
    found = compare(host, data_dir) if host.params["settings"] else {}
    own, programs = service.settings(host), our_programs(host)
    is_configured = any(own.get(name, value) != value for name, value in PACKAGED_SETTINGS.items())
    by_hand = not token and (is_configured or host.process() is not None)
    if by_hand and programs and not host.params["deploys"]:
        data_dir = Path(host.attempt(programs / "etcd", "doctor", "--show", "data-dir")[1].strip() or
                        own.get("data-dir") or data_dir)
    by_hand = by_hand or (not token and has_data(data_dir))
    advertised = own.get("advertise-client-urls", "http://127.0.0.1:2379").split(",")[0]
    url = (not token and host.params["endpoint"]) or advertised
    found.update(inspect(host, data_dir), by_hand=by_hand, data_dir=str(data_dir), client_url=url,
                 is_configured=is_configured,
                 has_programs=bool(programs), own={name: own[name] for name in REPORTED_SETTINGS if name in own},
                 outsiders=network.members_among(host.params["outsiders"], host.params["authority"]))
    if programs and host.params["finds_revision"]:
        shown = host.attempt(programs / "etcd", "doctor", "--show", "revision")[1].strip()
        found["highest_revision"] = int(shown) if shown.isdigit() else 0
    return {"survey": {**found, **(ask_member(host, url) if found["runs"] else {})}}


if __name__ == "__main__":
    Host(only_reads=True, data_dir={"type": "path", "required": True}, address={}, endpoint={}, login={"no_log": True},
         settings={"no_log": True}, backup={"no_log": True}, firewall={"type": "dict"}, users={"type": "dict"},
         outsiders={"type": "list", "elements": "str", "default": []}, authority={},
         deploys={"type": "bool"}, finds_revision={"type": "bool"}).serve(survey)

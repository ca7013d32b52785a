"""Mistakes in the inventory's variables."""
from __future__ import annotations

import difflib
import re
from pathlib import Path
from typing import Iterable, Mapping

from ..module_utils import files
from ..module_utils.host import Failure, backup_keys, fingerprint
from ..module_utils.users import ACCESS
from . import settings
from .cluster import Cluster
from .inventory import Member, canonical_ip, check_name, refuse

BOOLEANS = ("replica", "firewall", "time_sync", "allow_downtime", "confirm", "new_ca", "others_stopped", "start_over",
            "old_users", "new_users")
VARIABLES = (*BOOLEANS, "name", "address", "data_dir", "package", "dir", "clients", "monitors", "timeout", "settings",
             "users", "backup", "backup_key_file", "etcdctl", "member", "snapshot", "archive", "time", "revision",
             "timeline", "survivor", "undo")
REGISTERED = ("surveyed", "checked", "prepared", "staged", "swapped", "configured", "backed_up")
# The variables that etcd, etcdctl and etcd-backup read. scripts/package-ansible.sh takes them from the sources.
NAMES = Path(__file__).with_name("names.txt")


def given_names(member: Member) -> list[str]:
    return [name for name in member.variables
            if name.lower().startswith("coracle_") and name.removeprefix("coracle_") not in REGISTERED]


def flag_of(variable: str) -> str:
    return variable.partition("_")[2].lower().replace("_", "-")


def unknown_among(kind: str, given: Iterable[str], valid: list[str]) -> set[str]:
    lowered = {name.lower(): name for name in valid}
    return {f"{name} is no {kind}. Did you mean {lowered[difflib.get_close_matches(name.lower(), lowered, 1, 0)[0]]}?"
            for name in given if valid and name not in valid}


def unknown_names(members: list[Member]) -> list[str]:
    names = files.read(NAMES).split()
    found: set[str] = set()
    for member in members:
        check_templates(member)
        found |= unknown_among("variable of these playbooks", given_names(member), ["coracle_" + n for n in VARIABLES])
        found |= unknown_among("setting of etcd-backup", member.mapping("backup"),
                               [name for name in names if not name.startswith("ETCD_")])
        for variable, program in ("settings", "etcd"), ("etcdctl", "etcdctl"):
            found |= unknown_among("flag of " + program,
                                   (flag_of(settings.variable_of(flag)) for flag in member.mapping(variable)),
                                   [flag_of(name) for name in names if name.startswith(program.upper() + "_")])
    return sorted(found)


def check_templates(member: Member) -> None:
    """Before 2.19, ansible-core passes a template on as text if one of its variables is undefined."""
    refuse((name for name in given_names(member) if re.search(r"\{\{.*\}\}", str(member.variables[name]))),
           f"uses a variable that is undefined for {member.host}. These playbooks gather no facts.")


def check_users(cluster: Cluster) -> None:
    members = {*cluster.record.addresses, *(member.name for member in cluster.inventory.values())}
    for name, rights in cluster.options.mapping("users").items():
        check_name(name)
        if name in members:
            raise Failure(f"{name} is the name of both a user and a member.")
        is_table = isinstance(rights, Mapping) and all(
            isinstance(prefix, str) and prefix and access in ACCESS for prefix, access in rights.items())
        if not is_table and rights not in ("root", "absent"):
            raise Failure(f"coracle_users.{name} must be root, absent, or prefixes with read, write or readwrite.")


def check_inventory(cluster: Cluster, members: list[Member]) -> None:
    for member in members:
        for name in BOOLEANS:
            member.flag(name)
        if not cluster.by_hand:
            check_name(member.name)
            if not re.fullmatch(r"(/[\w.+-]+)+/?", member.data_dir):
                raise Failure("coracle_data_dir must be an absolute path without blanks.")
        settings.etcd_conf(cluster, member)
        settings.backup_conf(cluster, member)
        for option in ("dir", "users"):
            if member.get(option) != cluster.options.get(option):
                raise Failure(f"coracle_{option} must be the same for all hosts.")
    if cluster.playbook != "upgrade":
        for values in ([m.name for m in members], [m.peer_url for m in members]):
            refuse({value for value in values if values.count(value) > 1}, "two hosts have this name or address.")
    if all(member.is_replica for member in members):
        raise Failure("The inventory has no voter.")
    refuse((m.host for m in members if m.name in cluster.record.replicas and m.get("replica") is None),
           "is a read replica. Set coracle_replica to true, or to false if it shall vote.")
    learners_max = str(settings.lasting_settings(cluster.options)["ETCD_MAX_LEARNERS"])
    if not cluster.by_hand and (not learners_max.isdigit() or sum(m.is_replica for m in members) >= int(learners_max)):
        raise Failure("max-learners in coracle_settings must be greater than the number of read replicas.")
    check_users(cluster)


def check_backup_keys(cluster: Cluster, member: Member) -> None:
    source, held = settings.key_file(cluster, member), member.survey.backup_keys
    target = settings.backup_settings(member).get("BACKUP_KEY_FILE")
    if not source:
        if target and not held:
            raise Failure(f"{member.host} lacks {target}. Name the control node's copy in coracle_backup_key_file.")
        return
    keys = backup_keys(files.read(source))
    if not keys or not all(re.fullmatch("[0-9a-f]{64}|unencrypted", key) for key in keys):
        raise Failure(f"{source} is missing, or has other lines than keys from `openssl rand -hex 32`.")
    if held and held[0] not in map(fingerprint, keys):
        raise Failure(f"{source} lacks the key with which {member.host} encrypts, so its backups could not be read any "
                      f"more. Add the first key of that host's {target}.")


def check_against_host(cluster: Cluster, member: Member) -> None:
    survey, wanted = member.survey, settings.lasting_settings(member)
    if survey.mistake:
        raise Failure(f"{member.host}: {survey.mistake}")
    listens_there = canonical_ip(member.address) and wanted["ETCD_LISTEN_PEER_URLS"] == member.peer_url
    if listens_there and not survey.is_address_local:
        raise Failure(f"{member.host} does not have the address {member.address}. Set coracle_address to the address "
                      "at which the other members reach it.")
    # A quota that is too small on one member raises an alarm that stops the writes of all.
    quota = str(wanted.get("ETCD_QUOTA_BACKEND_BYTES", 0))
    if ("ETCD_QUOTA_BACKEND_BYTES" in survey.new_settings and cluster.playbook != "restore" and quota.isdigit() and
            (int(quota) or 2 << 30) < survey.used_bytes):
        raise Failure(f"{member.host} uses {survey.used_bytes} bytes, which is more than the new quota-backend-bytes.")
    check_backup_keys(cluster, member)

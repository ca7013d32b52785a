"""The plan in words, and the questions before a harmful step. Settings appear without values, which may be secret."""
from __future__ import annotations

import re
from pathlib import Path
from typing import Iterator

from ..module_utils import files
from ..module_utils.etcdctl import OWN_LOGIN
from ..module_utils.host import Result, backup_keys, fingerprint, is_older
from . import settings
from .cluster import Cluster
from .inventory import Member


def question(cluster: Cluster, text: str, variable: str = "confirm") -> list[Result]:
    """For tasks/confirm.yml. The list is empty if that variable has answered."""
    return [] if cluster.options.flag(variable) else [{"text": text, "variable": "coracle_" + variable}]


def dropped_settings(member: Member) -> set[str]:
    kept = {*settings.lasting_settings(member), *settings.backup_settings(member), *OWN_LOGIN}
    return {*member.survey.new_settings, *member.survey.new_backup} - kept


def wanted_keys(cluster: Cluster, member: Member) -> list[str]:
    source = settings.key_file(cluster, member)
    return list(map(fingerprint, backup_keys(files.read(source))) if source else member.survey.backup_keys)


def unseen_majorities(members: list[Member]) -> set[str]:
    """Without a member list, only its settings show that most of a host's cluster is outside the inventory."""
    inside, found = {url for member in members for url in member.peer_url.split(",")}, set()
    for member in [] if any(member.survey.listed for member in members) else members:
        named = member.survey.own.get("join", "") or member.survey.own.get("initial-cluster", "")
        peers = set(re.findall(r"\w+://[^,]+", named))
        if member.survey.has_data and 2 * len(peers - inside) > len(peers):
            found |= peers - inside
    return found


def questions(cluster: Cluster) -> list[Result]:
    members, found = [] if cluster.by_hand else cluster.planned("hosts"), []
    if not cluster.record.token and any(member.survey.token for member in members):
        found += question(cluster, f"The CAs of this cluster are not in {cluster.folder}. New CAs lock out every "
                          "client until it has new certificates. To keep the CAs, name their folder in coracle_dir.",
                          "new_ca")
    unseen = unseen_majorities(cluster.planned("hosts")) if cluster.by_hand and cluster.playbook == "restore" else set()
    if unseen:
        found += question(cluster, f"The inventory lacks {', '.join(sorted(unseen))}, which the hosts' settings name. "
                          "If those still run, this takes a member from their cluster, and causes a split brain.",
                          "others_stopped")
    if cluster.plan["survivors"] and cluster.options.get("undo"):
        found += question(cluster, f"This stops {', '.join(cluster.plan['hosts'])}, sets their data aside, and returns "
                          f"to the newest old-{cluster.options.get('undo')} on {', '.join(cluster.plan['survivors'])}. "
                          "It lacks the writes since that restore, and those that had reached only other members.")
    elif cluster.plan["survivors"]:
        found += question(cluster, f"This stops {', '.join(cluster.plan['hosts'])}, and restores them from the newest "
                          f"data on {', '.join(cluster.plan['survivors'])}. Writes that have reached only other "
                          "members are lost. Keep those members stopped.")
    locked_out = sorted({client for member in members for client in member.survey.locked_out})
    if locked_out:
        found += question(cluster, f"The firewall would lock out connected clients: {', '.join(locked_out)}. "
                          "Check coracle_clients and coracle_monitors.")
    forgetful = [m.host for m in members if set(m.survey.backup_keys) - set(wanted_keys(cluster, m))]
    if forgetful:
        found += question(cluster, f"The key file lacks a key that is on {', '.join(forgetful)}. Backups with that "
                          "key could not be read any more.")
    lost = {name for member in members for name in dropped_settings(member)}
    if any(each.startswith("close") for m in members for each in m.survey.firewall):
        lost.add("rules of the firewall")
    if not cluster.by_hand and any(each.startswith("user delete") for m in members for each in m.survey.user_commands):
        lost.add("users")
        if not cluster.options.mapping("users"):
            found += question(cluster, "coracle_users is empty, so all users that the playbooks have created for it "
                              "would be deleted.")
    if lost and cluster.plan["unknown"]:
        unknown = " ".join(cluster.plan["unknown"])
        found += question(cluster, f"{unknown} The hosts would lose {', '.join(sorted(lost))}.")
    return found


def package_step(member: Member, package: Path) -> Iterator[str]:
    installed, named = member.survey.version, re.match(r"coracle(?:-static)?[-_](\d[^-_]*)", package.name)
    if not installed or not named:
        yield f"install {package.name}"
    elif named[1] != installed:
        yield f"{'downgrade' if is_older(named[1], installed) else 'upgrade'} from {installed} to {named[1]}"


def configuration_steps(cluster: Cluster, member: Member) -> Iterator[str]:
    survey = member.survey
    yield from survey.firewall
    if not survey.token:
        yield "write certificates and settings, and turn on backups"
    if survey.new_settings:
        is_due = member.host in [*cluster.plan["start"], *cluster.plan["enrol"]]
        yield ("restart with a changed " if is_due else "leave to deploy: ") + ", ".join(survey.new_settings)
    if survey.new_backup:
        yield "change " + ", ".join(survey.new_backup)
    if wanted_keys(cluster, member) != list(survey.backup_keys):
        yield "write the backups' key file"


def host_steps(cluster: Cluster, member: Member) -> Iterator[str]:
    plan, host = cluster.plan, member.host
    if host in plan["admit_members"]:
        yield "open port 2379 for the members"
    if host in plan["packages"]:
        yield from package_step(member, Path(str(plan["packages"][host])))
    if cluster.playbook == "renew":
        yield "replace the CAs and keys, and restart" if plan["rotates"] else "renew the certificates"
    elif cluster.playbook != "upgrade" and not cluster.by_hand:
        yield from configuration_steps(cluster, member)
    if cluster.playbook == "restore":
        source = "survivor" if cluster.options.get("survivor") else "backup"
        source = "former cluster" if cluster.options.get("undo") else source
        yield f"stop, set the data aside, and start with the {source}'s data"
    elif host in plan["start"] and not member.survey.runs:
        yield "bootstrap the cluster" if plan["bootstraps"] else "start the member"
    elif host in plan["enrol"] and (host not in plan["start"] or (member.survey.is_learner and not member.is_replica)):
        yield "join as a read replica" if member.is_replica else "join as a learner, and become a voter"


def describe(cluster: Cluster) -> list[str]:
    plan, members = cluster.plan, cluster.planned("hosts")
    lines = [f"Plan of {cluster.playbook}, with the folder {cluster.folder}:", *plan["unknown"]]
    if cluster.by_hand:
        lines.append("The cluster was set up by hand. Its settings, certificates and users stay.")
    elif not cluster.record.token:
        lines.append("Make new CAs, and certificates for " + ", ".join(["root", *cluster.options.mapping("users")]))
    if plan["target_leaves"]:
        lines.append(f"{plan['target']}: remove the member" + ("" if cluster.by_hand else ", and revoke its keys"))
    lines += [f"{host}: set the data aside" for host in plan["retire"]]
    for member in members:
        lines += [f"{member.host}: {step}"
                  for step in list(host_steps(cluster, member)) or ["keep package and settings"]]
        lines += [f"{member.host} reports: {problem}" for problem in member.survey.problems]
    lines += [f"{name}: is skipped" for name in plan["missed"]]
    if not cluster.by_hand:
        lines += ["etcdctl " + command for command in cluster.inventory[plan["via"]].survey.user_commands]
    if cluster.only_checks:
        lines += ["Ask first: " + each["text"] for each in questions(cluster)]
    return lines

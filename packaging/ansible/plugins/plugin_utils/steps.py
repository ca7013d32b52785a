"""The playbooks' steps on the control node. Each may be killed at any point, and taken again."""
from __future__ import annotations

import time
from typing import Callable

from ..module_utils.host import Failure, Result
from . import authority, settings
from .cluster import Cluster, Listed, find, run
from .inventory import CLIENT_PORT, METRICS_PORT, PEER_PORT, Member
from .record import OLD_DROPPED, STEADY

# A cluster refuses changes of members for some seconds after a member has connected.
SETTLING_S = 30


def without(names: list[str], name: str) -> list[str]:
    return [each for each in names if each != name]


def forget(cluster: Cluster, name: str) -> None:
    record = cluster.record
    authority.revoke(cluster, name)
    record.addresses.pop(name, None)
    record.leaving.pop(name, None)
    record.replacing = without(record.replacing, name)
    record.removed = sorted({*record.removed, name})


def begin_record(cluster: Cluster) -> None:
    """The CAs come first, so a record without them means that they were lost."""
    if not cluster.record.token:
        authority.issue(cluster)
        cluster.record.token = str(cluster.plan["label"])


def enrol(cluster: Cluster) -> Result:
    """Records the members, and makes their certificates and the operator's files. Returns the firewalls' rules."""
    record, members = cluster.record, cluster.planned("enrol")
    if cluster.plan["bootstraps"]:
        begin_record(cluster)
        record.initial_cluster = settings.initial_cluster(members)
        for name in record.addresses.keys() - {member.name for member in members}:
            forget(cluster, name)
    for member in members:
        if record.addresses.get(member.name, member.address) != member.address:
            authority.revoke(cluster, member.name)
        record.addresses[member.name] = member.address
        record.replicas = sorted(without(record.replicas, member.name) + [member.name] * member.is_replica)
        record.removed = without(record.removed, member.name)
    for name, rights in cluster.options.mapping("users").items():
        if rights == "absent":
            authority.revoke(cluster, name)
    cluster.save()
    authority.issue(cluster)
    cluster.write("env.sh", settings.shell_file(cluster).encode())
    cluster.write("prometheus.yml", settings.prometheus_file(cluster).encode())
    peers = list(record.addresses.values())
    rules = {}
    for member in cluster.planned("hosts"):
        clients = member.sources("clients")
        rules[member.host] = {str(CLIENT_PORT): clients if "any" in clients else clients + peers,
                              str(PEER_PORT): peers, str(METRICS_PORT): member.sources("monitors")}
    return {"firewalls": rules}


# ---- One member at a time ----


def entry_of(cluster: Cluster, member: Member) -> Listed:
    entry = find(cluster.member_list(cluster.timeout_s), member)
    if not entry:
        raise Failure(f"{member.host} is no member.")
    return entry


def schedule(cluster: Cluster) -> Result:
    """Waits for the members that were started, and returns the hosts that must restart and join."""
    for member in cluster.planned("start"):
        if member.survey.runs and not cluster.plan["bootstraps"] and cluster.plan["playbook"] != "restore":
            continue  # if it is sick, its new settings may be the cure
        wait_until_serving(cluster, member)
    listed = cluster.member_list(cluster.timeout_s)
    cluster.record.initial_cluster = ""
    cluster.save()
    due = [member for member in cluster.planned("start") if member.get("configured", {}).get("due")]
    entries = [(member, find(listed, member)) for member in cluster.planned("enrol")]
    return {"restart": [member.host for member in sorted(due, key=lambda member: cluster.serves(member.client_url))],
            "join": [member.host for member, entry in entries
                     if not entry or not entry.name or (entry.is_learner and not member.is_replica)]}


def wait_until_spare(cluster: Cluster, member: Member) -> None:
    entry = entry_of(cluster, member)
    if not entry.is_learner and sum(not each.is_learner for each in cluster.member_list()) < 3:
        if not cluster.options.flag("allow_downtime"):
            raise Failure("A cluster of one or two voters pauses while a member restarts. To accept that, add "
                          "-e coracle_allow_downtime=true.")
        return
    cluster.ask("member", "can-stop", entry.id, f"--wait-timeout={cluster.timeout_s}s")


def wait_until_serving(cluster: Cluster, member: Member) -> None:
    """A read passes under the alarm NOSPACE, which a new setting may cure. `endpoint health` does not."""
    if cluster.record.token:
        cluster.ask("get", "health", at=member.client_url, patience_s=cluster.timeout_s)
        return
    entry = entry_of(cluster, member)
    cluster.ask("get", "health", "--consistency=" + ("s" if entry.is_learner else "l"),
                at=",".join(entry.client_urls), patience_s=cluster.timeout_s)


def change_members(cluster: Cluster, is_done: Callable[[list[Listed]], bool], *words: str) -> None:
    """A change that has timed out may have happened, so the list decides whether to ask again."""
    deadline = time.monotonic() + SETTLING_S
    while not is_done(cluster.member_list()):
        try:
            cluster.change("member", *words)
            return
        except Failure:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)


def add_learner(cluster: Cluster, member: Member) -> None:
    change_members(cluster, lambda listed: find(listed, member) is not None,
                   "add", member.name, "--peer-urls", member.peer_url, "--learner")


def promote(cluster: Cluster, member: Member) -> None:
    if not member.is_replica:
        cluster.change("member", "add", member.name, "--peer-urls", member.peer_url, "--promote",
                       f"--wait-timeout={cluster.timeout_s}s")
    wait_until_serving(cluster, member)


def remove(cluster: Cluster) -> None:
    old_id = str(cluster.plan["target_id"])
    cluster.record.leaving[str(cluster.plan["target"])] = old_id
    cluster.record.replacing = without(cluster.record.replacing, cluster.plan["target"])
    cluster.save()
    change_members(cluster, lambda listed: all(entry.id != old_id for entry in listed), "remove", old_id)


def revoke(cluster: Cluster) -> None:
    name = str(cluster.plan["target"])
    forget(cluster, name)
    if cluster.plan["playbook"] == "replace":
        cluster.record.replacing.append(name)
    cluster.save()


def snapshot(cluster: Cluster) -> Result:
    """Returns the hosts to upgrade, and saves a snapshot if there are any."""
    members = cluster.planned("hosts")
    due = [member.host for member in members if member.get("checked")["due"] or not member.survey.runs]
    if due:
        entries = (entry_of(cluster, member) for member in reversed(members))
        source = next(entry for entry in entries if not entry.is_learner)
        cluster.ask("snapshot", "save", cluster.folder / f"before-upgrade-{cluster.plan['label']}.db",
                    f"--command-timeout={6 * cluster.timeout_s}s", at=source.client_urls[0])
        cluster.changed = True
    return {"due": due}


def store_index(cluster: Cluster) -> None:
    """Early etcd 3.3 and 3.4 repeat at a restart all changes of users since the last write, and then drop writes."""
    if cluster.ask("user", "list").strip() or cluster.ask("role", "list").strip():
        key = "coracle-before-upgrade-" + cluster.plan["label"]
        cluster.change("put", key, "1")
        cluster.change("del", key)


# ---- Certificates ----


def renew(cluster: Cluster) -> Result:
    """Returns the stage of the rotation. A rotation that has begun goes on with the CAs that it has made."""
    record = cluster.record
    for folder in authority.trusted_folders(cluster):
        run("etcdutl", "cert", "renew", folder)
    if cluster.plan["rotates"] and record.rotation == STEADY:
        authority.create(cluster, authority.folder_of(cluster, record.generation + 1))
        record.begin_next_stage()
        cluster.save()
    authority.issue(cluster)
    return {"stage": record.rotation}


def next_rotation_stage(cluster: Cluster) -> None:
    cluster.record.begin_next_stage()
    cluster.save()
    authority.issue(cluster)


# ---- The end ----


def finish(cluster: Cluster) -> Result:
    """Closes the run's work in the record. That comes last, because the same command then begins new work."""
    record, plan = cluster.record, cluster.plan
    if plan["missed"]:
        raise Failure(f"The other hosts are done, but not {', '.join(plan['missed'])}. Run deploy when all hosts are "
                      "up, or use replace or remove. Until then a missed host lacks new certificates and revocations.")
    try:
        findings = cluster.ask("doctor", patience_s=min(SETTLING_S, cluster.timeout_s)).splitlines()
    except Failure as failure:
        if record.restore:  # other playbooks may now fix what the doctor has found
            record.restore["serves"] = True
            cluster.save()
        raise Failure(f"All steps are done, but {failure}") from failure
    if record.token:
        if plan["rotates"] and record.rotation == OLD_DROPPED:
            record.generation, record.rotation = record.generation + 1, STEADY
        for member in cluster.planned("enrol"):
            record.replacing = without(record.replacing, member.name)
            record.leaving.pop(member.name, None)
        record.restore = {}
        cluster.save()
    return {"doctor": findings, "_ansible_verbose_always": True}

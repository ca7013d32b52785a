"""The playbooks' steps that ask the cluster or change the record. Each may be killed at any point, and taken again."""
from __future__ import annotations

import json
import secrets
import time
from typing import Callable

from ..module_utils import files
from ..module_utils.host import Failure, Result
from . import authority, report, settings, undoing
from .cluster import Cluster, Listed, find, hosts_of
from .inventory import Member
from .record import OLD_DROPPED, STEADY, Restore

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


def enrol(cluster: Cluster) -> None:
    """Records the members, and makes their certificates and the operator's files."""
    was_unstarted = cluster.record.note_restore(Restore.SWAPPED)
    if cluster.by_hand:
        if was_unstarted:
            cluster.save()
        return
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


def users(cluster: Cluster) -> None:
    """Root, one user for each host's backups, and those of the inventory."""
    record = cluster.record
    wanted = {"root": "root", **{name + "-backup": "absent" for name in record.removed},
              **{name + "-backup": "root" for name in record.addresses}, **cluster.options.mapping("users")}
    deletes = cluster.lists_users()
    if not cluster.by_hand and cluster.etcdctl(users=wanted, deletes_unlisted=deletes).get("needs_password"):
        path = cluster.folder / "root.password"
        if not path.exists():
            cluster.write(path.name, secrets.token_urlsafe(24).encode() + b"\n")
        cluster.etcdctl(users=wanted, deletes_unlisted=deletes, password=path.read_text())
    if record.note_restore(Restore.SERVING):  # other playbooks may now fix what the drill or the doctor finds
        if cluster.by_hand:  # its hosts have no token, and replace may change their addresses
            header = json.loads(cluster.ask("member", "list", "--write-out=json", patience_s=SETTLING_S))["header"]
            record.restore["cluster_id"] = f"{header['cluster_id']:x}"
        cluster.save()


# ---- One member at a time ----


def entry_of(listed: list[Listed], member: Member) -> Listed:
    entry = find(listed, member)
    if not entry:
        raise Failure(f"{member.host} is no member.")
    return entry


def schedule(cluster: Cluster) -> Result:
    """Waits for the members that were started, and returns the hosts that must restart and join."""
    started = cluster.planned("start")
    due = sorted((member for member in started if member.get("configured", {}).get("due")), key=lambda m: m.serves)
    for member in started:
        is_fresh = not member.survey.runs or cluster.plan["bootstraps"] or cluster.playbook == "restore"
        # New settings may cure an unhealthy member. If it has them already they may be the cause, and must not spread.
        if is_fresh or (not member.serves and member not in due and any(each.serves for each in due)):
            wait_until_serving(cluster, member)
    listed = cluster.member_list(cluster.timeout_s)
    if cluster.record.initial_cluster:
        cluster.record.initial_cluster = ""
        cluster.save()
    if not cluster.behind("configured") and cluster.record.note_restore(Restore.CONFIGURED):
        cluster.save()
    entries = [(member, find(listed, member)) for member in cluster.planned("enrol")]
    return {"restart": hosts_of(due),
            "join": [member.host for member, entry in entries
                     if not entry or not entry.name or (entry.is_learner and not member.is_replica)]}


def wait_until_spare(cluster: Cluster, member: Member) -> None:
    listed = cluster.member_list(cluster.timeout_s)
    entry = entry_of(listed, member)
    if not entry.is_learner and sum(not each.is_learner for each in listed) < 3:
        if not cluster.options.flag("allow_downtime"):
            raise Failure("A cluster of one or two voters pauses while a member restarts. To accept that, add "
                          "-e coracle_allow_downtime=true.")
        return
    try:
        cluster.ask("member", "can-stop", entry.id, f"--wait-timeout={cluster.timeout_s}s")
    except Failure as failure:
        raise Failure(f"{failure}\n{member.host} was not stopped. If the others are healthy, let the members reach "
                      "each other's client port.") from failure


def wait_until_serving(cluster: Cluster, member: Member) -> None:
    """A read passes under the alarm NOSPACE, which a new setting may cure. `endpoint health` does not."""
    is_plain_learner = cluster.by_hand and (member.survey.is_learner or member.is_replica)
    cluster.ask("get", "health", "--consistency=" + ("s" if is_plain_learner else "l"),
                at=member.survey.client_url if cluster.playbook == "upgrade" else member.client_url,
                patience_s=cluster.timeout_s)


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
    if not cluster.by_hand:
        cluster.record.leaving[str(cluster.plan["target"])] = old_id
        cluster.record.replacing = without(cluster.record.replacing, cluster.plan["target"])
        cluster.save()
    change_members(cluster, lambda listed: all(entry.id != old_id for entry in listed), "remove", old_id)


def give_up_removal(cluster: Cluster) -> None:
    raise Failure(f"The cluster has not confirmed the removal of {cluster.plan['target']}. The error is above." +
                  " The member was started again." * bool(cluster.plan["stop"]))


def revoke(cluster: Cluster) -> None:
    name = str(cluster.plan["target"])
    forget(cluster, name)
    if cluster.playbook == "replace":
        cluster.record.replacing.append(name)
    cluster.save()


def download(cluster: Cluster, saved: str, name: str) -> None:
    """Moves a file from the task's host to the cluster's folder."""
    part = cluster.folder / ".download.part"
    try:
        cluster.write(part.name, b"")
        cluster.link.fetch(saved, part)
    finally:
        cluster.link.delete(saved)
    files.sync(part)
    files.move(part, cluster.folder / name)


def snapshot(cluster: Cluster) -> None:
    saved = cluster.etcdctl(cluster.here.survey.client_url, snapshot_for=cluster.link.login_uid(),
                            timeout=6 * cluster.timeout_s)["output"]
    download(cluster, saved, f"before-upgrade-{cluster.plan['label']}.db")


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
        cluster.run("etcdutl", "cert", "renew", folder)
    if cluster.plan["rotates"] and record.rotation == STEADY:
        authority.create(cluster, authority.folder_of(cluster, record.generation + 1))
        record.begin_next_stage()
        cluster.save()
    authority.issue(cluster)
    return {"stage": record.rotation, "questions": report.question(
        cluster, f"Give every client its new files from {cluster.folder}/clients now. The old ones will stop working.")}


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
        raise Failure(f"All steps are done, but {failure}") from failure
    ending = {"undo": undoing.advice(cluster)} if cluster.playbook == "restore" else {}
    warnings = list(plan["unknown"])
    if ending and not cluster.results["coracle_restore"]["is_new"]:
        warnings.append(f"This run has only completed the restore {record.restore['label']}, and has read no backup.")
    if record.token or record.restore:
        if plan["rotates"] and record.rotation == OLD_DROPPED:
            record.generation, record.rotation = record.generation + 1, STEADY
        for member in cluster.planned("enrol"):
            record.replacing = without(record.replacing, member.name)
            record.leaving.pop(member.name, None)
        if cluster.playbook == "restore":
            record.restore = {}
        record.restore.pop("tokens", None)  # the rest keeps the repeated command from restoring again
        record.note_restore(Restore.CONFIGURED)
        cluster.save()
    backups = [f"{member.host}: {line}" for member in cluster.planned("hosts")
               for line in member.get("backed_up", {}).get("report", [])]
    return {"doctor": findings, "backups": backups, **ending, "warnings": warnings, "_ansible_verbose_always": True}

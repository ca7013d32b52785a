"""A restore: prepare, ask, stage on all hosts, commit, swap on all hosts, start.

After a lost majority, the snapshot comes from the survivor with the newest data. An undo takes it in the same way
from the folders that a restore has set aside (undoing.py).

Until the commit the old data is untouched, and a new run begins anew. After it, a run with the same source goes on
and does not restore again, because clients may already have written to the restored cluster. That holds until a run of
restore has finished, whichever playbooks run between.
"""
from __future__ import annotations

import json
import os
import re
import tempfile
from pathlib import Path

from ..module_utils.host import Failure, Result
from . import hosts, identity, report, settings, steps, undoing
from .cluster import Cluster, parse_members
from .inventory import Member, refuse
from .record import Restore

# Above a billion, or the backups would take each restore for one with the default bump that has lost writes.
REVISION_MARGIN = 1_050_000_000
ARCHIVE_FLAGS = {"time": "--time", "revision": "--rev", "timeline": "--timeline"}
FROM_ARCHIVE = "from-archive.db"
FROM_SURVIVOR = "restore -e coracle_survivor=newest"
START_OVER = "To replace the data once more, add -e coracle_start_over=true."


def source_of(cluster: Cluster) -> list[str]:
    """The snapshot, the survivor, or the archive with the flags that choose a moment. An undo overrules these,
    because its printed command must work with an inventory that names a backup."""
    options = cluster.options
    if options.get("undo"):
        return [f"old-{options.get('undo')}"]
    flags = [f"{flag}={options.get(name)}" for name, flag in ARCHIVE_FLAGS.items() if options.get(name) is not None]
    given = [name for name in ("snapshot", "archive", "survivor") if options.get(name)]
    if len(given) != 1 or (flags and given != ["archive"]):
        raise Failure("Give either coracle_snapshot=FILE, or coracle_archive=ARCHIVE and perhaps coracle_time, or "
                      "after a lost majority coracle_survivor=newest.")
    if options.get("survivor"):
        return ["survivor"]
    if options.get("snapshot"):
        return [str(options.path("snapshot"))]
    archive = str(options.get("archive"))
    return [archive if "://" in archive else str(options.path("archive")), *flags]


def status_of(cluster: Cluster, snapshot: Path) -> Result:
    return json.loads(cluster.run("etcdutl", "snapshot", "status", snapshot, "--write-out=json").stdout)


def require_target(cluster: Cluster, source: list[str], environment: dict[str, str]) -> None:
    """The archivers follow a restored cluster at once, so the newest timeline may be the mistake to be corrected."""
    if not cluster.record.restore or set(source[1:]) - {"--time=latest", "--rev=0", "--timeline=0"}:
        return
    spans = json.loads(cluster.run("etcd-backup", "list", source[0], "-w", "json", environment=environment).stdout)
    ends = {span["timeline"]: span["to"] for span in spans}
    if len(ends) > 1:
        raise Failure("\n".join([
            f"The restore {cluster.record.restore['label']} is not complete, and the archive's newest timeline may "
            "hold only what it has restored. Choose one with coracle_timeline.",
            *(f"Timeline {number} ends at {end}." for number, end in ends.items()), *undoing.advice(cluster)]))


def read_archive(cluster: Cluster, source: list[str], snapshot: Path) -> tuple[Result, list[str], int]:
    """Returns the status of the new snapshot, what etcd-backup has said, and the bump that passes the archive's other
    timelines, or 0. Its warnings are on stderr."""
    options = cluster.options
    keys = {"BACKUP_KEY_FILE": str(options.path("backup_key_file"))} if options.get("backup_key_file") else {}
    environment = {} if "BACKUP_KEY_FILE" in os.environ else keys
    require_target(cluster, source, environment)
    snapshot.unlink(missing_ok=True)
    flags = [*source[1:], *["--old-users"] * options.flag("old_users"), *["--new-users"] * options.flag("new_users")]
    done = cluster.run("etcd-backup", "snapshot", source[0], snapshot, *flags, environment=environment)
    said = [line for line in (done.stdout + done.stderr).splitlines()
            if "--bump-revision" not in line and str(snapshot) not in line]
    bump = re.search(r"--bump-revision (\d+)", done.stdout)
    return status_of(cluster, snapshot), said, int(bump[1]) if bump else 0


def left_out(cluster: Cluster) -> set[str]:
    members = cluster.planned("hosts")
    if not cluster.by_hand:
        return set(cluster.record.addresses.values()) - {member.address for member in members}
    listed = {entry.name for m in members if m.survey.listed for entry in parse_members(m.survey.listed) if entry.name}
    return listed - {member.name for member in members}


def first_revision(cluster: Cluster, saved: int) -> int:
    """A revision that no client has seen, as far as the record, the hosts and the backups show."""
    shown = [max(member.survey.revision, member.survey.highest_revision) for member in cluster.inventory.values()]
    return max(saved, cluster.record.restored_revision, *shown) + REVISION_MARGIN


def request_of(cluster: Cluster, members: list[Member], status: Result) -> str:
    return json.dumps([source_of(cluster), status, settings.initial_cluster(members)])


def goes_on(cluster: Cluster, members: list[Member], request: str) -> bool:
    """Once the restored cluster has served, other hosts are no reason to begin anew, unless its majority is lost."""
    record, begun, voters = cluster.record, cluster.record.restore, [m for m in members if not m.is_replica]
    if not begun or cluster.options.flag("start_over"):
        return False
    if record.restore_stage < Restore.SERVING:
        return begun["request"] == request and all(m.survey.has_data or begun["label"] in m.survey.staged
                                                   for m in voters)
    *backup, first_voters = json.loads(begun["request"])
    if backup != json.loads(request)[:-1]:
        return False
    kept = {m.name for m in voters if m.survey.has_data and
            (cluster.by_hand or record.addresses.get(m.name) == m.address)}
    recorded = record.addresses.keys() - record.replicas
    if 2 * len(kept) <= len(recorded or {entry.partition("=")[0] for entry in first_voters.split(",")}):
        return False
    refuse(sorted({*recorded, *(m.name for m in voters)} - kept),
           "lacks the restored data, or differs between the inventory and the cluster. The other hosts have served "
           f"since this restore began, so correct the inventory, or use replace or remove. {START_OVER}")
    return True


# ---- Survivors ----


def holders(cluster: Cluster, members: list[Member]) -> list[Member]:
    """The hosts with data of this cluster. One that an earlier restore has left out may have a longer log."""
    record = cluster.record
    return [m for m in members if m.survey.has_data and (m.survey.token or cluster.by_hand) and
            (not record.token or record.addresses.get(m.name) == m.address)]


def survivors(cluster: Cluster, members: list[Member]) -> list[Member]:
    """For the plan. Empty unless an undo or a restore from a survivor begins."""
    word, begun = str(cluster.options.get("survivor") or ""), cluster.record.restore
    if not (word or cluster.options.get("undo")) or goes_on(cluster, members, request_of(cluster, members, {})):
        return []
    if cluster.options.get("undo"):
        found = [m for m in undoing.keepers(cluster, members) if word in ("", "newest", m.host, m.name)]
        if not found:
            raise Failure(f"coracle_survivor={word} names no host with {source_of(cluster)[0]}.")
        return found
    if begun and cluster.record.restore_stage < Restore.SERVING:
        raise Failure("\n".join(["Another restore is not complete, so the hosts' data cannot be compared. Give "
                                 f"coracle_snapshot. A survivor's is in {cluster.folder}.", *undoing.advice(cluster)]))
    if any(member.survey.listed for member in members):
        raise Failure("The cluster has a quorum. Use replace for a lost member.")
    found = holders(cluster, members) if word == "newest" else [
        m for m in members if word in (m.host, m.name) and m.survey.has_data]
    if not found:
        raise Failure(f"coracle_survivor={word} finds no data of this cluster. Give `newest` or a host with data, or "
                      "restore a backup.")
    identity.require_one_cluster(found)
    return found


def stop_survivor(cluster: Cluster) -> Result:
    found = cluster.call("survivor", data_dir=cluster.here.data_dir, folder=undoing.folder_on(cluster, cluster.here))
    return {key: found[key] for key in ("log_end", "cluster_id", "history_id")}


def choose_survivor(cluster: Cluster) -> Result:
    """`etcdutl newest` has the rule."""
    stopped = {each["item"]: each for each in cluster.results["coracle_stopped"]["results"]}
    lines, told = [], []
    for host, each in stopped.items():
        term, entry = each.get("log_end") or ("", "")
        lines.append(f"{host} cluster={each['cluster_id']} history={each['history_id']} term={term} entry={entry}")
        told += [f"{host}: its log ends at term {term}, entry {entry}."] if each.get("log_end") else []
    if len(stopped) == 1:
        return {"host": next(iter(stopped)), "report": told}
    try:
        return {"host": cluster.run("etcdutl", "newest", stdin="\n".join(lines)).stdout.strip(), "report": told}
    except Failure as refusal:
        raise Failure(" ".join([f"{refusal}\nName a host in coracle_survivor.", *told])) from refusal


def survivor_snapshot(cluster: Cluster) -> Path:
    return cluster.folder / f"survivor-{cluster.plan['label']}.db"


def save_survivor(cluster: Cluster) -> None:
    saved = cluster.call("survivor", data_dir=cluster.here.data_dir, label=cluster.plan["label"],
                         folder=undoing.folder_on(cluster, cluster.here), snapshot_for=cluster.link.login_uid(),
                         timeout=cluster.timeout_s)["output"]
    steps.download(cluster, saved, survivor_snapshot(cluster).name)


def newer_data(cluster: Cluster, revision: int) -> list[str]:
    members = cluster.planned("hosts")
    found = [f"{m.host} holds newer data, up to revision {m.survey.revision}." if m.survey.revision else
             f"{m.host} does not answer, and may hold newer data."
             for m in holders(cluster, members) if not 0 < m.survey.revision <= revision]
    if found and not any(member.survey.listed for member in members):
        found.append(f"To keep it, use `{FROM_SURVIVOR}` instead.")
    return found


# ---- The steps of every restore ----


def prepare(cluster: Cluster) -> Result:
    members, source = cluster.planned("hosts"), source_of(cluster)
    snapshot, voters, is_undo = Path(source[0]), settings.initial_cluster(members), cluster.options.get("undo")
    status = status_of(cluster, snapshot) if cluster.options.get("snapshot") and not is_undo else {}
    request, has_asked = request_of(cluster, members, status), bool(cluster.plan["survivors"])
    if goes_on(cluster, members, request):
        label = cluster.record.restore["label"]
        return {"is_new": False, "label": label, "questions": [],
                "report": [f"The restore {label} goes on, and keeps all writes since it began. {START_OVER}"]}
    remarks: list[str] = []
    bump = 0
    if cluster.plan["survivors"] and cluster.only_checks:
        return {"questions": [], "report": ["The survivors are compared only after they have stopped."]}
    if cluster.plan["survivors"]:
        chosen, snapshot = cluster.results["coracle_chosen"], survivor_snapshot(cluster)
        source, status, remarks = [chosen["host"]], status_of(cluster, snapshot), chosen["report"]
    elif not status and cluster.only_checks:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
            status, remarks, bump = read_archive(cluster, source, Path(scratch, FROM_ARCHIVE))
    elif not status:
        snapshot = cluster.folder / FROM_ARCHIVE
        status, remarks, bump = read_archive(cluster, source, snapshot)
    label, revision = cluster.plan["label"], max(first_revision(cluster, status["revision"]), status["revision"] + bump)
    question = (f"This stops {', '.join(cluster.plan['hosts'])}, and replaces all their data with "
                f"revision {status['revision']} of {' '.join(source)} ({status['totalKey']} keys).")
    if not has_asked:
        question = " ".join([*newer_data(cluster, status["revision"]), question])
    if left_out(cluster):
        question += (f" The cluster of {cluster.folder} loses {', '.join(sorted(left_out(cluster)))}. Keep those "
                     "stopped, because they keep the old data. For a second cluster, set coracle_dir.")
    common = ["--initial-cluster", voters, "--initial-cluster-token", label,
              f"--bump-revision={revision - status['revision']}", "--mark-compacted"]
    return {"is_new": True, "label": label, "request": request, "snapshot": str(snapshot), "revision": revision,
            "flags": {member.host: ["--name", member.name, "--initial-advertise-peer-urls", member.peer_url, *common]
                      for member in cluster.planned("start")},
            "report": [*remarks, question],
            "questions": [] if cluster.only_checks or has_asked else report.question(cluster, question)}


def stage(cluster: Cluster, snapshot: str) -> None:
    prepared = cluster.results["coracle_restore"]
    hosts.set_data(cluster, "staged", prepared["label"], snapshot=snapshot,
                   committed=cluster.record.restore.get("label"),
                   flags=list(prepared["flags"].get(cluster.here.host, [])))


def commit(cluster: Cluster) -> None:
    """All members get new keys, because lost hosts still have the old ones."""
    record, prepared = cluster.record, cluster.results["coracle_restore"]
    undo = undoing.note(cluster, str(prepared["label"]), source_of(cluster))
    if not cluster.by_hand:
        steps.begin_record(cluster)
    for name in list(record.addresses):
        steps.forget(cluster, name)
    record.initial_cluster, record.restored_revision = "", int(prepared["revision"])
    former_tokens = sorted({str(member.survey.token) for member in cluster.planned("hosts")})
    record.restore = {"request": str(prepared["request"]), "label": str(prepared["label"]), "tokens": former_tokens,
                      "hosts": identity.digest(cluster.planned("hosts")), "undo": undo}
    record.note_restore(Restore.COMMITTED)
    cluster.save()
    (cluster.folder / FROM_ARCHIVE).unlink(missing_ok=True)


def swap(cluster: Cluster) -> None:
    label = cluster.results["coracle_restore"]["label"]
    # A restore that 0.6.1 has begun has no such note.
    undo = cluster.record.restore.get("undo", {"label": label, "hosts": [cluster.here.host], "source": ""})
    hosts.set_data(cluster, "swapped", label, source=undo["source"],
                   undo_label=undo["label"] if cluster.here.host in undo["hosts"] else None)


def backup_settings(cluster: Cluster) -> None:
    """The archivers run throughout. If the inventory names another archive, they change to it while no member serves,
    so that each archive holds one cluster."""
    if cluster.here.survey.has_backups:
        hosts.try_backup_settings(cluster)


def users(cluster: Cluster) -> None:
    """The backup may lack authentication, or the users of the hosts' backups. So each host in turn tries to set them up
    as soon as a majority serves."""
    if (cluster.record.restore_stage < Restore.SERVING and cluster.has_started_majority() and
            cluster.here.host not in cluster.behind("configured")):
        cluster.member_list(min(steps.SETTLING_S, cluster.timeout_s))
        steps.users(cluster)

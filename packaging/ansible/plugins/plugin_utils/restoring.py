"""A restore: prepare, ask, stage on all hosts, commit, swap on all hosts, start.

After a lost majority, the snapshot comes from the survivor with the newest data.

Until the commit the old data is untouched, and a new run begins anew. After it, a run with the same source goes on
and does not restore again, because clients may already have written to the restored cluster.
"""
from __future__ import annotations

import json
import os
import tempfile
import time
from pathlib import Path

from ..module_utils.host import Failure, Result
from . import hosts, identity, report, settings, steps
from .cluster import Cluster, parse_members
from .inventory import Member, refuse

REVISION_MARGIN = 10**9
ARCHIVE_FLAGS = {"time": "--time", "revision": "--rev", "timeline": "--timeline"}
FROM_ARCHIVE = "from-archive.db"
FROM_SURVIVOR = "restore -e coracle_survivor=newest"


def source_of(cluster: Cluster) -> list[str]:
    """The snapshot, the survivor, or the archive with the flags that choose a moment."""
    options = cluster.options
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


def read_archive(cluster: Cluster, source: list[str], snapshot: Path) -> tuple[Result, list[str]]:
    """Returns the status of the new snapshot, and what etcd-backup has said. Its warnings are on stderr."""
    options = cluster.options
    keys = {"BACKUP_KEY_FILE": str(options.path("backup_key_file"))} if options.get("backup_key_file") else {}
    snapshot.unlink(missing_ok=True)
    done = cluster.run("etcd-backup", "snapshot", source[0], snapshot, *source[1:],
                       environment={} if "BACKUP_KEY_FILE" in os.environ else keys)
    said = [line for line in (done.stdout + done.stderr).splitlines()
            if "--bump-revision" not in line and str(snapshot) not in line]
    return status_of(cluster, snapshot), said


def left_out(cluster: Cluster) -> set[str]:
    members = cluster.planned("hosts")
    if not cluster.by_hand:
        return set(cluster.record.addresses.values()) - {member.address for member in members}
    listed = {entry.name for m in members if m.survey.listed for entry in parse_members(m.survey.listed) if entry.name}
    return listed - {member.name for member in members}


def first_revision(cluster: Cluster, saved: int) -> int:
    """A revision that no client has seen. If hosts and record are lost, the clock gives one, unless the cluster has
    averaged 10,000 writes a second. A finer clock would pass the 14 digits with which Lua's clients write numbers."""
    return max(time.time_ns() // 100_000, max(saved, cluster.record.restored_revision) + REVISION_MARGIN)


def request_of(cluster: Cluster, members: list[Member], status: Result) -> str:
    return json.dumps([source_of(cluster), status, settings.initial_cluster(members)])


def goes_on(cluster: Cluster, members: list[Member], request: str) -> bool:
    begun = cluster.record.restore
    return begun.get("request") == request and all(m.survey.has_data or begun["label"] in m.survey.staged
                                                   for m in members if not m.is_replica)


# ---- Survivors ----


def holders(cluster: Cluster, members: list[Member]) -> list[Member]:
    """The hosts with data of this cluster. One that an earlier restore has left out may have a longer log."""
    record = cluster.record
    return [m for m in members if m.survey.has_data and (m.survey.token or cluster.by_hand) and
            (not record.token or record.addresses.get(m.name) == m.address)]


def survivors(cluster: Cluster, members: list[Member]) -> list[Member]:
    """For the plan. Empty unless a restore from a survivor begins."""
    word, begun = str(cluster.options.get("survivor") or ""), cluster.record.restore
    if not word or goes_on(cluster, members, request_of(cluster, members, {})):
        return []
    if begun and not begun.get("serves"):
        raise Failure("Another restore is not complete, so the hosts' data cannot be compared. Give coracle_snapshot. "
                      f"A survivor's is in {cluster.folder}.")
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
    found = cluster.call("survivor", data_dir=cluster.here.data_dir)
    return {key: found[key] for key in ("log_end", "cluster_id")}


def choose_survivor(cluster: Cluster) -> Result:
    """As in an election of raft, the last entry's term counts first, and then its index."""
    stopped = {each["item"]: each for each in cluster.results["coracle_stopped"]["results"]}
    ends = {host: list(each.get("log_end", [])) for host, each in stopped.items()}
    told = [f"{host}: its log ends at term {end[0]}, entry {end[1]}." for host, end in ends.items() if end]
    refuse((host for host, end in ends.items() if not end and len(ends) > 1),
           " ".join(["has a damaged log, or Coracle 0.3.0. Name a host in coracle_survivor.", *told]))
    if cluster.by_hand and len(ends) > 1:  # no record tells which host an earlier restore has left out
        ids = {m.host: stopped[m.host]["cluster_id"] or m.survey.cluster_id for m in cluster.planned("survivors")}
        if len(set(ids.values())) > 1 or not all(ids.values()):
            named = ", ".join(f"{host} ({cluster_id or 'unknown'})" for host, cluster_id in ids.items())
            raise Failure(" ".join([f"The survivors may be of different clusters: {named}. Name a host in "
                                    "coracle_survivor.", *told]))
    return {"host": max(ends, key=ends.__getitem__), "report": told}


def survivor_snapshot(cluster: Cluster) -> Path:
    return cluster.folder / f"survivor-{cluster.plan['label']}.db"


def save_survivor(cluster: Cluster) -> None:
    saved = cluster.call("survivor", data_dir=cluster.here.data_dir, label=cluster.plan["label"],
                         snapshot_for=cluster.link.login_uid(), timeout=cluster.timeout_s)["output"]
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
    snapshot, voters = Path(source[0]), settings.initial_cluster(members)
    status = status_of(cluster, snapshot) if cluster.options.get("snapshot") else {}
    request, has_asked = request_of(cluster, members, status), bool(cluster.plan["survivors"])
    if goes_on(cluster, members, request):
        return {"is_new": False, "label": cluster.record.restore["label"], "questions": [],
                "report": ["The restore that has begun goes on."]}
    remarks: list[str] = []
    if cluster.plan["survivors"] and cluster.only_checks:
        return {"questions": [], "report": ["The survivors are compared only after they have stopped."]}
    if cluster.plan["survivors"]:
        chosen, snapshot = cluster.results["coracle_chosen"], survivor_snapshot(cluster)
        source, status, remarks = [chosen["host"]], status_of(cluster, snapshot), chosen["report"]
    elif not status and cluster.only_checks:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
            status, remarks = read_archive(cluster, source, Path(scratch, FROM_ARCHIVE))
    elif not status:
        snapshot = cluster.folder / FROM_ARCHIVE
        status, remarks = read_archive(cluster, source, snapshot)
    label, revision = cluster.plan["label"], first_revision(cluster, status["revision"])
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
                   flags=list(prepared["flags"].get(cluster.here.host, [])))


def commit(cluster: Cluster) -> None:
    """All members get new keys, because lost hosts still have the old ones."""
    record, prepared = cluster.record, cluster.results["coracle_restore"]
    if not cluster.by_hand:
        steps.begin_record(cluster)
    for name in list(record.addresses):
        steps.forget(cluster, name)
    record.initial_cluster, record.restored_revision = "", int(prepared["revision"])
    former_tokens = sorted({str(member.survey.token) for member in cluster.planned("hosts")})
    record.restore = {"request": str(prepared["request"]), "label": str(prepared["label"]), "tokens": former_tokens,
                      "hosts": identity.digest(cluster.planned("hosts")), "awaits_hosts": True}
    cluster.save()
    (cluster.folder / FROM_ARCHIVE).unlink(missing_ok=True)


def swap(cluster: Cluster) -> None:
    hosts.set_data(cluster, "swapped", cluster.results["coracle_restore"]["label"])


def backup_settings(cluster: Cluster) -> None:
    """The archivers run throughout. If the inventory names another archive, they change to it while no member serves,
    so that each archive holds one cluster."""
    if cluster.here.survey.has_backups:
        hosts.try_backup_settings(cluster)


def users(cluster: Cluster) -> None:
    """The backup may lack authentication, or the users of the hosts' backups. So each host in turn tries to set them up
    as soon as a majority serves."""
    if (not cluster.record.restore.get("serves") and cluster.has_started_majority() and
            cluster.here.host not in cluster.behind("configured")):
        cluster.member_list(min(steps.SETTLING_S, cluster.timeout_s))
        steps.users(cluster)

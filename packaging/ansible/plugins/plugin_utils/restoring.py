"""A restore: prepare, ask, stage on all hosts, commit, swap on all hosts, start.

Until the commit the old cluster is untouched, and a new run begins anew. After it, a run with the same source goes on
and does not restore again, because clients may already have written to the restored cluster.
"""
from __future__ import annotations

import json
import os
import tempfile
import time
from pathlib import Path

from ..module_utils.host import Failure, Result
from . import identity, report, settings, steps
from .cluster import Cluster, parse_members

REVISION_MARGIN = 10**9
ARCHIVE_FLAGS = {"time": "--time", "revision": "--rev", "timeline": "--timeline"}
FROM_ARCHIVE = "from-archive.db"


def source_of(cluster: Cluster) -> list[str]:
    """The snapshot, or the archive with the flags that choose a moment."""
    options = cluster.options
    flags = [f"{flag}={options.get(name)}" for name, flag in ARCHIVE_FLAGS.items() if options.get(name) is not None]
    if bool(options.get("snapshot")) == bool(options.get("archive")) or (flags and options.get("snapshot")):
        raise Failure("Give either coracle_snapshot=FILE, or coracle_archive=ARCHIVE and perhaps coracle_time.")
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


def prepare(cluster: Cluster) -> Result:
    members, source, begun = cluster.planned("hosts"), source_of(cluster), cluster.record.restore
    snapshot, voters = Path(source[0]), settings.initial_cluster(members)
    status = status_of(cluster, snapshot) if cluster.options.get("snapshot") else {}
    request = json.dumps([source, status, voters])
    if begun.get("request") == request and all(member.survey.has_data or begun["label"] in member.survey.staged
                                               for member in cluster.planned("start")):
        return {"is_new": False, "label": begun["label"], "questions": [],
                "report": ["The restore that has begun goes on."]}
    remarks: list[str] = []
    if not status and cluster.only_checks:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
            status, remarks = read_archive(cluster, source, Path(scratch, FROM_ARCHIVE))
    elif not status:
        snapshot = cluster.folder / FROM_ARCHIVE
        status, remarks = read_archive(cluster, source, snapshot)
    label, revision = cluster.plan["label"], first_revision(cluster, status["revision"])
    question = (f"This stops {', '.join(cluster.plan['hosts'])}, and replaces all their data with "
                f"revision {status['revision']} of {' '.join(source)} ({status['totalKey']} keys).")
    if left_out(cluster):
        question += (f" The cluster of {cluster.folder} loses {', '.join(sorted(left_out(cluster)))}. Keep those "
                     "stopped, because they keep the old data. For a second cluster, set coracle_dir.")
    common = ["--initial-cluster", voters, "--initial-cluster-token", label,
              f"--bump-revision={revision - status['revision']}", "--mark-compacted"]
    return {"is_new": True, "label": label, "request": request, "snapshot": str(snapshot), "revision": revision,
            "flags": {member.host: ["--name", member.name, "--initial-advertise-peer-urls", member.peer_url, *common]
                      for member in cluster.planned("start")},
            "report": [*remarks, question],
            "questions": [] if cluster.only_checks else report.question(cluster, question)}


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
                      "hosts": identity.digest(cluster.planned("hosts"))}
    cluster.save()
    (cluster.folder / FROM_ARCHIVE).unlink(missing_ok=True)

"""The way back from a restore: the folders `old-LABEL`, in which the hosts keep the cluster that it has replaced.

Those folders are the only record, so an undo also works after the loss of the control node's folder.
"""
from __future__ import annotations

import shlex

from ..module_utils.host import Failure, Result
from .cluster import Cluster, hosts_of
from .inventory import Member
from .record import Restore


def unstarted(cluster: Cluster) -> Result:
    """What `note` has returned for a restore that has started no member. Some hosts may still run the old cluster."""
    begun = cluster.record.restore
    return dict(begun["undo"]) if cluster.record.restore_stage == Restore.COMMITTED else {}


def note(cluster: Cluster, label: str, source: list[str]) -> Result:
    """For the record: which hosts hold the cluster that a restore replaces, and under which label they keep it.
    A restore that overtakes an unstarted one replaces the same cluster, whose folders must all have one name."""
    record = cluster.record
    holders = [m for m in cluster.planned("hosts") if m.survey.has_data and (m.survey.token or cluster.by_hand) and
               (not record.token or m.survey.name in record.addresses)]
    return unstarted(cluster) or {"label": label, "hosts": hosts_of(holders), "source": " ".join(source)}


def folder_on(cluster: Cluster, member: Member) -> str | None:
    """The folder with the data that coracle_undo asks for. None means the member's own data."""
    label = str(cluster.options.get("undo", ""))
    return "old-" + label if label in member.survey.set_aside else None


def keepers(cluster: Cluster, members: list[Member]) -> list[Member]:
    label, begun = str(cluster.options.get("undo")), unstarted(cluster)
    unswapped = begun["hosts"] if begun.get("label") == label else []
    found = [m for m in members if folder_on(cluster, m) or (m.host in unswapped and m.survey.has_data)]
    if not found:
        raise Failure("\n".join([f"No host has a folder old-{label} in its data directory.", *advice(cluster)]))
    return found


def command(cluster: Cluster, label: str) -> str:
    words = ["ansible-playbook", *(word for source in cluster.inventory_sources for word in ("-i", source))]
    if cluster.options.get("dir"):  # as YAML, because NAME=VALUE ends at a blank
        words += ["-e", f"{{coracle_dir: {cluster.options.path('dir')}}}"]
    return shlex.join([*words, "coracle.etcd.restore", "-e", "coracle_undo=" + label])


def advice(cluster: Cluster) -> list[str]:
    """A command for each restore that can be undone. That of the recorded restore comes last."""
    own = cluster.record.restore.get("undo", {})
    earlier = {label: source for member in cluster.inventory.values()
               for label, source in member.survey.set_aside.items() if source and label != own.get("label")}
    lines = [f"To return to the data from before the restore of {source}: {command(cluster, label)}"
             for label, source in sorted(earlier.items())]
    if own.get("hosts"):
        lines.append(f"To undo this restore: {command(cluster, own['label'])}")
    elif own:
        lines.append("These hosts had no data of the cluster, so this restore has replaced none.")
    return lines

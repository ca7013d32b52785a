"""Which cluster the hosts are, and so which folder is theirs. The inventory's name only names a new folder."""
from __future__ import annotations

import contextlib
import hashlib
from pathlib import Path
from typing import Iterator

from ..module_utils.host import Failure
from .inventory import Member
from .record import Record, Restore


def named_folder(options: Member) -> Path:
    return options.path("dir", "~/coracle/" + Path(str(options.variables.get("inventory_file") or "etcd")).stem)


def digest(members: list[Member]) -> str:
    return hashlib.sha256(" ".join(sorted(member.address for member in members)).encode()).hexdigest()[:8]


def outsiders(record: Record, members: list[Member]) -> list[str]:
    """The addresses of the record's voters that the inventory lacks, if they are a majority."""
    voters = {address for name, address in record.addresses.items() if name not in record.replicas}
    outside = voters - {member.address for member in members}
    return sorted(outside) if 2 * len(outside) > len(voters) else []


def require_equal(marks: dict[str, str]) -> None:
    groups = [", ".join(host for host in marks if marks[host] == mark) + f" ({mark})"
              for mark in sorted(set(marks.values()) - {""})]
    if len(groups) > 1:
        raise Failure(f"The inventory has hosts of different clusters: {' and '.join(groups)}. Correct it. If it is "
                      "right, stop the member that does not belong, and use replace or restore.")


def require_one_cluster(members: list[Member]) -> None:
    require_equal({member.host: member.survey.cluster_id for member in members})


def records_in(home: Path) -> Iterator[tuple[Path, Record]]:
    for path in home.glob("*/record.json"):
        with contextlib.suppress(Failure, OSError):
            yield path.parent.resolve(), Record.load(path.parent)


def fits(record: Record, members: list[Member]) -> bool:
    """New hosts have no token until the end of their restore."""
    tokens = {member.survey.token for member in members} - {""}
    if tokens:
        return not tokens.isdisjoint([record.token, *record.restore.get("tokens", [])])
    return (bool(record.token) and record.restore_stage < Restore.SERVING and
            record.restore.get("hosts") == digest(members))


def locate(members: list[Member], playbook: str) -> tuple[Path, bool]:
    """Returns the cluster's folder, and whether the cluster was set up by hand."""
    folder = named_folder(members[0])
    record, has_tokens = Record.load(folder), any(member.survey.token for member in members)
    if fits(record, members):
        return folder, False
    # If the named folder has another cluster, the inventory probably leads to the wrong hosts. Planning refuses that.
    if has_tokens and not record.token and not members[0].get("dir"):
        found = {path for path, each in records_in(folder.parent) if fits(each, members)}
        if len(found) > 1:
            raise Failure(f"The hosts fit several folders: {', '.join(sorted(map(str, found)))}. Correct the "
                          "inventory, or name the newest in coracle_dir.")
        if found:
            return found.pop(), False
    # A new host on which somebody has once started the package's default member is no cluster of its own.
    by_hand = any(m.survey.by_hand and (m.survey.is_configured or not record.token) for m in members)
    if not has_tokens and (playbook == "upgrade" or (by_hand and playbook in ("replace", "restore"))):
        if record.token and playbook != "upgrade":
            raise Failure(f"The hosts were set up by hand, but {folder} holds a cluster that deploy has made. Correct "
                          "the inventory, or name a new folder in coracle_dir.")
        is_taken = record.token or (record.restore and record.restore.get("hosts") != digest(members) and
                                    record.restore.get("cluster_id") not in [m.survey.cluster_id for m in members])
        return folder.with_name(f"{folder.name}-{digest(members)}") if is_taken else folder, True
    if not record.token:
        require_equal({member.host: member.survey.token for member in members})
    return folder, False

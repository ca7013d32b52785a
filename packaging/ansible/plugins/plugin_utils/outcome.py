"""The last lines of a run that fails: what is done, and what remains to do."""
from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Iterator, Sequence

from ansible import constants

from ..module_utils import files
from . import undoing
from .cluster import Cluster
from .record import Restore


def journal(cluster: Cluster) -> Path:
    """Each task has its own process. Ansible deletes this folder when the run ends."""
    return Path(constants.DEFAULT_LOCAL_TMP, f"coracle-{cluster.plan['label']}")


def note(cluster: Cluster, step: str, host: str) -> None:
    """The work goes on even if a full disk keeps it out of the report."""
    with contextlib.suppress(OSError), journal(cluster).open("a", encoding="utf-8") as file:
        file.write(f"{step} {host}\n")


def checklist(cluster: Cluster) -> Iterator[tuple[str, Sequence[str] | None, str]]:
    """The step that completes a piece of work, its hosts or None for the whole cluster, and its description."""
    plan, playbook = cluster.plan, cluster.playbook
    hosts, is_undo = plan["hosts"], cluster.options.get("undo")
    if playbook == "upgrade":
        due = cluster.results.get("coracle_upgrade", {}).get("due", hosts)
        yield "check_package", hosts, "pass the new release's preflight"
        if due:
            yield "snapshot", None, f"save a snapshot in {cluster.folder}"
        yield "wait_until_serving", due, "serve with the new package"
    elif playbook == "renew":
        yield "renew", None, "sign the certificates"
        yield ("finish", None, "replace the CAs") if plan["rotates"] else ("configure", hosts, "hand them out")
    else:
        yield "stop_survivor", plan["survivors"], "read the old data" if is_undo else "stop the survivors"
        yield "install_package", list(plan["packages"]), "install the package"
        if plan["target_leaves"]:
            yield "remove", None, f"remove the old member {plan['target']}"
        yield "retire", plan["retire"], "set the data aside"
        if playbook == "restore":
            yield "swap", hosts, "stop the old member, and put the restored data in place"
        yield "configure", hosts, "write keys and settings" + ", and start the member" * bool(plan["start"])
        schedule = cluster.results.get("coracle_schedule", {})
        yield "configure-restarted", schedule.get("restart", []), "restart with the new settings"
        joining = schedule.get("join", [host for host in plan["enrol"] if host not in plan["start"]])
        yield "promote", joining, "join the cluster"
    if playbook != "renew":
        yield "back_up", hosts, "check the backups"
    yield "finish", None, "pass the doctor's checks"


def state_of_restore(cluster: Cluster) -> list[str]:
    begun, prepared = cluster.record.restore, cluster.results.get("coracle_restore", {})
    if not begun or begun["label"] != prepared.get("label"):
        return ["This run has replaced no data."]
    if cluster.record.restore_stage >= Restore.SERVING:
        state = "The data is restored, and the cluster serves. The same command will not restore it again."
    else:
        state = "The restore has begun. The cluster may be down, or lack its users, until the restore is complete."
    if cluster.options.flag("start_over"):
        state += " But leave coracle_start_over out from now on."
    return [state, *undoing.advice(cluster)]


def describe(cluster: Cluster) -> list[str]:
    noted = [line.partition(" ") for line in files.read(journal(cluster)).splitlines()]
    done: list[str] = []
    to_do: list[str] = []
    for step, hosts, text in checklist(cluster):
        passed = {host for name, _, host in noted if name == step}
        if hosts is None:
            (done if passed else to_do).append(text)
            continue
        for lines, names in (done, passed.intersection(hosts)), (to_do, set(hosts) - passed):
            if names:
                lines.append(f"{text} ({', '.join(sorted(names))})")
    to_do += [f"run deploy when {name} is back, or replace or remove it" for name in cluster.plan["missed"]]
    has_joined = any(name == "promote" for name, _, _ in noted)
    if cluster.by_hand and cluster.playbook == "replace" and has_joined:  # no record would tell a second run
        advice = "Fix the error. Another run would replace the new member."
    else:
        advice = "Fix the error, and run the same command again."
    return [*(state_of_restore(cluster) if cluster.playbook == "restore" else []),
            *(f"Done: {line}." for line in done), *(f"To do: {line}." for line in to_do), advice]

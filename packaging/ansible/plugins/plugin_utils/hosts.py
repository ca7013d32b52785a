"""The steps on one host. They hand keys and settings to its modules, so no variable of Ansible ever holds them."""
from __future__ import annotations

import base64
import contextlib
import os
import socket

from ..module_utils import files
from ..module_utils.etcdctl import UPGRADE_ETCDCTL
from ..module_utils.host import Failure, Result
from . import authority, identity, settings, variables
from .cluster import Cluster
from .inventory import BACKUP_METRICS_PORT, CLIENT_PORT, Member, with_port


def given_endpoint(cluster: Cluster, member: Member) -> str | None:
    """The other endpoints of coracle_etcdctl may be those of another cluster."""
    prefixes = tuple(with_port(address, 0)[:-1] for address in member.addresses)
    return next((each for each in cluster.given_flags().get("ETCDCTL_ENDPOINTS", "").split(",")
                 if each.rpartition("//")[2].startswith(prefixes)), None)


def survey(cluster: Cluster) -> Result:
    member, is_root = cluster.here, cluster.link.login_uid() == 0
    if is_root:
        cluster.link.drop_become()
    arguments: Result = {"data_dir": member.data_dir, "address": member.address, "login": cluster.given_login(),
                         "endpoint": given_endpoint(cluster, member), "deploys": cluster.playbook == "deploy"}
    if cluster.playbook not in ("upgrade", "renew"):
        arguments.update(settings=settings.lines(settings.lasting_settings(member)),
                         backup=settings.backup_conf(cluster, member), firewall=settings.firewall(member, []))
    if cluster.playbook == "restore":
        arguments.update(outsiders=identity.outsiders(cluster.record, list(cluster.inventory.values())),
                         authority=files.read(cluster.folder / "clients/ca.crt"), finds_revision=True)
    elif "settings" in arguments and cluster.lists_users():
        variables.check_users(cluster)
        arguments["users"] = dict(cluster.options.mapping("users"))
    with contextlib.ExitStack() as stack:
        if arguments.get("firewall") and "any" not in member.sources("clients"):
            with contextlib.suppress(OSError):  # a control node that has a route counts as a connected client
                stack.enter_context(socket.create_connection((member.address, CLIENT_PORT), 1))
        found = cluster.call("survey", **arguments)["survey"]
    return {"survey": found, "is_root": is_root}


def upload(cluster: Cluster, source: str, target: str, mode: str) -> None:
    cluster.changed |= cluster.link.upload(source, target, mode)


def check_package(cluster: Cluster, path: str) -> Result:
    found = cluster.call("software", state="checked", path=path, preflight=os.environ.get("CORACLE_PREFLIGHT"))
    return {key: found[key] for key in ("due", "version", "v2") if key in found}


def install_package(cluster: Cluster, path: str, takeover: str | None = None) -> None:
    cluster.call("software", state="installed", path=path, takeover=takeover,
                 preflight=os.environ.get("CORACLE_PREFLIGHT"))


def sync_time(cluster: Cluster) -> None:
    cluster.call("time_sync")


def admit_members(cluster: Cluster) -> None:
    cluster.call("member_ports")


def set_service(cluster: Cluster, state: str) -> None:
    cluster.call("ansible.builtin.systemd", name="etcd.service", state=state)


def copy_data(cluster: Cluster) -> None:
    folders = cluster.here.get("checked")["v2"]
    cluster.call("data", state="copied", data_dir=folders["data"], wal_dir=folders["wal"], label=cluster.plan["label"])


def set_data(cluster: Cluster, state: str, label: str = "", **arguments: object) -> None:
    cluster.call("data", state=state, data_dir=cluster.here.data_dir, label=label or cluster.plan["label"],
                 by_hand=cluster.by_hand, **arguments)


def retire(cluster: Cluster) -> None:
    """A key file that the operator has put there may be the only copy."""
    is_ours = settings.key_file(cluster, cluster.here) and cluster.here.survey.backup_keys
    key_file = settings.backup_settings(cluster.here)["BACKUP_KEY_FILE"] if is_ours else None
    set_data(cluster, "emptied" if cluster.playbook == "replace" else "retired", key_file=key_file)


def configure(cluster: Cluster, state: str = "") -> Result:
    """The states are those of the module member, and `verified`: configured, and serving no worse than before."""
    member, plan, is_verified = cluster.here, cluster.plan, state in ("verified", "restarted")
    if not state:
        state = "restarted" if member.host in plan["restart"] else "started" if member.host in plan["start"] else ""
    if cluster.by_hand:
        if state == "started":
            set_data(cluster, state, join=",".join(m.peer_url for m in cluster.planned("hosts") if m is not member))
        return {"due": False}
    tls, peers = authority.member_files(cluster, member.name), list(cluster.record.addresses.values())
    due = cluster.call(
        "member", state=state if state in ("started", "restarted") else "configured", data_dir=member.data_dir,
        settings=settings.etcd_conf(cluster, member), shell=settings.profile(cluster, member),
        firewall=None if cluster.playbook == "renew" else settings.firewall(member, peers),
        tls={name: base64.b64encode(content).decode() for name, content in tls.items()},
        verify_at=member.client_url if is_verified else None, timeout=cluster.timeout_s)["due"]
    if cluster.playbook in ("restore", "replace") and not member.survey.has_backups:
        try_backup_settings(cluster)
    return {"due": due}


def try_backup_settings(cluster: Cluster) -> None:
    if cluster.here.host in cluster.plan["enrol"] and not cluster.by_hand:
        with contextlib.suppress(Failure):  # the member comes first; back_up tries again, and reports
            cluster.call("backups", **backup_arguments(cluster))


def backup_arguments(cluster: Cluster) -> Result:
    member, key_file = cluster.here, settings.key_file(cluster, cluster.here)
    return {"settings": settings.backup_conf(cluster, member), "keys": key_file and key_file.read_text(),
            "metrics_address": with_port(settings.listen_address(member), BACKUP_METRICS_PORT)}


def back_up(cluster: Cluster) -> Result:
    playbook, proof = cluster.playbook, "changes"
    if playbook == "deploy" or (playbook == "upgrade" and not cluster.results["coracle_upgrade"]["due"]):
        proof = "current"
    elif playbook in ("upgrade", "restore") or (cluster.here.host in cluster.plan["enrol"] and not cluster.by_hand):
        proof = "fresh"
    cluster.link.delete(str(UPGRADE_ETCDCTL))
    result = cluster.call("backups", proof=proof, timeout=cluster.timeout_s,
                          **({} if playbook == "upgrade" or cluster.by_hand else backup_arguments(cluster)))
    cluster.changed |= result["has_saved"] and playbook != "deploy"  # there, a change means that a host had drifted
    return {"report": result["report"]}

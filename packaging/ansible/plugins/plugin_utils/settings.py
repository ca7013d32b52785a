"""The text of the files that the playbooks write."""
from __future__ import annotations

import hashlib
import json
import os
import re
import shlex
from pathlib import Path
from typing import Any, Iterable, Mapping

from ..module_utils.etcdctl import OWN_LOGIN
from ..module_utils.host import Failure
from .cluster import Cluster
from .inventory import (ARCHIVER_METRICS_PORT, BACKUP_METRICS_PORT, CLIENT_PORT, METRICS_PORT, PEER_PORT, Member,
                        canonical_ip, url, with_port)
from .record import OLD_DROPPED

HEADER = "# The playbooks of coracle.etcd overwrite this file. Change the inventory instead.\n"
TLS = "/etc/etcd/tls"
# With these a member could bootstrap a cluster, or keep data where no playbook looks.
FORBIDDEN = ("ETCD_INITIAL_CLUSTER", "ETCD_JOIN", "ETCD_DISCOVERY", "ETCD_FORCE_NEW_CLUSTER", "ETCD_CONFIG_FILE",
             "ETCD_WAL_DIR")


def lines(variables: Mapping[str, Any]) -> str:
    text = ""
    for name, value in sorted(variables.items()):
        if isinstance(value, list):
            value = ",".join(map(str, value))
        value = str(value).lower() if isinstance(value, bool) else str(value)
        if not re.fullmatch(r"[A-Z][A-Z0-9_]*", name) or re.search(r"[\0\r\n]", value):
            raise Failure(f"The setting {name} has a wrong name, or a line break in its value.")
        text += '{}="{}"\n'.format(name, re.sub(r'[\\"$`]', r"\\\g<0>", value))
    return text


def initial_cluster(members: Iterable[Member]) -> str:
    return ",".join(sorted(f"{member.name}={each}" for member in members if not member.is_replica
                           for each in member.peer_url.split(",")))


def listen_address(member: Member) -> str:
    return canonical_ip(member.address) or "0.0.0.0"


def variable_of(flag: str) -> str:
    return "ETCD_" + str(flag).upper().replace("-", "_").removeprefix("ETCD_")


def lasting_settings(member: Member) -> dict[str, Any]:
    listen = listen_address(member)
    defaults = {
        "ETCD_LISTEN_CLIENT_URLS": url(listen, CLIENT_PORT),
        "ETCD_LISTEN_PEER_URLS": url(listen, PEER_PORT),
        "ETCD_LISTEN_METRICS_URLS": "http://" + with_port(listen, METRICS_PORT),
        "ETCD_AUTO_COMPACTION_RETENTION": "1h",
        "ETCD_AUTO_COMPACTION_AT_QUOTA": 80,
        "ETCD_MAX_LEARNERS": 5,
        "ETCD_STRICT_GUARDS": True,
    }
    fixed = {
        "ETCD_NAME": member.name,
        "ETCD_DATA_DIR": member.data_dir,
        "ETCD_ADVERTISE_CLIENT_URLS": member.client_url,
        "ETCD_INITIAL_ADVERTISE_PEER_URLS": member.peer_url,
        "ETCD_LEARNER_ROLE": "replica" if member.is_replica else "promote",
        "ETCD_CERT_FILE": f"{TLS}/server.pem",
        "ETCD_KEY_FILE": f"{TLS}/server.pem",
        "ETCD_CLIENT_CERT_AUTH": True,
        "ETCD_TRUSTED_CA_FILE": f"{TLS}/ca.crt",
        "ETCD_CLIENT_CRL_FILE": f"{TLS}/ca.crl",
        "ETCD_PEER_CERT_FILE": f"{TLS}/peer.pem",
        "ETCD_PEER_KEY_FILE": f"{TLS}/peer.pem",
        "ETCD_PEER_CLIENT_CERT_AUTH": True,
        "ETCD_PEER_TRUSTED_CA_FILE": f"{TLS}/peer-ca.crt",
        "ETCD_PEER_CRL_FILE": f"{TLS}/peer-ca.crl",
    }
    given = {variable_of(name): value for name, value in member.mapping("settings").items() if value is not None}
    for name in given:
        if name in fixed or name.startswith(FORBIDDEN):
            raise Failure(f"coracle_settings cannot set {name}.")
    return {**defaults, **given, **fixed}


def etcd_conf(cluster: Cluster, member: Member) -> str:
    record = cluster.record
    lasting = lines(lasting_settings(member))
    # Up to 0.9.0, only a restart closes the connections that a dropped CA has admitted.
    digest = hashlib.sha256(f"{lasting}{record.generation_from(OLD_DROPPED)}".encode()).hexdigest()
    if record.initial_cluster and not member.is_replica:
        first_start = {"ETCD_INITIAL_CLUSTER": record.initial_cluster, "ETCD_INITIAL_CLUSTER_TOKEN": record.token}
    else:
        others = [each for each in cluster.voter_urls(PEER_PORT) if each != member.peer_url]
        first_start = {"ETCD_JOIN": ",".join(others) or member.peer_url}
    return HEADER + lasting + lines({**first_start, "ANSIBLE_CLUSTER": record.token, "ANSIBLE_SETTINGS_DIGEST": digest})


def backup_settings(member: Member) -> dict[str, Any]:
    given = {name: value for name, value in member.mapping("backup").items() if value is not None}
    if member.get("backup_key_file"):
        given.setdefault("BACKUP_KEY_FILE", "/etc/etcd/backup.keys")
    if given.get("BACKUP_ARCHIVE"):
        given.setdefault("BACKUP_ARCHIVE_METRICS_ADDR", with_port(listen_address(member), ARCHIVER_METRICS_PORT))
    return given


def own_login(cluster: Cluster, member: Member) -> dict[str, str]:
    others = [each for each in cluster.voter_urls(CLIENT_PORT) if each != member.client_url]
    return {"ETCDCTL_ENDPOINTS": ",".join([member.client_url, *others]), **OWN_LOGIN}


def backup_conf(cluster: Cluster, member: Member) -> str:
    return HEADER + lines({**own_login(cluster, member), **backup_settings(member)})


def key_file(cluster: Cluster, member: Member) -> Path | None:
    """The backups' keys on the control node, if the host is to get them. A restore may have them from the shell."""
    if not backup_settings(member).get("BACKUP_KEY_FILE"):
        return None
    if member.get("backup_key_file"):
        return member.path("backup_key_file")
    of_shell = os.environ.get("BACKUP_KEY_FILE")
    return Path(of_shell) if of_shell and cluster.playbook == "restore" and not member.survey.backup_keys else None


def archiver_port(member: Member) -> int | None:
    backup = backup_settings(member)
    address, _, port = str(backup.get("BACKUP_ARCHIVE_METRICS_ADDR")).rpartition(":")
    is_reachable = backup.get("BACKUP_ARCHIVE") and port.isdigit() and not address.startswith(("127.", "[::1]"))
    return int(port) if is_reachable else None


def firewall(member: Member, peers: list[str]) -> dict[str, list[str]] | None:
    if not member.flag("firewall", True):
        return None
    clients = member.sources("clients")
    return {str(CLIENT_PORT): clients if "any" in clients else clients + peers, str(PEER_PORT): peers,
            **{str(port): member.sources("monitors")
               for port in (METRICS_PORT, BACKUP_METRICS_PORT, archiver_port(member)) if port}}


def exports(variables: Mapping[str, str], indent: str = "") -> str:
    return "".join(f"{indent}export {name}={shlex.quote(value)}\n" for name, value in variables.items())


def shell_file(cluster: Cluster) -> str:
    return HEADER + exports(cluster.environment())


def profile(cluster: Cluster, member: Member) -> str:
    """Only root can read the key."""
    return (f'{HEADER}if [ -r {TLS}/backup.pem ] && [ -z "${{ETCDCTL_ENDPOINTS:-}}" ]; then\n'
            f'{exports(own_login(cluster, member), "    ")}fi\n')


def prometheus_file(cluster: Cluster) -> str:
    addresses, name = cluster.record.addresses, cluster.folder.name
    archivers = [(addresses[m.name], archiver_port(m)) for m in cluster.inventory.values() if m.name in addresses]
    suffix = name.replace("etcd", "Etcd")  # the alerts take each job with "etcd" in its name for a job of members
    jobs = {"etcd-" + name: [with_port(address, METRICS_PORT) for address in addresses.values()],
            "coracle-backup-" + suffix: [with_port(address, BACKUP_METRICS_PORT) for address in addresses.values()],
            "coracle-archive-" + suffix: [with_port(address, port) for address, port in archivers if port]}
    return HEADER + """\
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [/usr/share/coracle/monitoring/alerts.yml]
scrape_configs:
""" + "".join(f"""\
  - job_name: {json.dumps(job)}
    static_configs:
      - targets: {json.dumps(sorted(targets))}
""" for job, targets in jobs.items() if targets)

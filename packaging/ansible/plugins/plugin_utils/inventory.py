"""One host of the group etcd: its variables, and what the survey has found there."""
from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Iterable, Mapping

from ansible.module_utils.parsing.convert_bool import boolean

from ..module_utils.host import Failure

CLIENT_PORT, PEER_PORT, METRICS_PORT = 2379, 2380, 2381
BACKUP_METRICS_PORT, ARCHIVER_METRICS_PORT = 2388, 2389
TAKEOVER_RPM = "etcd-*.coracle.noarch.rpm"
DEBIAN_MACHINES = {"x86_64": "amd64", "aarch64": "arm64"}


def canonical_ip(address: str) -> str | None:
    try:
        return str(ipaddress.ip_address(address))
    except ValueError:
        return None


def with_port(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def url(address: str, port: int) -> str:
    return "https://" + with_port(address, port)


def refuse(names: Iterable[str], reason: str) -> None:
    culprits = ", ".join(names)
    if culprits:
        raise Failure(f"{culprits}: {reason}")


def check_name(name: str) -> None:
    """Members and users share one folder of certificates. With "-backup", a name must fit a common name."""
    if not re.fullmatch(r"\w[\w.-]{0,56}", name, re.ASCII) or re.fullmatch(r"root|(peer-)?ca|.*-(peer|backup)", name):
        raise Failure(f"'{name}' cannot name a member (coracle_name) or a user. Use up to 57 letters, digits, dots and "
                      "dashes, and not root, ca, or the endings -peer and -backup.")


@dataclass
class Survey:
    token: str = ""  # of the cluster for which the playbooks have configured the host
    name: str = ""
    edition: int = 0  # of the record from which the host has its CAs and revocation lists
    version: str = ""
    package_format: str = ""
    machine: str = ""
    is_recent_debian: bool = False  # 12 or later, which has the libraries that the usual deb needs
    has_etcd_rpm: bool = False
    has_foreign_unit: bool = False
    shuts_out_members: bool = False  # from port 2379, by the rules of these playbooks
    runs: bool = False
    has_backups: bool = False  # with the settings of these playbooks, and turned on
    has_open_log: bool = False
    has_data: bool = False  # in the inventory's data directory
    is_data_dir_shared: bool = False
    other_data: tuple[str, ...] = ()
    staged: tuple[str, ...] = ()  # labels of restores
    set_aside: Mapping[str, str] = field(default_factory=dict)  # for each old-LABEL, the backup that has replaced it
    has_programs: bool = False  # Coracle's, from a package or the tarball
    outsiders: tuple[str, ...] = ()  # members that the inventory lacks, and that answer this host
    highest_revision: int = 0  # in its data, its old folders and its backups; only for a restore
    # The host's own settings.
    by_hand: bool = False
    is_configured: bool = False  # its name or URLs are not the package's defaults
    own: Mapping[str, str] = field(default_factory=dict)
    data_dir: str = ""
    client_url: str = ""
    # The answers of the host's member.
    cluster_id: str = ""
    member_id: str = ""
    is_learner: bool = False
    revision: int = 0
    used_bytes: int = 0
    listed: str = ""  # the member list in JSON, if a majority has confirmed it
    problems: tuple[str, ...] = ()  # only if it does not serve
    # What the inventory would change.
    mistake: str = ""
    is_address_local: bool = True
    new_settings: tuple[str, ...] = ()
    new_backup: tuple[str, ...] = ()
    backup_keys: tuple[str, ...] = ()  # fingerprints of the keys that the host has
    firewall: tuple[str, ...] = ()
    locked_out: tuple[str, ...] = ()
    user_commands: tuple[str, ...] = ()


class Member:
    def __init__(self, host: str, variables: Mapping[str, Any]) -> None:
        self.host, self.variables = str(host), variables
        self.name = str(self.get("name", host.replace(":", "-")))
        address, ssh_host = self.get("address") or variables.get("ansible_host"), variables.get("ansible_ssh_host")
        is_forwarded = re.fullmatch(r"localhost|127\.[\d.]+|::1", str(ssh_host))  # as by Vagrant
        # Clusters that 0.7.0 or earlier has deployed use the host's name despite ansible_ssh_host.
        given = [address] if address else [ssh_host, host] if ssh_host and not is_forwarded else [host]
        self.addresses = [canonical_ip(str(each)) or str(each).lower() for each in given]
        self.choose_address(None)
        self.data_dir = str(self.get("data_dir", "/var/lib/etcd"))
        self.is_replica = self.flag("replica")
        found = self.get("surveyed", {}).get("survey", {})
        self.is_up, self.survey = bool(found), Survey(**found)
        self.serves = bool(self.survey.cluster_id) and not self.survey.problems

    def choose_address(self, recorded: str | None) -> None:
        self.address = recorded if recorded and recorded in self.addresses else self.addresses[0]
        self.client_url, self.peer_url = url(self.address, CLIENT_PORT), url(self.address, PEER_PORT)

    def keep_own_settings(self) -> None:
        """For a cluster that was set up by hand: the inventory only says how to reach the host."""
        own = self.survey.own
        self.name, self.data_dir = own.get("name", "default"), self.survey.data_dir
        self.peer_url = own.get("initial-advertise-peer-urls", "http://localhost:2380")
        self.client_url = self.survey.client_url
        self.is_replica |= own.get("learner-role") == "replica"

    def get(self, name: str, default: Any = None) -> Any:
        value = self.variables.get("coracle_" + name)
        return default if value is None else value

    def flag(self, name: str, default: bool = False) -> bool:
        try:
            return boolean(self.get(name, default))
        except TypeError as error:
            raise Failure(f"coracle_{name} must be true or false") from error

    def mapping(self, name: str) -> Mapping[str, Any]:
        value = self.get(name, {})
        if not isinstance(value, Mapping):
            raise Failure(f"coracle_{name} must be a dictionary")
        refuse((str(key) for key in value if isinstance(key, bool) or not isinstance(key, (str, int))),
               f"YAML does not read this name in coracle_{name} as text. Put it in quotes.")
        return {str(key): each for key, each in value.items()}

    def sources(self, name: str) -> list[str]:
        value = self.get(name, "any")
        return [str(source) for source in value] if isinstance(value, list) else str(value).replace(",", " ").split()

    def path(self, name: str, default: str = ".") -> Path:
        """A relative path begins at the inventory."""
        return Path(str(self.variables.get("inventory_dir") or "."),
                    Path(str(self.get(name, default))).expanduser()).absolute()

    def package(self) -> str:
        place, machine, kind = self.path("package"), self.survey.machine, self.survey.package_format
        pattern = (f"coracle_*_{DEBIAN_MACHINES.get(machine, machine)}.deb" if kind == "deb"
                   else f"coracle-*.{machine}.rpm")
        found = [place] if place.is_file() and place.suffix == "." + kind else list(place.glob(pattern))
        if kind == "deb" and not (found and self.survey.is_recent_debian):
            found = list(place.glob(pattern.replace("coracle_", "coracle-static_"))) or found
        if len(found) != 1:
            raise Failure(f"{self.host} needs one package {pattern}, and {place} has {len(found)}. "
                          "Name the file or its folder in coracle_package.")
        return str(found[0])

    def takeover_package(self) -> str:
        folder = Path(self.package()).parent
        found = list(folder.glob(TAKEOVER_RPM))
        if len(found) != 1:
            raise Failure(f"{self.host} has an RPM of etcd, so {folder} must also have one {TAKEOVER_RPM}.")
        return str(found[0])

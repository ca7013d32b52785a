"""The cluster as the control node sees it: the inventory, the record, and the answers of our tools."""
from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Iterable, Mapping, Protocol

from ..module_utils import files
from ..module_utils.etcdctl import is_denial
from ..module_utils.host import Failure, Result
from . import identity
from .inventory import CLIENT_PORT, Member, url
from .record import Record


@dataclass
class Listed:
    """An entry of the cluster's member list. It has no name until the member has started."""
    id: str
    name: str
    peer_urls: list[str]
    client_urls: list[str]
    is_learner: bool


def parse_members(answer: str) -> list[Listed]:
    return [Listed(f"{entry['ID']:x}", entry.get("name", ""), entry["peerURLs"], entry.get("clientURLs", []),
                   entry.get("isLearner", False)) for entry in json.loads(answer)["members"]]


class Link(Protocol):
    """To the host of the present task."""
    host: str

    def call(self, module: str, **arguments: Any) -> Result: ...
    def login_uid(self) -> int: ...
    def drop_become(self) -> None: ...
    def upload(self, source: str, target: str, mode: str) -> bool: ...
    def fetch(self, source: str, target: Path) -> None: ...
    def delete(self, path: str) -> None: ...


def hosts_of(members: Iterable[Member]) -> list[str]:
    return [member.host for member in members]


def process_identity(pid: str) -> str:
    """Differs for a later process with the same ID, and is empty for a process that has exited."""
    fields = files.read(Path("/proc", pid, "stat")).rpartition(")")[2].split()
    return f"{pid} {fields[19]}" if fields and fields[0] != "Z" else ""


class Cluster:
    def __init__(self, task_vars: Mapping[str, Any], link: Link, playbook: str = "") -> None:
        """Only the steps before the plan name the playbook."""
        if task_vars.get("ansible_limit"):
            raise Failure("These playbooks do not take --limit, because each step depends on all hosts.")
        self.link, self.only_checks = link, bool(task_vars["ansible_check_mode"])
        hostvars = task_vars["hostvars"]
        self.inventory = {host: Member(host, hostvars[host]) for host in task_vars["groups"].get("etcd", [])}
        if not self.inventory:
            raise Failure("The inventory has no host in the group etcd.")
        self.inventory_sources = [str(source) for source in task_vars.get("ansible_inventory_sources", [])]
        self.results: Mapping[str, Any] = hostvars["localhost"]
        self.plan: Mapping[str, Any] = {} if playbook else self.results.get("coracle_plan", {})
        self.playbook = str(playbook or self.plan.get("playbook", ""))
        if not self.playbook:
            raise Failure("Run the playbook from its beginning. It goes on where an earlier run has stopped.")
        self.options = next(iter(self.inventory.values()))  # has the variables that hold for all hosts
        try:
            self.timeout_s = int(self.options.get("timeout", 300))
        except (ValueError, TypeError) as error:
            raise Failure("coracle_timeout must be a number of seconds.") from error
        self.changed = False
        self.settle(Path(str(self.plan.get("folder") or identity.named_folder(self.options))),
                    bool(self.plan.get("by_hand")))

    def settle(self, folder: Path, by_hand: bool) -> None:
        self.folder, self.by_hand, self.record = folder, by_hand, Record.load(folder)
        for member in self.inventory.values():
            member.choose_address(self.record.addresses.get(member.name))
            if by_hand and member.survey.by_hand:
                member.keep_own_settings()

    @property
    def here(self) -> Member:
        return self.inventory[self.link.host]

    def behind(self, name: str) -> list[str]:
        """The planned hosts that have not passed the task that registers coracle_NAME."""
        results = {member.host: member.get(name, {"failed": True}) for member in self.planned("hosts")}
        return [host for host, result in results.items() if result.get("failed") or result.get("unreachable")]

    def has_started_majority(self) -> bool:
        return 2 * len(set(self.plan["start"]) - set(self.behind("configured"))) > len(self.plan["start"])

    def require_result(self, name: str) -> None:
        behind = self.behind(name)
        if behind:
            raise Failure(f"A step is not complete on {', '.join(behind)}. Its error is above.")

    def claim(self) -> None:
        """Keeps a second playbook out. Each task has its own process, so no descriptor lasts for the whole run."""
        self.folder.mkdir(0o700, parents=True, exist_ok=True)
        ours = process_identity(str(os.getppid()))
        with open(self.folder / "lock", "a+") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            lock.seek(0)
            holder = lock.read()
            if holder not in ("", ours) and process_identity(holder.split()[0]) == holder:
                raise Failure(f"Another playbook works on this cluster, as process {holder.split()[0]}.")
            lock.truncate(0)
            lock.write(ours)

    def save(self) -> None:
        self.changed |= self.record.save(self.folder)

    def write(self, name: str, content: bytes) -> None:
        self.changed |= files.write(self.folder / name, content)

    def planned(self, key: str) -> list[Member]:
        return [self.inventory[host] for host in self.plan[key]]

    def voter_urls(self, port: int) -> list[str]:
        return [url(address, port) for name, address in sorted(self.record.addresses.items())
                if name not in self.record.replicas]

    def environment(self) -> dict[str, str]:
        """For etcdctl as root on the control node."""
        clients = self.folder / "clients"
        return {"ETCDCTL_ENDPOINTS": ",".join(self.voter_urls(CLIENT_PORT)), "ETCDCTL_CACERT": f"{clients}/ca.crt",
                "ETCDCTL_CERT": f"{clients}/root.pem", "ETCDCTL_KEY": f"{clients}/root.pem"}

    # ---- Programs on the control node ----

    def tool(self, name: str) -> str:
        place = self.options.path("package")
        folder = (place.parent if place.is_file() else place) / "coracle-tools"
        found = shutil.which(name, path=folder) or shutil.which(name)
        if not found:
            raise Failure(f"The control node lacks {name}. Install Coracle, or put that program into {folder}.")
        return found

    def run(self, tool: str, *words: object, environment: Mapping[str, str] | None = None,
            stdin: str = "") -> subprocess.CompletedProcess[str]:
        """The shell's ETCDCTL_ variables may be another cluster's."""
        command = [self.tool(tool), *map(str, words)]
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ETCDCTL_", "ETCDUTL_"))}
        done = subprocess.run(command, env={**inherited, **(environment or {})}, input=stdin, capture_output=True,
                              encoding="utf-8", errors="replace")
        if done.returncode:
            raise Failure(f"{' '.join(command)} has failed:\n{done.stdout}{done.stderr}".strip())
        return done

    # ---- Modules on the task's host ----

    def call(self, module: str, **arguments: Any) -> Result:
        result = self.link.call(module, **arguments)
        self.changed |= bool(result.get("changed"))
        return result

    def given_flags(self) -> dict[str, str]:
        return {"ETCDCTL_" + name.upper().replace("-", "_"): str(value)
                for name, value in self.options.mapping("etcdctl").items()}

    def given_login(self) -> str | None:
        """For a cluster that was set up by hand. A file that the control node lacks is looked for on the host."""
        variables = {name: value for name, value in self.given_flags().items() if "DISCOVERY_SRV" not in name}
        paths = {name: Path(folder, variables[name]) for name in ("ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY")
                 if name in variables for folder in (str(self.options.variables.get("inventory_dir")), ".")
                 if os.path.isfile(Path(folder, variables[name]))}
        lent = {name: files.read(path) for name, path in paths.items()}
        return json.dumps({"variables": variables, "files": lent}) if variables else None

    def lists_users(self) -> bool:
        """A repair that is run without the file that lists the users must not lock them out."""
        return self.playbook == "deploy" or bool(self.options.mapping("users"))

    def etcdctl(self, at: str = "", **arguments: Any) -> Result:
        """Root's key leaves the control node only if the cluster lacks the host's own user, as after a restore."""
        endpoints = at or ",".join(self.plan["endpoints"])
        try:
            return self.call("etcdctl", endpoints=endpoints, login=self.given_login() if self.by_hand else None,
                             **arguments)
        except Failure as failure:
            if self.by_hand or not is_denial(failure):
                raise
        login = json.dumps({"root": files.read(self.folder / "clients/root.pem")})
        return self.call("etcdctl", endpoints=endpoints, login=login, **arguments)

    def ask(self, *words: str, at: str = "", patience_s: int = 0) -> str:
        return str(self.etcdctl(at, words=list(words), timeout=patience_s)["output"])

    def change(self, *words: str) -> None:
        self.changed = True
        self.ask(*words)

    def member_list(self, patience_s: int = 10) -> list[Listed]:
        return parse_members(self.ask("member", "list", "--write-out=json", patience_s=patience_s))


def find(listed: list[Listed], member: Member) -> Listed | None:
    """Never by name, because the members of two clusters often have the same names."""
    by_url = [entry for entry in listed if member.peer_url.split(",")[0] in entry.peer_urls]
    return next(iter([entry for entry in listed if entry.id == member.survey.member_id] or by_url), None)

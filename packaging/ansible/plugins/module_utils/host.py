"""What the modules share. Code for the hosts runs on Python 3.6, which CentOS 7 and RHEL 8 have."""
import fcntl
import os
import signal
from pathlib import Path
from typing import Any, Callable, Dict, Optional, Tuple

from ansible.module_utils.basic import AnsibleModule

from .files import read

SETTINGS = Path("/etc/etcd/etcd.conf")
BACKUP_SETTINGS = Path("/etc/etcd/backup.conf")
TLS = Path("/etc/etcd/tls")
PROGRAM = Path("/usr/bin/etcd")
Result = Dict[str, Any]


class Failure(Exception):
    """Its text is for the operator."""


class Host:
    def __init__(self, **arguments: Dict[str, Any]) -> None:
        self.module = AnsibleModule(argument_spec=arguments)
        self.params: Dict[str, Any] = self.module.params
        self.changed = False

    def serve(self, work: Callable[["Host"], Optional[Result]]) -> None:
        """A module finishes its step even if the playbook is killed, and the next module waits for that."""
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        try:
            fcntl.flock(os.open("/run/coracle-ansible.lock", os.O_CREAT | os.O_RDWR, 0o600), fcntl.LOCK_EX)
            result = work(self) or {}
        except (Failure, OSError) as failure:
            self.module.fail_json(msg=str(failure), changed=self.changed)
        self.module.exit_json(changed=self.changed, **result)

    def attempt(self, *command: object) -> Tuple[int, str, str]:
        return self.module.run_command([str(word) for word in command], expand_user_and_vars=False,
                                       environ_update={"LC_ALL": "C", "DEBIAN_FRONTEND": "noninteractive"})

    def succeeds(self, *command: object) -> bool:
        return self.attempt(*command)[0] == 0

    def run(self, *command: object) -> str:
        status, output, errors = self.attempt(*command)
        if status:
            raise Failure(f"{' '.join(map(str, command))} has failed: {output}{errors}")
        return output

    def change(self, *command: object) -> None:
        self.changed = True
        self.run(*command)

    def has(self, program: str) -> bool:
        return self.module.get_bin_path(program) is not None

    def unit_property(self, unit: str, name: str) -> str:
        return self.run("systemctl", "show", "--property", name, unit).strip().partition("=")[2]

    def is_active(self, unit: str) -> bool:
        return self.succeeds("systemctl", "is-active", unit)

    def is_enabled(self, unit: str) -> bool:
        return self.succeeds("systemctl", "is-enabled", unit)

    def journal(self, unit: str) -> str:
        return self.attempt("journalctl", "--unit", unit, "--lines=12", "--output=cat")[1]

    def process(self) -> Optional[Path]:
        """The folder in /proc of the member, if it has started."""
        pid = self.unit_property("etcd.service", "MainPID")
        return Path("/proc", pid) if pid != "0" and self.is_active("etcd.service") else None

    def package_format(self) -> str:
        return "deb" if self.has("apt-get") else "rpm"

    def installed_version(self) -> str:
        """Of our package; empty unless its installation is complete."""
        if self.package_format() == "deb":
            answer = self.attempt("dpkg-query", "-W", "-f", "${db:Status-Status} ${Version}", "coracle")[1]
            return answer.split()[1] if answer.startswith("installed ") else ""
        status, version, _ = self.attempt("rpm", "-q", "--qf", "%{VERSION}", "coracle")
        return "" if status else version

    def apt(self, *words: object) -> None:
        """The second try follows what a new host, or a power cut during an installation, makes necessary."""
        self.changed = True
        command = ("apt-get", "-y", "--no-install-recommends", "--allow-downgrades", "-o", "DPkg::Lock::Timeout=300",
                   "-o", "Dpkg::Options::=--force-confold", *words)
        if not self.succeeds(*command):
            self.attempt("dpkg", "--force-confold", "--configure", "-a")
            self.attempt("apt-get", "update")
            self.run(*command)

    def yum(self, *words: object) -> None:
        self.change("dnf" if self.has("dnf") else "yum", "-y", *words)

    def preflight(self, program: Path, *flags: object) -> str:
        """Returns the findings, and fails if the program would not start. Releases before 0.3.0 cannot tell."""
        if "--preflight" not in "".join(self.attempt(program, "doctor", "--help")[1:]):
            return ""
        findings = self.run(program, "doctor", "--preflight", *flags)
        for line in findings.splitlines():
            if line.startswith("warn") or "is not compared" in line:
                self.module.warn(line)
        return findings


def has_data(data_dir: Path) -> bool:
    return any(path.is_file() for path in data_dir.glob("member/**/*"))


def written_setting(name: str, file: Path = SETTINGS) -> str:
    """A value without escapes, as the playbooks have written it."""
    lines = [line for line in read(file).splitlines() if line.startswith(name + "=")]
    return lines[-1].partition("=")[2].strip('"') if lines else ""

"""What the modules share. Code for the hosts runs on Python 3.6, which CentOS 7 and RHEL 8 have."""
import fcntl
import hashlib
import json
import os
import re
import signal
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Dict, List, Optional, Tuple

from ansible.module_utils.basic import AnsibleModule

from .files import read

SETTINGS = Path("/etc/etcd/etcd.conf")
BACKUP_SETTINGS = Path("/etc/etcd/backup.conf")
BACKUP_SECRETS = BACKUP_SETTINGS.with_suffix(".secrets")
TLS = Path("/etc/etcd/tls")
PROFILE = Path("/etc/profile.d/coracle-etcdctl.sh")
TEXTFILES = Path("/var/lib/prometheus/node-exporter")  # etcd-backup writes its metrics here if the folder exists
PROGRAM = Path("/usr/bin/etcd")
DOWNLOAD = Path("/var/cache/coracle-download.db")  # a snapshot on its way to the control node
REPLACED_BY = "replaced-by"  # a file in old-LABEL, which names the backup of that restore
START_PATIENCE_S = 15
Result = Dict[str, Any]

# As in packaging/ownership.sh.
UNIT_MARK = r"^X-Coracle=yes$"
OLD_BACKUP_WORDS = r"etcd-backup\(8\)|^Description=(A .* of etcd's .* each night|Metrics of etcd's backups)$"


class Failure(Exception):
    """Its text is for the operator."""


def finding_text(finding: Result) -> str:
    text = ". ".join(filter(None, (finding["text"], finding["remedy"])))
    problem = f" [{finding['problem']}]" if "problem" in finding else ""
    return f"{finding['level']:4}  {finding['subject']}  {text}{problem}"


class Host:
    def __init__(self, only_reads: bool = False, **arguments: Dict[str, Any]) -> None:
        self.module = AnsibleModule(argument_spec=arguments, supports_check_mode=only_reads)
        self.params: Dict[str, Any] = self.module.params
        self.changed = False

    def serve(self, work: Callable[["Host"], Optional[Result]]) -> None:
        """A module finishes its step even if the playbook is killed, and the next module waits for that."""
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        for name in [name for name in os.environ if name.startswith("ETCDCTL_")]:
            del os.environ[name]  # a login shell's would overrule backup.conf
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

    def is_our_backup_unit(self, unit: str) -> bool:
        """The operator's own jobs may have the same names."""
        return bool(re.search(f"{UNIT_MARK}|{OLD_BACKUP_WORDS}", self.attempt("systemctl", "cat", unit)[1], re.M))

    def is_active(self, unit: str) -> bool:
        return self.succeeds("systemctl", "is-active", unit)

    def is_enabled(self, unit: str) -> bool:
        return self.succeeds("systemctl", "is-enabled", unit)

    def journal(self, unit: str, *flags: str) -> str:
        return self.attempt("journalctl", "--unit", unit, "--lines=12", "--output=cat", *flags)[1]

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

    def preflight(self, program: Path, *flags: object) -> List[str]:
        """Returns the findings' rules, and fails if the program would not start."""
        status, output, errors = self.attempt(program, "doctor", "--preflight", "-w", "json", *flags)
        findings = json.loads(output)["findings"] if output.startswith("{") else []
        if status:
            raise Failure("\n".join([f"{program} fails its preflight:", *map(finding_text, findings), errors]))
        for finding in findings:
            if finding["level"] == "warn" or (finding["level"], finding["rule"]) == ("unknown", "diverged"):
                self.module.warn(finding_text(finding))
        return [finding["rule"] for finding in findings]

    def check_settings(self, settings: str) -> None:
        """Fails if the member would not start with this text as its etcd.conf. That is no upgrade."""
        os.environ["CORACLE_PREFLIGHT"] = "off"
        with tempfile.NamedTemporaryFile(dir="/run", prefix="etcd.conf.", buffering=0) as file:
            file.write(settings.encode())
            self.preflight(PROGRAM, "--unit", self.unit_property("etcd.service", "FragmentPath"),
                           "--settings", file.name)

    def restart(self) -> None:
        """systemd tries again if the first start fails, as it does if the peers have not yet heard of a new member."""
        self.changed = True
        self.attempt("systemctl", "reset-failed", "etcd.service")
        self.attempt("systemctl", "restart", "etcd.service")
        deadline = time.monotonic() + START_PATIENCE_S
        while not self.is_active("etcd.service"):
            if time.monotonic() > deadline and self.unit_property("etcd.service", "SubState") != "start":
                raise Failure("the member does not start:\n" + self.journal("etcd.service"))
            time.sleep(0.5)


def has_data(data_dir: Path) -> bool:
    """A folder that cannot be read is not known to be empty, so it counts as data."""
    errors: List[OSError] = []
    return (any(names for _, _, names in os.walk(data_dir / "member", onerror=errors.append)) or
            any(not isinstance(error, (FileNotFoundError, NotADirectoryError)) for error in errors))


def unquoted(value: str) -> str:
    if len(value) < 2 or value[0] != value[-1] or value[0] not in "'\"":
        return value
    return value[1:-1] if value[0] == "'" else re.sub(r'\\([\\"$`])', r"\1", value[1:-1])


def assignments(text: str, is_systemds: bool = False) -> Dict[str, str]:
    """Of a file with lines NAME=VALUE. systemd ignores a line that begins with `export` or a byte order mark."""
    before = "[ \t]*" if is_systemds else "\ufeff?[ \t]*(?:export +)?"
    return {name: unquoted(value.strip()) for name, value in re.findall("(?m)^" + before + r"(\w+)[ \t]*=(.*)", text)}


def written_setting(name: str, file: Path = SETTINGS) -> str:
    return assignments(read(file), file == SETTINGS).get(name, "")


def drill_metrics() -> Path:
    return Path(written_setting("BACKUP_DRILL_METRICS", BACKUP_SETTINGS) or TEXTFILES / "etcd-drill.prom")


def differing_names(file: Path, text: str) -> List[str]:
    """Leaves out the settings that do not count for a member that has data."""
    pairs = assignments(read(file), file == SETTINGS).items() ^ assignments(text).items()
    return sorted({name for name, _ in pairs if not name.startswith(("ETCD_JOIN", "ETCD_INITIAL_CLUSTER"))})


def backup_keys(text: str) -> List[str]:
    return re.sub("#.*", "", text).lower().split()


def fingerprint(key: str) -> str:
    return hashlib.sha256(key.encode()).hexdigest()[:16]


def is_older(version: str, other: str) -> bool:
    """Versions look like 0.4.0, or 0.4.0+12.g1a2b3c4 twelve commits later."""
    first, second = ([int(number) for number in re.findall(r"\d+", each.partition(".g")[0])]
                     for each in (version, other))
    return first < second

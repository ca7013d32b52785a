"""etcdctl on a member's host."""
import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path
from typing import IO, Any, Dict, List, Optional, Tuple

from .files import read
from .host import BACKUP_SECRETS, BACKUP_SETTINGS, PROGRAM, TLS, Failure, Host, assignments, written_setting

UPGRADE_ETCDCTL = Path("/usr/lib/coracle-upgrade-etcdctl")  # the newer release's, until an upgrade ends
OWN_LOGIN = {"ETCDCTL_CACERT": f"{TLS}/ca.crt", "ETCDCTL_CERT": f"{TLS}/backup.pem", "ETCDCTL_KEY": f"{TLS}/backup.pem"}
LOGIN_NAMES = (*OWN_LOGIN, "ETCDCTL_USER", "ETCDCTL_PASSWORD")
# Members differ in these while a change goes from host to host.
RULES_OF_AGREEMENT = ("differs", "version", "revoked", "trust")
Finding = Dict[str, str]


def is_denial(failure: Failure) -> bool:
    return re.search("etcdserver: (permission denied|user name not found)", str(failure)) is not None


def our_programs(host: Host) -> Optional[Path]:
    """The folder into which a package or the tarball has put Coracle."""
    return next((folder for folder in (PROGRAM.parent, Path("/usr/local/bin"))
                 if (folder / "etcd").exists() and (folder / "etcdutl").exists() and
                 "Coracle" in host.attempt(folder / "etcd", "--version")[1]), None)


def line_of(finding: Finding) -> str:
    return "{level}  {subject}  {text} {remedy}".format(**finding).strip()


def unreachable_port(finding: Finding) -> str:
    """NAME:PORT, or "". A host that is down fails under changing rules, as its neighbours' ARP entries expire."""
    return finding["subject"].partition(" \u2192 ")[2] if finding["rule"] in ("no-route", "silent") else ""


class Etcdctl:
    """Logs in as the host's backups do, unless the control node lends a login."""

    def __init__(self, host: Host, endpoints: str) -> None:
        folder = our_programs(host)
        self.program = UPGRADE_ETCDCTL if UPGRADE_ETCDCTL.exists() else folder and folder / "etcdctl"
        self.lent_files: List[IO[bytes]] = []
        lent = json.loads(host.params.get("login") or "{}")
        if written_setting("ANSIBLE_CLUSTER"):
            login = dict(OWN_LOGIN)
            if "root" in lent:
                login["ETCDCTL_CERT"] = login["ETCDCTL_KEY"] = self.borrow(lent["root"])
        else:
            login = dict(lent.get("variables", {}))
            login.update({name: self.borrow(text) for name, text in lent.get("files", {}).items()})
            if not any(name in login for name in LOGIN_NAMES):
                login.update(pair for file in (BACKUP_SETTINGS, BACKUP_SECRETS)
                             for pair in assignments(read(file)).items() if pair[0] in LOGIN_NAMES)
        self.environment = {**login, "ETCDCTL_ENDPOINTS": endpoints}

    def borrow(self, text: str) -> str:
        """The file is in memory and has no name, so nothing stays on the host even if the module is killed."""
        file = tempfile.TemporaryFile(dir="/run", buffering=0)
        file.write(text.encode())
        self.lent_files.append(file)
        return f"/proc/{os.getpid()}/fd/{file.fileno()}"

    def attempt(self, *words: str, stdin: str = "") -> Tuple[int, str, str]:
        if not self.program:
            raise Failure("Coracle is not installed")
        done = subprocess.run([str(self.program), *words], env=self.environment, input=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, encoding="utf-8", errors="replace", start_new_session=True)
        logged = re.findall(r'(?m)^\{"level".*"error":"(.*)"\}$', done.stderr)
        return done.returncode, done.stdout, re.sub(r'(?m)^\{"level".*\n', "", done.stderr) + "".join(logged[-1:])

    def ask(self, *words: str, stdin: str = "", patience_s: int = 0) -> str:
        """Repeats a failing command for that time."""
        deadline = time.monotonic() + patience_s
        while True:
            status, output, errors = self.attempt(*words, stdin=stdin)
            if status == 0:
                return output
            failure = Failure(f"etcdctl {' '.join(words)} has failed at {self.environment['ETCDCTL_ENDPOINTS']}:\n"
                              f"{output}{errors}".strip())
            if time.monotonic() >= deadline or is_denial(failure):
                raise failure
            time.sleep(1)

    def ask_json(self, *words: str, patience_s: int = 10) -> Any:
        return json.loads(self.ask(*words, "--write-out=json", patience_s=patience_s))

    def problems(self) -> List[Finding]:
        """The doctor's warnings and failures, which include the members' lists of problems."""
        output = self.attempt("doctor", "--write-out=json")[1]
        findings = json.loads(output)["findings"] if output.startswith("{") else []
        return [finding for finding in findings if finding["level"] in ("warn", "fail")]

    def wait_until_no_worse(self, before: List[Finding], patience_s: int) -> None:
        """A read passes under the alarm NOSPACE, which a new setting may cure. `endpoint health` does not."""
        deadline = time.monotonic() + patience_s
        known = {finding["rule"] for finding in before if finding["level"] == "fail"}.union(RULES_OF_AGREEMENT)
        down = {unreachable_port(finding) for finding in before if finding["level"] == "fail"} - {""}
        while True:
            try:
                self.ask("get", "health")
                refusals = []
            except Failure as failure:
                refusals = [] if is_denial(failure) else [str(failure)]
            worse = refusals + [line_of(finding) for finding in self.problems()
                                if finding["level"] == "fail" and finding["rule"] not in known and
                                unreachable_port(finding) not in down]
            if not worse:
                return
            if time.monotonic() > deadline:
                raise Failure("This member serves worse after the change, so the playbook stops at this host. "
                              "Correct the inventory, and run deploy.\n" + "\n".join(worse))
            time.sleep(1)

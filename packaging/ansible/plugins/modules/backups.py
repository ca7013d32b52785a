#!/usr/bin/python
DOCUMENTATION = """
module: backups
short_description: Turn a member's backups on, and prove that they work
description: Without I(settings) it changes nothing, and only tries the backups that are on. It returns a C(report).
author: Coracle maintainers
options:
  settings: {description: The text of backup.conf., type: str}
  keys: {description: The text of the file that BACKUP_KEY_FILE names., type: str}
  metrics_address: {description: Where to serve the metrics of nightly backups and drills., type: str}
  proof:
    description:
      - C(changes) tries the backups if their settings have changed, and C(fresh) always. Without it nothing is tried.
      - C(current) is like C(fresh), but accepts a snapshot that the present programs and settings have made.
    choices: [changes, current, fresh]
  timeout: {description: Seconds to wait for the archiver., type: int}
"""

import re
import tempfile
import time
from pathlib import Path
from typing import List

from ..module_utils import files
from ..module_utils.etcdctl import our_programs
from ..module_utils.host import (BACKUP_SECRETS, BACKUP_SETTINGS, SETTINGS, TEXTFILES, TLS, Failure, Host, Result,
                                 assignments, differing_names, drill_metrics, written_setting)

ARCHIVER_START_S = 30
NEW_TIMELINE_S = 60  # for so long, etcd-backup allows that the earlier cluster may still write its timeline
# In the errors of a failed drill.
LACKS_SPACE = r".*\[backup-space]|no space left on device"
AWAITS_TIMELINE = r"\[archive-timeline]|--timeline"
UNITS = Path("/etc/systemd/system")
# A host need not have a node exporter, and RHEL ships none. So systemd serves the two files.
METRICS_SOCKET = """[Unit]
X-Coracle=yes
Description=Metrics of etcd's backups
[Socket]
ListenStream={address}
FreeBind=yes
Accept=yes
MaxConnections=8
TriggerLimitBurst=0
[Install]
WantedBy=sockets.target
"""
METRICS_SERVICE = r"""[Unit]
X-Coracle=yes
Description=Metrics of etcd's backups
CollectMode=inactive-or-failed
[Service]
ExecStart=-/usr/bin/timeout 10 /bin/sh -c 'sed -n "/^.$$/q"; \
    printf "HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n"; exec cat "$$@"' sh {files}
StandardInput=socket
StandardError=null
LogLevelMax=notice
User=nobody
NoNewPrivileges=yes
ProtectSystem=full
"""


def setting(name: str) -> str:
    return written_setting(name, BACKUP_SETTINGS)


def nightly_metrics() -> Path:
    return Path(setting("BACKUP_METRICS") or TEXTFILES / "etcd-backup.prom")


def switch(host: Host, unit: str, on: bool) -> None:
    if (host.is_enabled(unit) != on or host.is_active(unit) != on) and (on or host.is_our_backup_unit(unit)):
        host.change("systemctl", "enable" if on else "disable", "--now", unit)


def wants_drills(host: Host) -> bool:
    return (host.is_enabled("etcd-archive.service") and setting("BACKUP_ARCHIVE_DRILL_INTERVAL") not in ("0", "0s") and
            bool(setting("BACKUP_ARCHIVE")) and host.unit_property("etcd-drill.timer", "LoadState") == "loaded")


def serve_metrics(host: Host) -> None:
    if not TEXTFILES.exists():
        host.change("install", "-d", "-m", "755", TEXTFILES)
    served = [nightly_metrics()]
    if wants_drills(host):
        served.append(drill_metrics())
    units = {"etcd-backup-metrics.socket": METRICS_SOCKET.format(address=host.params["metrics_address"]),
             "etcd-backup-metrics@.service": METRICS_SERVICE.format(files=" ".join(f'"{path}"' for path in served))}
    if sum(files.write(UNITS / name, text.encode(), 0o644) for name, text in units.items()):
        host.change("systemctl", "daemon-reload")
        host.run("systemctl", "stop", "etcd-backup-metrics.socket")
    switch(host, "etcd-backup-metrics.socket", True)


def write_settings(host: Host) -> bool:
    """Returns whether more than the list of members has changed."""
    is_new = bool(set(differing_names(BACKUP_SETTINGS, host.params["settings"])) - {"ETCDCTL_ENDPOINTS"})
    host.changed |= files.write(BACKUP_SETTINGS, host.params["settings"].encode())
    if host.params["keys"]:
        key_file = Path(setting("BACKUP_KEY_FILE"))
        key_file.parent.mkdir(parents=True, exist_ok=True)
        is_new |= files.write(key_file, host.params["keys"].encode())
    if host.changed or is_new:
        host.change("systemctl", "try-restart", "etcd-archive.service")
    return is_new


def refuse_overridden(settings: str) -> None:
    """Otherwise the proof of a new key would pass with the old one."""
    secrets = assignments(files.read(BACKUP_SECRETS))
    names = [name for name, value in assignments(settings).items() if secrets.get(name, value) != value]
    if names:
        raise Failure(f"{BACKUP_SECRETS} overrides {', '.join(names)} of coracle_backup. Remove one of the two, and "
                      "run `systemctl try-restart etcd-archive`.")


def current_snapshot(host: Host, program: Path) -> str:
    """The newest snapshot, if it is intact, and if nothing that a backup depends on has changed since."""
    status, output, _ = host.attempt(program, "--check")
    found = re.match(r"ok: (.*), revision", output)
    if status or not found or host.succeeds("systemctl", "is-failed", "etcd-backup.service"):
        return ""
    inputs = (program, BACKUP_SETTINGS, BACKUP_SECRETS, SETTINGS, *TLS.glob("*"))
    changed_at = max(path.stat().st_ctime for path in inputs if path.exists())
    return found.group(1) if Path(found.group(1)).stat().st_mtime > changed_at else ""


def save(host: Host) -> str:
    host.attempt("systemctl", "reset-failed", "etcd-backup.service")
    since = time.strftime("%Y-%m-%d %H:%M:%S")
    if not host.succeeds("systemctl", "start", "etcd-backup.service"):
        raise Failure("the nightly backup has failed:\n" + host.journal("etcd-backup.service"))
    for warning in re.findall("warning: (.*)", host.journal("etcd-backup.service", "--since", since)):
        host.module.warn(warning)
    return "A nightly backup has just succeeded."


def drill(host: Host, program: Path) -> str:
    """A drill fails at once until a new archiver has made the archive, or the timeline of a restored cluster."""
    began, timeout_s = time.monotonic(), host.params["timeout"]
    with tempfile.TemporaryDirectory() as scratch:
        # Without the timer, the metrics of this drill would grow old and raise an alert.
        is_scraped = host.is_enabled("etcd-drill.timer") and drill_metrics().parent.exists()
        metrics = drill_metrics() if is_scraped else Path(scratch, "metrics")
        while True:
            status, output, errors = host.attempt("nice", program, "drill", f"--wait={timeout_s}s",
                                                  f"--metrics-file={metrics}")
            if status == 0 and host.is_active("etcd-archive.service"):
                if not re.search(r"(?m)^coracle_archive_past_drill_failed\S* 1$", files.read(metrics)):
                    return output.strip()
                host.module.warn(errors.strip())
                return "The archive restores the present, but not all of its past: run etcd-backup verify."
            lack = re.search(LACKS_SPACE, errors)
            if lack and host.is_active("etcd-archive.service"):
                host.module.warn(f"Set BACKUP_TEMP_DIR for restore drills: {lack.group()}")
                return "The archiver runs, but the archive is untested, because a drill lacks disk space."
            awaits_timeline = re.search(AWAITS_TIMELINE, errors)
            patience_s = timeout_s + NEW_TIMELINE_S if awaits_timeline else min(timeout_s, ARCHIVER_START_S)
            if time.monotonic() - began > patience_s:
                raise Failure(f"the continuous backup does not work:\n{errors}{host.journal('etcd-archive.service')}")
            time.sleep(10 if awaits_timeline else 2)


def turn_on(host: Host) -> bool:
    """Comes before any proof, so a backup that fails today is tried again each night. Returns whether it is new."""
    is_new = write_settings(host) or not host.is_enabled("etcd-backup.timer") or not nightly_metrics().exists()
    switch(host, "etcd-backup.timer", True)
    switch(host, "etcd-archive.service", bool(setting("BACKUP_ARCHIVE")))
    if not wants_drills(host):  # the archiver has its own schedule, so the timer is never turned on
        switch(host, "etcd-drill.timer", False)
    serve_metrics(host)
    return is_new


def main(host: Host) -> Result:
    program, proof = (our_programs(host) or Path()) / "etcd-backup", host.params["proof"]
    is_new = bool(host.params["settings"]) and turn_on(host)
    if proof and host.params["settings"]:
        refuse_overridden(host.params["settings"])
    report: List[str] = []
    if not proof or (proof == "changes" and not is_new):
        return {"report": report, "has_saved": False}
    saves = is_new or (host.is_our_backup_unit("etcd-backup.service") and host.is_enabled("etcd-backup.timer"))
    # Each snapshot stays for a day, so a playbook that runs every few minutes must not make one each time.
    current = current_snapshot(host, program) if saves and proof == "current" and not is_new else ""
    if current:
        report.append(f"No backup was made. {current} is intact, and newer than the programs and settings.")
    elif saves:
        report.append(save(host))
    if wants_drills(host):
        report.append(drill(host, program))
    return {"report": report, "has_saved": saves and not current}


if __name__ == "__main__":
    Host(settings={"no_log": True}, keys={"no_log": True}, metrics_address={},
         proof={"choices": ["changes", "current", "fresh"]}, timeout={"type": "int"}).serve(main)

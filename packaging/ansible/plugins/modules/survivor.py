#!/usr/bin/python
DOCUMENTATION = """
module: survivor
short_description: Get all data of a member that has lost its majority, or that a restore has replaced
description: Returns its C(log_end) as term and index, its C(cluster_id) and its C(history_id), if readable.
author: Coracle maintainers
options:
  data_dir: {description: The data directory., type: path, required: true}
  folder: {description: The old data inside it. Without this the member stops and its own data counts., type: str}
  label: {description: Names this restore., type: str}
  snapshot_for: {description: Also saves a snapshot that this user ID can fetch. The C(output) is its path., type: int}
  timeout: {description: Seconds to wait until the log is applied., type: int}
"""

import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

from ..module_utils import files, service
from ..module_utils.etcdctl import our_programs
from ..module_utils.host import DOWNLOAD, Failure, Host, Result

# The member's settings that bear on what its entries do.
KEPT_SETTINGS = ("name", "quota-backend-bytes", "max-request-bytes", "enable-v2", "cluster-version-max",
                 "max-learners")
KEEP_REVISION = "ETCD_FORCE_NEW_CLUSTER_BUMP_AMOUNT=0"  # the restore raises it
ISOLATED = ("unshare", "--net", "env", "-i")


def apply_log(host: Host, programs: Path, copy: Path) -> None:
    """A follower has the last acknowledged writes only in its log, so a plain snapshot would lack them. A forced
    start applies them. It has no network, so neither a client nor a former peer meets it."""
    own, log = service.settings(host), copy / "log"
    command = [*ISOLATED, KEEP_REVISION, str(programs / "etcd"), "--force-new-cluster", f"--data-dir={copy}",
               "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379",
               "--listen-peer-urls=http://0.0.0.0:2380",
               *(f"--{name}={own[name]}" for name in KEPT_SETTINGS if name in own)]
    deadline = time.monotonic() + host.params["timeout"]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as member:
        try:
            while "ready to serve client requests" not in files.read(log):
                if member.poll() is not None or time.monotonic() > deadline:
                    raise Failure("a copy of the member does not start. Name another host in coracle_survivor, or "
                                  "use `etcdutl snapshot salvage`.\n" + "\n".join(files.read(log).splitlines()[-5:]))
                time.sleep(0.1)
        finally:
            member.terminate()


def save(host: Host, programs: Path, source: Path, last_index: int) -> str:
    data_dir = Path(host.params["data_dir"])
    copy = data_dir / ("restore-" + host.params["label"])  # if it is left behind, the module data removes it
    os.umask(0o077)
    copy.mkdir()
    try:
        host.run("cp", "-RL", "--reflink=auto", source / "member", copy)
        host.run("rm", "-f", copy / "member/forced")  # it guards against a forgotten flag
        apply_log(host, programs, copy)
        host.run("rm", "-f", DOWNLOAD)
        said = host.run(programs / "etcdutl", "snapshot", "salvage", DOWNLOAD, "--data-dir", copy, "-w", "json")
    finally:
        shutil.rmtree(copy)
    if json.loads(said)["index"] < last_index:
        raise Failure(f"the snapshot ends before entry {last_index}. Is the disk full? {said}")
    os.chown(DOWNLOAD, host.params["snapshot_for"], -1)
    return str(DOWNLOAD)


def log_end_of(report: Result) -> Result:
    for finding in report.get("findings", []):
        if finding["rule"] == "log-end":
            return dict(finding["values"])
    return {}


def main(host: Host) -> Result:
    programs = our_programs(host)
    if not programs:
        raise Failure("Coracle is not installed")
    source = Path(host.params["data_dir"], host.params["folder"] or "")
    doctor = [str(programs / "etcd"), "doctor", "--preflight", "-w", "json"]
    if host.params["folder"]:  # the doctor tells no log's end while it finds a running member
        doctor = [*ISOLATED, *doctor, f"--data-dir={source}"]
    else:
        host.change("systemctl", "stop", "etcd.service")
    end = log_end_of(json.loads(host.attempt(*doctor)[1] or "{}"))
    log_end = [int(end["term"]), int(end["index"])] if end else []
    if host.params["snapshot_for"] is None:
        identity = host.attempt(programs / "etcdutl", "identity", "--data-dir", source)[1]
        return {"log_end": log_end, "cluster_id": end.get("cluster_id", ""),
                "history_id": "".join(re.findall(r"history=(?!0 )(\w+)", identity))}
    return {"output": save(host, programs, source, log_end[1] if log_end else 0)}


if __name__ == "__main__":
    Host(data_dir={"type": "path", "required": True}, folder={}, label={}, snapshot_for={"type": "int"},
         timeout={"type": "int"}).serve(main)

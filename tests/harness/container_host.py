"""What container_host.sh needs of this machine, for the tests under Docker and Kubernetes."""
import os
import platform
from pathlib import Path

from harness.foreign import ROOT, STORE
from harness.programs import need, run
from harness.verdict import skip


def check_machine():
    need("ip", "cc", "setpriv")
    if os.geteuid() or run("unshare", "-mnpfuiC", "true", status=None).returncode:
        skip("a container runtime needs root and namespaces")
    can_delegate = Path("/sys/fs/cgroup/cgroup.controllers").exists() and Path("/run/systemd/system").exists()
    if not (can_delegate or os.access("/sys/fs/cgroup/memory", os.W_OK)) or platform.machine() != "x86_64":
        skip("the container runtime needs x86-64, and cgroup v1 or systemd")
    if any(path.resolve().parts[1] in ("var", "run") for path in (ROOT, STORE)):
        skip("the container runtime's host hides /var and /run")

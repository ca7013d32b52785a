"""Shared by the tests in this folder. Each of them takes the build folder as its first argument."""
import json
import os
import sys
from pathlib import Path

from harness import programs

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(sys.argv[1]).resolve()
BIN = BUILD / "src/cmd"
ETCD = str(BIN / "etcd")
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("ETCD", "AWS_", "BACKUP_"))}
ENVIRONMENT["PATH"] = f"{BIN}:{os.environ['PATH']}"


def run(*args, status=0, env=None, timeout=300, input="", **more):
    """Runs a command with our programs first in PATH. status=None accepts any exit code."""
    return programs.run(*args, status=status, environment=ENVIRONMENT | (env or {}), timeout_s=timeout, stdin=input,
                        **more)


def ctl(member, *args, **more):
    return run("etcdctl", "--endpoints", member.client, "--dial-timeout=30s", "--command-timeout=60s",
               *args, **more).stdout


def status_of(member):
    return json.loads(ctl(member, "endpoint", "status", "-w", "json"))[0]["Status"]


def id_of(member):
    return "%x" % status_of(member)["header"]["member_id"]


def can_unshare(flags):
    return os.geteuid() == 0 and run("unshare", flags, "true", status=None).returncode == 0


def enable_auth(member, password):
    ctl(member, "user", "add", "root", "--new-user-password", password)
    ctl(member, "auth", "enable")

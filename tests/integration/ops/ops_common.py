"""Shared by the tests in this folder. Each of them takes the build folder as its first argument."""
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from harness.cluster import free_ports
from harness.verdict import skip
from harness.waiting import wait_for

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(sys.argv[1]).resolve()
BIN = BUILD / "src/cmd"
ETCD = str(BIN / "etcd")
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("ETCD", "BACKUP_"))}
ENVIRONMENT["PATH"] = f"{BIN}:{os.environ['PATH']}"


def need(*tools):
    for tool in tools:
        if not shutil.which(tool):
            skip(f"{tool} is not installed")


def run(*args, status=0, env=None, timeout=180, **more):
    """Runs a command with our programs first in PATH. status=None accepts any exit code."""
    done = subprocess.run([str(a) for a in args], capture_output=True, text=True, timeout=timeout,
                          env=ENVIRONMENT | (env or {}), **more)
    assert status in (None, done.returncode), (args, done.returncode, done.stdout[-3000:], done.stderr[-3000:])
    return done


def ctl(member, *args, **more):
    return run("etcdctl", "--endpoints", member.client, "--dial-timeout=30s", "--command-timeout=60s",
               *args, **more).stdout


def status_of(member):
    return json.loads(ctl(member, "endpoint", "status", "-w", "json"))[0]["Status"]


def id_of(member):
    return "%x" % status_of(member)["header"]["member_id"]


def leader_of(cluster):
    return wait_for(lambda: next((m for m in cluster.members
                                  if m.alive() and m.metric("etcd_server_is_leader")), None), "a leader", 60)


def log_lines(member, text):
    """The complete lines of a member's log that contain the text, parsed."""
    return [json.loads(line) for line in Path(member.log_path).read_text().split("\n")[:-1] if text in line]


def can_unshare(flags):
    return os.geteuid() == 0 and run("unshare", flags, "true", status=None).returncode == 0


def certificate(folder, name, names="IP:127.0.0.1", days=365):
    """Makes NAME.crt and NAME.key, signed by the folder's ca.crt, and returns their paths."""
    folder = Path(folder)

    def make(stem, *more):
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", f"/CN={stem}", "-keyout", folder / f"{stem}.key", "-out", folder / f"{stem}.crt", *more)
    if not (folder / "ca.crt").exists():
        make("ca", "-days", 3650)
    make(name, "-days", days, "-CA", folder / "ca.crt", "-CAkey", folder / "ca.key", "-addext",
         f"subjectAltName={names}", "-addext", "basicConstraints=CA:FALSE")
    return str(folder / f"{name}.crt"), str(folder / f"{name}.key")


def add_flags(member, *flags):
    """For this member's next start. A flag overrides an earlier one of the same name."""
    before = member.args
    member.args = lambda: before() + list(flags)


def add_tls_listener(member, days=365):
    """Gives a member an https client URL beside its plain one, and returns that URL."""
    cert, key = certificate(member.cluster.dir, member.name, days=days)
    url = "https://127.0.0.1:%d" % free_ports(1)[0]
    add_flags(member, "--listen-client-urls", f"http://{member.client},{url}", "--cert-file", cert,
              "--key-file", key)
    return url


def enable_auth(member, password):
    ctl(member, "user", "add", "root", "--new-user-password", password)
    ctl(member, "auth", "enable")

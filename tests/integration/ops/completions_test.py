#!/usr/bin/env python3
"""Types commands with tabs into shells, and runs them.

    completions_test.py BUILD bash|zsh|fish...
"""
import os
import pty
import select
import shutil
import signal
import sys
from pathlib import Path

from harness.cluster import Cluster
from harness.programs import need
from harness.waiting import wait_for

from ops_common import ENVIRONMENT, ETCD, ROOT, ctl, id_of, run

PATIENT = {"ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "30s"}
SHELLS = {
    "bash": (["--norc"], "source _etcdctl; source _etcd"),
    "zsh": (["-f"], "fpath=($PWD $fpath); autoload compinit; compinit -uD"),
    "fish": (["--no-config"], "source _etcdctl; source _etcd"),
}


class Terminal:
    def __init__(self, command, home):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(home)
            os.execvpe(command[0], command, ENVIRONMENT | PATIENT | {"HOME": str(home), "TERM": "xterm"})
        self.screen = b""

    def shows(self, text):
        while select.select([self.fd], [], [], 0)[0]:
            self.screen += os.read(self.fd, 65536)
        return text.encode() in self.screen

    def type(self, line, expected):
        self.screen = b""
        os.write(self.fd, line.encode() + b"\n")
        wait_for(lambda: self.shows(expected), lambda: (line, self.screen[-1000:]), 60)


def check_shell(shell, member):
    home = Path(member.cluster.dir, shell)
    home.mkdir()
    (home / "_etcdctl").write_text(run("etcdctl", "completion", shell).stdout)
    shutil.copy(ROOT / f"packaging/completions/etcd.{shell}", home / "_etcd")
    flags, setup = SHELLS[shell]
    terminal = Terminal([shell, *flags], home)
    try:
        terminal.type(setup + "; echo rea''dy", "ready")
        etcdctl = f"etcdctl --endpoints=http://{member.client}"
        terminal.type(f"{etcdctl} get /shop-\to\t", "value of the odd key")
        terminal.type(f"{etcdctl} get host:8\t", "value of the port")
        terminal.type(f"{etcdctl} get host --pref\t", "value of the port")
        terminal.type(f"{etcdctl} member update {id_of(member)[:4]}\t --peer-urls {member.peer_url}", "updated")
        terminal.type("etcd --version --initial-cluster-to\t x", "Coracle Version")
        assert not (home / "expanded").exists()
    finally:
        os.kill(terminal.pid, signal.SIGKILL)
        os.waitpid(terminal.pid, 0)


def check_values(member):
    def values(*words):
        return run("etcdctl", "__complete", "--endpoints", member.client, *words, env=PATIENT,
                   status=None).stdout.splitlines()
    assert values("del", "/shop-1/") == ["/shop-1/odd $(touch expanded) 'key"]
    assert values("put", "host:80", "") == values("get", "--rev", "") == values("get", "--user", "me", "") == []
    assert values("move-leader", "") == [f"{id_of(member)}\t{member.name}"]
    lease = ctl(member, "lease", "grant", 600).split()[1]
    assert values("lease", "revoke", "") == [lease]
    ctl(member, "user", "add", "ann", "--no-password")
    ctl(member, "role", "add", "readers")
    assert values("user", "grant-role", "") == ["ann"] and values("user", "grant-role", "ann", "") == ["readers"]
    for batch in range(4):
        puts = "".join(f"put big/a/{batch}-{n} v\nput big/b{batch}-{n} v\n" for n in range(60))
        ctl(member, "txn", input=f"\n{puts}\n\n")
    assert values("watch", "") == ["/", "big/", "host:80"]
    assert len(values("get", "big/")) == 1 + 240


def main():
    need(*sys.argv[2:])
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        ctl(member, "put", "/shop-1/odd $(touch expanded) 'key", "value of the odd key")
        ctl(member, "put", "/shop-1/on two\nlines", "never offered")
        ctl(member, "put", "host:80", "value of the port")
        check_values(member)
        for shell in sys.argv[2:]:
            check_shell(shell, member)


if __name__ == "__main__":
    main()

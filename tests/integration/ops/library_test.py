#!/usr/bin/env python3
"""libcoracle installed outside the repository: its ABI, the manual's program, and the examples on
three members with TLS and users.

    library_test.py BUILD [COMPILER...]      the command with which BUILD was compiled
"""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.cluster import Cluster
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for, wait_for_line

from listeners import add_tls_listener
from ops_common import BUILD, ENVIRONMENT, ETCD, ROOT, ctl, enable_auth, run, status_of

HERE = Path(__file__).resolve().parent
CC = " ".join(sys.argv[2:] or ["cc"]) + " -Werror"


def install(prefix):
    run(ROOT / "scripts/package-library.sh", "--prefix", prefix, BUILD)
    ENVIRONMENT.update(PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig", LD_LIBRARY_PATH=f"{prefix}/lib")
    os.chdir(prefix / "share/doc/libcoracle-dev/examples")
    shutil.copy(HERE / "library_calls.c", ".")
    run("make", f"CC={CC}", "all", "library_calls")


def check_abi(prefix):
    frozen = HERE / "library_abi.c"
    run("cc", "-std=c11", "-pedantic-errors", "-fsyntax-only", f"-I{prefix}/include", frozen)
    functions = set(re.findall(r"(coracle_\w+)\(", frozen.read_text()))
    shared = prefix / "lib/libcoracle.so"
    assert "soname: [libcoracle.so.1]" in run("readelf", "-d", shared).stdout
    exported = set(run("nm", "-Dj", "--defined-only", shared).stdout.split()) - {"CORACLE_1.0"}
    assert exported == {f"{name}@@CORACLE_1.0" for name in functions}, exported
    assert set(run("nm", "-gj", "--defined-only", prefix / "lib/libcoracle.a").stdout.split()) == functions
    assert functions == set(re.findall(r"Fn (\w+)", (ROOT / "packaging/man/coracle.3").read_text()))


def check_manual(member):
    manual = (ROOT / "docs/getting-started/c-library.md").read_text()
    Path("hello.c").write_text(re.search(r"```c\n(.*?)```", manual, re.S)[1])
    for arguments in re.findall(r"^cc( .*)", manual, re.M):
        run("sh", "-c", CC + arguments)
    assert run("./hello", member.client).stdout == "hello\n"
    assert run("./hello-static", member.client, env={"LD_LIBRARY_PATH": ""}).stdout == "hello\n"


class Example(contextlib.AbstractContextManager):
    def __init__(self, env, *command):
        descriptor, self.path = tempfile.mkstemp(dir=".")
        self.process = subprocess.Popen(command, stdout=descriptor, stderr=descriptor, env=ENVIRONMENT | env)
        os.close(descriptor)

    def output(self):
        return Path(self.path).read_text()

    def prints(self, text):
        wait_for_line(self.output, text, writing=lambda: self.process.poll() is None, timeout_s=120)

    def __exit__(self, *unused):
        self.process.kill()
        self.process.wait()


def check_calls(member):
    with Example({}, "./library_calls", member.client) as calls:
        state = os.waitid(os.P_PID, calls.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        assert state.si_code == os.CLD_STOPPED, calls.output()
        wait_for(lambda: member.metric("coracle_leases") == 0, "the paused program's lease has expired", 90)
        calls.process.send_signal(signal.SIGCONT)
        assert calls.process.wait(90) == 0, calls.output()


def check_lock(env):
    assert sorted(run("sh", "-c", "./lock & ./lock & ./lock & wait", env=env).stdout.split()) == ["1", "2", "3"]
    assert run("sh", "-c", "unset ETCDCTL_PASSWORD; ETCDCTL_USER=root:secret ./lock <&- 2>&-", env=env).stdout == "4\n"
    assert "authentication failed" in run("./lock", env=env | {"ETCDCTL_PASSWORD": "wrong"}, status=1).stderr


def check_election(env, member):
    with Example(env, "./election", "ann") as ann:
        ann.prints("ann leads")
        with Example(env, "./election", "bob") as bob, Example(env, "etcdctl", "elect", "-l", "/example/election") as seen:
            bob.prints("waiting for ann")
            seen.prints("ann")
            assert "leads" not in bob.output()
            ann.process.terminate()
            bob.prints("bob leads")
            seen.prints("bob")
            assert ann.process.wait(60) == 0, ann.output()
            (key,) = json.loads(ctl(member, "get", "/example/election/", "--prefix", "-w", "json"))["kvs"]
            ctl(member, "lease", "revoke", "%x" % key["lease"])
            bob.prints("has expired or was revoked")


def check_watch(env, cluster):
    def serving():
        return [m for m in cluster.members if m.metric("etcd_debugging_mvcc_watcher_total")]
    wait_for(lambda: not serving(), "earlier watches are gone")
    with Example(env, "./watch", "/w/") as watch:
        victim = wait_for(serving, watch.output, 90)[0]
        other = next(m for m in cluster.members if m is not victim)
        ctl(other, "put", "/w/a", "1")
        victim.kill()
        other.wait_healthy(90)
        ctl(other, "del", "/w/a")
        watch.prints("deleted")
        # A member that has lost its leader ends the watch. The library opens it again.
        next(m for m in cluster.members if m not in (victim, other)).kill()
        wait_for(lambda: not other.metric("etcd_server_has_leader") and
                 not other.metric("etcd_debugging_mvcc_watcher_total"), "the watch is ended", 90)
        victim.start().wait_healthy(90)
        ctl(other, "put", "/w/b", "1")
        watch.prints("/w/b = 1")
        assert re.findall(r"/w/.*", watch.output()) == ["/w/a = 1", "/w/a deleted", "/w/b = 1"]
        last = watch.output().split()[-1]
    ctl(other, "put", "/w/b", "2")
    ctl(other, "put", "/w/b", "3")
    with Example(env, "./watch", "/w/", last) as watch:
        watch.prints("/w/b = 2")
    ctl(other, "compact", status_of(other)["header"]["revision"])
    with Example({"ETCDCTL_ENDPOINTS": other.client}, "./watch", "/w/", last) as watch:
        watch.prints("/w/b = 3")
        assert "all keys:\n/w/b = 3" in watch.output()


def main():
    need("cc", "make", "pkg-config")
    if not (BUILD / "src/clients/library/libcoracle.so.1").exists():
        skip("a static build has no shared library")
    cluster = Cluster(ETCD, 3, flags=["--bcrypt-cost", "4", "--election-timeout", "2000"])
    prefix, member = Path(cluster.dir, "prefix"), cluster.members[0]
    install(prefix)
    check_abi(prefix)
    with Cluster(ETCD) as single:
        check_calls(single.members[0])
        check_manual(single.members[0])
    tls = {"ETCDCTL_ENDPOINTS": ",".join(map(add_tls_listener, cluster.members)),
           "ETCDCTL_CACERT": f"{cluster.dir}/ca.crt", "ETCDCTL_DIAL_TIMEOUT": "30s", "ETCDCTL_COMMAND_TIMEOUT": "60s"}
    with cluster:
        run("./library_calls", tls["ETCDCTL_ENDPOINTS"], tls["ETCDCTL_CACERT"])
        enable_auth(member, "secret")
        ENVIRONMENT.update(ETCDCTL_USER="root", ETCDCTL_PASSWORD="secret")
        check_lock(tls)
        check_election(tls, member)
        check_watch(tls, cluster)


if __name__ == "__main__":
    main()

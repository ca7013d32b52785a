#!/usr/bin/env python3
"""What becomes of the command of `etcdctl lock`, and of the processes around it.

    command_test.py ETCD ETCDCTL
"""
import os
import pathlib
import pty
import signal
import subprocess
import sys
import tempfile

from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.programs import Live, clean_environment, etcdctl
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL = map(os.path.abspath, sys.argv[1:3])
# Its argument names the files that say what it has got. It ends by itself if the test fails.
WORKER = """trap 'sh -c "sleep 0.1; touch $1.terminated"; exit 0' TERM
touch $1.runs
for i in $(seq 1200); do sleep 0.1 & wait; done"""


def revoke(member, name):
    client = Client(member)
    lease = client.get(name + b"/", end=name + b"0").kvs[0].lease
    client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=PATIENCE_S)


def names(folder, suffix):
    return {path.stem for path in pathlib.Path(folder).glob("*" + suffix)}


def all_descendants_get_sigterm(member):
    """But not the processes of its caller, although they share etcdctl's process group, and one is its child
    and one has become so."""
    job = """sh worker child &
        sh -c 'sh worker grandchild & wait' &
        (sh worker orphan &)
        (setsid sh worker daemon &)
        exec sh worker command"""
    caller = """sh worker earlier >/dev/null 2>&1 & echo $! >earlier.pid
        (for i in $(seq 1200); do [ -e command.runs ] && break; sleep 0.1; done
         (sh worker adopted & echo $! >adopted.pid); touch parent.runs) >/dev/null 2>&1 &
        exec "$@" """
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "worker").write_text(WORKER)
        lock = subprocess.Popen(["sh", "-c", caller, "-", ETCDCTL, "--endpoints", member.client, "lock", "tree",
                                 "--ttl=3600", "--", "sh", "-c", job],
                                cwd=folder, env=clean_environment(), stderr=subprocess.PIPE, text=True)
        own = {"command", "child", "grandchild", "orphan", "daemon"}
        wait_for(lambda: names(folder, ".runs") == own | {"earlier", "adopted", "parent"}, "all run")
        revoke(member, b"tree")
        assert lock.wait(PATIENCE_S) == 1
        assert "command" in names(folder, ".terminated"), "etcdctl has not waited for its command"
        said = lock.stderr.read()  # until all that share it have exited
        assert "session expired" in said and "SIGTERM" in said, said
        assert names(folder, ".terminated") == own
        for name in "earlier", "adopted":
            os.kill(int(pathlib.Path(folder, name + ".pid").read_text()), signal.SIGTERM)
            wait_for(lambda: name in names(folder, ".terminated"), "the caller's process has lived until now")


def the_terminal_is_the_commands(member):
    screen, terminal = pty.openpty()
    job = ("trap 'echo interrupted; exit 7' INT; read word </dev/tty; echo \"got $word\"; "
           "for i in $(seq 1200); do sleep 0.1; done")
    lock = subprocess.Popen(["setsid", "--ctty", ETCDCTL, "--endpoints", member.client, "lock", "terminal",
                             "--ttl=3600", "--", "sh", "-c", job],
                            stdin=terminal, stdout=terminal, stderr=terminal, env=clean_environment())
    os.set_blocking(screen, False)
    with open(screen, "r+b", buffering=0) as user:
        shown = bytearray()

        def shows(text):
            shown.extend(user.read() or b"")
            return text in shown
        user.write(b"hello\n")
        wait_for(lambda: shows(b"got hello"), lambda: shown)
        user.write(b"\x03")
        wait_for(lambda: shows(b"interrupted"), lambda: shown)
        assert lock.wait(PATIENCE_S) == 7
    os.close(terminal)
    assert not Client(member).get(b"terminal/", end=b"terminal0").count


def a_loss_at_the_end_fails(member):
    job = '"$0" --endpoints "$1" del "$ETCD_LOCK_KEY"'
    done = etcdctl(ETCDCTL, member, "lock", "late", "--", "sh", "-c", job, ETCDCTL, member.client, status=1)
    assert "session expired" in done.stderr, done


def an_outage_within_the_ttl_is_no_loss(member):
    """The holder also still notices the deletion of its key, although its watch is compacted meanwhile."""
    lock, client = Live(ETCDCTL, member.client, ["lock", "outage", "--ttl=3600"]), Client(member)
    wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1, "it watches its key")
    lock.process.send_signal(signal.SIGSTOP)
    member.kill()
    member.start().wait_healthy()
    client.put(b"k", wait=True)
    client.put(b"k")
    client.compact(client.put(b"k").header.revision)
    lock.process.send_signal(signal.SIGCONT)
    wait_for(lambda: member.calls("Watch") >= 2 and member.metric("etcd_debugging_mvcc_watcher_total") == 1,
             "it watches again")
    assert lock.process.poll() is None, lock.end()
    client.delete(b"outage/", end=b"outage0")
    assert lock.end()[0] == 1


if __name__ == "__main__":
    with Cluster(ETCD) as cluster:
        run_cases([all_descendants_get_sigterm, the_terminal_is_the_commands, a_loss_at_the_end_fails,
                   an_outage_within_the_ttl_is_no_loss], cluster.members[0])
    leave()

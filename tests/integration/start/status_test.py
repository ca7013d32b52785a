"""The status line that a member gives to systemd, and its log, name the cause of a mishap.

    status_test.py ETCD ETCDCTL ETCDUTL SLOW_SYNC [CASE...]
"""
import contextlib
import json
import os
import pathlib
import shutil
import socket
import sys

from harness.certificates import make_certificates
from harness.disks import SlowSyncs
from harness.origins import Stopped, restore, write
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

OURS = Tools(*sys.argv[1:4])
SLOW_SYNC = os.path.abspath(sys.argv[4])
RUNBOOKS = (pathlib.Path(__file__).resolve().parents[3] / "docs/reference/problems.md").read_text()


class Manager:
    """Keeps a member's last status, as systemd does."""

    def __init__(self, member):
        self.member, self.last = member, ""
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.socket.bind(member.environment.setdefault("NOTIFY_SOCKET", member.dir + ".notify"))

    def status(self):
        with contextlib.suppress(BlockingIOError):
            while True:
                for line in self.socket.recv(4096).decode().split("\n"):
                    if line.startswith("STATUS="):
                        self.last = line.removeprefix("STATUS=")
        return self.last

    def shows(self, problem, *parts):
        wait_for(lambda: all(part in self.status() for part in (f"[{problem}]", *parts)),
                 lambda: f"{problem} and {parts} in {self.last}")
        self.member.wait_for_log(f'"problem":"{problem}"')
        for line in self.member.log_lines('"level":', "}"):
            assert '"level":"info"' in line or f"## {json.loads(line)['problem']}\n" in RUNBOOKS, line
        print(self.last)
        return self.last

    def fails(self, flags, problem, *parts):
        self.status()
        self.member.flags, self.last = flags, ""
        self.member.start().wait_exit(1)
        assert not self.member.log_lines("discovery failed")
        return self.shows(problem, *parts)


def wrong_settings():
    with Stopped(OURS.etcd, 3) as cluster:
        member = cluster.members[1]
        manager = Manager(member)
        manager.fails(["--name=m0"], "start", "exited: --name (ETCD_NAME) is m0", "set the name to m1")
        manager.fails([b"--auto-repair=yes\nSTATUS=\xff"], "start", "--auto-repair must", '"yes?STATUS=?"')
        manager.fails(["--audit-log", cluster.dir], "audit-log", cluster.dir)
        manager.fails(["--initial-cluster-state=existing"], "join", "start the other members")
        with socket.create_server(("127.0.0.1", int(member.client.split(":")[1]))):
            manager.fails([], "port-in-use", "--listen-client-urls=http://" + member.client)
        member.environment["ETCD_DISCOVERY_PASSWORD"] = "secret\r"
        assert "secret" not in manager.fails([], "start", "password")


def lost_files():
    with Stopped(OURS.etcd, 3) as cluster:
        first, _, lost = cluster.start().members
        write(first, 1)
        lost.stop()
        manager = Manager(lost)
        shutil.rmtree(lost.dir + "/member/wal")
        assert len(manager.fails([], "start", "no write-ahead log", "etcdctl member replace").split()) < 55
        shutil.rmtree(lost.dir)
        manager.fails([], "lost-data", "has already been bootstrapped", "--data-dir", "etcdctl member replace")


def absent_and_removed():
    with Stopped(OURS.etcd, 2, ["--strict-reconfig-check=false"]) as cluster:
        first, second = cluster.members
        manager = Manager(first)
        first.start()
        manager.shows("unreachable", "waiting for the other members", second.peer_url)
        second.start()
        wait_for(lambda: "; term " in manager.status() and "[" not in manager.last and first.healthy(), "a leader")
        second.kill()
        manager.shows("unreachable", "waiting for a quorum", second.peer_url)
        second.start().wait_healthy()
        manager.status()
        own_id = json.loads(first.wait_for_log("starting local member"))["local-member-id"]
        OURS(OURS.ctl, "--endpoints", second.client, "member", "remove", own_id)
        first.wait_exit(0)
        manager.shows("removed", "member add")


def stay_apart(cluster, problem, *parts):
    managers = [Manager(member) for member in cluster.members]
    for member in cluster.members:
        member.start()
    for manager in managers:
        manager.shows(problem, *parts)


def each_restores_its_own_snapshot():
    with Stopped(OURS.etcd) as source, Stopped(OURS.etcd, 2) as cluster:
        lone, = source.start().members
        for member in cluster.members:
            write(lone, 1)
            restore(OURS, OURS.save(lone, member.dir + ".db"), member)
        stay_apart(cluster, "split-brain", "the same snapshot")


def different_tokens():
    with Stopped(OURS.etcd, 2) as cluster:
        cluster.members[0].flags = ["--initial-cluster-token=other"]
        stay_apart(cluster, "cluster-id", "--initial-cluster-token")


def different_authorities():
    with Stopped(OURS.etcd, 2, tls=make_certificates(OURS.utl)) as cluster:
        cluster.members[0].tls = make_certificates(OURS.utl)
        stay_apart(cluster, "tls", "x509")


def a_slow_sync():
    with Stopped(OURS.etcd, 1, ["--election-timeout=10000"]) as cluster:
        member, = cluster.members
        syncs = SlowSyncs(member, SLOW_SYNC)
        cluster.start()
        syncs.take(1100)
        write(member, 1)
        syncs.take(0)
        member.wait_for_log('"msg":"slow fdatasync","took":', '"expected-duration":"1s","problem":"slow-disk"')


run_cases([wrong_settings, lost_files, absent_and_removed, each_restores_its_own_snapshot, different_tokens,
           different_authorities, a_slow_sync], only=sys.argv[5:])
leave()

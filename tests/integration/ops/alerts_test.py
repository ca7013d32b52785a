#!/usr/bin/env python3
"""Prometheus scrapes three members. Every alert is silent at first, and fires when its cause is
brought about. Only the rules' waiting times and windows are shortened, not their thresholds."""
import contextlib
import errno
import functools
import http.server
import json
import os
import re
import resource
import socket
import subprocess
import threading
import time
import urllib.parse
from pathlib import Path

from harness import rot
from harness.archives import DAY_NS, HOUR_NS, Archive
from harness.client import Client, attempt, wait_leader
from harness.cluster import Cluster, free_ports, http_get
from harness.damage import damage_value
from harness.faults import ALLOCATE, IS_SLOW, SYNC, WRITE, Fault, Orders
from harness.membership import add_learner, remove
from harness.origins import wait_one_history
from harness.overload import overloaded
from harness.programs import need
from harness.replacing import ALL, lose_disk
from harness.waiting import wait_for

from listeners import AUTHORITY, add_tls_listener, certificate, visit
from ops_common import BIN, BUILD, ETCD, ctl, id_of, run, status_of
from rules import ALERTS, RULES, dashboard_queries

QUOTA_MB = 100


class TextFiles(http.server.SimpleHTTPRequestHandler):
    """Serves the backup's metrics file, as the node exporter does."""

    def log_message(self, *unused):
        pass


class Prometheus:
    def __init__(self, cluster, follower):
        work = Path(cluster.dir)
        files = http.server.HTTPServer(("127.0.0.1", 0), functools.partial(TextFiles, directory=work))
        threading.Thread(target=files.serve_forever, daemon=True).start()
        rules = re.sub(r"for: \w+", "for: 1s", RULES.read_text())
        (work / "rules.yml").write_text(rules.replace("[5m]", "[10s]").replace("[15m]", "[30s]").replace("[1d]", "[10s]"))
        (work / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
            "scrape_configs": [
                {"job_name": "coracle-archive", "static_configs": [{"targets": [follower.address]}]},
                {"job_name": "etcd", "static_configs": [{"targets": cluster.endpoints().split(",")}],
                 "file_sd_configs": [{"files": ["later.json"], "refresh_interval": "1s"}]},
                {"job_name": "node", "static_configs": [{"targets": [f"127.0.0.1:{files.server_port}"]}]}]}))
        self.address = "127.0.0.1:%d" % free_ports(1)[0]
        self.process = subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--log.level=error",
             "--web.listen-address", self.address], cwd=work)
        self.fired = set()

    def close(self):
        self.process.kill()
        self.process.wait()

    def query(self, expression):
        status, body = http_get(f"http://{self.address}/api/v1/query?query={urllib.parse.quote(expression)}", 30)
        return json.loads(body)["data"]["result"] if status == 200 else []

    def active(self):
        time.sleep(0.2)  # paces the polling
        return json.loads(http_get(f"http://{self.address}/api/v1/alerts", 30)[1])["data"]["alerts"]

    def silent(self, *names):
        wait_for(lambda: not any(a["labels"]["alertname"] in names for a in self.active()), self.active, 120)

    @contextlib.contextmanager
    def fires(self, *names, repeat=lambda: None):
        """The alerts are silent before the block and fire after it, while `repeat` is called."""
        self.silent(*names)
        yield
        waiting = set(names)

        def all_fired():
            repeat()
            for alert in self.active():
                name, summary = alert["labels"]["alertname"], alert["annotations"]["summary"]
                if name in waiting and alert["state"] == "firing":
                    assert not re.search(r"<|  |^ | \.", summary), summary
                    print(f"{name}: {summary}", flush=True)
                    waiting.remove(name)
            return not waiting
        wait_for(all_fired, lambda: f"{waiting} fire", 120)
        self.fired.update(names)


def follower_of(cluster):
    leader = wait_leader(cluster.members)
    return next(m for m in cluster.members if m is not leader)


def backup(member, status=0):
    work = member.cluster.dir
    run("etcd-backup", "--config", os.devnull, status=status,
        env={"BACKUP_DIR": work + "/backups", "BACKUP_METRICS": work + "/metrics", "ETCDCTL_ENDPOINTS": member.client})


def put_megabyte(member):
    return ctl(member, "put", "large", input="x" * 1000000, status=None) == "OK\n"


def hosts_misbehave(cluster, prometheus):
    first, second, third = cluster.members
    with prometheus.fires("EtcdCertificateExpiring", "EtcdClockDrift", "EtcdFileDescriptorsLow"):
        _, key = certificate(cluster.dir, first.name, days=3)
        second.fault.set(clock_ns=30 * 10**9)
        limits = resource.prlimit(third.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(third.process.pid, resource.RLIMIT_NOFILE, (500, limits[1]))
        leaked = [socket.create_connection(tuple(third.client.split(":"))) for _ in range(400)]
    for connection in leaked:
        connection.close()
    second.fault.clear()
    with prometheus.fires("EtcdClientCertificateExpiring"):
        visit(cluster.secure_url, days=3)
    visit(cluster.secure_url, days=365)
    with prometheus.fires("EtcdCertificateRefused"):
        Path(key).write_text("not a key")
    certificate(cluster.dir, first.name)
    with prometheus.fires("EtcdGuardIdle"):
        third.stop()
        third.flags += ["--client-cert-auth", "--strict-guards=false"]
        third.start().wait_healthy()
    third.stop()
    del third.flags[-2:]
    third.start().wait_healthy()
    with prometheus.fires("EtcdLeaderChangesOften", repeat=lambda: ctl(
            wait_leader(cluster.members), "move-leader", id_of(follower_of(cluster)), status=None)):
        pass


def disks_misbehave(cluster, prometheus):
    leader, follower = wait_leader(cluster.members), follower_of(cluster)
    with prometheus.fires("EtcdDiskSlow", "EtcdRequestsSlow", repeat=lambda: ctl(leader, "put", "a", "b", status=None)):
        for member in cluster.members:
            member.fault.strike("fdatasync", IS_SLOW, 600, count=10**6)
    for member in cluster.members:
        member.fault.clear()
    with prometheus.fires("EtcdDiskStalled", "EtcdNoFailureTolerance", "EtcdMemberUnhealthy"):
        follower.fault.set(stall=WRITE | SYNC)
        ctl(leader, "put", "a", "b", status=None)
    follower.fault.clear()
    with prometheus.fires("EtcdDiskFull", "EtcdMemberBehind"):
        follower.fault.set(fail_with=errno.ENOSPC, fail=ALLOCATE)
        wait_for(lambda: put_megabyte(leader) and follower.metric("coracle_disk_full"), "the disk is full", 120)
        run(BIN / "etcd-bench", f"--endpoints={leader.client}", "--total=3000", "--connections=2", "--warm-up=0")
    follower.fault.clear()


def clients_flood(cluster, prometheus):
    with contextlib.ExitStack() as stack, prometheus.fires("EtcdOverloaded"):
        stack.enter_context(overloaded(wait_leader(cluster.members), *(m.fault for m in cluster.members)))


def quota_fills(cluster, prometheus):
    leader = wait_leader(cluster.members)

    def outnumber_the_archivers_calls():
        with Client(leader) as client:
            for _ in range(50):
                attempt(client.put, b"refused")
    with prometheus.fires("EtcdQuotaNearlyUsed", "EtcdNoSpace", "EtcdRequestsFailing", repeat=outnumber_the_archivers_calls):
        wait_for(lambda: not put_megabyte(leader), "the quota is used up", 300)
    with prometheus.fires("EtcdStoreExceedsMemory"):
        leader.fault.set_available_memory(QUOTA_MB << 19)
    leader.fault.set_available_memory(1 << 32)
    ctl(leader, "compact", "--physical", status_of(leader)["header"]["revision"])
    ctl(leader, "alarm", "disarm")


def members_die(cluster, prometheus):
    first, second, _ = cluster.members
    with prometheus.fires("EtcdMemberDown", "EtcdPeerUnreachable", "EtcdBackupFailed", "EtcdBackupTooOld"):
        first.stop()
        for snapshot in Path(cluster.dir, "backups").iterdir():
            os.utime(snapshot, (0, time.time() - 2 * 86400))
        backup(first, status=1)
    with prometheus.fires("EtcdMajorityDown", "EtcdNoLeader", "EtcdNoHealthyMajority"):
        second.kill()
    first.start()
    second.start().wait_healthy(120)
    with prometheus.fires("EtcdRestorePointsLost"):
        old = Path(cluster.dir, "backups/etcd-snapshot-20200101-%s.db" % os.uname().nodename)
        old.touch()
        backup(second)
        old.unlink()
        backup(second)
    with prometheus.fires("EtcdBackupMissing"):
        Path(cluster.dir, "metrics").write_text("")
    backup(second)


def archive_stalls(cluster, archive, follower, clock, prometheus):
    with prometheus.fires("EtcdPastDrillFailed"):
        older = archive.files("bases")
        archive.run("base", "--endpoints", cluster.endpoints(), "--command-timeout=60s")
        for path in older:
            os.truncate(path, 100)
    with prometheus.fires("EtcdArchiveFault", "EtcdDrillSkipped", "EtcdRestorePointsLost"):
        os.rename(Path(archive.scratch, "temp"), Path(archive.scratch, "away"))
        for path in archive.files("bases"):
            os.remove(path)
    os.rename(Path(archive.scratch, "away"), Path(archive.scratch, "temp"))
    with prometheus.fires("EtcdArchiveBehind", "EtcdArchiveUnhealthy", "EtcdArchiveNotMerged"):
        os.rename(archive.place, archive.place + ".away")
        Path(archive.place).touch()
        clock.set(clock_ns=HOUR_NS)
        ctl(cluster.members[0], "put", "unarchived", "1")
    with prometheus.fires("EtcdArchiveDown"):
        follower.kill()
    with prometheus.fires("EtcdDrillFailed", "EtcdDrillOverdue"):
        clock.set(clock_ns=-9 * DAY_NS)
        archive.run("drill", "--endpoints", cluster.endpoints(), "--metrics-file", Path(cluster.dir, "metrics"), status=1)


def bits_flip(cluster, prometheus):
    follower = follower_of(cluster)
    follower.stop()
    follower.flags.append("--scrub-interval=2s")
    follower.start().wait_healthy(120)
    with prometheus.fires("EtcdScrubOverdue"):
        follower.fault.strike("pread64", IS_SLOW, 3000, count=10**6)
    follower.fault.clear()
    with prometheus.fires("EtcdFilesRepaired"):
        rot.flip(rot.store_files(follower, "*.seg")[-1], 0)
    with prometheus.fires("EtcdFilesDamaged"):  # the second repair waits for an hour
        path = rot.store_files(follower, "*.seg")[-1]
        rot.flip(path, 0)
    rot.flip(path, 0)
    follower.stop()
    os.unlink(os.path.join(follower.dir, "member/last-repair"))
    follower.flags.pop()
    follower.start().wait_healthy(120)


def learners_come(cluster, prometheus):
    """A voter and a read replica are half of the targets, but not of the voters."""
    later, first = Path(cluster.dir, "later.json"), cluster.members[0]
    with prometheus.fires("EtcdLearnerNotPromoted"):
        learner = add_learner(cluster, "learner", first.binary, "--learner-role=wait").start()
        later.write_text(json.dumps([{"targets": [learner.client]}]))
    learner.stop()
    learner.flags = ["--learner-role=replica"]
    fault = Fault(learner, str(BUILD / "tests/harness/disk_fault.so"), learner.name + ".data")
    learner.start()
    wait_for(lambda: prometheus.query("coracle_is_read_replica == 1"), "the replica is scraped")
    prometheus.silent("EtcdLearnerNotPromoted")
    with prometheus.fires("EtcdReplicaBehind", repeat=lambda: ctl(first, "put", "a", "b")):
        fault.set(stall=WRITE | SYNC)
    fault.clear()
    prometheus.silent("EtcdReplicaBehind")
    learner.kill()
    first.stop()
    wait_for(lambda: sum(a["labels"]["alertname"] == "EtcdMemberDown" and a["state"] == "firing"
                         for a in prometheus.active()) == 2, "both are missed")
    assert not prometheus.query('ALERTS{alertname="EtcdMajorityDown"}')
    first.start().wait_healthy()
    remove(cluster, first, learner)
    later.write_text("[]")


def data_rots(cluster, prometheus):
    follower = follower_of(cluster)
    with prometheus.fires("EtcdCorruption"):
        ctl(follower, "put", "victim", "value-07")
        follower.stop()
        damage_value(follower.dir, b"victim", b"value-07", b"VALUE-07")
        follower.start()
    with prometheus.fires("EtcdMemberReplaced"):
        lose_disk(follower)
        follower.flags.append(ALL)
        follower.start()


def another_cluster_calls(cluster, prometheus):
    """Only a caller that has had a leader counts."""
    with Cluster(ETCD, 1, token="another") as stranger, prometheus.fires("EtcdOtherClusterCalls"):
        ctl(stranger.members[0], "member", "add", "lost", "--learner", "--peer-urls", cluster.members[0].peer_url)


def majority_is_founded_again(cluster, prometheus):
    emptied = [member for member in cluster.members if ALL not in member.flags]
    kept, = set(cluster.members) - set(emptied)
    with prometheus.fires("EtcdHistoriesDiffer"):
        wait_one_history([kept])
        kept.stop()
        for member in emptied:
            lose_disk(member)
        wait_leader([member.start() for member in emptied])
        wait_one_history(emptied)
        kept.start()


def main():
    need("prometheus")
    cluster = Cluster(ETCD, 3, flags=["--quota-backend-bytes", str(QUOTA_MB * 10**6), "--corrupt-check-time", "3s"])
    for member in cluster.members:
        member.fault = Fault(member, str(BUILD / "tests/harness/disk_fault.so"), member.name + ".data")
    cluster.secure_url = add_tls_listener(cluster.members[0])
    cluster.members[0].flags += ["--trusted-ca-file", AUTHORITY.file]
    archive = Archive(BIN / "etcd-backup")
    Path(archive.scratch, "temp").mkdir()
    clock = Orders(os.path.join(archive.scratch, "orders"), str(BUILD / "tests/harness/disk_fault.so"), "/target")
    archive.environment |= clock.environment
    follower = archive.follow(cluster.endpoints(), "--drill-interval=20s", "--temp-dir", Path(archive.scratch, "temp"))
    with cluster, contextlib.closing(Prometheus(cluster, follower)) as prometheus:
        backup(cluster.members[0])
        wait_for(lambda: prometheus.query("sum(up) == 5"), "all targets are scraped", 120)
        for trouble in (hosts_misbehave, disks_misbehave, quota_fills, clients_flood, members_die):
            trouble(cluster, prometheus)
        prometheus.silent(*ALERTS)
        for query in dashboard_queries():
            wait_for(functools.partial(prometheus.query, query), f"{query} has data")
        archive_stalls(cluster, archive, follower, clock, prometheus)
        bits_flip(cluster, prometheus)
        learners_come(cluster, prometheus)
        data_rots(cluster, prometheus)
        another_cluster_calls(cluster, prometheus)
        majority_is_founded_again(cluster, prometheus)
        assert prometheus.fired == ALERTS, ALERTS - prometheus.fired


if __name__ == "__main__":
    main()

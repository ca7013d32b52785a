#!/usr/bin/env python3
"""Causes each problem of the manual's table, and finds it in every place that shows health.

    problems_test.py BUILD data|browser [CASE...]

With `data` it reads what the status page is given, and with `browser` also what Chromium shows.
"""
import contextlib
import errno
import re
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

from harness import rot
from harness.browser import open_page
from harness.client import Client, error_of, post, rpc, try_post, wait_leader
from harness.cluster import Cluster
from harness.control_groups import made_up_host
from harness.damage import crc32c
from harness.faults import ALLOCATE, IS_SLOW, SYNC, WRITE, Fault
from harness.findings import Report
from harness.origins import ROLLED_BACK, Stopped, restore, revert_founder, wait_one_history, write
from harness.overload import overloaded
from harness.snapshots import Tools
from harness.stalled import ALL_KEYS, RANGE, StalledCall
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

from listeners import AUTHORITY, add_tls_listener, certificate, visit
from ops_common import BIN, BUILD, ETCD, ROOT, ctl, run

LIBRARY = str(BUILD / "tests/harness/disk_fault.so")
MANUAL = (ROOT / "docs/reference/problems.md").read_text()
TABLE = {kind: (severity, healthy == "yes") for kind, severity, healthy in
         re.findall(r"^## (.+)\n(?:(?!## ).*\n)*- Members list it as: (\w+); counts as healthy: (\w+)", MANUAL, re.M)}
# The doctor dials all members itself, and so says more of these: (level, rule, part of its line).
DOCTORS_WORDS = {"unreachable": ("fail", "refused", ""), "clock": ("warn", "clock-offset", ""),
                 "split-brain": ("fail", "history", "Do not wipe any member"), "no-leader": ("fail", "no-leader", "")}
PAGES_WORDS = {"no-leader": "No quorum This member has no leader"}
found = set()
page_lock = threading.Lock()


def problems_at(member):
    status, answer = try_post(member, "coracle/health")
    return answer.get("problems", []) if status == 200 else [{"kind": "no answer"}]


def etcdctl(member, *words):
    return run("etcdctl", "--endpoints", member.client, *words, status=None)


def finds(page, kind, asked, sick, is_ready=False):
    """`asked` lists the problem of `sick`, or of the cluster if that is None."""
    severity, is_healthy = TABLE[kind]
    name = sick and sick.name
    problem = wait_for(lambda: next((p for p in problems_at(asked) if (p["kind"], p.get("name")) == (kind, name)), None),
                       lambda: f"{kind} in {problems_at(asked)}")
    assert problem.get("severity", "WARNING").lower() == severity and problem["remedy"], problem
    assert problem.get("is_unhealthy", False) != is_healthy, problem
    wait_for(lambda: asked.metric(f'coracle_problems{{kind="{kind}",severity="{severity}"}}'), f"the metric of {kind}")
    text = re.split(r"\d", problem["text"])[0]  # figures may change

    def doctor():
        done = etcdctl(asked, "doctor", "-w", "json")
        return Report(done.returncode, done.stdout, done.stderr)
    line = DOCTORS_WORDS.get(kind) or ("fail" if severity == "critical" else "warn", problem["rule"], text)
    wait_for(lambda: doctor().has(*line, name or "cluster", f"[{kind}]"), lambda: f"{line} in {doctor()}")

    wait_for(lambda: f'"kind":"{kind}"' in rot.page(asked, "/status/data")[1], f"the page is given {kind}")
    if page:
        with page_lock:
            page.driver.get(f"http://{asked.client}/status/")
            page.shows(PAGES_WORDS.get(kind) or f"(?i){re.escape(text)}.* What to do .*" +
                       re.escape(problem["remedy"].replace("`", "")))
            page.shows(re.escape(f"[{kind}]"))
            assert "No alarms" not in page.text()

    if sick and len(asked.cluster.members) == 3:
        check_tolerance(kind, asked, sick, is_healthy)
    if is_ready:
        wait_for(lambda: rot.page(sick, "/readyz")[0] == 200, f"it is ready despite {kind}")
    found.add(kind)


def check_tolerance(kind, asked, sick, is_healthy):
    """The playbooks ask `member can-stop` and the doctor."""
    def can_stop():
        other = next(m for m in sick.cluster.members if m is not sick)
        return etcdctl(asked, "member", "can-stop", other.name, *["--command-timeout=1s"] * (kind == "no-leader"))
    if is_healthy:
        wait_for(lambda: can_stop().returncode == 0, can_stop)
    elif kind == "no-leader":
        assert can_stop().returncode == 1
    else:
        wait_for(lambda: f"no majority; {sick.name}: " in can_stop().stderr, can_stop)
    wait_for(lambda: (asked.metric("coracle_failure_tolerance") == 1) == is_healthy, f"the tolerance with {kind}")
    if sick.alive():
        wait_for(lambda: (rot.page(sick, "/readyz/healthy")[0] == 200) == is_healthy, f"its verdict with {kind}")


def wait_no_problem(*members):
    wait_for(lambda: not any(map(problems_at, members)), lambda: f"no problem: {list(map(problems_at, members))}")


def set_alarm(member, named, kind, action="ACTIVATE"):
    with Client(named) as client:
        post(member, "maintenance/alarm", {"action": action, "memberID": client.member_id(), "alarm": kind})


def settings_and_certificates(page):
    cluster = Cluster(ETCD, 1, ["--auto-compaction-mode=revision", "--auto-compaction-retention=1h",
                                "--peer-client-cert-auth", "--strict-guards=false"])
    member, = cluster.members
    url = add_tls_listener(member, days=3)
    member.flags += ["--trusted-ca-file", AUTHORITY.file]
    with cluster:
        assert set(re.findall(r'coracle_problems{kind="(.*?)"', " ".join(member.metrics()))) == set(TABLE)
        for kind in "retention", "security-setting", "certificate-expiring":
            finds(page, kind, member, member, is_ready=True)
        visit(url, days=3)
        finds(page, "client-certificate", member, None)
        shutil.copy(certificate(cluster.dir, "other")[1], Path(cluster.dir, member.name + ".key"))
        finds(page, "tls-files", member, member, is_ready=True)
        member.stop()
        certificate(cluster.dir, member.name, days=-0.5)
        member.start().wait_healthy()
        finds(page, "certificate-expired", member, member, is_ready=True)


def space(page):
    def rewrite():
        return [client.put(b"k%d" % n, bytes(128 << 10)) for n in range(8)][-1].header.revision
    with Cluster(ETCD, 1, ["--quota-backend-bytes=%d" % (8 << 20)]) as cluster, Client(cluster.members[0]) as client:
        member = client.member
        wait_no_problem(member)
        revision = [rewrite() for _ in range(7)][-1]
        finds(page, "quota", member, member, is_ready=True)
        client.compact(revision, physical=True)
        wait_no_problem(member)
        with StalledCall(member, RANGE, ALL_KEYS):
            client.compact([rewrite() for _ in range(2)][-1])
            finds(page, "slow-readers", member, member, is_ready=True)
        set_alarm(member, member, "NOSPACE")
        finds(page, "no-space", member, None)
        assert "--quota-backend-bytes" in etcdctl(member, "doctor").stdout.partition("NOSPACE")[2].partition("[no-space]")[0]


def memory(page):
    cluster = Cluster(ETCD)
    member, = cluster.members
    Fault(member, LIBRARY).set_available_memory(4 << 20)
    with cluster, Client(member) as client:
        for key in b"a", b"b", b"c":
            client.put(key, bytes(1 << 20))
        wait_no_problem(member)
        client.put(b"d", bytes(1 << 20))
        finds(page, "memory", member, member, is_ready=True)


def memory_limit(page):
    cluster = Cluster(ETCD)
    member, = cluster.members
    member.wrapper = made_up_host(cluster.dir, {"memory.max": 4 << 30})
    limit = Path(cluster.dir, "group", "memory.max")
    with cluster:
        wait_no_problem(member)
        limit.write_text("%d\n" % (2 << 30))
        finds(page, "memory-limit", member, member, is_ready=True)
        limit.write_text("max\n")
        wait_for(lambda: "from 4096 MiB to none" in str(problems_at(member)), "a raised limit is reported")
        member.stop()
        member.start().wait_healthy()
        wait_no_problem(member)


def disks(page):
    cluster = Cluster(ETCD, 3)
    first, _, sick = cluster.members
    fault = Fault(sick, LIBRARY, "/wal/")
    with cluster, Client(first) as client:
        def writes_until(metric, size):
            error_of(client.put, b"key", bytes(size), timeout=10)
            return sick.metric(metric)
        fault.set(stall=WRITE | SYNC)
        try:
            wait_for(lambda: writes_until("coracle_disk_stalled", 1), "a stall")
            finds(page, "disk-stalled", first, sick)
        finally:
            fault.clear()
        wait_no_problem(*cluster.members)
        fault.set(fail_with=errno.ENOSPC, fail=ALLOCATE)
        wait_for(lambda: writes_until("coracle_disk_full", 10**6), "a full disk")
        finds(page, "disk-full", first, sick)


def slow_disk(page):
    """Just slow enough for the doctor to warn of the histogram."""
    cluster = Cluster(ETCD)
    member, = cluster.members
    fault = Fault(member, LIBRARY, "/wal/")
    with cluster, Client(member) as client:
        fault.strike("fdatasync", IS_SLOW, 20, count=10**6)
        wait_for(lambda: client.put(b"key") and "slow-disk" in str(problems_at(member)), "the disk stays slow")
        finds(page, "slow-disk", member, member, is_ready=True)
        fault.clear()
        wait_for(lambda: client.put(b"key") and not problems_at(member), "the disk is fast again")


def a_pause_is_no_wrong_clock(page):
    """A probe begins every four seconds, so this pause delays one by three."""
    with Cluster(ETCD, 2) as cluster:
        first, paused = cluster.members

        def probes():
            return sum(value for name, value in first.metrics().items() if "peer_round_trip_time_seconds_count" in name)
        before = probes()
        wait_for(lambda: probes() > before, "a probe")
        time.sleep(3)
        paused.signal(signal.SIGSTOP)
        time.sleep(4)
        before = probes()
        paused.signal(signal.SIGCONT)
        wait_for(lambda: probes() > before, "the delayed probe")
        assert all(abs(value) < 1 for name, value in first.metrics().items() if "peer_clock_offset" in name)
        assert not first.log_lines("clock drift")


def data(page):
    cluster = Cluster(ETCD, 3, ["--scrub-interval=2s", "--auto-repair=off"])
    first, _, sick = cluster.members
    fault = Fault(sick, LIBRARY)
    fault.set(clock_ns=30 * 10**9)
    with cluster:
        finds(page, "clock", first, sick, is_ready=True)
        fault.clear()
        for value in "precious", "later":
            ctl(sick, "put", "key", value)
        set_alarm(first, sick, "CORRUPT")
        finds(page, "corrupt", first, sick)
        finds(page, "alarm", first, None)
        set_alarm(first, sick, "CORRUPT", "DEACTIVATE")
        wait_no_problem(first)
        log, = Path(sick.dir, "member/wal").glob("*.wal")
        rot.flip(log, log.read_bytes().index(b"precious"))
        finds(page, "damaged", sick, sick)


def absence(page):
    cluster = Cluster(ETCD, 3, ["--snapshot-count=10", "--snapshot-catchup-entries=5"])
    first, second, sick = cluster.members
    fault = Fault(sick, LIBRARY, ".new/")  # the store that a snapshot makes
    with cluster:
        sick.stop()
        finds(page, "unreachable", first, sick)
        with Client(wait_leader([first, second])) as client:
            index = client.status().raftIndex
            while client.status().raftIndex < index + 1100:
                for put in [client.kv.Put.future(rpc.PutRequest(key=b"key"), timeout=60) for _ in range(100)]:
                    put.exception()
        fault.set(stall=WRITE | SYNC)
        try:
            sick.start()
            finds(page, "lagging", first, sick)
            finds(page, "behind", first, sick)
        finally:
            fault.clear()
        wait_no_problem(*cluster.members)
        second.stop()
        sick.stop()
        finds(page, "no-leader", first, first)


def split_brain(page):
    with Stopped(ETCD, 3) as cluster:
        wait_one_history(cluster.start().members)
        good, *others = cluster.members
        write(good, 20)
        cluster.halt()
        for member in others:
            shutil.rmtree(member.dir)
            member.start()
        write(wait_leader(others), 60)
        good.start()
        finds(page, "split-brain", others[0], good)
        assert not any(p["kind"] == "unreachable" and p["name"] == good.name for p in problems_at(others[0]))


def other_cluster(page):
    """One host is restored as a new cluster, and the two others go on."""
    with Stopped(ETCD, 3) as cluster:
        first, *old = cluster.start().members
        etcdctl(first, "snapshot", "save", first.dir + ".db")
        first.stop()
        shutil.rmtree(first.dir)
        run("etcdutl", "snapshot", "restore", first.dir + ".db", "--data-dir", first.dir, "--name", first.name,
            "--initial-cluster", f"{first.name}={first.peer_url}", "--initial-advertise-peer-urls", first.peer_url,
            "--initial-cluster-token=new")
        first.start().wait_healthy()
        cluster.members = [first]  # it knows no others
        finds(page, "other-cluster", first, first, is_ready=True)
        assert any(member.peer_url in str(problems_at(first)) for member in old)
        for member in old:
            member.stop()
        wait_for(lambda: not problems_at(first), "the problem ends with the calls")


def a_wrong_token_is_no_other_cluster(page):
    with Stopped(ETCD, 3) as cluster:
        *good, mistyped = cluster.members
        mistyped.flags = ["--initial-cluster-token=mistyped"]
        for member in cluster.members:
            member.start()
        good[0].wait_healthy()
        good[0].wait_for_log("request cluster ID mismatch")
        good[1].stop()
        wait_for(lambda: any((p["kind"], p.get("name")) == ("unreachable", good[1].name) for p in problems_at(good[0])),
                 "the member has judged its peers again")
        assert "other-cluster" not in str(problems_at(good[0]))


def reverted_founder(page):
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster:
        first, _ = revert_founder(cluster, ETCD)
        cluster.members = [first]  # it knows no others
        first.start().wait_for_log("reverted-founder")
        wait_for(lambda: rot.page(first, "/livez")[0] == 200, "it answers")
        finds(page, "reverted-founder", first, first)


def rollback(page):
    """It has the mark of a rollback, and its log takes no entries with which it could catch up."""
    cluster = Cluster(ETCD, 3)
    first, second, sick = cluster.members
    fault = Fault(sick, LIBRARY, "/wal/")
    with cluster:
        for member in cluster.members:
            member.stop()
        Path(sick.dir, "member/replacing").touch()
        sick.start().wait_for_log(ROLLED_BACK)
        fault.set(stall=WRITE | SYNC)
        try:
            wait_leader([first.start(), second.start()])
            finds(page, "rolled-back", first, sick)
        finally:
            fault.clear()
        wait_no_problem(*cluster.members)


def users(page):
    """One member is restored from an older snapshot, by a release that records no digest of it."""
    with Cluster(ETCD) as source, Stopped(ETCD, 3) as cluster:
        older, newer = Path(cluster.dir, "older.db"), Path(cluster.dir, "newer.db")
        for role, snapshot in ("a", older), ("b", newer):
            ctl(source.members[0], "role", "add", role)
            ctl(source.members[0], "snapshot", "save", snapshot)
        sick = cluster.members[2]
        for member in cluster.members:
            restore(Tools(ETCD, str(BIN / "etcdctl"), str(BIN / "etcdutl")), str(older if member is sick else newer), member)
        mark, = Path(sick.dir).glob("member/store/*/origin")
        line = mark.read_text().split("-")[0] + "-" + "0" * 16
        mark.write_text("%s %08x\n" % (line, crc32c(line.encode())))
        cluster.start()
        finds(page, "users-differ", sick, sick, is_ready=True)


def overload(page):
    cluster = Cluster(ETCD)
    member, = cluster.members
    fault = Fault(member, LIBRARY, "/wal/")
    with cluster:
        with overloaded(member, fault):
            finds(page, "overload", member, member, is_ready=True)
        wait_for(lambda: try_post(member, "lease/grant") and not problems_at(member), "a fast write ends all problems")


def main():
    with {"data": contextlib.nullcontext, "browser": open_page}[sys.argv[2]]() as page:
        run_cases([absence, disks, data, split_brain, rollback, settings_and_certificates, space, memory, users, overload,
                   other_cluster, a_wrong_token_is_no_other_cluster, reverted_founder, slow_disk,
                   a_pause_is_no_wrong_clock, memory_limit], page, only=sys.argv[3:], at_once=4)
    assert sys.argv[3:] or found == set(TABLE), f"not caused: {set(TABLE) - found}"


leave(main())

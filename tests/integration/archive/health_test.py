"""An archive that is green can be restored: its retention, its identity, the follower's check, and the drill.

    health_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [--etcd VERSION] [CASE...]
"""
import errno
import json
import os
import random
import shutil
import sys
import time
from pathlib import Path

from harness import foreign, s3
from harness.archives import ALL, DAY_NS, HOUR_NS, Archive, History, check_restore, keys_of, moment_between
from harness.client import Client, rpc
from harness.cluster import Cluster, free_ports
from harness.faults import WRITE, Orders
from harness.origins import wait_one_history
from harness.programs import etcdctl, run
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY, *CASES = sys.argv[1:]
TOOLS = Tools(ETCD, CTL, UTL)
if CASES[:1] == ["--etcd"]:
    ETCD, CASES = foreign.etcd(CASES[1]), CASES[2:]
ALERT = "--check-interval=200ms"
PATIENT = ["--command-timeout=60s", "--dial-timeout=60s"]


def archive_with_clock():
    archive = Archive(BACKUP)
    clock = Orders(os.path.join(archive.scratch, "orders"), LIBRARY, "/target")
    archive.environment |= clock.environment
    return archive, clock


def archived_put(follower, client, value=b""):
    follower.wait_revision(revision := client.put(b"k", value).header.revision)
    return revision


def retention():
    archive, clock = archive_with_clock()
    config = Path(archive.scratch, "backup.conf")
    config.write_text("BACKUP_ARCHIVE_KEEP=90d\nETCDCTL_ENDPOINTS=unix://%s/none\n" % archive.scratch)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        def first_revision_after(*flags, **environment):
            follower = archive.follow(cluster.endpoints(), *flags, environment=environment)
            wait_for(lambda: follower.metric("prunings_total"), follower.log_text)
            follower.stop()
            return archive.spans()[0][2]

        follower = archive.follow(cluster.endpoints(), "--config", config, "--base-interval=6h")
        follower.wait_revision(1)
        for day in range(1, 11):  # its base has the revision day + 1
            archived_put(follower, client)
            follower.set_clock(clock, day * DAY_NS)
        follower.stop()
        assert first_revision_after() == 1
        shutil.rmtree(Path(archive.place, "root"))  # as earlier releases have left an archive
        assert first_revision_after() == 1
        assert first_revision_after(BACKUP_ARCHIVE_KEEP="6m") == 1, "it may mean months"
        assert first_revision_after("--config", config, "--keep=9d", BACKUP_ARCHIVE_KEEP="5d") == 2
        assert first_revision_after("--config", config, BACKUP_ARCHIVE_KEEP="5d") == 6
        clock.set(clock_ns=400 * DAY_NS)
        assert first_revision_after() == 6
    clock.set(clock_ns=490 * DAY_NS)
    for flags, status in ([], 1), (["--max-age=26h"], 1), (["--max-age=0"], 0):
        assert "is its archiver running" in archive.run("verify", *flags, status=status).stderr


def minutes_in_force_stay():
    """0.3.0 has recorded 90m as minutes."""
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster:
        for keep in "90m0s", "90m":
            follower = archive.follow(cluster.endpoints(), "--keep", keep, "--drill-interval=0")
            follower.wait_for_log("retention", ":5400")
            follower.stop()


def a_full_target():
    """A shorter retention frees it, although the follower cannot store the gap that has arisen meanwhile."""
    archive, disk = archive_with_clock()
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(1)
        for day in 1, 2, 3:
            archived_put(follower, client)
            follower.set_clock(disk, day * DAY_NS)
        follower.kill()
        disk.set(fail_with=errno.ENOSPC, fail=WRITE)
        client.put(b"missed")
        client.compact(revision := client.put(b"k").header.revision)
        follower = archive.follow(cluster.endpoints(), "--keep=1d")
        follower.wait_for_log("pruned the archive")
        disk.set(fail=0)
        follower.wait_revision(revision)
        follower.stop()
    assert archive.spans() == [(1, "restorable", 3, 4), (1, "gap", 5, 5), (1, "restorable", 6, 6)]


def mounts():
    archive = Archive(BACKUP)
    archive.mount("share")
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), ALERT)
        follower.wait_healthy()
        archived_put(follower, client)
        follower.wait_for_log("the retention is recorded")
        below = archive.mount("below")
        follower.wait_healthy(False)
        client.put(b"while away")
        follower.wait_for_log("cannot write to the archive", "has vanished")
        assert not os.listdir(below)
        share = Path(archive.mount("share"))
        revision = archived_put(follower, client)
        follower.stop()
        assert archive.spans() == [(1, "restorable", 1, revision)]

        archive.mount("below")
        follower = archive.follow(cluster.endpoints(), ALERT)
        archived_put(follower, client)
        follower.wait_for_log("the retention is recorded")
        before = set(share.rglob("*"))
        archive.mount("share")
        client.put(b"after a late mount")
        follower.wait_for_log("cannot write to the archive", "another archive")
        follower.wait_healthy(False)
        follower.kill()
        assert set(share.rglob("*")) == before


def a_start_without_the_mount():
    archive = Archive(BACKUP)
    archive.mount("share")
    state = Path(archive.scratch, "state")
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--state-dir", state)
        follower.wait_revision(1)
        known, = state.glob("archive-*")
        for remedy, first in (lambda: archive.mount("share"), 1), (known.unlink, 3):
            follower.kill()
            below = archive.mount("below")
            revision = client.put(b"k").header.revision
            follower = archive.follow(cluster.endpoints(), "--state-dir", state)
            follower.wait_for_log("does not hold the archive", str(known))
            assert not os.listdir(below) and not follower.metric("healthy")
            remedy()
            follower.wait_revision(revision)
            assert archive.spans() == [(1, "restorable", first, revision)]
        follower.stop()
        follower = archive.follow(cluster.endpoints(), "--state-dir", known)  # no folder
        archived_put(follower, client)
        follower.wait_for_log("cannot save the archive's ID")
        follower.stop()


def a_forced_copy():
    """A test cluster is made from production's directory, so only its history's ID differs. etcd has none."""
    archive, clock = archive_with_clock()
    with Cluster(TOOLS.etcd) as cluster:
        member = cluster.members[0]

        def archive_value(value):
            wait_one_history([member])
            follower = archive.follow(cluster.endpoints())
            follower.wait_revision(1)
            with Client(member) as client:
                archived_put(follower, client, value)
                keys = keys_of(client.get(**ALL))
            follower.wait_for_log("the retention is recorded")
            follower.stop()
            member.stop()
            return keys

        archive_value(b"production")
        production = member.dir
        member.dir, member.flags = shutil.copytree(production, production + ".copy"), ["--force-new-cluster"]
        cluster.start()
        archive_value(b"test")
        clock.set(clock_ns=-HOUR_NS)  # the first minute lasts, however slow the machine is
        assert "choose one with --timeline" in archive.refusal()
        clock.set(clock_ns=HOUR_NS)
        assert "The archive also has timeline 1" in archive.snapshot()
        member.dir, member.flags = production, []
        cluster.start()
        assert "this cluster has history" in archive.run("drill", "--endpoints", cluster.endpoints(), *PATIENT, status=1).stderr
        keys = archive_value(b"production again")
    assert archive.spans() == [(1, "restorable", 1, 3), (2, "restorable", 2, 3)]
    assert "choose one with --timeline" in archive.refusal()
    check_restore(TOOLS, archive, 3, keys, "--timeline=1")


def two_clusters():
    """Production is idle, while the other cluster writes more and keeps nothing."""
    archive, clock = archive_with_clock()
    with Cluster(ETCD) as production, Cluster(ETCD) as other:
        history = History(production.members, random.Random(1))
        follower = archive.follow(production.endpoints(), ALERT)
        follower.wait_revision(1)
        follower.wait_revision(history.write(3))
        assert "Base saved" in archive.run("base", "--endpoints", production.endpoints(), *PATIENT).stdout
        assert "continues no timeline" in archive.run("base", "--endpoints", other.endpoints(), *PATIENT, status=1).stderr
        before = moment_between()
        intruder = archive.follow(other.endpoints(), "--keep=1ms")
        intruder.wait_revision(History(other.members, random.Random(2)).write(10))
        wait_for(lambda: intruder.metric("prunings_total"), intruder.log_text)
        intruder.stop()
        assert "choose one with --timeline" in archive.refusal()
        wait_for(lambda: "went on after" in archive.run("verify", status=None).stderr, follower.log_text)
        follower.stop()
    clock.set(clock_ns=HOUR_NS)
    for flags in (), ("--time", moment_between()):
        assert "choose one with --timeline" in archive.refusal(*flags)
    assert archive.spans()[0] == (1, "restorable", 1, history.revision) and len(archive.files("bases")) == 2
    assert "\n  --timeline=1" in archive.refusal("--time", before)  # a restore that was undone leaves the same archive
    check_restore(TOOLS, archive, history.revision, history.ranges[history.revision], "--time", before, "--timeline=1")


def two_clusters_with_one_id():
    """Production's follower restarts, and cannot compare the other's last revision. That is no gap."""
    archive = Archive(BACKUP)
    flags = ["--name=twin", "--initial-cluster=twin=http://127.0.0.1:%d" % (port := free_ports(1)[0]),
             "--initial-advertise-peer-urls=http://127.0.0.1:%d" % port]
    with Cluster(ETCD, flags=flags) as production, Cluster(ETCD, flags=flags) as other:
        history = History(production.members, random.Random(1))
        follower = archive.follow(production.endpoints())
        follower.wait_revision(1)
        follower.wait_revision(history.write(10))
        archive.run("base", "--endpoints", production.endpoints(), *PATIENT)
        last = History(other.members, random.Random(2)).write(3)
        intruder = archive.follow(other.endpoints(), "--keep=1ms")
        intruder.wait_revision(last)
        wait_for(lambda: intruder.metric("prunings_total"), intruder.log_text)
        intruder.stop()
        follower.wait_revision(history.write(10))
        follower.stop()
        history.compact(history.revision)
        shutil.rmtree(Path(archive.place, "root"))  # no history has an ID then, as with etcd
        follower = archive.follow(production.endpoints())
        follower.wait_revision(history.revision)
        follower.stop()
    assert archive.spans() == [(1, "restorable", 1, history.revision), (2, "restorable", last, last),
                               (3, "restorable", history.revision, history.revision)], archive.spans()


def lost_objects():
    def truncate(path):
        os.truncate(path, 100)
        os.utime(path, (0, time.time() + 2))  # a listing has whole seconds

    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), ALERT)
        follower.wait_revision(1)
        harms = (os.remove, "changes"), (truncate, "changes"), (truncate, "bases"), (os.remove, "parts")
        for count, (harm, folder) in enumerate(harms, 1):
            for _ in range(5 if folder == "bases" else 0):  # the next base has parts
                client.put(b"k", bytes(1 << 20))
            revision = archived_put(follower, client)
            harm(archive.files(folder)[-1])
            follower.wait_for_log("took a base", count=count + 1)
            follower.wait_healthy()
            assert follower.metric("faults_total") == count, follower.log_text()
            assert "revision %d:" % revision in archive.snapshot()
        follower.stop()
        check_restore(TOOLS, archive, revision, keys_of(client.get(**ALL)))


def a_clock_behind():
    archive, clock = archive_with_clock()
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), ALERT)
        follower.wait_revision(1)
        wanted = archived_put(follower, client)
        before = moment_between()
        deleted = client.delete(b"k").header.revision
        follower.wait_revision(deleted)
        unsure = moment_between()
        clock.set(clock_ns=-HOUR_NS // 2)
        archived_put(follower, client)
        follower.wait_for_log("needs a base", "a clock was wrong")
        follower.wait_for_log("took a base", count=2)
        clock.set(clock_ns=0)
        last = archived_put(follower, client)
        follower.wait_healthy()
        follower.stop()
    assert "revision %d: 1 keys" % wanted in archive.snapshot("--time", before)
    assert "from %d to %d" % (deleted, deleted + 1) in archive.refusal("--time", unsure)
    assert "revision %d:" % last in archive.snapshot("--time", moment_between())


def authentication():
    archive = Archive(BACKUP)
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster:
        for words in "user add root:secret", "role add root", "user grant-role root root":
            etcdctl(CTL, cluster.members[0], *words.split(), *PATIENT)
        follower = archive.follow(cluster.endpoints(), "--user=root:secret")
        follower.wait_healthy()
        etcdctl(CTL, cluster.members[0], "auth", "enable", *PATIENT)
        drill = "drill", "--endpoints", cluster.endpoints(), "--user=root:secret", *PATIENT
        archive.run(*drill)
        follower.stop()
        archive.snapshot()
        with Restored(TOOLS, archive.output) as restored:
            assert "user name is empty" in etcdctl(CTL, restored.members[0], "get", "k", *PATIENT, status=1).stderr
        os.remove(archive.files("bases")[-1])
        assert "--old-users" in archive.refusal()
        assert "authentication, which was turned on" in archive.snapshot("--old-users")
        assert "users or roles" in archive.run(*drill, "--wait=0", status=1).stderr


def a_silent_issuer():
    """Changes reach the bucket while the renewal of the credentials hangs."""
    mock = s3.Mock()
    archive, clock = archive_with_clock()
    folder, archive.place = Path(archive.scratch), "s3://backups/archive"
    (folder / "issuer").write_text("echo '%s'" % json.dumps({"Version": 1} | mock.issue()))
    (folder / "config").write_text("[default]\ncredential_process = sh %s/issuer\n" % folder)
    archive.environment |= mock.settings | {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
                                            "AWS_CONFIG_FILE": str(folder / "config")}
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), ALERT)
        follower.wait_healthy()
        (folder / "issuer").write_text("cd %s; echo $$ >pid.new; mv pid.new pid; exec sleep 600" % folder)

        def overtakes_renewal(at_s):
            (folder / "pid").unlink(missing_ok=True)
            clock.set(clock_ns=at_s * 10**9)
            wait_for((folder / "pid").exists, "the issuer runs")
            archived_put(follower, client)
            return Path("/proc", (folder / "pid").read_text().strip()).exists()

        # On a starved machine the follower may give the issuer up first.
        assert any(map(overtakes_renewal, (1900, 2850, 3300)))
        follower.stop()


def drills():
    archive = Archive(BACKUP)
    config, metrics, temp = (Path(archive.scratch, name) for name in ("backup.conf", "drill.prom", "temp"))
    (temp / "etcd-backup-drill-killed/scratch-of-a-drill").mkdir(parents=True)
    (temp / "etcd-backup-drill-theirs").mkdir()

    def drill(status):
        done = run(BACKUP, "drill", "--config", config, "--wait=0", *PATIENT, status=status)
        assert "coracle_archive_drill_failed %d\n" % status in metrics.read_text()
        assert os.listdir(temp) == ["etcd-backup-drill-theirs"]
        return done.stdout + done.stderr

    def fill(member, value):
        with Client(member) as client:
            client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=b"%d" % i)) for i in range(100)))
            return client.put(b"k", value).header.revision

    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        config.write_text("BACKUP_ARCHIVE=%s\nBACKUP_DRILL_METRICS=%s\nBACKUP_TEMP_DIR=%s\nETCDCTL_ENDPOINTS=%s\n"
                          % (archive.place, metrics, temp, cluster.endpoints()))
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(1)
        assert "revision 1: 0 keys equal" in drill(0)
        follower.wait_revision(fill(member, b"archived"))
        follower.stop()
        assert "revision 3: 101 keys equal" in drill(0)

        member.kill()
        shutil.rmtree(member.dir)
        cluster.start()
        fill(member, b"another history")
        shutil.rmtree(Path(archive.place, "root"))  # or the history's ID would end the drill before it compares
        assert 'Differs from the cluster: "k"' in drill(1)
        assert "lacks the cluster's revision %d" % fill(member, b"") in drill(1)


if __name__ == "__main__":
    run_cases([retention, minutes_in_force_stay, a_full_target, mounts, a_start_without_the_mount, a_forced_copy, two_clusters,
               two_clusters_with_one_id, lost_objects, a_clock_behind, authentication, a_silent_issuer, drills], only=CASES)
    leave()

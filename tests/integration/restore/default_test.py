"""A restore with default flags gives out no revision twice, and mixes with no host that was restored otherwise.

    default_test.py ETCD [CASE...]
"""
import lzma
import os
import re
import shlex
import shutil
import sys
from pathlib import Path

from common import files_in
from harness import membership
from harness.client import Client, error_of, post, wait_leader, wait_same
from harness.cluster import Member, http_get
from harness.kept import DATA
from harness.origins import Stopped, etcd_tools, shown, wait_one_history, write
from harness.programs import etcdctl, run
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD = os.path.abspath(sys.argv[1])
OURS = Tools(ETCD, ETCD + "ctl", ETCD + "utl")
BILLION = 10**9
COMMANDS = {"etcdutl": [OURS.utl, "snapshot", "restore"], "etcdctl": [OURS.ctl, "snapshot", "restore"],
            "service": [OURS.ctl, "restore", "--config=/dev/null", "--backup-dir"]}


def identity(member):
    return ["--name", member.name, "--data-dir", member.dir, "--initial-advertise-peer-urls", member.peer_url,
            "--initial-cluster", member.cluster.initial_cluster(), "--initial-cluster-token", member.cluster.token]


def restore(command, snapshot, member, *flags):
    shutil.rmtree(member.dir, ignore_errors=True)
    return run(*command, snapshot, *identity(member), *flags).stderr


def replace(snapshot, member, *flags, status=0):
    return run(*COMMANDS["service"], snapshot, "--set-aside", *identity(member), *flags, status=status).stderr


def paste_printed(said):
    command, = re.findall(r"^  (etcdctl restore .*)", said, re.MULTILINE)
    run("/bin/sh", "-ec", command, environment={"PATH": os.path.dirname(ETCD)}, cwd="/")


def saved_and_gone_on(cluster):
    """Returns a snapshot and its revision. The cluster has stopped after more writes."""
    first = cluster.start().members[0]
    revision = write(first, 3, b"saved")
    snapshot = OURS.save(first, cluster.dir + "/saved.db")
    write(first, 5, b"later")
    wait_same(cluster.members)
    cluster.halt()
    return snapshot, revision


def cluster_id(member):
    return post(member, "maintenance/status")["header"]["cluster_id"]


def every_command_bumps_unless_told():
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.start().members
        old_id = cluster_id(member)
        cluster.halt()
        snapshot, revision = saved_and_gone_on(cluster)
        for command in COMMANDS.values():
            assert "--bump-revision 0 restores as etcd" in restore(command, snapshot, member)
            assert shown(member.start()) == (revision + BILLION, b"saved") and cluster_id(member) != old_id
            assert "compacted" in etcdctl(OURS.ctl, member, "watch", "key", "--rev", revision + 6, status=5).stderr
            member.stop()
            for flag, bump in ("--bump-revision=0", 0), ("--mark-compacted=false", 0), ("--bump-revision=%d" % BILLION, BILLION):
                restore(command, snapshot, member, flag)
                assert shown(member.start()) == (revision + bump, b"saved") and cluster_id(member) == old_id
                member.stop()


def only_the_default_member_keeps_the_ids_of_etcd():
    """Runbooks name 8e9e05c52164694d. But a kubeadm cluster has the ID that its first host has alone."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        snapshot, revision = saved_and_gone_on(cluster)
        old = run(OURS.utl, "identity", "--data-dir", member.dir).stdout.split()[0]
        restore(COMMANDS["etcdutl"], snapshot, member)
        assert run(OURS.utl, "identity", "--data-dir", member.dir).stdout.split()[0] != old
        shutil.rmtree(member.dir)
        run(*COMMANDS["etcdutl"], snapshot, "--data-dir", member.dir)
        assert shown(member.start()) == (revision + BILLION, b"saved")
        etcdctl(OURS.ctl, member, "member", "update", "8e9e05c52164694d", "--peer-urls", member.peer_url)


def empty_hosts_do_not_bootstrap_beside_a_restored_one():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        restored, *empty = cluster.members
        snapshot, revision = saved_and_gone_on(cluster)
        restore(COMMANDS["etcdutl"], snapshot, restored)
        since = restored.log_size()
        restored.start().wait_for_log("starting local member", since=since)
        wait_for(lambda: http_get(restored.peer_url + "/members")[0] == 200, "it answers its peers")
        for member in empty:
            shutil.rmtree(member.dir)
            member.start().wait_exit(1)
            assert member.log_lines('"fatal"', "restore all of them from one snapshot"), member.log_tail()
        for member in empty:
            restore(COMMANDS["etcdutl"], snapshot, member)
            member.start()
        assert write(wait_leader(cluster.members), 1) == revision + BILLION + 1


def a_member_that_repairs_itself_joins_a_restored_cluster():
    """Its settings say `new`, as those of a StatefulSet do."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        snapshot, revision = saved_and_gone_on(cluster)
        restore(COMMANDS["etcdutl"], snapshot, member)
        member.start().wait_healthy()
        added = membership.new_member(cluster, "added", ETCD, Member)
        added.flags = ["--auto-repair=all"]
        membership.add(cluster, member, added, "--learner")
        added.start()
        assert wait_same([member, added]) == revision + BILLION


def a_restored_alarm_ends_once_there_is_space():
    """The first restore gives other IDs than the alarm names, and the second gives the same."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        for quota in 1 << 20, 4 << 20:
            member.flags = ["--quota-backend-bytes=%d" % quota]
            member.start().wait_for_log("ready to serve")
            with Client(member) as client:
                wait_for(lambda: not error_of(client.put, b"key", wait=True), "the alarm ends")
                wait_for(lambda: "space exceeded" in str(error_of(client.put, b"key", bytes(200000))), "the store is full")
                wait_for(client.alarms, "the alarm")
            snapshot = OURS.save(member, cluster.dir + "/full.db")
            member.stop()
            restore(COMMANDS["etcdutl"], snapshot, member)
        member.flags = []
        with Client(member.start()) as client:
            wait_for(lambda: not error_of(client.put, b"key", wait=True), "the alarm ends")


def a_restore_does_not_turn_authentication_off():
    for program in ETCD, etcd_tools().etcd:
        with Stopped(program, flags=["--bcrypt-cost=4"]) as cluster, cluster.logs_on_failure():
            member, = cluster.start().members
            write(member, 1)
            snapshot = OURS.save(member, cluster.dir + "/open.db")
            etcdctl(OURS.ctl, member, "user", "add", "root:secret")
            etcdctl(OURS.ctl, member, "auth", "enable")
            etcdctl(OURS.ctl, member, "--user=root:secret", "snapshot", "save", cluster.dir + "/closed.db")
            member.stop()
            before = files_in(member.dir)
            for flags in (), ("--bump-revision=0",):
                assert "--disable-auth" in replace(snapshot, member, *flags, status=1)
            assert files_in(member.dir) == before
            replace(cluster.dir + "/closed.db", member)
            assert "--disable-auth" in replace(snapshot, member, status=1)
            replace(snapshot, member, "--disable-auth")
            member.binary = ETCD
            assert shown(member.start())[1] == b"v"


def bumps_add_up():
    """The bump is no change of a key, and a compaction must not take it from the next snapshot."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        snapshot, revision = saved_and_gone_on(cluster)
        member, = cluster.members
        for bumps in 1, 2, 3:
            restore(COMMANDS["etcdutl"], snapshot, member)
            assert shown(member.start()) == (revision + bumps * BILLION, b"saved")
            OURS.at(member, "defrag")
            OURS.save(member, snapshot)
            member.stop()


def beside_etcd():
    """etcd's tool and etcd on one host. Its default does not mix with ours, and the printed flags do."""
    theirs = etcd_tools()
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        snapshot, revision = saved_and_gone_on(cluster)
        *ours, other = cluster.members
        other.binary = theirs.etcd
        for flags, bump, follows in ([], BILLION, False), ([], BILLION, True), (["--bump-revision=0"], 0, True):
            said, _ = (restore(COMMANDS["etcdutl"], snapshot, member, *flags) for member in ours)
            printed = shlex.split(re.search("^  (--initial-cluster .*)", said, re.MULTILINE)[1])
            if follows:
                restore(COMMANDS["etcdutl"], snapshot, ours[1], *printed)
            restore([theirs.utl, "snapshot", "restore"], snapshot, other, *printed * follows)
            since = other.log_size()
            for member in cluster.members:
                member.start()
            assert [write(member, 1) for member in ours] == [revision + bump + 1, revision + bump + 2]
            if follows:
                assert write(other, 1) == revision + bump + 3
            else:
                other.wait_for_log("cluster ID mismatch", since=since)
                assert not other.healthy()
            for member in cluster.members:
                member.kill()


def etcd_gives_the_same_hash():
    """After several restores, and after a forced start. etcd would otherwise raise the alarm CORRUPT."""
    def check():
        write(member.start(), 1)
        ours = post(member, "maintenance/hashkv")["hash"]
        OURS.save(member, snapshot)
        member.stop()
        with Restored(etcd_tools(), snapshot) as theirs:
            assert post(theirs.members[0], "maintenance/hashkv")["hash"] == ours
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        member, = cluster.members
        for _ in range(2):
            restore(COMMANDS["etcdutl"], snapshot, member)
            check()
        member.start().wait_healthy()
        membership.add(cluster, member, membership.new_member(cluster, "lost", ETCD))
        member.stop()
        member.flags = ["--force-new-cluster"]
        check()


def etcds_tool_gives_the_same_hash():
    """For a snapshot that holds an earlier bump. The leader would otherwise raise the alarm CORRUPT."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        member, = cluster.members
        for _ in range(2):
            hashes = set()
            for command in COMMANDS["etcdutl"], [etcd_tools().utl, "snapshot", "restore"]:
                restore(command, snapshot, member, "--bump-revision=%d" % BILLION, "--mark-compacted")
                write(member.start(), 1)
                member.stop()
                hashes.add((write(member.start(), 1), post(member, "maintenance/hashkv")["hash"]))
                saved = OURS.save(member, cluster.dir + "/next.db")
                member.stop()
            assert len(hashes) == 1, hashes
            os.replace(saved, snapshot)


def a_file_that_ends_with_two_bumps_gives_one_hash():
    """Without a further bump. The first one is dropped only if the compaction is still to come."""
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        compacted, pending = Path(cluster.dir, "compacted.db"), Path(cluster.dir, "pending.db")
        compacted.write_bytes(lzma.decompress((DATA / "two-bumps-1.db.xz").read_bytes()))
        theirs = [etcd_tools().utl, "snapshot", "restore"]
        restore(theirs, compacted, member, "--bump-revision=1000", "--mark-compacted")
        shutil.copy(Path(member.dir, "member/snap/db"), pending)
        for snapshot in compacted, pending:
            hashes = set()
            for command in COMMANDS["etcdutl"], [*COMMANDS["etcdutl"], "--for-etcd"], theirs:
                restore(command, snapshot, member, "--bump-revision=0", "--skip-hash-check")
                hashes.add((write(member.start(), 1), post(member, "maintenance/hashkv")["hash"]))
                member.stop()
            assert len(hashes) == 1, (snapshot, hashes)


def a_second_restore_passes_the_first():
    """The manual's command, twice for one file, and the second time on only two hosts."""
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        snapshot, revision = saved_and_gone_on(cluster)
        *restored, forgotten = cluster.members
        for member in *cluster.members, restored[0]:  # unused data is no obstacle
            assert "etcdctl restore" not in replace(snapshot, member).partition("token undone-")[2]
        seen = write(cluster.start().members[2], 20, b"wrong")
        assert seen == revision + BILLION + 20
        wait_same(cluster.members)
        for member in cluster.members:
            member.kill()
        for member in restored:
            before = files_in(member.dir), sorted(os.listdir(member.dir))
            said = replace(snapshot, member, status=1)
            assert "reached revision %d" % seen in said and (files_in(member.dir), sorted(os.listdir(member.dir))) == before, said
            paste_printed(said)
        assert "reached revision %d" % seen in replace(snapshot, restored[0], status=1), "unused data hides the used"
        for member in forgotten, *restored:
            member.start()
        assert write(wait_leader(restored), 1, b"new") > seen + BILLION // 2
        restored[0].wait_for_log("cluster ID mismatch")
        assert not forgotten.healthy()


def etcds_data_counts_too():
    theirs = etcd_tools()
    with Stopped(theirs.etcd) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        member, = cluster.members
        restore([theirs.utl, "snapshot", "restore"], snapshot, member, "--bump-revision=%d" % (7 * BILLION), "--mark-compacted")
        seen = write(member.start(), 1)
        member.stop()
        paste_printed(replace(snapshot, member, status=1))
        member.binary = ETCD
        assert write(member.start(), 1) > seen


def a_chosen_bump_that_is_too_small_is_named():
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        member, = cluster.members
        assert "twice" not in replace(snapshot, member, "--bump-revision=%d" % (7 * BILLION))
        seen = write(member.start(), 1)
        member.stop()
        advice = re.search(r"reached revision %d,.* (--bump-revision \d+)" % seen,
                           replace(snapshot, member, "--bump-revision=%d" % BILLION))[1]
        assert "twice" not in replace(snapshot, member, *advice.split())
        assert write(member.start(), 1) > seen


def a_bump_that_cannot_be_checked_is_named():
    """Also beside a snap/db, which says nothing about the store."""
    for flags in [], ["--snap-db-placeholder"]:
        with Stopped(ETCD) as cluster, cluster.logs_on_failure():
            member, = cluster.members
            member.flags += flags
            snapshot, _ = saved_and_gone_on(cluster)
            assert "not checked" not in replace(snapshot, member)
            write(member.start(), 1)
            member.stop()
            for segment in Path(member.dir).glob("member/store/*/*.seg"):
                segment.write_bytes(b"damaged")
            assert "the bump was not checked" in replace(snapshot, member)
            shutil.rmtree(member.dir)
            member.binary, member.flags = etcd_tools().etcd, []
            member.start().wait_healthy()
            member.stop()
            assert "not checked" not in replace(snapshot, member), "an empty database can be read"


def one_host_repeats_the_restore():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        for member in cluster.members:
            replace(snapshot, member)
        wait_one_history(cluster.start().members)
        host = cluster.members[2]
        revision = write(host, 3)
        host.stop()
        assert "If the other members still serve, do not restore" in replace(snapshot, host, status=1)
        assert write(host.start(), 1) == revision + 1


def a_standby_is_named():
    with Stopped(ETCD) as cluster, cluster.logs_on_failure():
        first, = cluster.start().members
        standby = membership.add_learner(cluster, "standby", ETCD, "--learner-role=replica")
        write(standby.start(), 1)
        snapshot = OURS.save(first, cluster.dir + "/saved.db")
        cluster.halt()
        cluster.members.remove(standby)
        for command in COMMANDS.values():
            assert "the restored cluster lacks standby" in restore(command, snapshot, first)


def names_stay_text():
    with Stopped(ETCD, 2) as cluster, cluster.logs_on_failure():
        snapshot, _ = saved_and_gone_on(cluster)
        first, second = cluster.members
        first.name, second.name = "a\x1b[2J\u009b", "b $(false) 'c"
        for command in COMMANDS.values():
            shutil.rmtree(first.dir)
            done = run(*command, snapshot, *identity(first))
            assert not re.search("[\x1b\u009b]", done.stdout + done.stderr), done
            for line in re.findall("^  (.*--initial-cluster .*)", done.stderr, re.MULTILINE):
                words = run("/bin/sh", "-c", "printf '%s\\n' " + line).stdout.splitlines()
                assert words[words.index("--initial-cluster") + 1].endswith(",%s=%s" % (second.name, second.peer_url)), line


if __name__ == "__main__":
    run_cases([a_restored_alarm_ends_once_there_is_space, every_command_bumps_unless_told,
               only_the_default_member_keeps_the_ids_of_etcd, empty_hosts_do_not_bootstrap_beside_a_restored_one,
               a_member_that_repairs_itself_joins_a_restored_cluster,
               a_restore_does_not_turn_authentication_off, bumps_add_up, beside_etcd, a_second_restore_passes_the_first,
               etcd_gives_the_same_hash, etcds_tool_gives_the_same_hash, a_file_that_ends_with_two_bumps_gives_one_hash,
               etcds_data_counts_too, a_chosen_bump_that_is_too_small_is_named,
               a_bump_that_cannot_be_checked_is_named, one_host_repeats_the_restore, a_standby_is_named, names_stay_text],
              only=sys.argv[2:], at_once=3)
    leave()

"""A host that a restore has forgotten does not revert it, and a host that is restored late still joins.

Arguments: etcd; then the cases to run, if not all."""
import os
import re
import shutil
import sys

from harness.client import wait_leader, wait_same
from harness.origins import (
    OTHER_HISTORY,
    Stopped,
    etcd_tools,
    origin_of,
    previous_tools,
    restore,
    shown,
    wait_one_history,
    write,
)
from harness.programs import etcdctl, run
from harness.snapshots import Tools
from harness.verdict import leave, run_cases

ETCD = os.path.abspath(sys.argv[1])
OURS = Tools(ETCD, ETCD + "ctl", ETCD + "utl")
EARLIER = previous_tools()
UNKNOWN = "data that is not recorded"


def replace(member, snapshot, tools=OURS):
    """With the token of the settings, which only a restore without a bump keeps. Returns what it has said."""
    return run(tools.ctl, "restore", "--config=/dev/null", "--set-aside", "--backup-dir", snapshot, "--name", member.name,
               "--data-dir", member.dir, "--initial-cluster", member.cluster.initial_cluster(),
               "--initial-advertise-peer-urls", member.peer_url, "--bump-revision=0",
               environment={"ETCD_INITIAL_CLUSTER_TOKEN": member.cluster.token}).stderr


def paste(command):
    return run("/bin/sh", "-ec", command, environment={"PATH": os.path.dirname(ETCD)}, cwd="/").stderr


def printed(said, part):
    return re.search(r"^  (etcd.*%s.*)" % part, said, re.MULTILINE)[1]


def save(cluster):
    """Returns the file, and what a member shows that is restored from it."""
    first = cluster.members[0]
    revision = write(first, 3, b"saved")
    return OURS.save(first, os.path.join(cluster.dir, "snapshot%d" % revision)), (revision, b"saved")


def go_on(cluster):
    """The last host gets a longer log and a higher term than a restored one will have."""
    write(cluster.members[0], 20, b"later")
    cluster.halt()
    write(cluster.start().members[0], 1, b"later")
    wait_same(cluster.members)
    cluster.halt()


def assert_kept(cluster, saved, refusal=OTHER_HISTORY):
    """The forgotten host is up first, and calls during the first election."""
    *restored, forgotten = cluster.members
    marks = [member.log_size() for member in restored]
    if not forgotten.alive():
        forgotten.start()
    for member in restored:
        member.binary = ETCD
        member.start()
    for member in restored:
        member.wait_healthy()
    assert [shown(member) for member in restored] == [saved] * 2, "the restore is reverted"
    wait_one_history(restored)
    for member, since in zip(restored, marks):
        member.wait_for_log(refusal, since=since)
        assert write(member, 1) == saved[0] + 1 + restored.index(member)
    assert not forgotten.healthy()
    cluster.halt()


def restored_by_etcd(cluster):
    """The members that run on such directories do not know their origin."""
    snapshot, saved = save(cluster.start())
    cluster.halt()
    for member in cluster.members:
        restore(etcd_tools(), snapshot, member)
    return snapshot, saved


def forgotten_after_a_migration():
    """With the default timers, the host calls again between the first election and the history's ID."""
    timers = ["--heartbeat-interval=100", "--election-timeout=1000"]
    with Stopped(etcd_tools().etcd, 3, timers) as cluster, cluster.logs_on_failure():
        restored_by_etcd(cluster)
        write(cluster.start().members[0], 1)
        cluster.halt()
        for member in cluster.members:
            member.binary = ETCD
        wait_one_history(cluster.start().members)
        assert {origin_of(member) for member in cluster.members} == {UNKNOWN}
        snapshot, saved = save(cluster)
        write(cluster.members[2], 10, b"later")
        for tools, forgotten in (OURS, ETCD), (EARLIER, ETCD), (OURS, EARLIER.etcd):
            cluster.members[2].binary = forgotten
            for member in cluster.members[:2]:
                if member.alive():
                    member.stop()
                shutil.rmtree(member.dir)
                replace(member, snapshot, tools)
            assert_kept(cluster, saved)


def forgotten_in_a_second_and_third_restore():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        snapshot, saved = save(cluster.start())
        cluster.halt()
        for member in cluster.members:
            replace(member, snapshot)
        wait_one_history(cluster.start().members)
        go_on(cluster)
        cluster.members[2].binary = EARLIER.etcd
        for _ in range(2):
            for member in cluster.members[:2]:
                replace(member, snapshot)
            assert_kept(cluster, saved)


def forgotten_etcd_needs_the_printed_token():
    with Stopped(etcd_tools().etcd, 3) as cluster, cluster.logs_on_failure():
        snapshot, saved = save(cluster.start())
        go_on(cluster)
        for member in cluster.members[:2]:
            said = replace(member, snapshot)
            assert "Warning: this restore keeps the cluster's token" in said
            said = paste(printed(said, "token restored-"))
            assert "Warning" not in said and "the earlier one has printed" in said, said
        assert_kept(cluster, saved, "cluster ID mismatch")


def late_host_joins():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        *early, late = cluster.start().members
        for first_tools, late_tools in (OURS, OURS), (OURS, EARLIER), (EARLIER, OURS):
            snapshot, saved = save(cluster)
            cluster.halt()
            for member in early:
                replace(member, snapshot, first_tools)
                member.binary = first_tools.etcd
                member.start()
            write(wait_leader(early), 1)
            wait_one_history(early)
            early[1].stop()  # so that the late host is needed
            replace(late, snapshot, late_tools)
            assert write(late.start(), 1) == saved[0] + 2
            early[1].start()
            wait_same(cluster.members)
        assert not any(member.log_lines(OTHER_HISTORY) for member in cluster.members)


def late_host_joins_members_of_unknown_origin():
    """It follows etcd, and stays while the others migrate and get their ID."""
    with Stopped(etcd_tools().etcd, 3) as cluster, cluster.logs_on_failure():
        snapshot, saved = restored_by_etcd(cluster)
        *early, late = cluster.members
        for member in early:
            member.start()
        write(wait_leader(early), 1)
        replace(late, snapshot)
        late.binary = ETCD
        assert write(late.start(), 1) == saved[0] + 2
        for member in *early, late:
            member.stop()
            member.binary = ETCD
            write(member.start(), 1)
        wait_one_history(cluster.members)
        wait_same(cluster.members)
        assert [origin_of(member) == UNKNOWN for member in cluster.members] == [True, True, False]
        assert not any(member.log_lines(OTHER_HISTORY) for member in cluster.members)


def undo_ends_watches_and_locks_out():
    with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
        snapshot, _ = save(cluster.start())
        revision = write(cluster.members[0], 20, b"later")
        cluster.halt()
        said = [replace(member, snapshot) for member in cluster.members]
        seen = write(cluster.start().members[0], 3, b"wrong")
        cluster.halt()
        for text in said[:2]:
            paste(printed(text, "salvage"))
        files = [re.search(r"salvage (\S+)", text)[1] for text in said]
        shutil.copy(files[0], files[1])
        for text in said[:2]:
            paste(printed(text, "token undone-"))
        bump = int(re.search(r"--bump-revision (\d+)", printed(said[0], "token undone-"))[1])
        assert_kept(cluster, (revision + bump, b"later"), "cluster ID mismatch")
        first, second, _ = cluster.members
        first.start()
        second.start().wait_healthy()
        first.wait_healthy()
        watch = etcdctl(OURS.ctl, first, "watch", "key", "--rev", seen + 1, status=5)
        assert "compacted" in watch.stderr and not watch.stdout, watch


run_cases([forgotten_after_a_migration, forgotten_in_a_second_and_third_restore, forgotten_etcd_needs_the_printed_token,
           late_host_joins, late_host_joins_members_of_unknown_origin, undo_ends_watches_and_locks_out],
          only=sys.argv[2:], at_once=3)
leave()

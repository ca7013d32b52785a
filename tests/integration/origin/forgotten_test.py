"""A lone member that strangers call exits if it is an emptied host of their cluster, takes no writes if it is an older
copy, and serves on if it was cloned or restored.

Arguments: etcd, etcdctl, etcdutl; --late for the case that must outlast a member's first minute."""
import os
import sys
import time

from harness import foreign, membership, replacing
from harness.client import Client, error_of, wait_leader
from harness.cluster import http_get
from harness.origins import (
    OTHER_HISTORY,
    Stopped,
    copy_live,
    grow,
    is_marked,
    refused,
    restore,
    revert_founder,
    shown,
    wait_one_history,
    write,
)
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD = sys.argv[1]
TOOLS = Tools(*sys.argv[1:4])
ALERT = 'coracle_problems{kind="split-brain",severity="critical"}'
MARKER = "member/replacing"


def first_host_loses_its_disk():
    """The cluster has grown from one member, whose settings still name only itself."""
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first = grow(cluster, ETCD)[0]
        old_id = replacing.id_at(first, first)
        revision = write(first, 20)
        replacing.lose_disk(first)
        wait_leader(cluster.members[1:])  # a new leader has no acknowledgement to hold against it
        first.start().wait_exit(1)
        assert first.log_lines('"fatal"', "has founded a cluster of one")
        for _ in range(2):
            refused(first, MARKER)
        first.flags.append(replacing.ALL)
        replacing.wait_replaced(first.start(), old_id)
        assert shown(first)[0] == revision


def emptied_host_has_served_clients():
    """One caller is not enough, even in the first minute. The second is."""
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first, second, third = grow(cluster, ETCD)
        cluster.halt()
        replacing.lose_disk(first)
        first.start().wait_healthy()
        write(first, 1)
        second.start()
        first.wait_for_log(OTHER_HISTORY)
        assert write(first, 1) == 3 and not is_marked(first)
        third.start()
        first.wait_exit(1)
        refused(first, MARKER)


def assert_fenced(first):
    assert shown(first)[0] == 4
    assert error_of(Client(first).put, b"key", timeout=2, wait=True)  # longer than an election would take
    wait_for(lambda: first.metric(ALERT), "the alert")
    assert http_get("http://%s/readyz" % first.client)[0] == 503
    assert TOOLS.status(TOOLS.save(first, first.dir + ".db"))["revision"] == 4
    os.remove(first.dir + ".db")


def first_host_goes_back_to_when_it_was_alone():
    """To the member, this is the same as if the others had been added to its clone while it was stopped."""
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first, others = revert_founder(cluster, ETCD)
        first.start().wait_for_log("is an older copy", "has newer data", "--force-new-cluster")
        for member in others:
            member.kill()
        assert_fenced(first)
        first.kill()
        first.start().wait_for_log("still does not lead", "--force-new-cluster")
        assert_fenced(first)
        first.stop()
        for member in others:
            member.start()
        write(wait_leader(others), 1)
        for revision, flags in (5, ["--force-new-cluster"]), (6, []):
            since, first.flags = first.log_size(), flags
            first.start()
            for member in others:
                first.wait_for_log(OTHER_HISTORY, membership.id_of(member, member), since=since)
            assert write(first, 1) == revision and not is_marked(first)
            first.stop()


def peers_come_after_the_first_minute():
    """An accepted limit: a fence would also stop a busy original whose clone appears days later."""
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first, others = revert_founder(cluster, ETCD)
        cluster.halt()
        first.start().wait_healthy()
        time.sleep(90)  # the member counts its minute in ticks, which a busy machine delays
        for member in others:
            member.start()
        write(wait_leader(others), 1)
        wait_for(lambda: first.metric(ALERT), "the alert")
        assert write(first, 1) == 5 and not first.log_lines("is an older copy")


def fenced_member_has_served_as_etcd():
    with Stopped(ETCD, 1, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first, _ = revert_founder(cluster, ETCD)
        first.start().wait_for_log("is an older copy")
        cluster.halt()
        TOOLS(TOOLS.utl, "export", "--data-dir", first.dir)
        for revision, first.binary in (5, foreign.etcd("3.7")), (6, ETCD):
            first.start().wait_healthy()
            assert write(first, 1) == revision
            first.stop()


def restored_alone(founders=1):
    """The others run on. The cluster's ID stays the same only if this member was its only founder."""
    with Stopped(ETCD, founders, ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first, *others = grow(cluster, ETCD) if founders == 1 else cluster.start().members
        revision = write(first, 3)
        snapshot = TOOLS.save(first, os.path.join(cluster.dir, "snapshot"))
        first.stop()
        restore(TOOLS, snapshot, first, "--initial-cluster=%s=%s" % (first.name, first.peer_url))
        first.start().wait_healthy()
        wait_for(lambda: first.metric(ALERT), "the alert")
        assert write(first, 1) == revision + 1 == write(wait_leader(others), 1)


def one_of_three_founders_is_restored_alone():
    restored_alone(founders=3)


def members_of_a_clone_call(is_forced=True):
    """The clone is given the peer URL of the original, so both of its new members dial that."""
    flags = ["--strict-reconfig-check=false", "--election-timeout=2000"]  # only a leader answers the update of its own URL
    with Stopped(ETCD, 1) as production, Stopped(ETCD, 1, flags) as staging, production.logs_on_failure():
        (original,), (clone,) = production.start().members, staging.members
        wait_one_history([original])
        write(original, 5)
        copy_live(original)
        os.rename(original.dir + ".copy", clone.dir)
        revision = write(original, 2)
        clone.flags = ["--force-new-cluster"] if is_forced else []
        clone.start().wait_healthy()
        clone_id = membership.id_of(clone, original)
        assert membership.ctl(clone, "member", "update", clone_id, "--peer-urls", clone.peer_url)[0] == 0
        for name in ("second", "third"):
            membership.wait_voter(membership.add_learner(staging, name, ETCD, "--learner-role=promote").start())
        assert membership.ctl(clone, "member", "update", clone_id, "--peer-urls", original.peer_url)[0] == 0
        for joiner in staging.members[1:]:
            joiner.wait_for_log(OTHER_HISTORY)
        original.wait_for_log(OTHER_HISTORY)
        clone.kill()
        write(wait_leader(staging.members[1:]), 1)
        original.stop()  # a restart must not make it look like an older copy
        since = original.log_size()
        original.start()
        for joiner in staging.members[1:]:
            original.wait_for_log(OTHER_HISTORY, membership.id_of(joiner, joiner), since=since)
        wait_for(lambda: original.metric(ALERT), "the alert")
        assert write(original, 1) == revision + 1 and not is_marked(original)


def members_of_an_unforced_clone_call():
    members_of_a_clone_call(is_forced=False)


if "--late" in sys.argv:
    run_cases([peers_come_after_the_first_minute])
else:
    run_cases([first_host_loses_its_disk, emptied_host_has_served_clients, first_host_goes_back_to_when_it_was_alone,
               restored_alone, one_of_three_founders_is_restored_alone, members_of_a_clone_call,
               members_of_an_unforced_clone_call, fenced_member_has_served_as_etcd], at_once=3)
leave()

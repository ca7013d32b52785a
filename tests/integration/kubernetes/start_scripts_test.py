#!/usr/bin/env python3
"""What well-known start scripts look at: the file member/snap/db, the identity, and lines of the log.

    start_scripts_test.py ETCD DISK_FAULT [CASE...]
"""
import errno
import os
import re
import shutil
import signal
import sys
from pathlib import Path

from harness import foreign
from harness.client import Client, wait_leader
from harness.cluster import Cluster, debian_etcdctl, http_get
from harness.faults import FAILS, KILLS_BEFORE, KILLS_BEHIND, Orders
from harness.membership import add, new_member, remove
from harness.programs import etcdctl, run
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, DISK_FAULT = (os.path.abspath(path) for path in sys.argv[1:3])
ETCDCTL, ETCDUTL = (os.path.join(os.path.dirname(ETCD), name) for name in ("etcdctl", "etcdutl"))
FAST = ["--heartbeat-interval=20", "--election-timeout=200"]
SETTING = {"ETCD_SNAP_DB_PLACEHOLDER": "true"}

# Bitnami's script starts the member and waits for one of these. After any but the first, it deletes the data.
CONNECTED = "established TCP streaming connection with remote peer"
REMOVED = "the member has been permanently removed from the cluster"
OTHER_MEMBER = "ignored streaming request; ID mismatch"
OTHER_CLUSTER = '"error":"cluster ID mismatch"'
DELETES_DATA = re.compile("|".join((REMOVED, OTHER_MEMBER, OTHER_CLUSTER)))


def db_of(member):
    return Path(member.dir, "member/snap/db")


def has_placeholder(member):
    return db_of(member).read_bytes().startswith(b"This file is a placeholder")


def put(member, key):
    with Client(member) as client:
        client.put(key, wait=True)


def start_with_keys(member, program, *keys):
    member.binary = program
    member.start().wait_healthy()
    with Client(member) as client:
        assert [kv.key for kv in client.get(b"a", end=b"z", wait=True).kvs] == list(keys)


def no_tool_takes_the_placeholder_for_data():
    with Cluster(ETCD, flags=FAST + ["--snap-db-placeholder"]) as cluster:
        member, = cluster.members
        assert has_placeholder(member)
        put(member, b"a")
        member.stop()
        cluster.flags = FAST
        for number, tool in enumerate((ETCDUTL, foreign.program("etcdutl-3.7"), debian_etcdctl())):
            copy = shutil.copy(db_of(member), cluster.dir)
            for words in ["status"], ["restore", "--skip-hash-check", "--data-dir", "%s/%d" % (cluster.dir, number)]:
                done = run(tool, "snapshot", *words, copy, status=None, environment={"ETCDCTL_API": "3"})
                assert done.returncode and "unknown" not in done.stderr, done
        for version in "3.4", "3.7":
            member.binary = foreign.etcd(version)
            member.start().wait_exit(1, 2)

        start_with_keys(member, ETCD, b"a")
        member.stop()
        assert has_placeholder(member), "it stays without the setting"
        assert not member.log_lines("outdated store")
        shutil.rmtree(Path(member.dir, "member/store"))  # the log is complete
        start_with_keys(member, ETCD, b"a")
        member.stop()
        run(ETCDUTL, "export", "--data-dir", member.dir)
        start_with_keys(member, foreign.etcd("3.7"), b"a")


def a_restore_leaves_the_placeholder():
    with Cluster(ETCD, flags=FAST) as cluster:
        member, = cluster.members
        assert not db_of(member).exists(), "a job that copies the file must fail unless the setting is on"
        put(member, b"a")
        etcdctl(ETCDCTL, member, "snapshot", "save", cluster.dir + "/saved.db")
        member.stop()
        shutil.rmtree(member.dir)
        run(ETCDUTL, "snapshot", "restore", cluster.dir + "/saved.db", "--data-dir", member.dir, "--name", member.name,
            "--initial-cluster", cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url,
            environment=SETTING)
        assert has_placeholder(member)
        member.environment = SETTING
        start_with_keys(member, ETCD, b"a")

        # The manual's way for a member that has run without the setting.
        member.stop()
        db_of(member).write_bytes(b"")
        start_with_keys(member, ETCD, b"a")
        assert has_placeholder(member)


def the_name_is_never_missing_in_a_takeover():
    with Cluster(foreign.etcd("3.4"), flags=FAST) as cluster:
        member, = cluster.members
        put(member, b"a")
        member.stop()
        original = db_of(member).read_bytes()
        member.binary = ETCD
        for how in KILLS_BEFORE, KILLS_BEHIND:
            orders = Orders(cluster.dir + "/orders", DISK_FAULT, "/member/snap")
            orders.strike("renameat", how)
            member.environment = SETTING | orders.environment
            member.flags = ["--snapshot-count=1"]
            member.start().wait_exit(-signal.SIGKILL)
            assert db_of(member).exists()
        member.environment = SETTING
        start_with_keys(member, ETCD, b"a")
        wait_for(lambda: has_placeholder(member), "the placeholder has the name")
        kept, = db_of(member).parent.glob("db.superseded-*")
        assert kept.read_bytes() == original


def a_member_of_another_cluster_says_so():
    """The stranger dials a member that does not know it. Only the stranger may lose its data."""
    with Cluster(ETCD, 2, flags=FAST) as cluster:
        stranger = new_member(cluster, "stranger", ETCD)
        known = cluster.members[0]
        stranger.flags = ["--initial-cluster-state=new", "--initial-cluster",
                          "%s=%s,stranger=%s" % (known.name, known.peer_url, stranger.peer_url)]
        known.stop()  # else the stranger learns of the cluster before it writes anything
        stranger.start().wait_for_log("starting local member")
        known.start()
        stranger.wait_for_log(OTHER_CLUSTER)
        known.wait_for_log("request cluster ID mismatch")
        known.wait_healthy()
        known.stop()
        assert known.log_lines(CONNECTED) and not DELETES_DATA.search(known.log_text())


def a_survivor_of_a_restore_keeps_its_data():
    """The script's disaster recovery restores two Pods, with the old token and no bump of its own."""
    with Cluster(ETCD, 3, flags=FAST) as cluster:
        *restored, survivor = cluster.members
        put(survivor, b"a")
        etcdctl(ETCDCTL, survivor, "snapshot", "save", cluster.dir + "/saved.db")
        for member in cluster.members:
            member.stop()
        for member in restored:
            shutil.rmtree(member.dir)
            run(ETCDCTL, "snapshot", "restore", cluster.dir + "/saved.db", "--name", member.name, "--data-dir", member.dir,
                "--initial-cluster", cluster.initial_cluster(), "--initial-cluster-token", cluster.token,
                "--initial-advertise-peer-urls", member.peer_url)
            member.start()
        wait_leader(restored)
        ours = ETCD, foreign.program(foreign.PREVIOUS) + "/etcd"
        for program in *ours, foreign.etcd("3.7"):
            if program not in ours:
                run(ETCDUTL, "export", "--data-dir", survivor.dir)
            survivor.binary, since = program, survivor.log_size()
            survivor.start().wait_for_log("this cluster was restored" if program in ours else "starting a new election",
                                          since=since, count=1 if program in ours else 3)
            restored[0].wait_for_log("ignored by remote peer due to cluster ID mismatch")
            survivor.kill()
        for member in cluster.members:
            assert not DELETES_DATA.search(member.log_text()), member.name


def a_replaced_member_says_so():
    """Its successor is added under the same URL. The member then comes back with its old data, and cannot dial."""
    with Cluster(ETCD, 3, flags=FAST + ["--strict-reconfig-check=false"]) as cluster:
        old = cluster.members[2]
        old.stop()
        leader = wait_leader(cluster.members[:2])
        remove(cluster, leader, old)
        add(cluster, leader, old)
        since = old.log_size()
        orders = Orders(cluster.dir + "/orders", DISK_FAULT, "")
        orders.strike("connect", FAILS, errno.ECONNREFUSED, count=10**6)
        old.environment = orders.environment
        old.start().wait_for_log(OTHER_MEMBER, since=since)
        orders.clear()
        old.wait_exit(1)
        assert old.log_lines(REMOVED, since=since) and not old.log_lines(CONNECTED, since=since)


def directory_and_page_tell_the_identity():
    def fields(text):
        return dict(word.split("=") for word in text.split())

    def stored(member):
        return fields(run(ETCDUTL, "identity", "--data-dir", member.dir).stdout)

    def page(member):
        return http_get(f"http://{member.client}/identity", 20)

    with Cluster(ETCD, 2, flags=FAST + ["--snapshot-count=2"]) as cluster:
        first, second = cluster.members
        for key in b"a", b"b", b"c":
            put(second, key)
        wait_for(lambda: stored(second)["history"] != "0", "a history ID")
        before = stored(second)
        served = fields(wait_for(lambda: (answer := page(first))[0] == 200 and answer[1], "a quorum"))
        assert (served["cluster"], served["history"], served["url"]) == (before["cluster"], before["history"], "http://" + first.client)
        assert int(served["index"]) >= int(before["index"]) > 0 and served["member"] == stored(first)["member"] != before["member"]
        second.stop()
        assert page(first)[0] == 503
        shutil.rmtree(Path(second.dir, "member/store"))
        assert stored(second) | {key: before[key] for key in ("index", "term", "entry")} == before | {"history": "0", "voters": "2"}

        first.stop()
        first.flags = ["--force-new-cluster"]
        first.start().wait_healthy()
        wait_for(lambda: stored(first)["history"] not in ("0", before["history"]), "another history ID")
        assert (stored(first)["cluster"], stored(first)["voters"]) == (before["cluster"], "1")
        next(Path(second.dir).glob("member/wal/*.wal")).write_bytes(b"damaged" * 100)
        for folder in second.dir, cluster.dir:
            assert "cannot read" in run(ETCDUTL, "identity", "--data-dir", folder, status=1).stderr


if __name__ == "__main__":
    run_cases([no_tool_takes_the_placeholder_for_data, a_restore_leaves_the_placeholder,
               the_name_is_never_missing_in_a_takeover, a_member_of_another_cluster_says_so, a_replaced_member_says_so,
               a_survivor_of_a_restore_keeps_its_data, directory_and_page_tell_the_identity],
              only=sys.argv[3:], at_once=3)
    leave()

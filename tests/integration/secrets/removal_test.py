"""Follows the manual's "Remove a leaked secret", and then searches every file.

    removal_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY"""
import contextlib
import ctypes
import os
import re
import shutil
import signal
import sys
from pathlib import Path

from harness import membership
from harness.archives import DAY_NS, Archive
from harness.client import Client, wait_same
from harness.cluster import Cluster
from harness.faults import Orders
from harness.programs import etcdctl, run
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY = map(os.path.abspath, sys.argv[1:])
TOOLS = Tools(ETCD, CTL, UTL)
SECRET = b"MarkerValueOf9Secret"
PAGE = (Path(__file__).resolve().parents[3] / "docs/deploying/security.md").read_text()
REMOVE, LIST = re.findall(r"(?s)```sh\n(.*?)```", PAGE.split("## Remove a leaked secret")[1].split("\n## ")[0])


def paste(block, member, key="", status=0):
    done = run("bash", "-c", block, status=status, environment={
        "PATH": os.path.dirname(CTL) + ":" + os.environ["PATH"], "KEY": key, "ETCDCTL_ENDPOINTS": member.client,
        "ETCDCTL_DIAL_TIMEOUT": "60s", "ETCDCTL_COMMAND_TIMEOUT": "60s"})
    return done.stdout + done.stderr


def unpacked(path):
    """An object of the archive holds one zstd frame, between its head and its checksum."""
    content = path.read_bytes()
    if "timelines" not in path.parts or not content:
        return content
    frame, plain = content[content.index(b"\x28\xb5\x2f\xfd"):-32], ctypes.create_string_buffer(4 << 20)
    size = ctypes.CDLL("libzstd.so.1").ZSTD_decompress(plain, ctypes.c_size_t(len(plain)), frame, ctypes.c_size_t(len(frame)))
    assert size >= 0, path
    return plain.raw[:size]


def holders(*folders):
    found = set()
    for path in (path for folder in folders for path in Path(folder).rglob("*")):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            if SECRET in unpacked(path):
                found.add(path)
    return found


def in_stores(members):
    return holders(*(member.dir + "/member/store" for member in members))


def a_mistyped_key_compacts_nothing():
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        first = client.put(b"/token", SECRET).header.revision
        client.put(b"other")
        assert "There is no key /tokn" in paste(REMOVE, client.member, "/tokn", status=1)
        assert client.get(b"/token", revision=first).count == 1


def replace(cluster, member):
    """Also deletes the old folder, as the manual says."""
    member.stop()
    shutil.rmtree(member.dir)
    other = next(other for other in cluster.members if other is not member)
    membership.remove(cluster, other, member)
    membership.wait_voter(membership.add_learner(cluster, member.name + "-new", ETCD, "--learner-role=promote").start())


def a_standby_that_is_cut_off():
    with Cluster(ETCD) as cluster, cluster.logs_on_failure(), Client(cluster.members[0]) as client:
        voter = client.member
        standby = membership.add_learner(cluster, "standby", ETCD, "--learner-role=replica").start()
        client.put(b"/token", SECRET)
        wait_for(lambda: in_stores([standby]), "the standby has stored the secret")
        standby.stop()
        said = paste(REMOVE.replace("etcdctl defrag", "env -u ETCDCTL_COMMAND_TIMEOUT etcdctl defrag"), voter, "/token", status=1)
        assert "Failed to defragment etcd member[http://%s]" % standby.client in said, said
        voter.signal(signal.SIGSTOP)
        standby.start()
        wait_for(lambda: "may lack the cluster's latest deletions" in etcdctl(CTL, standby, "defrag", status=1).stderr,
                 "the standby answers")
        assert in_stores([standby])
        voter.signal(signal.SIGCONT)
        wait_for(lambda: etcdctl(CTL, voter, "defrag", "--cluster", status=None).returncode == 0, "the link is back")
        assert not in_stores(cluster.members)


def replaced_members_of_a_young_cluster():
    with Cluster(ETCD, 3) as cluster, cluster.logs_on_failure():
        with Client(cluster.members[0]) as client:
            client.put(b"/token", SECRET)
            client.put(b"other")
        paste(REMOVE, cluster.members[0], "/token")
        assert {path.parent.name for path in holders(cluster.dir)} == {"wal"}
        for member in list(cluster.members):
            replace(cluster, member)
        wait_same(cluster.members)
        assert not holders(cluster.dir)


def archive_for_days(archive, clock, cluster, step=lambda day: None, days=4):
    """With a retention of a day and a half."""
    with Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--keep=36h", environment=clock.environment)
        follower.wait_for_log("took a base")
        for day in range(days):
            step(day)
            follower.wait_revision(client.put(b"day", b"%d" % day).header.revision)
            follower.set_clock(clock, clock.get("clock_ns") + DAY_NS)
        return follower


def the_archive_after_a_restore():
    """The first timeline has the secret before its last base. A restore brings it back, and it is removed again."""
    archive = Archive(BACKUP)
    clock = Orders(archive.scratch + "/orders", LIBRARY, "/target")
    snapshots = {}
    for name in ("stranger", "real"):
        with Cluster(ETCD, token=name) as cluster, Client(cluster.members[0]) as client:
            client.put(b"name", name.encode())
            client.put(b"/token", SECRET)
            snapshots[name] = TOOLS.save(client.member, "%s/%s.db" % (archive.scratch, name))
            if name == "real":
                archive_for_days(archive, clock, cluster, lambda day, client=client: client.delete(b"/token") and
                                 client.compact(client.put(b"k").header.revision, physical=True), days=1).stop()
    first, span = archive.files("bases"), archive.spans()[0]
    assert holders(archive.place) and len(first) == 2

    bump = ["--bump-revision=1000000000", "--mark-compacted", "--initial-cluster-token"]
    for other in (Cluster(ETCD, token="emptied"), Restored(TOOLS, snapshots["stranger"], more=[*bump, "wrong"])):
        with other:
            archive_for_days(archive, clock, other).stop()
        assert (archive.files("bases"), archive.spans()[0]) == (first, span), "another cluster has pruned the real one"

    with Restored(TOOLS, snapshots["real"], more=[*bump, "right"]) as cluster:
        follower = archive_for_days(archive, clock, cluster,
                                    lambda day: day or paste(REMOVE, cluster.members[0], "/token"))
        wait_for(lambda: not holders(archive.place + "/timelines/0001", archive.place + "/timelines/0004"), follower.log_text)
        follower.stop()
        assert archive.files("bases") == first[1:] and not in_stores(cluster.members)
    archive.run("verify")
    assert holders(archive.place), "the stranger's last base has the secret"
    os.rename(archive.place, archive.scratch + "/archive")
    listed = paste(LIST.replace("/backups", archive.scratch), cluster.members[0]).split()
    assert [Path(folder).name for folder in listed] == ["0001", "0002", "0003"]
    for folder in listed:
        shutil.rmtree(folder)
    assert not holders(archive.scratch + "/archive")


run_cases([a_mistyped_key_compacts_nothing, a_standby_that_is_cut_off, replaced_members_of_a_young_cluster,
           the_archive_after_a_restore], at_once=2)
leave()

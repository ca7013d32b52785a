"""A data directory in the lower layer of an overlay, as in a container image, works like any other.

    image_test.py ETCD ETCDUTL [CASE...]

overlayfs copies such a file when it is first written, and refuses to rename such a directory.
"""
import contextlib
import glob
import os
import sys
import tempfile

from harness import falling_behind, foreign, rot
from harness.client import Client, attempt, rpc, wait_same
from harness.cluster import Cluster
from harness.memory import wait_stored
from harness.programs import run
from harness.replacing import ALL, id_at, segments, wait_ready, wait_replaced
from harness.verdict import leave, run_cases, skip
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDUTL = sys.argv[1:3]
OLD, NEW = b"from the image", b"from the container"


@contextlib.contextmanager
def prepared(members=1, flags=(), binary=ETCD):
    """The first member of a cluster. It has stored OLD at revision 2, and is stopped."""
    with Cluster(binary, members, ["--scrub-interval=1s"] * (binary == ETCD) + list(flags)) as cluster, \
            cluster.logs_on_failure():
        member = cluster.members[0]
        with Client(member) as client:
            client.put(b"old", OLD)
            if binary == ETCD:
                rot.stop_with_checkpoint(member, rot.settle(client, [member]))
            else:
                member.stop()
        yield member


@contextlib.contextmanager
def in_image(member):
    """Container engines mount with redirect_dir=off."""
    upper, work = (tempfile.mkdtemp(dir=member.cluster.dir) for _ in range(2))
    layers = "lowerdir=%s,upperdir=%s,workdir=%s,redirect_dir=off" % (member.dir, upper, work)
    if run("mount", "-t", "overlay", "-o", layers, "overlay", member.dir, status=None).returncode:
        skip("no overlay can be mounted here")
    try:
        yield
        member.finish()
    finally:
        run("umount", "--lazy", member.dir)


def assert_serves(member):
    """Also after a kill."""
    wait_ready(member)
    with Client(member) as client:
        wait_for(lambda: attempt(client.put, b"new", NEW)[0], "a put")
    member.kill()
    wait_ready(member.start())
    with Client(member) as client:
        assert [kv.value for kv in client.get(b"n", end=b"p").kvs] == [NEW, OLD]
    wait_same(member.cluster.members)


def new_writes():
    with prepared() as member, in_image(member):
        member.start().wait_healthy()
        with Client(member) as client:
            client.put(b"new", NEW)
            client.put(b"filler", bytes(1 << 20))
            wait_stored(client)
            busy_kib = member.memory_kib()
            wait_for(lambda: member.memory_kib() < busy_kib - 1000, "the idle member frees its newest values")
            assert [kv.value for kv in client.get(b"n", end=b"p").kvs] == [NEW, OLD]


def defragmentation():
    with prepared() as member:
        with in_image(member):
            member.start().wait_healthy()
            with Client(member) as client:
                client.compact(client.delete(b"~filler").header.revision, physical=True)
                client.maintenance.Defragment(rpc.DefragmentRequest(), timeout=PATIENCE_S)
                assert client.status().dbSize < 2 << 20
            assert_serves(member)
            assert not member.log_lines("damaged") + member.log_lines("bad bytes")
        with in_image(member):
            run(ETCDUTL, "defrag", "--data-dir", member.dir)
            assert_serves(member.start())


def a_received_snapshot():
    with prepared(3, falling_behind.FLAGS) as member, in_image(member):
        with falling_behind.frozen_until_snapshot(member.start(), member.cluster.members[1:]):
            pass
        assert_serves(member)


def a_repair():
    with prepared(3) as member:
        path, offset = rot.value_at(member, 2)
        rot.flip(path, offset)
        with in_image(member):
            member.start().wait_for_log("replaced the damaged store")
            assert_serves(member)
            assert glob.glob(member.dir + "/member/store/*.damaged/" + os.path.basename(path))


def a_replacement():
    with prepared(3, [ALL]) as member:
        old_id = id_at(member.cluster.members[1], member)
        path, _ = rot.value_at(member, 2)
        os.truncate(segments(member)[0], 40)
        with in_image(member):
            wait_replaced(member.start(), old_id)
            assert_serves(member)
            assert glob.glob("%s/member.damaged/%s/store/*/%s" % (member.dir, old_id, os.path.basename(path)))


def from_etcd():
    with prepared(binary=foreign.etcd("3.4")) as member, in_image(member):
        member.binary = ETCD
        assert_serves(member.start())


@contextlib.contextmanager
def interrupted(member):
    """A move of the store fails halfway, because a mount point cannot be renamed. Yields the segments' names."""
    *_, last = paths = rot.store_files(member, "*.seg")
    run("mount", "--bind", last, last)
    try:
        yield [os.path.basename(path) for path in paths]
        assert rot.store_files(member, "*.seg") == [last]
    finally:
        run("umount", last)


def put_aside(member):
    return sorted(map(os.path.basename, glob.glob(member.dir + "/member/store/" + "?" * 16 + ".aside/*.seg")))


def an_export():
    """For etcd 3.4 it puts our store aside."""
    with prepared() as member, in_image(member):
        with interrupted(member) as names:
            run(ETCDUTL, "export", "--data-dir", member.dir, "--target-version=3.4", status=1)
        assert_serves(member.start())
        assert put_aside(member) == names


def back_from_etcd():
    """etcd's store is newer than ours, which the start puts aside."""
    with prepared() as member:
        run(ETCDUTL, "export", "--data-dir", member.dir)
        member.binary, member.cluster.flags = foreign.etcd("3.7"), []
        member.start().wait_healthy()
        Client(member).put(b"by etcd")
        member.stop()
        member.binary = ETCD
        with in_image(member):
            with interrupted(member) as names:
                member.start().wait_exit(1)
            assert_serves(member.start())
            assert Client(member).get(b"by etcd").count == 1
            assert put_aside(member) == names


run_cases([new_writes, defragmentation, a_received_snapshot, a_repair, a_replacement, from_etcd, an_export, back_from_etcd],
          only=sys.argv[3:])
leave()

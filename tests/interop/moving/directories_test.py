"""A damaged directory of etcd is refused by name and stays as it is. If etcd ran on a directory after
us without an export, its newer data counts and our store is kept aside. Directories that etcd 3.4
restored from a newer snapshot are taken over. An export that etcd could not go on with is refused."""
import glob
import http.client
import json
import os
import shutil
import subprocess
from pathlib import Path

from harness.client import b64
from harness.cluster import debian_etcdctl
from harness.waiting import wait_for

from moving import MovingCluster, Refused, eventually, parser


def stores(member):
    return sorted(map(os.path.basename, glob.glob(member.dir + "/member/store/*")))


def overwrite(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * (os.path.getsize(path) - offset))


def damaged(args):
    with MovingCluster(args, "3.4", 1, ["--snapshot-count=5"]) as cluster:
        member, = cluster.members
        for n in range(20):
            member.put("k/%d" % n)
        revision = cluster.settle()
        before = cluster.facts(revision)
        cluster.halt(kill=False)
        member.binary = cluster.ours
        db, wal = member.dir + "/member/snap/db", member.dir + "/member/wal"
        shutil.copy(db, cluster.dir)

        def refused(text):
            member.start().wait_exit(1)
            assert text in member.log_tail(1000) and not stores(member), member.log_tail()
            shutil.copy(cluster.dir + "/db", db)

        overwrite(db, 2 * 4096)
        refused("of another etcd cannot be taken over")
        os.truncate(db, 0)
        refused("of another etcd cannot be taken over")
        os.rename(wal, wal + ".away")
        refused("no write-ahead log beside it")
        os.rename(wal + ".away", wal)
        overwrite(max(glob.glob(member.dir + "/member/snap/*.snap")), 100)  # an older one will do
        assert cluster.start().facts(revision) == before


def too_new(args):
    """Data of etcd 3.8 is refused as a directory and as a snapshot, and stays as it is."""
    with MovingCluster(args, "3.7", 1) as cluster:
        member, = cluster.members
        wait_for(lambda: member.http("GET", "/version")[1].get("storage") == "3.7.0", "a storage version")
        member.stop()
        member.binary, db = cluster.ours, Path(member.dir, "member/snap/db")
        current = db.read_bytes()
        for name in (b"clusterVersion", b"storageVersion"):
            assert name + b"3.7.0" in current
            db.write_bytes(current.replace(name + b"3.7.0", name + b"3.8.0"))
            since = member.log_size()
            member.start().wait_exit(1)
            assert member.log_lines("a newer version of etcd", since=since) and not stores(member), member.log_tail()
            target = cluster.dir + "/restored"
            done = cluster.tool("etcdutl", "snapshot", "restore", db, "--skip-hash-check", "--data-dir", target)
            assert "a newer version of etcd" in done.stdout and not os.path.exists(target), done.stdout


def ran_again(args):
    with MovingCluster(args, "3.7", 1) as cluster:
        member, = cluster.members
        for program in (cluster.ours, cluster.theirs, cluster.ours):
            member.put(program)
            revision = cluster.settle()
            before = cluster.facts(revision)
            cluster.halt(kill=False)
            assert cluster.start(program).facts(revision) == before
        assert [name.endswith(".aside") for name in stores(member)] == [True, False], stores(member)


def restored_by_3_4(args):
    """etcd 3.4 leaves the snapshot's storage version, term and members in snap/db."""
    with MovingCluster(args, "3.4", 1, ["--snapshot-count=5"]) as cluster:
        member, = cluster.members
        cluster.swap(member, cluster.ours)
        cluster.await_version("3.7")
        member.put("k")
        snapshot = cluster.dir + "/snapshot"
        assert cluster.tool("etcdctl", "--endpoints", member.client, "snapshot", "save", snapshot).returncode == 0
        for first in (cluster.ours, cluster.theirs):
            cluster.halt(kill=True)
            shutil.rmtree(member.dir)
            subprocess.run([debian_etcdctl(), "snapshot", "restore", snapshot, "--data-dir", member.dir,
                            "--name", member.name, "--initial-advertise-peer-urls", member.peer_url,
                            "--initial-cluster", member.name + "=" + member.peer_url], check=True)
            cluster.start(first).await_version("3.7" if first == cluster.ours else "3.4")
            eventually(lambda: member.v2("PUT", "/v2", value="x"))
            member.put("k")
            cluster.swap(member, cluster.ours)
            assert member.v2_nodes() == {"/v2": ("x", None)}
            assert len(member.call("cluster/member/list")["members"]) == 1


def deep_v2_key(args):
    with MovingCluster(args, "3.4", 1) as cluster:
        member, = cluster.members
        eventually(lambda: member.v2("PUT", "/d" * 256, value="x"))
        cluster.swap(member, cluster.ours)
        member.wait_for_log("more than 255 levels deep")


def unfinished_v2_write(args):
    cluster = MovingCluster(args, "3.4", 2)
    for member in cluster.members:
        member.binary = cluster.ours
    with cluster:
        cluster.await_version("3.7")

        def write_without_quorum():
            leader = cluster.leader()
            next(m for m in cluster.members if m is not leader).kill()
            writer = http.client.HTTPConnection(leader.client)
            writer.request("POST", "/v3/kv/put", json.dumps({"key": b64("\0v2/unfinished")}))
            wait_for(lambda: "leader" not in leader.call("maintenance/status"), "the leader steps down")
            leader.kill()
            writer.close()
            with open(max(glob.glob(leader.dir + "/member/wal/*.wal")), "rb") as log:
                if b"v2/unfinished" not in log.read(1 << 20):
                    cluster.start()
                    raise Refused("the leader stepped down before the write")
            return leader
        member = eventually(write_without_quorum)
        done = cluster.tool("etcdutl", "export", "--data-dir", member.dir, "--target-version=3.4", "--whole-cluster")
        assert done.returncode and "cannot finish" in done.stdout, done.stdout
        assert not os.path.exists(member.dir + "/member/snap/db")
        cluster.start().halt(kill=False)
        for member in cluster.members:
            cluster.export(member, "--whole-cluster")

        # An operator repeats the export on all hosts, because it has failed on one.
        def refuses(version, *more):
            done = cluster.tool("etcdutl", "export", "--data-dir", member.dir, "--target-version", version, *more)
            return done.returncode and "only etcd's database of cluster version 3.4" in done.stdout
        assert refuses("3.3")
        for more in [], ["--remove-store"], ["--remove-store"]:
            cluster.export(member, "--whole-cluster", *more)
        cluster.start(cluster.theirs).facts(cluster.settle())
        member = cluster.members[0]  # its store is only set aside
        assert refuses("3.4"), "etcd runs"
        cluster.halt(kill=True)
        assert refuses("3.4", "--remove-store")
        cluster.export(member)  # as an init container does when its Pod restarts
        cluster.start(cluster.theirs).facts(cluster.settle())


if __name__ == "__main__":
    arguments = parser().parse_args()
    damaged(arguments)
    too_new(arguments)
    ran_again(arguments)
    restored_by_3_4(arguments)
    deep_v2_key(arguments)
    unfinished_v2_write(arguments)

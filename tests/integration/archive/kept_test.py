"""Archives that earlier versions wrote stay readable, and each kind of damage to one is named.

    kept_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP [--record]

tests/data/archive-N holds an archive of format N. Never change such a set: --record is for a new format's.
"""
import hashlib
import json
import os
import pathlib
import shutil
import sys

from harness import kept
from harness.archive_past import put_of
from harness.archives import Archive, check_restore, ttl_of
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.programs import etcdctl
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

TOOLS, BACKUP = Tools(*sys.argv[1:4]), sys.argv[4]
KEPT = kept.DATA / "archive-1"
SPANS = [(1, "restorable", 2, 5), (1, "gap", 6, 6), (1, "restorable", 7, 8)]
MERGED_MOMENTS = {5: "2026-12-26T23:22:51.461828+00:00", 11: "2026-12-27T00:22:52.657370+00:00"}
QUIET_MOMENT = "2027-01-09T03:07:40+00:00"  # of archive-1-last-sight: after its last write, and before its last note
LARGE = b"." * (1 << 20)
# As (key, value, create revision, mod revision, version, lease).
KEYS = {
    4: [(b"a", b"2", 2, 3, 2, 0), (b"b", b"", 4, 4, 1, 7), (b"c", b"\0\xff", 4, 4, 1, 0)],
    5: [(b"c", b"\0\xff", 4, 4, 1, 0)],
    8: [(b"c", b"\0\xff", 4, 4, 1, 0), (b"d", b"2", 6, 7, 2, 0)] + [(b"e%d" % i, LARGE, 8, 8, 1, 0) for i in range(5)],
}


def record():
    def put(key, value=b"", lease=0):
        return rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, lease=lease))

    archive = Archive(BACKUP, str(KEPT))
    with Cluster(TOOLS.etcd, flags=["--max-request-bytes=6000000"]) as cluster, Client(cluster.members[0]) as client:
        etcdctl(TOOLS.ctl, cluster.members[0], "user", "add", "ann", "--no-password")
        client.put(b"a", b"1")
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(2)
        follower.wait_revision(client.put(b"a", b"2").header.revision)
        follower.wait_revision(client.txn(put(b"b", lease=client.grant(ttl_of(7), 7)), put(b"c", b"\0\xff")).header.revision)
        follower.wait_revision(client.delete(b"a", end=b"c").header.revision)
        follower.stop()
        client.put(b"d", b"1")
        client.compact(client.put(b"d", b"2").header.revision)
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(7)
        follower.wait_revision(client.txn(*(put(b"e%d" % i, LARGE) for i in range(5))).header.revision)
        follower.stop()


def copy(name=KEPT.name):
    archive = Archive(BACKUP)
    shutil.copytree(KEPT.with_name(name), archive.place)
    return archive


def changes_with(archive, revision):
    return next(path for path in archive.files("changes") if "/%019d-%019d-" % (revision, revision - 1) in path)


def stays_readable():
    archive = copy()
    assert archive.spans() == SPANS
    archive.run("verify")
    for revision, keys in KEYS.items():
        check_restore(TOOLS, archive, revision, keys, "--rev", revision)
    with Restored(TOOLS, archive.output) as cluster:
        assert etcdctl(TOOLS.ctl, cluster.members[0], "user", "list", "--command-timeout=60s").stdout == "ann\n"


def merged_stays_readable():
    archive = copy("archive-1-merged")
    assert archive.spans() == [(1, "restorable", 1, 13)]
    archive.run("verify", "--max-age=0")
    for revision, moment in MERGED_MOMENTS.items():
        check_restore(TOOLS, archive, revision, [put_of(put) for put in range(2, revision + 1)], "--time", moment)


def promise_still_holds():
    archive = copy("archive-1-promised")
    archive.run("verify", "--max-age=0")
    for revision in 2, 3:
        check_restore(TOOLS, archive, revision, [put_of(put) for put in range(2, revision + 1)], "--rev", revision)
    os.remove(archive.files("bases")[0])
    assert "timeline 1 has lost the bases" in archive.run("verify", "--max-age=0", status=1).stderr


def a_last_sight_covers_a_quiet_moment():
    archive = copy("archive-1-last-sight")
    assert archive.spans() == [(1, "restorable", 2, 3)]
    archive.run("verify", "--max-age=0")
    check_restore(TOOLS, archive, 3, [put_of(2), put_of(3)], "--time", QUIET_MOMENT)


def an_encrypted_archive_goes_on_and_is_merged():
    cluster = Cluster(TOOLS.etcd)
    kept.unpack("archive-1-encrypted", cluster.dir)
    folder = pathlib.Path(cluster.dir)
    (folder / "keys").write_text(32 * "ab")
    archive = Archive(BACKUP, str(folder / "archive"), {"BACKUP_KEY_FILE": str(folder / "keys")})
    moments, originals = json.loads((folder / "moments.json").read_text()), archive.files_with_changes()

    def check(last):
        assert archive.spans() == [(1, "restorable", 1, last)]
        archive.run("verify", "--max-age=0")
        for revision in 4, 19, 37:
            check_restore(TOOLS, archive, revision, [put_of(put) for put in range(2, revision + 1)], "--time",
                          moments[str(revision)])

    check(37)
    with cluster, Client(cluster.members[0]) as client:
        for last in 38, 39:  # the first archiver merges, and the second deletes the originals
            follower = archive.follow(cluster.endpoints(), "--keep=0", "--drill-interval=0")
            follower.wait_revision(client.put(*put_of(last)[:2]).header.revision)
            wait_for(lambda follower=follower: follower.metric("merges_total"), follower.log_text)
            follower.stop()
            for path in archive.files("changes"):
                os.utime(path, (0, os.stat(path).st_mtime - 6 * 3600))
        assert not originals & archive.files_with_changes()
        assert not any(pathlib.Path(path).read_bytes().startswith(b"CORACLEA") for path in archive.files("changes"))
        check(39)


def with_checksum(data):
    return data[:-32] + hashlib.sha256(data[:-32]).digest()


def damage_is_named():
    archive = copy()
    path = pathlib.Path(changes_with(archive, 4))
    good = path.read_bytes()
    for bad, why in ((good[:-40] + b"x" + good[-39:], "its checksum is wrong"), (good[:30], "too short"),
                     (b"", "not an object of an archive"), (bytes(5 << 20), "too large"),
                     (pathlib.Path(changes_with(archive, 5)).read_bytes(), "written under another name"),
                     (with_checksum(good[:8] + b"\2" + good[9:]), "newer format"),
                     (with_checksum(good[:48] + bytes([good[48] ^ 1]) + good[49:]), "another history")):
        path.write_bytes(bad)
        for said in archive.run("verify", status=1).stderr, archive.refusal("--rev", 5):
            assert "%s " % path in said and why in said, said
    archive.snapshot("--rev", 3)
    archive.snapshot("--rev", 8)

    path.unlink()
    assert archive.spans() == [(1, "restorable", 2, 3), (1, "missing", 4, 6), SPANS[2]]
    for said in archive.run("verify", status=1).stderr, archive.refusal("--rev", 5):
        assert "%s lacks the object with revision 4" % path.parent in said, said


def every_object_is_verified():
    archive = copy()
    paths = [path for path in pathlib.Path(archive.place).rglob("*") if path.is_file()]
    parts = archive.files("parts")
    for path in paths:
        if str(path) not in parts:
            os.truncate(path, path.stat().st_size - 1)
    said = archive.run("verify", status=1).stderr
    assert all(str(path) in said or str(path) in parts for path in paths), said


def foreign_and_missing():
    archive = copy()
    pathlib.Path(archive.place, "etcd-snapshot.db").touch()  # beside the archive, not in it
    archive.run("verify")
    stranger = pathlib.Path(archive.place, "timelines/0001/changes/notes.txt")
    stranger.touch()
    assert str(stranger) in archive.run("verify", status=1).stderr
    assert str(stranger) in archive.snapshot()
    stranger.unlink()

    os.remove(archive.files("bases")[-1])
    assert "revisions 6 to 8" in archive.run("verify", status=1).stderr
    assert "Revision 5 is the last before them" in archive.refusal()
    os.remove(archive.files("bases")[-1])
    assert archive.spans() == [(1, "no base", 2, 8)]
    assert "has no base" in archive.refusal("--rev", 3)


if __name__ == "__main__":
    if "--record" in sys.argv:
        record()
    run_cases([stays_readable, merged_stays_readable, promise_still_holds, a_last_sight_covers_a_quiet_moment,
               damage_is_named, every_object_is_verified, foreign_and_missing, an_encrypted_archive_goes_on_and_is_merged])
    leave()

"""A member's data survives each step that renames a directory, replaces a file or reads the log, on a model of a
shared folder (harness/odd_share.c).

Arguments: etcd, etcdctl, etcdutl, that library."""
import os
import pathlib
import shutil
import sys

from harness import foreign
from harness.cluster import debian_etcd
from harness.origins import Stopped, shown, write
from harness.programs import preloading, run
from harness.snapshots import Tools
from harness.verdict import leave, skip_part

TOOLS = Tools(*sys.argv[1:4])
SHARE = preloading(sys.argv[4])


def serves_on(member, binary, revision):
    """Returns the revision after one more write."""
    member.binary, member.environment = binary, SHARE if binary == TOOLS.etcd else {}
    member.start().wait_healthy()
    assert shown(member)[0] == revision
    return write(member, 1)


def second_takeover():
    """An export for etcd 3.7 leaves the store in its place, so the next takeover has to move it."""
    try:
        etcd = foreign.build("etcd-3.7")
    except foreign.Unavailable as reason:
        skip_part("a second takeover from etcd 3.7: %s" % reason)
        return
    with Stopped(TOOLS.etcd) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        revision = serves_on(member, TOOLS.etcd, 1)
        member.stop()
        run(TOOLS.utl, "export", "--data-dir", member.dir, "--target-version=3.7", environment=SHARE)
        revision = serves_on(member, etcd, revision)
        member.stop()
        serves_on(member, TOOLS.etcd, revision)


def replacing_never_loses_both():
    with Stopped(debian_etcd()) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        folder, snap = pathlib.Path(cluster.dir, "backups"), pathlib.Path(member.dir, "member/snap")
        save = TOOLS.ctl, "--endpoints", member.client, "snapshot", "save", folder / "a.db"
        revision = 1
        for share in SHARE, SHARE | {"SHARE_IS_SMB": "1"}:
            revision = serves_on(member, debian_etcd(), revision)
            for _ in range(2):
                run(*save, environment=share)
            assert os.listdir(folder) == ["a.db"]
            member.stop()
            run(TOOLS.utl, "defrag", "--data-dir", member.dir, environment=share)

        said = run(TOOLS.utl, "defrag", "--data-dir", member.dir, environment=SHARE | {"SHARE_HAS_READER": "db"}, status=1)
        assert "db.tmp.rewrite" in said.stderr, said
        (snap / "db.tmp.rewrite").rename(snap / "db")
        serves_on(member, debian_etcd(), revision)
        said = run(*save, environment=SHARE | {"SHARE_HAS_READER": "a.db"}, status=None)
        kept, = folder.iterdir()
        assert said.returncode and str(kept) in said.stderr, said
        run(TOOLS.utl, "snapshot", "status", kept)


def main():
    replacing_never_loses_both()
    with Stopped(debian_etcd()) as cluster, cluster.logs_on_failure():
        member, = cluster.members
        revision = 1
        for _ in range(2):
            revision = serves_on(member, debian_etcd(), revision)
            member.stop()
            revision = serves_on(member, TOOLS.etcd, revision)
            member.kill()
            revision = serves_on(member, TOOLS.etcd, revision)
            snapshot = TOOLS.save(member, member.dir + ".db")
            member.stop()
            run(TOOLS.utl, "export", "--data-dir", member.dir, "--target-version=3.4", environment=SHARE)
        shutil.rmtree(member.dir)
        run(TOOLS.utl, "snapshot", "restore", snapshot, "--data-dir", member.dir, "--bump-revision=0", environment=SHARE)
        revision = serves_on(member, TOOLS.etcd, revision)
        member.stop()
        run(TOOLS.ctl, "backup", "--data-dir", member.dir, "--backup-dir", member.dir + ".backup",
            environment=SHARE | {"ETCDCTL_API": "2"})
        member.dir += ".backup"
        serves_on(member, TOOLS.etcd, revision)
    second_takeover()


if __name__ == "__main__":
    leave(main())

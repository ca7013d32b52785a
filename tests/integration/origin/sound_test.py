"""Sound directories that look like mixed-up ones must start.

Arguments: etcd, etcdctl, etcdutl."""
import os
import sys
from pathlib import Path

from harness.cluster import debian_etcd, debian_etcdctl
from harness.origins import Stopped, etcd_tools, restore, shown, write
from harness.snapshots import Tools
from harness.verdict import leave

OURS = Tools(*sys.argv[1:4])
ETCD = etcd_tools()
ETCD_3_4 = Tools(debian_etcd(), debian_etcdctl(), debian_etcdctl())


def run(member, tools, writes):
    member.binary = tools.etcd
    member.start().wait_healthy()
    revision = write(member, writes)
    member.stop()
    return revision


def db_of_3_4_lists_former_members(member, snapshot, revision):
    """A new token gives new ids, and the old ones stay in the file with the same names and URLs."""
    member.cluster.token = "another"
    restore(ETCD_3_4, snapshot, member)
    assert run(member, OURS, 1) == revision + 1
    restore(ETCD_3_4, snapshot, member)
    run(member, ETCD_3_4, 1)
    assert run(member, OURS, 1) == revision + 2


def etcd_has_run_beside_an_unused_store(member, snapshot, revision):
    """An earlier release has restored and exported it. etcd's log has left the store far behind."""
    restore(OURS, snapshot, member)
    OURS(OURS.utl, "export", "--data-dir", member.dir)
    mark, = Path(member.dir).glob("member/store/*/origin")
    mark.unlink()
    member.binary, member.flags = ETCD.etcd, ["--snapshot-count=10"]
    member.start().wait_healthy()
    write(member, 64, bytes(1 << 20))  # more than a segment
    write(member, 30)
    member.stop()
    min(Path(member.dir).glob("member/wal/*.wal")).unlink()  # as --max-wals does in time
    assert run(member, OURS, 1) == revision + 95


def restored_for_etcd_but_started_by_us(member, snapshot, revision):
    restore(OURS, snapshot, member, "--for-etcd", "--bump-revision=1000", "--mark-compacted")
    assert run(member, OURS, 1) == revision + 1001


def etcd_was_started_without_an_export(member, snapshot, revision):
    """It fails, and leaves a db that has no buckets."""
    restore(OURS, snapshot, member)
    run(member, OURS, 1)
    member.binary = ETCD_3_4.etcd
    member.start().wait_exit(1)
    assert Path(member.dir, "member/snap/db").exists()
    assert run(member, OURS, 1) == revision + 2


with Stopped(ETCD_3_4.etcd) as cluster, cluster.logs_on_failure():
    only, = cluster.start().members
    write(only, 3)
    saved = OURS.save(only, os.path.join(cluster.dir, "snapshot")), shown(only)[0]
    only.stop()
    for case in (db_of_3_4_lists_former_members, etcd_has_run_beside_an_unused_store, restored_for_etcd_but_started_by_us,
                 etcd_was_started_without_an_export):
        case(only, *saved)
leave()

"""Origins never part a healthy cluster: its members move one at a time to this release, back to the previous one, and
on again, and receive snapshots from each side meanwhile.

Arguments: etcd, etcdctl, etcdutl."""
import os
import shutil
import sys

from harness.client import wait_same
from harness.origins import MISMATCH, Stopped, previous_tools, restore, write
from harness.snapshots import Tools
from harness.verdict import leave

OURS = Tools(*sys.argv[1:4])
OLD = previous_tools()


def roll(cluster, tools):
    for member in cluster.members:
        other = next(m for m in cluster.members if m is not member)
        member.binary = tools.etcd
        since, writes = member.log_size(), 100
        # A leader keeps its log for a member that it has heard of lately.
        while not member.log_lines("applied snapshot", since=since):
            assert writes < 100000, "%s receives no snapshot" % member.name
            member.stop()
            other.wait_healthy()
            write(other, writes)
            member.start().wait_healthy()
            wait_same(cluster.members)
            writes *= 2


with Stopped(OLD.etcd, 3, ["--snapshot-count=10", "--snapshot-catchup-entries=5"]) as three, three.logs_on_failure():
    write(three.start().members[0], 3)
    snapshot = OURS.save(three.members[0], os.path.join(three.dir, "snapshot"))
    for side in (OURS, OLD, OURS):
        roll(three, side)
    three.halt()
    for restored, side in zip(three.members, (OURS, OLD, OLD)):
        restore(side, snapshot, restored)
    three.start()
    for side in (OLD, OURS):
        roll(three, side)
    roll(three, OLD)
    storeless = three.members[0]
    storeless.stop()
    shutil.rmtree(storeless.dir + "/member/store")
    storeless.binary = OURS.etcd
    storeless.start().wait_healthy()
    wait_same(three.members)
    assert not any(member.log_lines(MISMATCH) for member in three.members)
leave()

"""The corruption checks notice a member that agrees with the others at an old revision and has other revisions after
it. The members have run under etcd since their restore, so that their origins are not known.

Arguments: etcd, etcdctl, etcdutl."""
import os
import sys

from harness.client import Client, rpc, wait_leader
from harness.origins import FAST, Stopped, etcd_tools, restore, write
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import wait_for

OURS = Tools(*sys.argv[1:4])
ETCD = etcd_tools()


def id_of(member):
    with Client(member) as client:
        return client.status().header.member_id


def odd_member_is_named(cluster, odd_snapshot, snapshot):
    """The odd member does not lead, so the hashes agree or cannot be compared."""
    odd, *others = cluster.members
    cluster.flags = FAST
    for member in cluster.members:
        restore(ETCD, odd_snapshot if member is odd else snapshot, member)
        member.binary = ETCD.etcd
    cluster.start().halt()

    cluster.flags = FAST + ["--corrupt-check-time=200ms"]
    for member in cluster.members:
        member.binary = OURS.etcd
    for member in others:
        member.start()
    leader = wait_leader(others)
    odd.start()
    with Client(leader) as client:
        assert wait_for(client.alarms, "an alarm") == [(id_of(odd), rpc.CORRUPT)]
    leader.wait_for_log("raising the alarm CORRUPT", "revision-of-others")

    odd.stop()
    cluster.flags = FAST + ["--feature-gates=InitialCorruptCheck=true"]
    odd.start().wait_exit(1)
    assert odd.log_lines("found data inconsistency with peers")
    cluster.halt()


with Stopped(OURS.etcd, 3) as three, three.logs_on_failure():
    first = three.start().members[0]
    write(first, 5)
    early = OURS.save(first, os.path.join(three.dir, "early"))
    write(first, 5)
    late = OURS.save(first, os.path.join(three.dir, "late"))
    three.halt()
    odd_member_is_named(three, late, early)
    odd_member_is_named(three, early, late)
leave()

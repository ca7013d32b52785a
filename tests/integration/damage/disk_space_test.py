"""A repair waits while the disk has no space for a second store, and the doctor says so. It does not wait for more.

    disk_space_test.py ETCD ETCDCTL
"""
import os
import shutil
import sys

from harness import rot
from harness.client import Client, error_of, post, rpc, wait_same
from harness.cluster import Cluster
from harness.disks import hide_mounts, must, run
from harness.programs import etcdctl
from harness.verdict import leave, skip
from harness.waiting import wait_for

ETCD, ETCDCTL = sys.argv[1:]
MIB = 1 << 20
STORE_MIB = 120


def leave_free(member, mib):
    must("mount", "-o", "remount,size=%d" % (shutil.disk_usage(member.dir).used + mib * MIB), member.dir)


def check(cluster, member):
    with Client(member) as client:
        revision, *_ = [client.put(b"%d" % i, bytes(MIB)).header.revision for i in range(STORE_MIB)]
        wait_for(lambda: member.metric("etcd_mvcc_db_total_size_in_use_in_bytes") > STORE_MIB * MIB, "all is stored")

        def doctor_warns():
            leave_free(member, 135)
            return "a repair" in etcdctl(ETCDCTL, member, "doctor", status=None).stdout
        wait_for(doctor_warns, "the doctor warns")
        leave_free(member, 70)
        rot.flip(*rot.value_at(member, revision))
        wait_for(lambda: error_of(client.get, b"0"), "a read finds the damage")
    member.wait_for_log("lacks the space for a second store")
    leave_free(member, 155)
    member.wait_for_log("replaced the damaged store")
    wait_same(cluster.members)
    assert not member.log_lines("failed to receive database snapshot")


def check_transactions(member):
    """A small change takes about 190 bytes while a store is built, also if it shares its revision with others."""
    def need():
        return int(post(member, "coracle/examine")["charts"][0]["repair_bytes"])
    before = need()
    puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"key%d" % i, value=b"12345678")) for i in range(100)]
    with Client(member) as client:
        for _ in range(50):
            client.txn(*puts)
    wait_for(lambda: need() - before >= 5000 * 190, lambda: f"more than {need() - before} bytes for 5,000 changes")


def main():
    if not hide_mounts():
        skip("no tmpfs can be mounted here")
    cluster = Cluster(ETCD, 3, ["--unsafe-no-fsync", "--quota-backend-bytes=%d" % (200 * MIB)])
    member = cluster.members[0]
    rot.hold_cleaning(member)
    os.mkdir(member.dir)
    must("mount", "-t", "tmpfs", "-o", "mode=700,size=600m", "tmpfs", member.dir)
    with cluster, cluster.logs_on_failure():
        try:
            check(cluster, member)
            check_transactions(cluster.members[1])
        finally:
            member.finish()
            run("umount", "--lazy", member.dir)


leave(main())

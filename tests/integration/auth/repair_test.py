"""Members whose stores lack users say so, and get new stores by the manual's steps.

Two of three members are restored from a snapshot without users.

    repair_test.py ETCD ETCDUTL
"""
import sys
from pathlib import Path

from harness.cluster import Cluster, http_get
from harness.damage import crc32c
from harness.programs import run
from harness.raw import number_of
from harness.verdict import leave
from harness.waiting import wait_for

from callers import FLAGS, READWRITE, Caller, check_team, lock_up


def repair(cluster, complete):
    """docs/reference/mixed-clusters.md"""
    lacking = [member for member in cluster.members if member is not complete]
    for member in lacking:
        member.wait_for_log("another member has applied more changes of users")

    def complete_member_leads():
        for member in lacking:
            if member.metric("etcd_server_is_leader"):
                member.stop()
                member.start()
                wait_for(lambda m=member: http_get("http://%s/metrics" % m.client)[0] == 200, cluster.log_tails)
        return complete.metric("etcd_server_is_leader")
    for member in lacking:
        wait_for(complete_member_leads, cluster.log_tails, 120)
        member.stop()
        Path(member.dir, "member/store").rename(member.dir + ".store")
        member.start().wait_healthy(120)


def forget_digest(member):
    """As for a store that an earlier release has restored. With the digest, the members would refuse each other."""
    mark, = Path(member.dir).glob("member/store/*/origin")
    line = mark.read_text().split("-")[0] + "-" + "0" * 16
    mark.write_text("%s %08x\n" % (line, crc32c(line.encode())))


def restored(etcd, etcdutl):
    def snapshot_of(caller):
        return b"".join(number_of(piece, 3, b"") for piece in caller.start("Maintenance/Snapshot"))

    with Cluster(etcd, flags=FLAGS) as source:
        without_users = snapshot_of(Caller(source.members[0]))
        root = lock_up(source.members[0])
        root.add_user("team", (READWRITE, "team/", "team0"))
        with_users = snapshot_of(root)
    cluster = Cluster(etcd, 3, FLAGS)
    for member, snapshot in zip(cluster.members, [without_users, without_users, with_users], strict=True):
        with open(member.dir + ".db", "wb") as file:
            file.write(snapshot)
        run(etcdutl, "snapshot", "restore", file.name, "--data-dir=" + member.dir, "--name=" + member.name,
            "--initial-cluster=" + cluster.initial_cluster(), "--initial-advertise-peer-urls=" + member.peer_url)
    forget_digest(cluster.members[2])
    for member in cluster.members[:2]:  # so that an incomplete member leads
        member.start()
    cluster.members[0].wait_healthy(60)
    cluster.members[2].start().wait_healthy(60)
    for member in cluster.members[:2]:
        wait_for(lambda m=member: "has missed changes" in (Caller(m).error("KV/Range", "secret") or ""), cluster.log_tails)
    repair(cluster, cluster.members[2])
    for member in cluster.members:
        check_team(member)


if __name__ == "__main__":
    leave(restored(*sys.argv[1:]))

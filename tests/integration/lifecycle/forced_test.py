"""After the drill "A lost majority", the forced member gains peers and receives a snapshot. It forces only once.

    forced_test.py ETCD ETCDUTL
"""
import os
import sys

from harness.client import Client, attempt, rpc, wait_same
from harness.cluster import Cluster
from harness.falling_behind import FLAGS, frozen_until_snapshot, leading
from harness.membership import new_member
from harness.programs import run
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDUTL = sys.argv[1:3]
FORCE = ["--force-new-cluster"]


def member_count(member):
    with Client(member) as client:
        return len(client.cluster.MemberList(rpc.MemberListRequest(), timeout=PATIENCE_S, wait_for_ready=True).members)


def keys(member):
    with Client(member) as client:
        return wait_for(lambda: attempt(client.get, b"k/", end=b"k0", wait=True)[0], "a list").count


def join(cluster, name):
    member = new_member(cluster, name, ETCD)
    with Client(cluster.members[0]) as client:
        client.cluster.MemberAdd(rpc.MemberAddRequest(peerURLs=[member.peer_url]), timeout=PATIENCE_S)
    cluster.members.append(member)
    member.start().wait_healthy()
    return member


def main():
    with Cluster(ETCD, 2, flags=FLAGS + ["--strict-reconfig-check=false"]) as cluster, cluster.logs_on_failure():
        first = cluster.members[0]
        with Client(first) as client:
            client.put(b"k/before")
        cluster.members.pop().kill()
        first.flags = FORCE
        for _ in range(2):  # while it is alone, the flag may stay
            first.stop()
            first.start().wait_healthy()
        others = [join(cluster, name) for name in ("j1", "j2")]

        with frozen_until_snapshot(first, others), Client(leading(others)) as client:
            for n in range(63):
                client.put(b"k/%d" % n)
        wait_same(cluster.members)
        assert (keys(first), member_count(first)) == (64, 3)
        assert len(first.log_lines("forcing restart member")) == 2

        # The flag is left in place.
        first.stop()
        run(ETCDUTL, "export", "--data-dir", first.dir)  # a tool's visit is no start without the flag
        mark = os.path.join(first.dir, "member", "forced")
        first.start().wait_exit(1)
        first.wait_for_log("--force-new-cluster", "Remove the setting", mark)

        # Without it the member is one of three, and a later disaster needs no other step.
        first.flags = []
        first.start().wait_healthy()
        assert (keys(first), member_count(first)) == (64, 3)
        for member in cluster.members:
            member.kill()
        del cluster.members[1:]
        first.flags = FORCE
        first.start().wait_healthy()
        assert (keys(first), member_count(first)) == (64, 1)

        # A disaster with the flag still in place: the refusal's remedy.
        join(cluster, "j3").kill()
        first.stop()
        first.start().wait_exit(1)
        os.remove(mark)
        first.start().wait_healthy()
        assert (keys(first), member_count(first)) == (64, 1)


main()

"""A cluster of the previous release is upgraded one member at a time, under writers, and then rolled back. It keeps its
keys and its lease. Each member leads once after its change.

    upgrade_test.py ETCD
"""
import sys

from harness import foreign
from harness.client import Client, attempt, rpc, wait_leader, wait_same
from harness.cluster import Cluster
from harness.load import Load
from harness.verdict import leave
from harness.waiting import wait_for

LEASE = 77


def lead(cluster, member):
    with Client(member) as client:
        move = rpc.MoveLeaderRequest(targetID=client.member_id())
    wait_for(lambda: Client(wait_leader(cluster.members)).call("MoveLeader", move)[0], member.name + " leads")


def check_lease(member):
    with Client(member) as client:
        ask = rpc.LeaseTimeToLiveRequest(ID=LEASE, keys=True)
        answer = wait_for(lambda: attempt(client.lease.LeaseTimeToLive, ask, timeout=20)[0], "an answer")
        assert answer.TTL > 0 and list(answer.keys) == [b"leased"], answer


def main(ours):
    earlier = foreign.previous()
    with Cluster(earlier, 3, ["--snapshot-count=50"]) as cluster, cluster.logs_on_failure():
        with Client(cluster.members[0]) as client:
            client.grant(3600, LEASE)
            client.put(b"leased", lease=LEASE)
        load = Load(cluster.members, pause_s=0.01).start()
        for program in ours, earlier:
            for member in cluster.members:
                member.stop()
                load.wait_more(60)
                member.binary = program
                member.start().wait_healthy()
                lead(cluster, member)
                load.wait_more(60)
                wait_same(cluster.members)
                for each in cluster.members:
                    check_lease(each)
        load.finish(cluster.members[0])
        wait_same(cluster.members)
        assert not Client(cluster.members[0]).alarms()


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

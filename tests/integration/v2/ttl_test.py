"""A node of the v2 API has the time to live of its last write, as in etcd 3.3: also among writers that compete, and
across the leader's death. Such a write takes one sync.

    ttl_test.py ETCD
"""
import concurrent.futures
import signal
import sys

from harness import v2
from harness.client import post, wait_leader
from harness.cluster import Cluster, debian_etcd
from harness.gateway import b64
from harness.waiting import wait_for

ETCD = sys.argv[1]


def put(member, path, **form):
    status, _, answer = v2.call(member.client, "PUT", path, **form)
    assert status in (200, 201), answer
    return answer["node"]


def get(member, path):
    return v2.call(member.client, "GET", path, quorum="true")[2].get("node")


def leases(member):
    return {lease["ID"] for lease in post(member, "lease/leases").get("leases", [])}


def check_lease(member, path):
    """Returns the node's lease, which must have been granted for the seconds that the node's value names."""
    lease = post(member, "kv/range", {"key": b64("\0v2" + path)})["kvs"][0]["lease"]
    assert post(member, "lease/timetolive", {"ID": lease})["grantedTTL"] == get(member, path)["value"]
    return lease


def last_write_counts(member):
    for path, form, status in [("/longer", {"refresh": "true", "ttl": 900}, 200), ("/for-good", {"value": "new"}, 200),
                               ("/refused", {"value": "new", "prevValue": "other", "ttl": 900}, 412)]:
        put(member, path, value="old", ttl=5)
        assert v2.call(member.client, "PUT", path, **form)[0] == status
    put(member, "/shorter", value="old", ttl=900)
    put(member, "/shorter", refresh="true", ttl=5)
    wait_for(lambda: not get(member, "/shorter") and not get(member, "/refused"), "their time is up")
    assert 0 < get(member, "/longer")["ttl"] < 900 and "ttl" not in get(member, "/for-good")
    assert v2.call(member.client, "DELETE", "/longer")[0] == 200


def one_sync(member):
    def syncs():
        return member.metric("etcd_disk_wal_fsync_duration_seconds_count")
    before = syncs()
    for _ in range(100):
        put(member, "/often", value=30, ttl=30)
    assert 100 <= syncs() - before < 150, syncs() - before
    assert len(leases(member)) <= 3
    assert v2.call(member.client, "DELETE", "/often")[0] == 200


def compete(member, ttl):
    """Most of these writes find their plan spoiled after they have taken a lease."""
    for _ in range(20):
        index = get(member, "/shared")["modifiedIndex"]
        assert v2.call(member.client, "PUT", "/shared", value=ttl, ttl=ttl, prevIndex=index)[0] in (200, 412)
        put(member, "/shared", value=ttl, ttl=ttl)


def competing_writers(members):
    put(members[0], "/shared", value=900, ttl=900)
    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        list(pool.map(compete, members * 3, range(901, 910)))
    lease = check_lease(members[0], "/shared")
    wait_for(lambda: leases(members[0]) == {lease}, "no other lease is left")


def lost_grant(members):
    """Both entries go to a leader that never reads them. Only the write is sent again to the next one."""
    leader = wait_leader(members)
    follower = next(member for member in members if member is not leader)
    leader.signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        write = pool.submit(put, follower, "/lost", value=700, ttl=700)
        wait_for(lambda: write.done() or follower.metric("etcd_server_proposals_pending") > 0, "the write is under way")
        leader.kill()
        assert write.result()["value"] == "700"
    check_lease(follower, "/lost")


def main():
    for program in debian_etcd(), ETCD:
        with Cluster(program, flags=["--enable-v2"]) as cluster:
            last_write_counts(cluster.members[0])
            if program == ETCD:
                one_sync(cluster.members[0])
    with Cluster(ETCD, members=3, flags=["--enable-v2"]) as cluster:
        competing_writers(cluster.members)
        lost_grant(cluster.members)
    print("ok")


if __name__ == "__main__":
    main()

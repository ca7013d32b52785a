"""Tools read the files of a member that writes, compacts and cleans, and find no damage. Rewritten nodes leave no leases.

    busy_member_test.py ETCD ETCDCTL ROUNDS
"""
import concurrent.futures
import shutil
import sys
import threading

from harness import v2
from harness.client import Client, post
from harness.cluster import Cluster
from harness.programs import run
from harness.waiting import wait_for

ETCD, ETCDCTL, ROUNDS = sys.argv[1:]
KEYS = 300


def rewrite(client):
    for number in range(KEYS):
        revision = client.put(b"%d" % number, b"x" * 30_000).header.revision
    client.compact(revision)


def churn(client, done):
    while not done.is_set():
        rewrite(client)


def one_lease_for_a_node(member):
    for number in range(20):
        assert v2.call(member.client, "PUT", "/long", value=number, ttl=9000)[2]["node"]["value"] == str(number)
    assert v2.call(member.client, "PUT", "/long", refresh="true", ttl=9000)[2]["prevNode"]["value"] == "19"
    wait_for(lambda: len(post(member, "lease/leases")["leases"]) == 1, "only the node's lease is left")
    assert v2.call(member.client, "DELETE", "/long")[0] == 200
    wait_for(lambda: "leases" not in post(member, "lease/leases"), "no lease is left")


def backups(member):
    copy, done = member.cluster.dir + "/copy", threading.Event()
    v2.call(member.client, "PUT", "/kept", value="v2")
    with Client(member) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        rewrite(client)
        writer = pool.submit(churn, client, done)
        try:
            for _ in range(int(ROUNDS)):
                shutil.rmtree(copy, ignore_errors=True)
                run(ETCDCTL, "backup", "--data-dir", member.dir, "--backup-dir", copy, environment={"ETCDCTL_API": "2"})
                assert "corrupt" not in run(ETCD, "doctor", "--preflight", *member.args()[1:]).stdout
        finally:
            done.set()
        writer.result()
    member.stop()
    member.dir, member.flags = copy, ["--force-new-cluster"]
    member.start().wait_healthy()
    assert v2.call(member.client, "GET", "/kept")[2]["node"]["value"] == "v2"
    with Client(member) as client:
        assert client.get(b"0", end=b":", count_only=True).count == KEYS


def main():
    with Cluster(ETCD, flags=["--enable-v2"]) as cluster:
        member, = cluster.members
        assert "cluster is healthy" in run(ETCDCTL, "-C", "http://" + member.client, "--timeout=60s", "--total-timeout=60s",
                                           "cluster-health").stdout
        one_lease_for_a_node(member)
        backups(member)


if __name__ == "__main__":
    main()

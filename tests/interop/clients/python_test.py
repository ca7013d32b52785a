#!/usr/bin/env python3
"""python-etcd3's locks and leases against members of ours.

    python_test.py OURS [CLIENTS]
"""
import sys
from concurrent.futures import ThreadPoolExecutor

from harness.client import error_of
from harness.cluster import Cluster
from harness.verdict import leave, skip
from harness.waiting import PATIENCE_S, wait_for

try:
    import etcd3
except ImportError:
    skip("Python's etcd3 is not installed")


def connect(member):
    host, port = member.client.split(":")
    return etcd3.client(host=host, port=int(port), timeout=PATIENCE_S)


def leases(cluster):
    client = connect(cluster.members[0])
    lease = client.lease(600)
    client.put("lease/a", "x", lease=lease)
    assert list(lease.keys) == [b"lease/a"] and lease.granted_ttl == 600
    assert 0 < lease.remaining_ttl <= 600
    assert lease.refresh()[0].TTL == 600
    # Known to every member, kept alive through every member.
    for member in cluster.members:
        other = etcd3.Lease(lease.id, 600, connect(member))
        assert other.refresh()[0].TTL == 600 and 0 < other.remaining_ttl <= 600
    lease.revoke()
    assert client.get("lease/a")[0] is None
    wait_for(lambda: not error_of(client.put, "lease/b", "x", lease=client.lease(2)), "a put within its lease's time")
    wait_for(lambda: client.get("lease/b")[0] is None, "the lease ends")


def acquire(lock):
    """False: it is taken. The library waits by a module of which Debian has a newer one; what it
    then says stands for having to wait."""
    try:
        return lock.acquire(timeout=5)
    except TypeError:
        return False


def locks(cluster, clients):
    holders = []

    def contend(number):
        lock = connect(cluster.members[number % len(cluster.members)]).lock("one", ttl=600)
        wait_for(lambda: acquire(lock), "the lock", 5 * PATIENCE_S)
        holders.append(number)
        assert lock.is_acquired() and holders == [number], holders
        holders.pop()
        assert lock.release()
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(contend, range(clients)))


def watching(cluster):
    client = connect(cluster.members[1])
    events, cancel = client.watch_prefix("watch/")
    client.put("watch/a", "1")
    client.delete("watch/a")
    assert isinstance(next(events), etcd3.events.PutEvent)
    assert isinstance(next(events), etcd3.events.DeleteEvent)
    cancel()


def main():
    clients = int(sys.argv[2]) if len(sys.argv) > 2 else 20
    with Cluster(sys.argv[1], members=3) as cluster:
        for part, args in ((leases, ()), (locks, (clients,)), (watching, ())):
            part(cluster, *args)
            print("ok", part.__name__, flush=True)


if __name__ == "__main__":
    leave(main())

"""A client that logs in all the time cannot fill the members' memory with tokens: bcrypt slows it down again.

    flood_test.py ETCD BENCH
"""
import sys

from harness.cluster import Cluster
from harness.programs import bench
from harness.verdict import leave

from callers import WRONG_PASSWORD, expect, lock_up, password_of

ETCD, BENCH = sys.argv[1:]
TOKENS_MAX = 32768
TRIES = 5


def cpu_of(root, password, error=None):
    before = root.member.cpu_seconds()
    for _ in range(TRIES):
        expect(root.error("Auth/Authenticate", "root", password), error)
    return root.member.cpu_seconds() - before


with Cluster(ETCD, flags=["--bcrypt-cost=10", "--auth-token-ttl=3600"]) as cluster, cluster.logs_on_failure():
    member = cluster.members[0]
    root = lock_up(member)
    hashed = cpu_of(root, "wrong", WRONG_PASSWORD)
    assert cpu_of(root, password_of("root")) < hashed / 3, "a repeated login costs no bcrypt"
    bench(BENCH, [member], "--kind=login", "--users=root:" + password_of("root"), "--connections=1", "--streams=50",
          "--total=%d" % (TOKENS_MAX - 1 - TRIES))
    assert cpu_of(root, password_of("root")) > hashed / 3, "a login beyond the bound costs a bcrypt"
    root.must("KV/Put", "the first token", "stays valid")
leave()

"""Thousands of calls wait in the gRPC proxy for a paused member's streams, and all succeed.

    queue_test.py ETCD

nghttp2 limits that queue after version 1.70. To try another library, name its folder in LD_LIBRARY_PATH."""
import signal
import sys

from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.proxies import Proxy
from harness.verdict import leave
from harness.waiting import PATIENCE_S

CLIENTS, CALLS = 16, 500

with Cluster(sys.argv[1], flags=["--max-concurrent-streams=1000"]) as cluster, Proxy(cluster) as proxy:
    member, = cluster.members
    clients = [Client(proxy) for _ in range(CLIENTS)]
    for client in clients:
        client.put(b"key")
    member.signal(signal.SIGSTOP)
    puts = [client.kv.Put.future(rpc.PutRequest(key=b"key"), timeout=5 * PATIENCE_S) for client in clients * CALLS]
    for client in clients:
        client.cluster.MemberList(rpc.MemberListRequest(), timeout=PATIENCE_S)  # the proxy answers it, after the puts
    member.signal(signal.SIGCONT)
    failures = [put.details() for put in puts if put.exception()]
    assert not failures, (len(failures), set(failures))
leave()

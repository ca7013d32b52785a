"""Takes a lock again and again, and writes a key while it holds the lock.

    python3 lock.py http://HOST:2379,... LOCK KEY
"""
import contextlib
import sys
import threading
import time
from collections.abc import Iterator

from cluster import FAILURES, Cluster, encode

TTL_S = 10


@contextlib.contextmanager
def renewed_lease(cluster: Cluster) -> Iterator[str]:
    lease = {"ID": cluster.call("/lease/grant", {"TTL": TTL_S})["ID"]}
    done = threading.Event()

    def renew() -> None:
        while not done.wait(TTL_S / 5):
            with contextlib.suppress(*FAILURES):
                cluster.call("/lease/keepalive", lease)

    threading.Thread(target=renew, daemon=True).start()
    try:
        yield lease["ID"]
    finally:
        done.set()
        with contextlib.suppress(*FAILURES):  # then the lease expires
            cluster.call("/lease/revoke", lease)


def work_once(cluster: Cluster, name: str, key: str) -> None:
    with renewed_lease(cluster) as lease:  # the end of the lease releases the lock
        own_key = cluster.call("/lock/lock", {"name": encode(name), "lease": lease}, timeout_s=600)["key"]
        held = cluster.call("/kv/range", {"key": own_key})
        if "kvs" not in held:
            raise ConnectionError("lost the lock")
        token = held["kvs"][0]["create_revision"]

        time.sleep(0.2)  # the work, which sends the token to each other system

        write = cluster.call("/kv/txn", {
            "compare": [{"key": own_key, "target": "CREATE", "result": "EQUAL", "create_revision": token}],
            "success": [{"request_put": {"key": encode(key), "value": encode(token)}}]})
        if not write.get("succeeded"):
            raise ConnectionError("lost the lock")
        print("wrote revision", write["header"]["revision"], "with token", token, flush=True)


cluster = Cluster(sys.argv[1])
while True:
    try:
        work_once(cluster, sys.argv[2], sys.argv[3])
    except FAILURES as error:
        print("trying again after:", error, file=sys.stderr)
    time.sleep(1)

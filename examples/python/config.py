"""Keeps a copy of the keys below a prefix, and prints it after each change.

    python3 config.py http://HOST:2379,... PREFIX
"""
import sys
import time

from cluster import FAILURES, Cluster, decode, encode


def follow(cluster: Cluster, prefix: str) -> None:
    keys = {"key": encode(prefix), "range_end": encode(prefix[:-1] + chr(ord(prefix[-1]) + 1))}
    listed = cluster.call("/kv/range", keys)
    config = {decode(kv["key"]): decode(kv.get("value", "")) for kv in listed.get("kvs", [])}
    print(config, flush=True)

    watch = {"create_request": keys | {"start_revision": int(listed["header"]["revision"]) + 1}}
    # A member that hangs looks like a prefix that does not change, so a long silence ends the watch.
    for response in cluster.stream("/watch", watch, timeout_s=60):
        if response.get("canceled"):
            raise ConnectionError("the watch was cancelled")
        for event in response.get("events", []):
            if event.get("type") == "DELETE":
                del config[decode(event["kv"]["key"])]
            else:
                config[decode(event["kv"]["key"])] = decode(event["kv"].get("value", ""))
        if "events" in response:
            print(config, flush=True)


cluster = Cluster(sys.argv[1])
while True:
    try:
        follow(cluster, sys.argv[2])
    except FAILURES as error:
        print("reading all keys again after:", error, file=sys.stderr)
    time.sleep(1)

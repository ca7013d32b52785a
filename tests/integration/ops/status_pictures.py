#!/usr/bin/env python3
"""Makes the manual's pictures of the status page, from a cluster that has been in use for some minutes.

    status_pictures.py BUILD FOLDER [SECONDS]
"""
import json
import math
import random
import sys
import time

from harness.browser import open_page
from harness.client import Client
from harness.cluster import Cluster
from harness.verdict import leave

from listeners import add_tls_listener
from ops_common import ETCD, ctl
from status_common import put_all

SECONDS = int(sys.argv[3]) if len(sys.argv) > 3 else 300
CONFIG = {"database": {"host": "db1.internal", "port": 5432, "pool": 20}, "features": ["search", "reviews"], "timeout_ms": 800}
KINDS = {"pods": (900, 2400), "events": (1500, 500), "configmaps": (120, 6000), "secrets": (60, 1800), "services": (80, 700)}


def fill(client):
    for kind, (count, size) in KINDS.items():
        put_all(client, [b"/registry/%s/default/shop-%d" % (kind.encode(), i) for i in range(count)], value=b"x" * size)
    for name, holders in ((b"/locks/nightly-report", 3), (b"/elections/scheduler", 2), (b"/locks/migration", 1)):
        for lease in [client.grant(1800) for _ in range(holders)]:
            client.put(b"%s/%x" % (name, lease), lease=lease)
    for change in ({}, {"timeout_ms": 500}, {"timeout_ms": 500, "features": ["search", "reviews", "gift-cards"],
                                             "database": CONFIG["database"] | {"pool": 40}}):
        revision = client.put(b"/shop/config", json.dumps(CONFIG | change).encode()).header.revision
    return revision


def use(client, seconds):
    rng, end = random.Random(1), time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        key = b"/registry/pods/default/shop-%d" % rng.randrange(1100)
        client.put(key, b"x" * 2400) if rng.random() < 0.3 else client.get(key)
        time.sleep(1 / (45 + 25 * math.sin(left / 25)))


def main():
    cluster = Cluster(ETCD, 3, flags=["--quota-backend-bytes=100000000"])
    for i, member in enumerate(cluster.members):
        member.name = f"etcd{i + 1}"
    member = cluster.members[0]
    add_tls_listener(member, days=90)
    with cluster, Client(member) as client:
        use(client, SECONDS * 0.6)
        client.compact(client.put(b"/shop/version").header.revision)
        revision = fill(client)
        ctl(member, "snapshot", "save", cluster.dir + "/saved.db")
        use(client, SECONDS * 0.4)
        with open_page() as page:
            def save(name, text, width, height, scheme):
                page.emulate(width, height, scheme)
                page.shows(text)
                page.driver.save_screenshot(f"{sys.argv[2]}/{name}.png")

            page.driver.get(f"http://{member.client}/status")
            save("status", "Latest events", 1280, 1400, "light")
            save("status-overview", "Latest events", 1280, 722, "light")
            page.go("key?key=/shop/config")
            page.click(f"Difference at revision {revision}")
            save("status-key", "gift-cards", 1280, 720, "dark")
            page.go("space?prefix=/registry/")
            save("status-space", "pods/", 1280, 530, "light")
            page.go("")
            for other in cluster.members[1:]:
                other.kill()
            save("status-phone", "reaches 1 of 3", 390, 780, "dark")


if __name__ == "__main__":
    leave(main())

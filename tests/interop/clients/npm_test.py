#!/usr/bin/env python3
"""npm's etcd3 against members of ours.

    npm_test.py OURS
"""
import subprocess
import sys

from harness import foreign
from harness.cluster import Cluster


def main(ours):
    client = foreign.program("node") + "/calls.js"
    with Cluster(ours, members=3) as cluster:
        subprocess.run(["node", client, cluster.endpoints()], check=True, timeout=600)


if __name__ == "__main__":
    main(sys.argv[1])

#!/usr/bin/env python3
"""Members of ours and of etcd 3.7 join each other's clusters and leave them, and answer the same to
the same calls about members.

    members_test.py ETCD COMPARE_TEST
"""
import subprocess
import sys

from harness import foreign, membership
from harness.verdict import leave


def main():
    ours, compare = sys.argv[1:]
    theirs = foreign.etcd("3.7")
    for base, joiner in ((theirs, ours), (ours, theirs)):
        print("%s <- %s: %d writes" % (base, joiner, membership.mixed(base, joiner)))
    return subprocess.run([sys.executable, compare, ours, theirs],
                          timeout=800).returncode


if __name__ == "__main__":
    leave(main())

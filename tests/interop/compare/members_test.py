#!/usr/bin/python3
"""Members of ours and of etcd 3.7 join each other's clusters and leave them, and answer the same to
the same calls about members.

    members_test.py ETCD BUILD_DIR COMPARE_TEST
"""
import subprocess
import sys

from harness import membership
from harness.golang import build_or_skip
from harness.verdict import leave


def main():
    ours, build_dir, compare = sys.argv[1:]
    theirs = build_or_skip("etcd37", "member", build_dir)
    for base, joiner in ((theirs, ours), (ours, theirs)):
        print("%s <- %s: %d writes" % (base, joiner, membership.mixed(base, joiner)))
    return subprocess.run(["/usr/bin/python3", compare, ours, theirs],
                          timeout=300).returncode


if __name__ == "__main__":
    leave(main())

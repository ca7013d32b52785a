#!/usr/bin/env python3
"""Runs a comparison of ../../integration/ctl with the etcdctl of etcd 3.7 as a third party.

    ctl_test.py OURS COMPARISON
"""
import subprocess
import sys

from harness import foreign


def main():
    ours = sys.argv[1]
    newest = foreign.program("etcdctl-3.7")
    return subprocess.run([sys.executable, sys.argv[2], ours, "--newest", newest]).returncode


if __name__ == "__main__":
    sys.exit(main())

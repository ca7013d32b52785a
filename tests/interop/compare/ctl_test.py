#!/usr/bin/env python3
"""Builds etcd's own etcdctl of 3.7 and lets ctl_compare.py and ctl_streams.py hold ours against it as
well.
Skipped where there is no Go >= 1.24 or its modules cannot be had.

usage: ctl_test.py OURS COMPARISON...
"""
import subprocess
import sys

from harness import foreign


def main():
    ours = sys.argv[1]
    newest = foreign.program("etcdctl-3.7")
    failed = [c for c in sys.argv[2:] if subprocess.run(
        ["/usr/bin/python3", c, ours, "--newest", newest]).returncode]
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

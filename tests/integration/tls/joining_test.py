"""For over_tls.py: members of ours and of etcd 3.5 to 3.7 join each other's clusters and take them over.

    joining_test.py ETCD BUILD_DIR [VERSION...]
"""
import sys

from harness import membership
from harness.golang import build_or_skip
from harness.verdict import leave

ours, build_dir, *versions = sys.argv[1:]
for version in versions or ["3.5", "3.6", "3.7"]:
    theirs = build_or_skip("etcd" + version.replace(".", ""), "member", build_dir)
    print("%s: ours join, %d writes" % (version, membership.mixed(theirs, ours)), flush=True)
    if version == "3.7":  # an older etcd joins no cluster of version 3.7
        print("%s: it joins, %d writes" % (version, membership.mixed(ours, theirs)), flush=True)
leave(0)

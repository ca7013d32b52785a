"""For over_tls.py: members of ours and of etcd 3.5 to 3.7 join each other's clusters and take them over.

    joining_test.py ETCD [VERSION...]
"""
import sys

from harness import foreign, membership
from harness.verdict import leave

ours, *versions = sys.argv[1:]
for version in versions or ["3.5", "3.6", "3.7"]:
    theirs = foreign.etcd(version)
    print("%s: ours join, %d writes" % (version, membership.mixed(theirs, ours)), flush=True)
    if version == "3.7":  # an older etcd joins no cluster of version 3.7
        print("%s: it joins, %d writes" % (version, membership.mixed(ours, theirs)), flush=True)
leave(0)

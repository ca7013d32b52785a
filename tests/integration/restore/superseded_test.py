#!/usr/bin/env python3
"""etcd's member/snap/db after a takeover: it serves etcd for as long as it can, and is renamed then.

    superseded_test.py ETCD DISK_FAULT VERSION
"""
import os
import signal
import sys
from pathlib import Path

from common import SNAPSHOT_COUNT, Hosts
from harness import foreign
from harness.client import Client
from harness.faults import KILLS_BEFORE, KILLS_BEHIND, Orders
from harness.programs import run
from harness.verdict import leave
from harness.waiting import wait_for

WARNING = "keys and passwords that were deleted"
NO_RECORDS = ["--snapshot-count=100000"]


def switch(hosts, program):
    hosts.stop_all()
    hosts.members[0].binary = program
    hosts.start().verify()


def check_early_way_back(hosts, theirs):
    """No export is needed before the log has a newer snapshot record. None is due although etcd's segment is
    larger than ours, so that the first write cuts it."""
    member, = hosts.members
    with Client(member) as client:
        for _ in range(17):
            client.put(b"large", bytes(1 << 20))
    switch(hosts, hosts.etcd)
    hosts.write(2)
    switch(hosts, theirs)


def check_renamed_while_running(hosts, snap):
    member, = hosts.members
    hosts.stop_all()
    original = (snap / "db").read_bytes()
    (snap / "0000000000000002.snap.db").write_bytes(original)
    (snap / "notes.db").write_text("somebody's")
    switch(hosts, hosts.etcd)
    wait_for(lambda: hosts.write(SNAPSHOT_COUNT) or not (snap / "db").exists(), "db is renamed")
    kept, = snap.glob("db.superseded-*")
    member.wait_for_log(WARNING, str(kept))
    assert kept.read_bytes() == original
    assert [path.name for path in snap.glob("*.db")] == ["notes.db"]
    return kept


def check_earlier_takeover(hosts, library, snap, kept):
    """The directory as earlier releases left it, and a kill on either side of the rename."""
    member, = hosts.members
    for how in KILLS_BEFORE, KILLS_BEHIND:
        hosts.stop_all()
        kept.rename(snap / "db")
        orders = Orders(hosts.dir + "/orders", library, "/snap/db")
        orders.strike("renameat", how)
        member.environment |= orders.environment
        member.start().wait_exit(-signal.SIGKILL)
        del member.environment["LD_PRELOAD"]
        since = member.log_size()
        switch(hosts, hosts.etcd)
        assert kept.exists() and not (snap / "db").exists()
        member.wait_for_log(WARNING, str(kept), since=since)


def check_etcd_serves_nothing_old(hosts, theirs, snap):
    member, = hosts.members
    hosts.stop_all()
    member.binary = theirs
    member.start().wait_exit(1, 2)
    switch(hosts, hosts.etcd)
    assert not (snap / "db").exists(), "the empty db of that start is no backup either"


def check_export(hosts, theirs, version):
    member, = hosts.members
    hosts.stop_all()
    run(hosts.etcdutl, "export", "--data-dir", member.dir, "--wal-dir", member.wal, "--target-version", version)
    switch(hosts, theirs)
    hosts.write(2)
    switch(hosts, hosts.etcd)


def check_quiet_member(hosts, library, snap):
    """No snapshot record comes, but an hour passes."""
    member, = hosts.members
    hosts.stop_all()
    orders = Orders(hosts.dir + "/orders", library, "")
    member.environment |= orders.environment
    switch(hosts, hosts.etcd)
    assert (snap / "db").exists()
    orders.set(clock_ns=3600 * 10**9)
    wait_for(lambda: not (snap / "db").exists(), "db is renamed")


def main(etcd, library, version):
    hosts, theirs = Hosts(os.path.abspath(etcd), 1), foreign.etcd(version)
    member, = hosts.members
    snap = Path(member.dir, "member/snap")
    member.binary = theirs
    member.environment = {"ETCD_CLUSTER_VERSION_MAX": version}
    with hosts:
        hosts.write(SNAPSHOT_COUNT + 2)
        member.flags = NO_RECORDS
        check_early_way_back(hosts, theirs)
        member.flags = []
        kept = check_renamed_while_running(hosts, snap)
        member.flags = NO_RECORDS
        check_earlier_takeover(hosts, os.path.abspath(library), snap, kept)
        check_etcd_serves_nothing_old(hosts, theirs, snap)
        check_export(hosts, theirs, version)
        check_quiet_member(hosts, os.path.abspath(library), snap)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

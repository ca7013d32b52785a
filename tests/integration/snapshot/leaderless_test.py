"""`snapshot save` passes no cut-off member's data for a backup, and still saves the survivor of a lost quorum.

    leaderless_test.py ETCD ETCDCTL
"""
import sys
from pathlib import Path

from harness.client import Client
from harness.cluster import free_ports
from harness.origins import Stopped, write
from harness.programs import etcdctl
from harness.waiting import wait_for

ETCD, ETCDCTL = sys.argv[1:]


def has_no_leader(member):
    with Client(member) as client:
        return not client.status().leader


with Stopped(ETCD, 3) as cluster, cluster.logs_on_failure():
    cut_off, *others = cluster.start().members
    backup, new = Path(cluster.dir, "backup.db"), Path(cluster.dir, "new.db")
    write(cut_off, 1)
    etcdctl(ETCDCTL, cut_off, "snapshot", "save", backup)
    saved = backup.read_bytes()
    write(cut_off, 1)
    for member in others:
        member.kill()
    wait_for(lambda: has_no_leader(cut_off), "the member has no leader")
    assert "name a new file" in etcdctl(ETCDCTL, cut_off, "snapshot", "save", backup, status=5).stderr
    assert backup.read_bytes() == saved
    assert "may have newer data" in etcdctl(ETCDCTL, cut_off, "snapshot", "save", new).stderr
    new.unlink()

    # This one goes on alone, on a peer port that the first does not know.
    others[0].flags = ["--force-new-cluster", "--listen-peer-urls=http://127.0.0.1:%d" % free_ports(1)[0]]
    write(others[0].start(), 100)
    assert others[0].client + " has one" in etcdctl(ETCDCTL, cut_off, "snapshot", "save", new, status=5).stderr
    assert not new.exists()

#!/usr/bin/python3
"""What the log says about a wrong cluster token, a read-only disk and a quota that is used up."""
import errno
import os
import urllib.error
import urllib.request

from harness.cluster import Cluster
from harness.faults import SYNC, WRITE, Fault
from harness.waiting import wait_for

from ops_common import BUILD, ETCD, add_flags, can_unshare, ctl, log_lines, run, status_of

MISMATCH = "request cluster ID mismatch"


def request_stream(member, cluster_id, url):
    request = urllib.request.Request(member.peer_url + "/raft/stream/message/1", headers={
        "X-Server-From": "1", "X-Server-Version": "3.7.0", "X-Min-Cluster-Version": "3.0.0",
        "X-Etcd-Cluster-ID": cluster_id, "X-PeerURLs": url})
    try:
        urllib.request.urlopen(request, timeout=30)
        raise AssertionError("the stream was not refused")
    except urllib.error.HTTPError as refusal:
        assert refusal.code == 412


def check_other_token():
    cluster = Cluster(ETCD, 2)
    ours, stranger = cluster.members
    add_flags(stranger, "--initial-cluster-token", "another")
    for member in cluster.members:
        member.start()
    line = wait_for(lambda: log_lines(ours, MISMATCH), cluster.log_tails, 60)[0]
    assert line["remote-peer-urls"] == stranger.peer_url and "--initial-cluster-token" in line["hint"], line
    for _ in range(20):
        request_stream(ours, line["remote-peer-cluster-id"], stranger.peer_url)
    # A second stranger gets its own line, which also shows that all earlier lines are written.
    request_stream(ours, "abc", "second stranger")
    wait_for(lambda: log_lines(ours, "second stranger"), cluster.log_tails)
    assert len(log_lines(ours, MISMATCH)) == 2, ours.log_tail()
    cluster.stop()


def check_read_only():
    cluster = Cluster(ETCD)
    member = cluster.members[0]
    fault = Fault(member, str(BUILD / "tests/harness/disk_fault.so"), member.name + ".data")
    member.environment["ASAN_OPTIONS"] = "verify_asan_link_order=0"
    with cluster:
        fault.set(fail_with=errno.EROFS, fail=WRITE | SYNC)
        wait_for(lambda: run("etcdctl", "--endpoints", member.client, "put", "a", "b", status=None).returncode
                 and not member.alive(), "the member ends", 60)
        assert log_lines(member, "read-only file system"), member.log_tail()
        if not can_unshare("-m"):
            return
        for data in (member.dir, os.path.join(member.dir, "new")):
            done = run("unshare", "-m", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"', member.dir,
                       *member.args(), "--data-dir", data, status=1)
            last = done.stderr.splitlines()[-1]
            assert "read-only file system" in last and data in last, last


def check_quota():
    with Cluster(ETCD, flags=["--quota-backend-bytes", "1000000"]) as cluster:
        member = cluster.members[0]

        def put():
            return ctl(member, "put", "key", input="x" * 200000, status=None) == "OK\n"
        wait_for(lambda: not put(), "the quota is used up", 60)
        assert not put()
        line = wait_for(lambda: log_lines(member, "NOSPACE is raised"), member.log_tail)[0]
        assert line["quota-bytes"] == 1000000, line
        revision = status_of(member)["header"]["revision"]
        assert "etcdctl compact REVISION" in line["hint"] and "etcdctl alarm disarm" in line["hint"]
        ctl(member, "compact", "--physical", revision)
        wait_for(lambda: status_of(member)["dbSizeInUse"] < 500000, "the room is free")
        ctl(member, "alarm", "disarm")
        assert put()
        wait_for(lambda: log_lines(member, "NOSPACE is over"), member.log_tail)
        assert len(log_lines(member, "NOSPACE is raised")) == 1


if __name__ == "__main__":
    check_other_token()
    check_quota()
    check_read_only()

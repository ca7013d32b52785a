#!/usr/bin/env python3
"""What the log says about a wrong cluster token, a read-only disk and a quota that is used up."""
import errno
import json
import os
import urllib.error
import urllib.request

from harness.cluster import Cluster
from harness.faults import SYNC, WRITE, Fault
from harness.verdict import skip_part
from harness.waiting import wait_for

from ops_common import BUILD, ETCD, can_unshare, ctl, run, status_of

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
    stranger.flags = ["--initial-cluster-token", "another"]
    for member in cluster.members:
        member.start()
    line = json.loads(ours.wait_for_log(MISMATCH))
    assert line["remote-peer-urls"] == stranger.peer_url and "--initial-cluster-token" in line["hint"], line
    for _ in range(20):
        request_stream(ours, line["remote-peer-cluster-id"], stranger.peer_url)
    # A second stranger gets its own line, which also shows that all earlier lines are written.
    request_stream(ours, "abc", "second stranger")
    ours.wait_for_log("second stranger")
    assert len(ours.log_lines(MISMATCH)) == 2, ours.log_tail()
    cluster.stop()


def check_read_only():
    cluster = Cluster(ETCD)
    member = cluster.members[0]
    fault = Fault(member, str(BUILD / "tests/harness/disk_fault.so"), member.name + ".data")
    with cluster:
        fault.set(fail_with=errno.EROFS, fail=WRITE | SYNC)
        ctl(member, "put", "a", "b", "--command-timeout=5s", status=None)
        member.wait_exit(1)
        member.wait_for_log("read-only file system")
        if not can_unshare("-m"):
            return skip_part("a start on a read-only disk: not root, or no mount namespaces")
        for data in (member.dir, os.path.join(member.dir, "new")):
            done = run("unshare", "-m", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"', member.dir,
                       *member.args(), "--data-dir", data, status=1)
            last = done.stderr.splitlines()[-1]
            assert "read-only file system" in last and data in last, last
            assert "ReadWritePaths=" in last.partition(" mount")[0] and "salvage" not in last, last


def check_quota():
    with Cluster(ETCD, flags=["--quota-backend-bytes", "1000000"]) as cluster:
        member = cluster.members[0]

        def put():
            return ctl(member, "put", "key", input="x" * 200000, status=None) == "OK\n"
        wait_for(lambda: not put(), "the quota is used up", 60)
        assert not put()
        line = json.loads(member.wait_for_log("NOSPACE is raised"))
        assert line["quota-bytes"] == 1000000, line
        revision = status_of(member)["header"]["revision"]
        assert "etcdctl compact REVISION" in line["hint"] and "etcdctl alarm disarm" in line["hint"]
        ctl(member, "compact", "--physical", revision)
        wait_for(lambda: status_of(member)["dbSizeInUse"] < 500000, "the room is free")
        ctl(member, "alarm", "disarm")
        assert put()
        member.wait_for_log("NOSPACE is over")
        assert len(member.log_lines("NOSPACE is raised")) == 1


if __name__ == "__main__":
    check_other_token()
    check_quota()
    check_read_only()

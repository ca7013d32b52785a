#!/usr/bin/env python3
"""New members find each other through another cluster, the discovery service."""
import sys

from harness.cluster import Cluster
from harness.load import Load
from harness.proxies import get, put
from harness.raw import Side
from harness.verdict import leave, run_cases

from seekers import ROOT, assert_refused, by_service, members_of, seekers


def outages(etcd):
    """The service is under load and loses one member, then all, while the new members wait. One of
    those is restarted. A fourth comes too late."""
    with Cluster(etcd, 3) as service:
        load = Load(service.members, threads=1, pause_s=0.01).start()
        side = Side(service.members[1].client)
        put(side, ROOT + b"_config/size", b"3")
        put(side, ROOT + b"members/junk", b"no name and URL")
        cluster = by_service(etcd, service.endpoints(), 3, "--discovery-request-timeout=2s")
        first, second, third = cluster.members
        first.start().wait_for_log("waiting for peers")
        first.kill()
        service.members[0].kill()
        for member in (first.start(), second.start()):
            member.wait_for_log('"found-peers":2')
        for member in service.members[1:]:
            member.kill()
        third.start().wait_for_log("retry connecting to discovery service")
        service.start()
        for member in cluster.members:
            member.wait_healthy(120)

        load.finish(service.members[0])
        assert_refused(by_service(etcd, service.endpoints(), 1), "discovery: cluster is full")
        registered = get(side, ROOT + b"members/", ROOT + b"members/j")
        assert registered == {ROOT + b"members/%x" % m["ID"]: ("%s=%s" % (m["name"], m["peerURLs"][0])).encode()
                              for m in members_of(etcd, third)}, registered
    first.kill()
    first.start().wait_healthy()
    first.wait_for_log("discovery token is ignored since cluster already initialized")
    cluster.stop()


def refusals(etcd):
    with Cluster(etcd) as service:
        at, side = service.endpoints(), Side(service.endpoints())
        assert_refused(by_service(etcd, at, 1), "discovery: size key not found")
        for size in (b"", b"0", b"-1", b"3x", b"1\0", b"9" * 30):
            put(side, ROOT + b"_config/size", size)
            assert_refused(by_service(etcd, at, 1), "discovery: size key is bad")
        put(side, ROOT + b"_config/size", b"2")
        put(side, ROOT + b"members/1", b"other=no URL")
        assert_refused(by_service(etcd, at, 1), "discovery: invalid peer URL")
        assert_refused(by_service(etcd, at, 1, "--initial-cluster-state=existing"), "should not be set when joining")
        assert_refused(seekers([etcd], "--discovery-token=x"), "both --discovery-token and --discovery-endpoints")
        assert_refused(Cluster(etcd, flags=["--discovery-endpoints=" + at]), "multiple discovery or bootstrap flags")


if __name__ == "__main__":
    leave(run_cases([outages, refusals], sys.argv[1], only=sys.argv[2:]))

#!/usr/bin/python3
"""New members find each other through another cluster, the discovery service."""
import json

from harness.cluster import Cluster
from harness.proxies import Writers, get, log_of, must_ctl, put, run_cases, wait_log
from harness.raw import Side
from harness.waiting import wait_for

ROOT = b"/_etcd/registry/secret/"


def seekers(binaries, *flags):
    """A cluster, not yet started, whose members are not given --initial-cluster."""
    cluster = Cluster(binaries, flags=flags)
    for member in cluster.members:
        def args(given=member.args):
            words = given()
            at = words.index("--initial-cluster")
            return words[:at] + words[at + 2:]
        member.args = args
    return cluster


def by_service(etcd, endpoints, count, *flags):
    return seekers([etcd] * count, "--discovery-endpoints=" + endpoints, "--discovery-token=secret", *flags)


def members_of(etcd, member):
    return json.loads(must_ctl(etcd, "--endpoints", member.client, "member", "list", "-w", "json"))["members"]


def published_members(etcd, member):
    """The member that is asked may not have applied what the others have published."""
    wait_for(lambda: all(m.get("clientURLs") for m in members_of(etcd, member)), "all members are published")
    return members_of(etcd, member)


def assert_refused(cluster, text):
    member = cluster.members[0].start()
    member.wait_exit(1)
    assert text in log_of(member), member.log_tail()


def outages(etcd):
    """The service is under load and loses one member, then all, while the new members wait. One of
    those is restarted. A fourth comes too late."""
    with Cluster(etcd, 3) as service, Writers(service.members[1].client, 2):
        side = Side(service.members[1].client)
        put(side, ROOT + b"_config/size", b"3")
        put(side, ROOT + b"members/junk", b"no name and URL")
        cluster = by_service(etcd, service.endpoints(), 3, "--discovery-request-timeout=2s")
        first, second, third = cluster.members
        wait_log(first.start(), "waiting for peers")
        first.kill()
        service.members[0].kill()
        for member in (first.start(), second.start()):
            wait_log(member, '"found-peers":2')
        for member in service.members[1:]:
            member.kill()
        wait_log(third.start(), "retry connecting to discovery service")
        service.start()
        for member in cluster.members:
            member.wait_healthy(120)

        assert_refused(by_service(etcd, service.endpoints(), 1), "discovery: cluster is full")
        registered = get(side, ROOT + b"members/", ROOT + b"members/j")
        assert registered == {ROOT + b"members/%x" % m["ID"]: ("%s=%s" % (m["name"], m["peerURLs"][0])).encode()
                              for m in members_of(etcd, third)}, registered
    first.kill()
    first.start().wait_healthy()
    wait_log(first, "discovery token is ignored since cluster already initialized")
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
    run_cases([outages, refusals])

"""Members that find their cluster by discovery."""
import json

from harness.cluster import Cluster
from harness.proxies import must_ctl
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
    assert text in member.log_text(), member.log_tail()

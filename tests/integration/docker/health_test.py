#!/usr/bin/env python3
"""What the images need of the programs, without an engine: the health check, and logs without secrets.

    health_test.py BUILD
"""
import sys
from pathlib import Path

from harness import own_network
from harness.cluster import Cluster
from harness.programs import etcdctl, run
from harness.verdict import run_cases
from harness.waiting import wait_for

ETCD, ETCDCTL = (str(Path(sys.argv[1], "src/cmd", name).resolve()) for name in ("etcd", "etcdctl"))


def is_healthy():
    return run(ETCD, "container-health", status=None).returncode == 0


def health():
    with Cluster([ETCD] * 2) as cluster:
        first, second = cluster.members
        assert not is_healthy()  # outside the image, a member has no such socket
        first.stop()
        first.environment["CORACLE_CONTAINER_HEALTH"] = "1"
        first.start()
        wait_for(is_healthy, "healthy")
        etcdctl(ETCDCTL, first, "put", "key", "value")
        second.kill()
        wait_for(lambda: not first.healthy(), "the loss of the quorum")
        assert is_healthy()
        first.stop()
        assert not is_healthy()


def secrets():
    cluster = Cluster([ETCD], flags=["--strict-guards=false"])
    (member,) = cluster.members
    member.environment = {"ETCD_ROOT_PASSWORD": "sesame", "ETCD_APP_LOGIN": "sesame"}
    with cluster:
        said = etcdctl(ETCDCTL, member, "put", "key", "value", environment={"ETCDCTL_PASS": "sesame"}).stderr
        member.stop()
        said += Path(member.log_path).read_text()
    assert "sesame" not in said, said
    for words in ("ETCDCTL_PASS", "ETCD_APP_LOGIN", "ETCD_ROOT_PASSWORD would keep nobody out"):
        assert words in said, said


if __name__ == "__main__":
    run_cases([secrets])
    own_network.enter()  # a failing check also tries the default port
    run_cases([health])

"""Sets up docs/getting-started/cluster.md, and runs the examples that need a cluster without TLS.

    plain_cluster_test.py BUILD
"""
import sys

from ledger import blocks, check_all_ran
from reader import PASSWORD, copy, enter, installed, serving


def backups(reader):
    first, *others = reader.members
    reader.follow("cluster.md", "Back up")
    enter(first, "etcdctl put /message later")
    for host in others:
        copy(first, "/backups/etcd.db", host)
    reader.follow("cluster.md", "Restore")
    reader.follow("v2.md", "Copy a data directory with `etcdctl backup`")
    for host in reader.members:
        enter(host, "etcdctl get /message", "/message\nHello\n", repeat=True)


def discovery(host):
    """The spare host takes the addresses of three new members, and etcd1 is their discovery service."""
    host.sh("for i in 1 2 3; do ip addr add 10.0.0.$i dev lo; done; echo 192.168.0.11 service.example.com >>/etc/hosts")
    (size, _), (start, _) = blocks("discovery.md", "Use an existing cluster as a discovery service")
    enter(host, "TOKEN=example\n" + size, "OK\n")
    three = "".join(start.replace("name a", "name " + name).replace("10.0.0.1", "10.0.0.%d" % number).strip() + " &\n"
                    for number, name in enumerate("abc", 1))
    with serving(host, three + "wait"):
        enter(host, "etcdctl --endpoints 10.0.0.3:2379 member list", "…, started, …\n" * 3, repeat=True)


def lost_password(reader):
    enter(reader.members[0], "etcdctl user add root:forgotten; etcdctl auth enable")
    reader.follow("disaster-recovery.md", "If the cluster has no client certificates")
    for host in reader.members:
        enter(host, "etcdctl --user 'root:%s' user list" % PASSWORD, "root\n", repeat=True)


def main(build):
    with installed(build, spare="192.168.0.14") as reader:
        reader.follow("cluster.md", "Configure", "Check the hosts", "Start the cluster", "Verify the cluster",
                      "Write and read a key")
        reader.follow("v2.md", "The etcd v2 API")
        discovery(reader.hosts["spare"])
        backups(reader)
        lost_password(reader)


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()

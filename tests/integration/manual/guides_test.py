"""Sets up docs/cluster.md, and runs the examples of the other pages on its hosts.

    guides_test.py BUILD
"""
import contextlib
import os
import shutil
import sys
import tempfile

from harness.packages import make_deb
from harness.programs import need

from ledger import blocks, check_all_ran, ran
from reader import copy, enter, installed

CONF = "/etc/etcd/etcd.conf"


def members(reader):
    add, promote = blocks("members.md", "Add a member")
    printed = [line for line in reader.run(add)[0].splitlines(True) if line.startswith("ETCD_")]
    assert len(printed) == 4, printed
    (configure, _), = blocks("cluster.md", "Configure and start")
    enter(reader.hosts["etcd4"], configure.replace("\nEND\n", "\n%sEND\n" % "".join(printed)))
    reader.run(promote)
    reader.follow("members.md", "Remove a member")
    enter(reader.hosts["etcd4"], "systemctl show etcd -p ActiveState --value", "inactive\n", repeat=True)


def backups(reader):
    first, *others = reader.members
    reader.follow("backup.md", "Nightly backups", "Save one snapshot", "Inspect a snapshot")
    enter(first, "etcdctl put /message later")
    for host in others:
        host.sh("mkdir -p /backups")
        copy(first, "/backups/etcd.db", host)
    reader.follow("backup.md", "Restore", "The v2 tool's backup")
    for host in reader.members:
        enter(host, "etcdctl get /message", "/message\nHello\n", repeat=True)


def upgrade(reader, build):
    """The new package has the same programs under a higher version."""
    prepare, install, check = blocks("upgrade.md")
    reader.run(prepare)
    with tempfile.TemporaryDirectory() as work:
        deb = make_deb(build, work, "1.1")
        for host in reader.members:
            before = host.main_pid()
            host.sh("rm /root/coracle_*.deb")
            shutil.copy(deb, host.outside("/root"))
            reader.run(install, [host])
            reader.run(check)
            assert host.main_pid() != before


def quota(reader):
    host = reader.members[0]
    host.sh("echo ETCD_QUOTA_BACKEND_BYTES=5000000 >>%s; systemctl restart etcd" % CONF)
    enter(host, "head -c 1000000 /dev/zero | etcdctl put large 2>&1 | grep 'space exceeded'", repeat=True)
    enter(host, "etcdctl alarm list | grep NOSPACE", repeat=True)
    reader.follow("upkeep.md", "Quota")
    enter(host, "etcdctl put large small", "OK\n")


@contextlib.contextmanager
def serving(host, commands):
    """Commands that do not return run as a service, in an empty folder."""
    host.write("/root/example", "cd $(mktemp -d)\n" + commands)
    host.sh("systemd-run --collect --unit example bash -e /root/example")
    yield
    ran(commands)
    host.sh("systemctl stop example")


def servers(host):
    """The spare host takes the addresses of these examples, and etcd1 is their discovery service."""
    host.sh("ip addr add 10.0.0.1 dev lo; echo 192.168.0.11 service.example.com >>/etc/hosts")
    with serving(host, blocks("logs.md", "Rotation")[0][0]):
        enter(host, "grep 'ready to serve' /var/log/etcd/etcd.log", repeat=True)
    with serving(host, "export ETCD_ENABLE_PPROF=true\n" + blocks("profiles-and-traces.md", "Traces")[0][0]):
        enter(host, "etcdctl put a b", repeat=True)
        enter(host, "PATH=$PATH:" + os.path.dirname(shutil.which("go")))
        shown = enter(host, *blocks("profiles-and-traces.md", "Profiles")[0])
        assert "Type: cpu" in shown and "goroutine profile" in shown, shown
    (size, _), (start, _) = blocks("discovery.md", "Through another cluster")
    enter(host, "TOKEN=example\n" + size, "OK\n")
    host.sh("ip addr add 10.0.0.2 dev lo; ip addr add 10.0.0.3 dev lo")
    three = "".join(start.replace("name a", "name " + name).replace("10.0.0.1", "10.0.0.%d" % number).strip() + " &\n"
                    for number, name in enumerate("abc", 1))
    for proxy, _ in blocks("proxies.md"):
        with serving(host, "TOKEN=example\n" + three + proxy):
            enter(host, "etcdctl --endpoints 127.0.0.1:23790 put a b", "OK\n", repeat=True)


def lost_password(reader):
    enter(reader.members[0], "etcdctl user add root:forgotten; etcdctl auth enable")
    reader.follow("drills.md", "If the cluster has no client certificates")
    for host in reader.members:
        enter(host, "etcdctl --user root:$ROOT_PASSWORD user list", "root\n", repeat=True)


def main(build):
    need("go")
    with installed(build, etcd4="192.168.0.14") as reader:
        reader.hosts["etcd3"].sh("mount -t tmpfs -o mode=700,uid=etcd disk /var/lib/etcd; mkdir /var/lib/etcd/lost+found")
        for page in "cluster.md", "etcdctl.md", "leases.md", "v2.md", "troubleshooting.md":
            reader.follow(page)
        reader.follow("monitoring.md", "Health checks")
        reader.follow("upkeep.md", "Defragmentation")
        reader.follow("logs.md", "Changing the level of a running member")
        members(reader)
        servers(reader.hosts["etcd4"])
        backups(reader)
        upgrade(reader, build)
        reader.follow("mixed-clusters.md", "Down to 3.6 and up again")
        enter(reader.members[0], "curl -s 127.0.0.1:2379/version", '…"etcdcluster":"3.6.0"…', repeat=True)
        quota(reader)
        lost_password(reader)


if __name__ == "__main__":
    main(*sys.argv[1:])
    check_all_ran()

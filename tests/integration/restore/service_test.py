#!/usr/bin/env python3
"""`etcdctl restore` and `etcd doctor` use what systemd gives to the member, and a restore makes one cluster."""
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from common import Hosts
from harness.programs import clean_environment
from harness.verdict import leave

PACKAGING = Path(__file__).resolve().parents[3] / "packaging"


class Service:
    """The packaged unit after a takeover of Debian's etcd, below a folder of its own."""

    def __init__(self, hosts, member):
        self.hosts, self.member = hosts, member
        self.root = Path(hosts.dir, member.name + ".root")
        shutil.rmtree(self.root, ignore_errors=True)
        self.write("lib/etcd.service", (PACKAGING / "systemd/etcd.service").read_text())
        debian = (PACKAGING / "deb/debian-settings.conf").read_text()
        self.write("etc/etcd.service.d/00-debian.conf", debian.replace("/etc/default/etcd", str(self.root / "%p"))
                   .replace("/var/lib/etcd/default", member.dir) + "User=\n")
        self.configure()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def configure(self, **more):
        member = self.member
        settings = {"ETCD_NAME": member.name, "ETCD_INITIAL_ADVERTISE_PEER_URLS": member.peer_url,
                    "ETCD_INITIAL_CLUSTER": self.hosts.initial_cluster().replace(",", ",\\\n"),
                    "DAEMON_ARGS": "--wal-dir '%s'" % member.wal} | more
        self.write("etcd", "".join('%s="%s"\n' % pair for pair in settings.items()))

    def run(self, *command, status=0):
        done = subprocess.run(command, capture_output=True, text=True,
                              env=clean_environment(SYSTEMD_UNIT_PATH="{0}/etc:{0}/lib".format(self.root)))
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def restore(self, snapshot, status=0):
        self.member.wipe()
        return self.run(self.hosts.etcdctl, "restore", "--backup-dir", snapshot, status=status)


def a_grown_cluster_comes_back_as_one(hosts, snapshot):
    """The first host names only itself, the second was told to join, and the last names all."""
    first, second, last = (Service(hosts, member) for member in hosts.members)
    first.configure(ETCD_INITIAL_CLUSTER="m0=" + first.member.peer_url)
    second.configure(ETCD_INITIAL_CLUSTER="")
    for service, cause in (first, "other members than the saved cluster"), (second, "members are not known"):
        said = service.restore(snapshot, status=1)
        assert cause in said and not os.path.exists(service.member.dir), said
        advice = next(line for line in said.splitlines() if line.startswith("  etcdctl restore"))
        service.run(hosts.etcdctl, *shlex.split(advice)[1:])
    last.restore(snapshot)
    hosts.start().write(2)
    hosts.verify()
    hosts.stop_all()


def drop_ins_flags_and_a_configuration_file(hosts, snapshot):
    service = Service(hosts, hosts.members[0])
    root = service.root

    def goes_to(folder):
        assert "into %s\n" % (root / folder) in service.restore(snapshot)

    service.write("lib/etcd.service.d/10.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/etcd --hidden")
    service.write("etc/etcd.service.d/10.conf", "[Service]\nUnsetEnvironment=ETCD_DATA_DIR\nWorkingDirectory=%s" % root)
    service.write("etc/etcd.service.d/99.conf.bak", "[Service]\nEnvironmentFile=")
    goes_to("m0.etcd")
    service.write("lib/etcd.service.d/20.conf",
                  '[Service]\nExecStart=\nExecStart=/usr/bin/etcd \\\n "--data-dir=of ${ETCD_NAME}"')
    (root / "etc/etcd.service").symlink_to(os.devnull)
    goes_to("of m0")
    service.write("etcd.yml", "name: m1\ndata-dir: yaml\ninitial-cluster: %s\ninitial-advertise-peer-urls: %s\n" % (
        hosts.initial_cluster(), hosts.members[1].peer_url))
    service.configure(ETCD_CONFIG_FILE="etcd.yml")
    goes_to("yaml")


def mistakes_are_named(hosts, snapshot):
    service = Service(hosts, hosts.members[0])
    for name in "export ETCD_DATA_DIR", "ETCD_DATA_DIR: elsewhere\n# no equals sign":
        service.configure(**{name: "elsewhere"})
        assert "%s/etcd, line 7: systemd ignores this line" % service.root in service.restore(snapshot, status=1)
    service.configure(ETCD_INITIAL_CLUSTER=hosts.initial_cluster().replace(",", ",\\\r\n"))
    assert "carriage return" in service.restore(snapshot, status=1)
    service.configure(ETCD_SNAPSHOT_COUNT="many")
    service.restore(snapshot)
    assert "%s/etcd, line 7" % service.root in service.run(hosts.etcd, "doctor", status=1)
    service.configure(**{"# in C:\\\nETCD_LOG_LEVEL": "warn"})
    assert "etcd:8: systemd before 254 ignores this line" in service.restore(snapshot)
    service.configure(DAEMON_ARGS="--no-such-flag")
    assert "no-such-flag" in service.run(hosts.etcd, "doctor", status=1)


def main(etcd):
    with Hosts(os.path.abspath(etcd), 3) as hosts:
        hosts.write(3)
        hosts.verify()
        snapshot = hosts.save(os.path.join(hosts.dir, "last night's.db"))
        hosts.stop_all()
        for case in a_grown_cluster_comes_back_as_one, drop_ins_flags_and_a_configuration_file, mistakes_are_named:
            case(hosts, snapshot)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

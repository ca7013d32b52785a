"""What new users do first, by the manual alone, on hosts that have nothing but a minimal Debian 12.

One host builds everything from the sources, at first as a user with sudo. The others get only what that host made.

    first_hours_test.py [--readme]     only the README's blocks
"""
import argparse
import os
import pathlib
import re
import shutil
import subprocess

from harness import hosts
from harness.hosts import Network
from harness.programs import need
from harness.verdict import skip

from ledger import HERE, ROOT, blocks, check_all_ran
from reader import MEMBERS, Reader, add_user_with_sudo, copy, enter, new_host

hosts.COMMAND_TIMEOUT_S = 1800  # a whole build
OTHERS = {"programmer": "192.168.0.3", "mover": "192.168.0.4", "admin": "192.168.0.10"}
USER = "ann"
SOURCES = "/home/ann/coracle"
OWN_UNIT = "[Service]\nType=notify\nExecStart=/usr/local/bin/etcd --data-dir /srv/etcd\n"


def deliver(reader, pattern, host):
    for path in pathlib.Path(reader.hosts["builder"].outside(SOURCES + "/dist")).glob(pattern):
        shutil.copy(path, host.outside("/root"))


def prepare_builder(host):
    host.sh("apt install -y sudo")
    add_user_with_sudo(host, USER)
    enter(host, "mkdir {0}; cd {0}".format(SOURCES), user=USER)
    subprocess.run(["sh", "-c", 'git ls-files -z | tar -c --null -T - | tar -x -C "$0"', host.outside(SOURCES)],
                   cwd=ROOT, check=True)
    enter(host, "cd %s; chown -R %s: ." % (SOURCES, USER))


def readme(host):
    ((alone, _), try_it), (install,) = blocks("README.md", "Try it"), blocks("README.md", "Install")
    enter(host, """set -m; { %s} &
        until build/src/cmd/etcdctl put one member 2>/dev/null; do kill -0 $! || exit; sleep 1; done
        kill -INT -- -$!; wait""" % alone, user=USER)
    assert enter(host, *try_it, user=USER).endswith("OK\nkey\nvalue\n")
    enter(host, *install, user=USER)
    enter(host, "etcdctl put key value; sudo systemctl stop etcd", "OK\n", user=USER)
    assert not host.sh("find %s ! -user %s" % (SOURCES, USER)), "the user can delete all that was built"


def packages(reader):
    enter(reader.hosts["builder"], *blocks("install.md", "Build the packages")[0], user=USER)


def repository(reader):
    builder, admin = reader.hosts["builder"], reader.hosts["admin"]
    publish, subscribe = blocks("releasing.md", "Publish a signed apt repository")
    builder.write("/root/.gnupg/gpg.conf", "batch\npinentry-mode loopback\npassphrase secret\n")  # nobody types it
    enter(builder, *publish)
    builder.sh("apt install -y busybox && systemd-run -p Type=forking busybox httpd -h /srv/www")
    copy(builder, "/srv/www/coracle/coracle.asc", admin, "/etc/apt/keyrings")
    admin.sh("echo %s example.org >>/etc/hosts" % builder.address)
    enter(admin, *subscribe)


def production(reader):
    for host in reader.members:
        deliver(reader, "coracle_*.deb", host)
    reader.follow("install.md", "Install the Debian package", hosts=reader.members)
    reader.set_up_production()
    reader.follow("monitoring.md", "Set up Prometheus and Grafana")


def alerts(reader):
    """With the real waiting times, so only the fastest alert gets as far as firing."""
    def expect(query, names):
        enter(reader.hosts["admin"], "echo alerts: $(promtool query instant http://127.0.0.1:9090 '%s' | "
              "grep -o 'Etcd[A-Za-z]*' | sort -u)" % query, " ".join(["alerts:", *names]) + "\n", repeat=True)
    caused = ["EtcdBackupFailed", "EtcdMajorityDown", "EtcdMemberDown", "EtcdNoLeader", "EtcdPeerUnreachable"]
    active = 'ALERTS{alertname=~"%s"}' % "|".join(caused)
    for host in reader.members[1:]:
        host.sh("systemctl stop etcd && ! systemctl start etcd-backup")
    expect(active, caused)
    expect('ALERTS{alertname="EtcdMajorityDown", alertstate="firing"}', ["EtcdMajorityDown"])
    enter(reader.members[0], "etcdctl recover | grep '^The cluster has no leader'", repeat=True)
    for host in reader.members[1:]:
        host.sh("systemctl start etcd && systemctl start etcd-backup")
    expect(active, [])


def library(reader):
    """The member comes from the tarball, so that the library's packages must bring all that they need."""
    host = reader.hosts["programmer"]
    deliver(reader, "etcd-v*.tar.gz", host)
    reader.follow("install.md", "Install static binaries from the tarball", hosts=[host])
    host.sh("systemctl start etcd && systemctl start etcd-backup")
    build, install = blocks("c-library.md", "Install")
    enter(reader.hosts["builder"], *build)
    deliver(reader, "libcoracle*.deb", host)
    enter(host, *install)
    host.write("/root/hello.c", re.search(r"```c\n(.*?)```", (ROOT / "docs/getting-started/c-library.md").read_text(), re.S)[1])
    reader.follow("c-library.md", "Write and link a program", "Examples", hosts=[host])

    admin = reader.hosts["admin"]  # its variables name the cluster with TLS and users
    deliver(reader, "libcoracle1_*.deb", admin)
    copy(host, "/root/examples/lock", admin, "/root")
    enter(admin, "apt install -y ./libcoracle1_*.deb >&2; ./lock", "1\n")


def there_and_back(host, heading):
    enter(host, "etcdctl put last 3.4", repeat=True)
    for block, before, after in zip(blocks("migration.md", heading), ("3.4", "3.7"), ("3.7", "3.4"), strict=True):
        enter(host, *block)
        enter(host, "etcdctl endpoint status", "…, %s.…\n" % after, repeat=True)
        enter(host, "etcdctl put last %s --prev-kv" % after, "OK\nlast\n%s\n" % before)


def moving(reader):
    host = reader.hosts["mover"]
    deliver(reader, "coracle_*.deb", host)
    deliver(reader, "etcd-v*.tar.gz", host)
    host.sh("apt install -y etcd-server etcd-client")
    there_and_back(host, "Migrate or roll back a Debian host")
    host.sh("cp /usr/bin/etcd /usr/local/bin && apt purge -y etcd-server coracle")
    host.write("/etc/systemd/system/etcd.service", OWN_UNIT)
    host.sh("systemctl daemon-reload && systemctl start etcd")
    there_and_back(host, "Migrate or roll back a host with a custom unit")


def containers(reader):
    host = reader.hosts["builder"]
    enter(host, *blocks("containers.md", "Build the image")[0])
    enter(host, *blocks("containers.md", "Kubernetes")[0])
    enter(host, "apt install -y python3-yaml python3-cryptography\n"
                "PYTHONPATH=tests python3 tests/integration/ops/containers_test.py build-static")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--readme", action="store_true")
    options = parser.parse_args()
    need("debootstrap", "apt-ftparchive", "git")
    if os.geteuid() != 0:
        skip("debootstrap needs root")
    with Network(system=subprocess.check_output(HERE / "fresh-debian.sh", text=True).strip()) as network:
        builder = new_host(network, "builder", "192.168.0.2")
        prepare_builder(builder)
        readme(builder)
        if options.readme:
            return
        others = {name: new_host(network, name, address) for name, address in (MEMBERS | OTHERS).items()}
        reader = Reader(others | {"builder": builder})
        for step in packages, repository, production, alerts, library, moving, containers:
            step(reader)
    check_all_ran()


if __name__ == "__main__":
    main()

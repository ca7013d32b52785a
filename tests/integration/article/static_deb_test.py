"""The Debian package with static programs runs a cluster on Debian 11, whose glibc, OpenSSL, dpkg and systemd are
older than those of Ubuntu 22.04. On a fourth host it takes over from that system's etcd 3.3.

    static_deb_test.py [--root FOLDER] [--build FOLDER]

--root keeps the system for the next run. --build names static programs that are built already.
"""
import argparse
import os
import shutil
import tempfile
from pathlib import Path

from harness.hosts import Network
from harness.programs import need, run
from harness.verdict import skip
from integration.manual.ledger import ROOT

from article import Article
from fresh_debian import bootstrap


def install(host, package):
    shutil.copy(package, host.outside("/root"))
    host.sh("cd && apt-get install -y --no-install-recommends ./coracle-static_*.deb")


def check_takeover(host, package):
    host.write("/etc/hosts", "127.0.0.1 localhost\n")  # debootstrap makes none
    host.sh("systemctl start etcd && ETCDCTL_API=3 etcdctl put kept value")
    install(host, package)
    assert "Coracle" in host.sh("/proc/%d/exe --version" % host.main_pid())
    assert host.sh("etcdctl get kept") == "kept\nvalue\n"


def main(work):
    parser = argparse.ArgumentParser()
    parser.add_argument("--root", type=Path, default=work / "root")
    parser.add_argument("--build", default="")
    options = parser.parse_args()
    need("debootstrap", "apt-get")
    if os.geteuid() != 0:
        skip("not root: no system of its own")
    if not options.root.exists():
        bootstrap("bullseye", options.root, "etcd-server", "etcd-client")
    run(ROOT / "scripts/package-deb.sh", "--static", work, options.build, timeout_s=2400)
    package, = work.glob("*.deb")
    with Network(system=str(options.root)) as network:
        article = Article(network)
        for host in article.hosts:
            host.purge_debian_etcd()
            install(host, package)
        article.runs_a_cluster()
        check_takeover(network.host("old", "192.168.0.14"), package)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-static-deb-") as scratch:
        main(Path(scratch))

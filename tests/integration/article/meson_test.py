#!/usr/bin/env python3
"""A clone of this commit, built and installed by the manual in a Debian that debootstrap has just made. Three hosts
start from that system, without the clone, and run a cluster and a program that uses the library.

    meson_test.py 12|13 [--root FOLDER] [--setup=OPTIONS]

--root keeps the system and its build for the next run. --setup adds options to `meson setup`.
"""
import argparse
import os
import subprocess
import tempfile
from pathlib import Path

from harness.hosts import Network
from harness.programs import need, run
from harness.verdict import skip
from integration.manual.ledger import ROOT, own_commands

from article import Article
from fresh_debian import bootstrap

SUITES = {"12": "bookworm", "13": "trixie"}
CLONE = "root/coracle"


def inside(root, commands):
    subprocess.run(["chroot", root, "env", "-i", "PATH=/usr/sbin:/usr/bin", "HOME=/root", "LC_ALL=C.UTF-8",
                    "sh", "-ec", "cd /%s\n%s" % (CLONE, commands)], check=True, stdin=subprocess.DEVNULL)


def files_below(folder):
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_symlink() or not path.is_dir()}


def build(root, options):
    run("git", "init", root / CLONE)
    run("git", "-C", root / CLONE, "fetch", "--update-shallow", ROOT, "HEAD")
    run("git", "-C", root / CLONE, "checkout", "--force", "--detach", "FETCH_HEAD")
    commands, _ = own_commands()
    inside(root, "[ ! -d build-install ] || meson configure build-install --prefix=/usr/local\n"
                 "find /etc/systemd/system -lname '/opt/*' -delete")  # from an earlier run with --root
    inside(root, commands.replace("configure.sh", "configure.sh -Dwerror=true " + options))
    assert not (root / CLONE / "build-install/tests").exists(), "no tests, although cmocka is there"


def check_cluster(root, version):
    with Network(system=str(root)) as network:
        article = Article(network)
        for host in article.hosts:
            host.sh("rm -r /" + CLONE)
        host = article.first
        assert "Coracle Version: " + version in host.sh("etcd --version")
        article.runs_a_cluster()
        host.sh("cd /usr/local/share && ls man/man8/etcd.8.gz man/man3/coracle.3.gz bash-completion/completions/etcdctl")
        assert host.sh("cd /usr/local/share/doc/libcoracle-dev/examples && make -s lock && ./lock") == "1\n"
        assert host.sh("cd /usr/local/share/doc/libcoracle-dev/examples && "
                       "cc lock.c -o lock $(pkg-config --static --libs coracle | sed s/-lcoracle/-l:libcoracle.a/) && "
                       "./lock") == "2\n"


def check_again_and_away(root):
    settings = root / "etc/etcd/etcd.conf"
    edited = settings.read_text() + "# the operator's\n"
    settings.write_text(edited)
    installed = files_below(root / "usr/local")
    inside(root, "rm -rf /tmp/staged; DESTDIR=/tmp/staged meson install -C build-install --quiet")
    assert files_below(root / "tmp/staged/etc") == {"etcd/etcd.conf", "etcd/backup.conf", "etcd/backup.secrets"}
    staged = files_below(root / "tmp/staged/usr/local")
    assert "bin/etcd" in staged and staged <= installed
    inside(root, "meson install -C build-install --quiet; ninja -C build-install uninstall >/dev/null")
    assert files_below(root / "usr/local") == installed - staged
    assert settings.read_text() == edited


def check_another_prefix(root):
    _, commands = own_commands()
    inside(root, commands)
    with Network(system=str(root)) as network:
        host = network.host("etcd1", "192.168.0.11")
        host.sh("rm -r /" + CLONE)
        check_serves_from(host, "/opt/coracle")


def check_serves_from(host, prefix):
    def sh(commands):
        return host.sh("set -e; PATH=%s/bin:$PATH; %s" % (prefix, commands))

    sh("sed -i s/default/moved/ /etc/etcd/etcd.conf; systemctl enable --now etcd")
    assert sh("readlink /proc/%d/exe" % host.main_pid()) == prefix + "/bin/etcd\n"
    sh("etcdctl put key saved; systemctl start etcd-backup; etcdctl put key later")
    sh("systemctl stop etcd; rm -r /var/lib/etcd/*; etcdctl restore --backup-dir /backups; systemctl start etcd")
    assert sh("etcdctl get key") == "key\nsaved\n" and ", moved, " in sh("etcdctl member list")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("release", choices=SUITES)
    parser.add_argument("--root", type=Path)
    parser.add_argument("--setup", default="")
    options = parser.parse_args()
    need("debootstrap", "apt-get", "git")
    if os.geteuid() != 0 or not (ROOT / ".git").exists():
        skip("this needs root and a clone")
    with tempfile.TemporaryDirectory(prefix="coracle-meson-") as work:
        root = options.root or Path(work) / "root"
        if not root.exists():
            bootstrap(SUITES[options.release], root, "git", "make", "libcmocka-dev")
        build(root, options.setup)
        version = run(root / CLONE / "scripts/version.sh").stdout  # that clone lacks our uncommitted changes
        check_cluster(root, version)
        check_again_and_away(root)
        check_another_prefix(root)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The RPM by docs/getting-started/install.md: made, published, installed from a file and from the repository, used as guides for etcd
3.3 say, upgraded and removed.

The hosts are Debian, made to resemble CentOS 7 (harness/centos.py).

    rpm_test.py
"""
import re
import shutil
import tempfile
from pathlib import Path

from harness.centos import BASE_PROVIDES, make_like_centos_7
from harness.hosts import Network
from harness.programs import need, run
from harness.waiting import wait_for
from integration.manual.ledger import ROOT, own_commands

from article import Article
from licenses import check_licenses

MAKE, INSTALL, PUBLISH, SUBSCRIBE, V2_LINES, CRON_LINE = own_commands()
RPM_4_11_HAS = {"rpmlib(CompressedFileNames)", "rpmlib(FileDigests)", "rpmlib(PayloadFilesHavePrefix)",
                "rpmlib(PayloadIsXz)"}
# Looked up in src/core/load-fragment-gperf.gperf.m4 of CentOS 7's systemd. Look a new setting up before you add it.
SYSTEMD_219_HAS = set("""After CapabilityBoundingSet Description Documentation Environment EnvironmentFile ExecStart
    Group LimitNOFILE OOMScoreAdjust PrivateDevices PrivateTmp ProtectHome ProtectSystem Restart RestartSec
    TimeoutStartSec TimeoutStopSec Type UMask User WantedBy Wants WorkingDirectory""".split())
UNIT = "/usr/lib/systemd/system/etcd.service"


def check_contents(package):
    requires = {line.split()[0] for line in run("rpm", "-qp", "--requires", package).stdout.splitlines()}
    assert requires <= RPM_4_11_HAS | {*BASE_PROVIDES, "config(coracle)"}, requires
    assert run("rpm", "-qpc", package).stdout.split() == ["/etc/etcd/backup.conf", "/etc/etcd/backup.secrets",
                                                         "/etc/etcd/etcd.conf"]
    assert "etcd = 3." in run("rpm", "-qp", "--provides", package).stdout


def check_installed(host):
    assert host.sh("stat -c %U:%a /var/lib/etcd") == "etcd:700\n"
    assert host.try_sh("systemctl is-active etcd")[1] == "inactive\n", "a cluster is set up first"
    assert host.sh("rpm -V coracle") == ""
    check_licenses(Path(host.outside("/usr/share/doc/coracle/licenses")))
    unit = host.read(UNIT)
    assert set(re.findall(r"^(\w+)=", unit, re.M)) <= SYSTEMD_219_HAS and "=strict" not in unit, unit
    how_it_starts = re.compile(r"^(?:Type|Environment\w*|ExecStart|User|Restart|LimitNOFILE)=.*", re.M)
    assert how_it_starts.findall(unit) == how_it_starts.findall((ROOT / "packaging/systemd/etcd.service").read_text())


def publish(host, package):
    """The host also plays the machine that makes the packages."""
    for path in (package, ROOT / "scripts/package-yum-repository.sh"):
        host.sh("mkdir -p /srv/clone/dist /srv/clone/scripts")
        shutil.copy(path, host.outside("/srv/clone/" + ("dist" if path == package else "scripts")))
    host.write("/root/.gnupg/gpg.conf", "batch\npinentry-mode loopback\npassphrase secret\n")  # nobody types it
    host.sh("set -e; cd /srv/clone\n" + PUBLISH)
    host.sh("systemd-run python3 -m http.server --directory /srv/www --bind %s 80" % host.address)
    wait_for(lambda: host.try_sh("curl -f http://example.org/coracle-rpm/coracle.asc")[0] == 0, "the web server")


def install(article, package):
    shutil.copy(package, article.first.outside("/root"))
    article.first.sh("cd; " + INSTALL)
    publish(article.third, package)
    for host in article.hosts[1:]:
        shutil.copy(article.third.outside("/srv/www/coracle-rpm/coracle.asc"), host.outside("/etc/pki/rpm-gpg"))
        host.sh("set -e\n" + SUBSCRIBE)
    for host in article.hosts:
        check_installed(host)


def lines_that_change(host):
    out = host.sh("set -e\n" + V2_LINES)
    assert out.count("isLeader=true") == 1 and out.endswith("\nHello\nHello\n"), out
    host.sh(CRON_LINE.replace("0 1 * * *", "@reboot") + "systemd-run cron -f")
    wait_for(lambda: host.try_sh("etcdutl snapshot status /backups/etcd-snapshot-20??????.db")[0] == 0, "cron's backup")
    host.sh("rm -r /backups")


def upgrade_and_remove(article, later):
    host, server = article.second, article.third
    add = "/srv/clone/scripts/package-yum-repository.sh /srv/www/coracle-rpm rpms@example.org /root/coracle-*.rpm"
    shutil.copy(later, server.outside("/root"))
    server.sh(add + " && " + add)
    settings, unit, pid = host.read("/etc/etcd/etcd.conf"), host.read(UNIT), host.main_pid()
    host.sh("yum upgrade -y --refresh coracle")
    assert host.sh("rpm -q coracle") == later.stem + "\n"
    assert host.main_pid() not in (0, pid), "an upgrade starts it anew"
    assert (host.read("/etc/etcd/etcd.conf"), host.read(UNIT)) == (settings, unit)
    article.wait_healthy("healthy after the upgrade")
    assert host.sh("etcdctl get /message --print-value-only") == "Hello\n"
    host.sh("yum remove -y --noautoremove coracle")
    assert host.try_sh("systemctl is-active etcd")[0] != 0
    host.sh("test ! -e /usr/bin/etcd -a ! -e %s -a -d /var/lib/etcd/data.etcd/member" % UNIT)


def main():
    need("rpmbuild", "rpmsign", "createrepo_c", "dnf", "gpg", "cron", "curl", "ss")
    with tempfile.TemporaryDirectory(prefix="coracle-rpm-") as folder, Network() as network:
        work = Path(folder)
        run("sh", "-c", MAKE.strip() + ' "$0"', work, cwd=ROOT, timeout_s=2400)  # into `work` instead of dist/
        package, = work.glob("coracle-*.rpm")
        check_contents(package)
        version = run(ROOT / "scripts/version.sh").stdout.strip().split("+")[0] + "+99999.g0000000"
        later = Path(run(ROOT / "scripts/package-rpm.sh", work, "build-static", version, timeout_s=600).stdout.strip())

        article = Article(network)
        for host in article.hosts:
            make_like_centos_7(host)
        install(article, package)
        article.runs_a_cluster()
        article.ports()
        lines_that_change(article.first)
        article.restore(article.backup())
        upgrade_and_remove(article, later)


if __name__ == "__main__":
    main()

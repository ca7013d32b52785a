"""No way of installing, upgrading or removing touches the operator's own jobs, although they have our names.

    own_jobs_test.py BUILD CASE...
"""
import os
import sys
import tempfile
from pathlib import Path

from harness import centos
from harness.hosts import Network
from harness.packages import ROOT, make_deb, make_rpm
from harness.programs import run
from harness.verdict import leave, run_cases

BUILD = os.path.abspath(sys.argv[1])
SERVICE = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
TIMER = "[Timer]\nOnActiveSec=1d\n[Install]\nWantedBy=timers.target\n"
SCRIPT = "#!/bin/sh\n# Works with etcd and Coracle.\netcdctl snapshot save /srv/snapshot\n"
UNITS = {"etcd-backup.timer": TIMER, "etcd-backup.service": SERVICE, "etcd-archive.service": SERVICE,
         "etcd.service": "[Service]\nExecStart=/opt/etcd --data-dir /srv/etcd\n[Install]\nWantedBy=multi-user.target\n"}
IN_THE_WAY = {"/usr/bin/etcd-backup": SCRIPT, "/usr/libexec/etcd-backup": SCRIPT,
              "/usr/lib/systemd/system/etcd-backup.timer": TIMER}


def new_host(network):
    for host in network.hosts:
        host.remove()
    host = network.host("host%d" % len(network.hosts), "192.168.0.11")
    host.purge_debian_etcd()
    return host


def check_refusals(host, install, files):
    for path, text in files.items():
        host.write(path, text)
        code, out, error = host.try_sh(install)
        assert code and path.removeprefix("/usr") + " is not Coracle's" in out + error, out + error
        assert host.read(path) == text
        host.sh("rm %s && test ! -e /usr/bin/etcdutl" % path)


def check_jobs_outlast(host, *commands):
    def state():
        return host.sh("systemctl daemon-reload; systemctl show -p ActiveState,UnitFileState,InvocationID %s; "
                       "cat /etc/etcd/backup.conf" % " ".join(UNITS))
    run("cp", BUILD + "/src/cmd/etcd", host.outside("/opt"))
    host.write("/etc/etcd/backup.conf", "KEEP=3\n")
    for name, text in UNITS.items():
        host.write("/etc/systemd/system/" + name, text)
    host.sh("systemctl daemon-reload && systemctl enable --now " + " ".join(UNITS))
    before = state()
    for command in commands:
        host.sh(command)
        assert state() == before, (command, before, state())


def check_package(host, install, upgrade, remove):
    check_refusals(host, install, IN_THE_WAY)
    ours = "etcd.service etcd-archive.service etcd-backup.timer etcd-drill.timer"
    host.sh(install + " && echo BACKUP_ARCHIVE=/var/backups/archive >>/etc/etcd/backup.conf && systemctl enable --now " + ours)
    host.sh("mkdir /etc/systemd/system/etcd-archive.service.d && printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/env"
            " etcd-backup follow\\n' >/etc/systemd/system/etcd-archive.service.d/wrapper.conf && systemctl daemon-reload")
    archiver = host.sh("systemctl show -p InvocationID etcd-archive")
    host.sh(upgrade)
    assert host.sh("systemctl show -p InvocationID etcd-archive") != archiver
    host.sh(remove)
    assert host.try_sh("systemctl is-active " + ours)[0] and not host.sh("find /etc/systemd -path '*.wants/etcd*'")
    host.sh("rm -rf /var/lib/etcd /var/lib/coracle /etc/systemd/system/etcd*.service.d")
    check_jobs_outlast(host, install, upgrade, remove)


def deb(network, work):
    install = "dpkg -i " + make_deb(BUILD, work, "1.0")
    check_package(new_host(network), install, install, "dpkg --purge coracle")


def rpm(network, work):
    host = new_host(network)
    centos.make_like_centos_7(host)
    host.write("/usr/bin/etcdctl", SCRIPT)  # as if installed by hand
    check_package(host, *("rpm -U " + make_rpm(BUILD, work, version) for version in ("1.0", "1.1")), "rpm -e coracle")
    assert host.read("/usr/bin/etcdctl") == SCRIPT


def tarball(network, work):
    host, install = new_host(network), "/root/etcd-v*/install-coracle"
    host.sh("tar -C /root -xf " + run(ROOT / "scripts/package-tarball.sh", work, BUILD, timeout_s=600).stdout)
    check_refusals(host, install, IN_THE_WAY | {"/usr/lib/systemd/system/etcd.service": SERVICE})
    host.sh(install + " && systemctl start etcd && systemctl start etcd-backup && systemctl stop etcd")
    check_jobs_outlast(host, install)


def meson(network, work):
    def install(status):
        return run("meson", "install", "-C", BUILD, "--no-rebuild", "--destdir", work + "/root", status=status, timeout_s=600)
    script = Path(work, "root/usr/local/bin/etcd-backup")
    script.parent.mkdir(parents=True)
    script.write_text(SCRIPT)
    refused = install(1)
    assert "is not Coracle's" in refused.stdout + refused.stderr
    assert list(script.parent.iterdir()) == [script] and script.read_text() == SCRIPT
    script.unlink()
    for _ in range(2):
        install(0)
    run(script, "version")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-own-jobs-") as shared, Network(shared=shared) as hosts:
        run_cases([deb, rpm, tarball, meson], hosts, shared, only=sys.argv[2:])
    leave()

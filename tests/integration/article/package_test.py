#!/usr/bin/env python3
"""The Debian package: its contents by mandoc's and systemd's checkers, and its service on a host. That is started,
enabled, killed, moved to other folders, set wrong, upgraded, stopped and removed. What its sandbox forbids is tried
from inside.

    package_test.py BUILD
"""
import glob
import re
import shutil
import subprocess
import sys
import tempfile

from harness.hosts import Network
from harness.packages import make_deb
from harness.programs import need
from harness.verdict import skip_part
from harness.waiting import wait_for

EXPOSURE_MAX = 1.9
CONF = "/etc/etcd/etcd.conf"


def run(*args, **more):
    done = subprocess.run(args, capture_output=True, text=True, timeout=120, **more)
    assert done.returncode == 0, (args, done.stdout[-1500:], done.stderr[-1500:])
    return done.stdout + done.stderr


def check_contents(tree):
    """What people look into before they trust a package."""
    if shutil.which("mandoc"):
        for page in sorted(glob.glob(tree + "/usr/share/man/man*/*")):
            complaints = [line for line in run("sh", "-c", "zcat %s | mandoc -T lint -W warning; true" % page)
                          .splitlines() if "WARNING" in line or "ERROR" in line]
            assert not complaints, (page, complaints[:5])
    else:
        skip_part("the man pages: mandoc is not installed")
    conf = open(tree + "/usr/share/coracle/etcd.conf").read()
    named = set(re.findall(r"^#?(ETCD_[A-Z0-9_]+)=", conf, re.M))
    flags = set(re.findall(r"^  --([a-z0-9-]+)", run(tree + "/usr/bin/etcd", "--help"), re.M))
    missing = {"ETCD_" + f.replace("-", "_").upper() for f in flags} - named
    assert missing <= {"ETCD_CONFIG_FILE", "ETCD_VERSION"}, missing
    print("contents: %d settings, %d man pages" % (
        len(named), len(glob.glob(tree + "/usr/share/man/man*/*"))))


def shown(host, name, unit="etcd"):
    return host.sh("systemctl show %s -p %s --value" % (unit, name)).strip()


def started(host):
    host.sh("systemctl start etcd")
    assert shown(host, "ActiveState") == "active"
    return host.main_pid()


def install(host):
    host.purge_debian_etcd()
    host.sh("dpkg -i /root/coracle_1.0_*.deb")
    assert host.sh("stat -c %U:%a /var/lib/etcd") == "etcd:700\n"
    assert host.try_sh("systemctl is-active etcd") == (3, "inactive\n", ""), "a cluster is set up first"
    assert host.try_sh("systemctl is-enabled etcd")[1] == "disabled\n"


def life(host):
    pid = started(host)
    host.sh("systemctl enable etcd 2>&1")
    assert "etcd.service" in host.sh("systemctl list-dependencies multi-user.target --plain")
    wait_for(lambda: 'Status: "leader; 1 member' in host.sh("systemctl status etcd"), "a line of status")
    assert "active (running)" in host.sh("systemctl status etcd")
    assert host.sh("etcdctl put kept value") == "OK\n"
    host.sh("kill -9 %d" % pid)
    wait_for(lambda: host.main_pid() not in (0, pid) and shown(host, "ActiveState") == "active",
             "it is started anew")
    assert host.sh("etcdctl get kept --print-value-only") == "value\n"
    host.sh("systemctl stop etcd; chmod 0 $(etcd doctor --show data-dir)/member; systemctl start --no-block etcd")
    wait_for(lambda: re.search(r'auto-restart(?s:.*)Status: "exited: .*access denied.*\[owner]', host.try_sh("systemctl status -l etcd")[1]),
             "the reason between two restarts")
    host.sh("systemctl stop etcd; chmod 700 $(etcd doctor --show data-dir)/member; systemctl reset-failed; systemctl start etcd")


def sandbox(host):
    pid = host.main_pid()
    status = dict(line.split(":\t", 1) for line in host.sh("cat /proc/%d/status" % pid).splitlines())
    assert status["NoNewPrivs"] == "1" and status["Seccomp"] == "2", status
    for name in ("CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb"):
        assert int(status[name], 16) == 0, (name, status[name])
    assert "0" not in status["Uid"].split() and status["Umask"] == "0077", status
    assert shown(host, "LimitNOFILE") == "1048576"
    inside = "nsenter -t %d -m " % pid
    for path in ("/usr/x", "/etc/x", "/boot/x"):
        code, _, error = host.try_sh(inside + "touch " + path)
        assert code and "Read-only file system" in error, (path, error)
    host.sh("touch /root/secret /home/secret /dev/of-all; mkdir -p /tmp/of-all")
    for path in ("/root/secret", "/home/secret", "/tmp/of-all", "/dev/of-all"):
        assert host.try_sh(inside + "test -r " + path)[0], path
    assert "MemAvailable" in host.sh(inside + "cat /proc/meminfo")
    host.sh("test /proc/%d/ns/user -ef /proc/1/ns/user" % pid)  # hardened hosts allow no user namespace
    text = host.sh("systemd-analyze security etcd --no-pager")
    exposure = float(re.search(r"exposure level for etcd.service: ([0-9.]+)", text).group(1))
    assert exposure <= EXPOSURE_MAX, text
    # All that it does every day is still allowed.
    host.sh("for n in $(seq 50); do etcdctl put /n/$n x; done && etcdctl compact 20 && "
            "etcdctl defrag && etcdctl lease grant 60 && etcdctl snapshot save /tmp/x.db && "
            "etcdctl snapshot status /tmp/x.db")
    assert host.main_pid() == pid, "nothing that it needs is forbidden"


def set_to(host, **settings):
    text = host.read(CONF)
    for name, value in settings.items():
        text = re.sub(r"(?m)^#?%s=.*$" % name, "", text) + '\n%s="%s"\n' % (name, value)
    host.write(CONF, text)


def folders(host):
    """Elsewhere, by the two ways that docs/getting-started/install.md names."""
    original = host.read(CONF)
    host.sh("mkdir -p /var/lib/etcd.data/data && chown -R etcd:etcd /var/lib/etcd.data")
    host.sh("mkdir -p /data/etcd && chown etcd:etcd /data/etcd && chmod 700 /data/etcd")
    host.sh("mkdir -p /etc/systemd/system/etcd.service.d")
    host.write("/etc/systemd/system/etcd.service.d/override.conf",
               "[Service]\nReadWritePaths=/data/etcd\n")
    host.sh("systemctl daemon-reload")
    for folder in ("/var/lib/etcd.data/data", "/data/etcd"):
        host.sh("systemctl stop etcd")
        set_to(host, ETCD_DATA_DIR=folder)
        started(host)
        assert host.sh("etcdctl put where %s" % folder) == "OK\n"
        host.sh("test -d %s/member" % folder)
    host.sh("systemctl stop etcd; rm -r /etc/systemd/system/etcd.service.d; systemctl daemon-reload")
    host.write(CONF, original)


def mistakes(host):
    original = host.read(CONF)
    set_to(host, ETCD_LISTEN_CLIENT_URLS="http://192.168.0.99:2379",
           ETCD_ADVERTISE_CLIENT_URLS="http://192.168.0.99:2379")
    host.may_exit(1)
    code, _, error = host.try_sh("systemctl start etcd")
    assert code and "failed" in error, error
    host.wait_for_log("192.168.0.99:2379")
    host.sh("systemctl stop etcd; systemctl reset-failed etcd; true")
    host.write(CONF, original)


def first_of_three(host):
    """The others are not there yet: start returns, and the service goes on."""
    original = host.read(CONF)
    host.sh("mkdir -p /var/lib/etcd.data/three && chown etcd:etcd /var/lib/etcd.data/three")
    set_to(host, ETCD_NAME="etcd1", ETCD_DATA_DIR="/var/lib/etcd.data/three",
           ETCD_LISTEN_PEER_URLS="http://192.168.0.11:2380",
           ETCD_INITIAL_ADVERTISE_PEER_URLS="http://192.168.0.11:2380",
           ETCD_INITIAL_CLUSTER="etcd1=http://192.168.0.11:2380,etcd2=http://192.168.0.12:2380,"
                                "etcd3=http://192.168.0.13:2380", ETCD_INITIAL_CLUSTER_STATE="new")
    started(host)
    host.sh("systemctl stop etcd")
    assert shown(host, "Result") == "success"
    host.write(CONF, original)


def old_backups_go(host):
    host.sh("mkdir -p /backups; for day in 01 02 03; do touch /backups/etcd-snapshot-202301$day-$(uname -n).db; done")
    host.sh("/usr/libexec/etcd-backup", BACKUP_KEEP="2")
    kept = host.sh("ls /backups").split()
    assert len(kept) == 2 and kept[0].startswith("etcd-snapshot-20230103-"), kept
    host.sh("rm -r /backups")


def backups(host):
    host.sh("systemctl enable --now etcd-backup.timer 2>&1")
    assert "etcd-backup.timer" in host.sh("systemctl list-timers --all --no-pager")
    host.sh("systemctl start etcd-backup.service")
    assert re.fullmatch(r"etcd-snapshot-\d{8}-[^/\s]+\.db\n", host.sh("ls /backups"))
    host.sh("echo BACKUP_DIR=/var/tmp/backups >>/etc/etcd/backup.conf && systemctl start etcd-backup.service && "
            "ls /var/tmp/backups/*.db")


def a_policy_forbids_restarts(host):
    pid = host.main_pid()
    host.sh("printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d")
    assert "keeps its old program" in host.sh("dpkg -i /root/coracle_1.0_*.deb 2>&1")
    assert host.main_pid() == pid
    host.sh("rm /usr/sbin/policy-rc.d")


def upgrade(host):
    settings = host.read(CONF) + "# the operator's\n"
    host.write(CONF, settings)
    pid = host.main_pid()
    host.sh("dpkg -i /root/coracle_1.1_*.deb")
    assert host.main_pid() not in (0, pid), "an upgrade starts it anew"
    assert host.sh("etcdctl get kept --print-value-only") == "value\n"
    assert host.sh("systemctl is-enabled etcd") == "enabled\n"
    assert host.read(CONF) == settings


def remove(host):
    host.sh("dpkg -r coracle")
    assert host.try_sh("systemctl is-active etcd")[0] != 0
    host.sh("test ! -e /usr/bin/etcdctl && test -d /var/lib/etcd/member")
    host.sh("dpkg --purge coracle")
    assert host.try_sh("test -e /etc/etcd/etcd.conf")[0] != 0


def main(build):
    need("dpkg-deb")
    with tempfile.TemporaryDirectory(prefix="coracle-package-") as work:
        packages = [make_deb(build, work, version) for version in ("1.0", "1.1")]
        run("dpkg-deb", "-x", packages[0], work + "/tree")
        check_contents(work + "/tree")
        with Network() as network:
            host = network.host("etcd1", "192.168.0.11")
            for package in packages:
                shutil.copy(package, host.outside("/root/"))
            for step in (install, life, sandbox, folders, mistakes, first_of_three, started, old_backups_go, backups,
                         a_policy_forbids_restarts, upgrade, remove):
                step(host)
                print("ok", step.__name__, flush=True)


if __name__ == "__main__":
    main(sys.argv[1])

"""Our package and our tarball on hosts where etcd runs with data. Each host is a throw-away copy of
this machine with systemd (harness/hosts.py); Debian's package is rebuilt from its installed files.

    debian_test.py BUILD SCRIPTS [SCENARIO...]
"""
import os
import subprocess
import sys
import tempfile

from harness.cluster import debian_etcd
from harness.hosts import Network
from harness.packages import make_deb
from harness.programs import need

from moving import eventually

APT = ("DEBIAN_FRONTEND=noninteractive apt-get -y --no-install-recommends -o Dir::Etc::SourceList=/dev/null "
       "-o Dir::Etc::SourceParts=/none -o DPkg::Options::=--force-confold ")
INSTALL = APT + "install /root/coracle_1.0_*.deb"
SETTINGS = 'ETCD_ENABLE_V2=true\nDAEMON_ARGS="--max-txn-ops 77"\n'
REPACK = r"""set -e
mkdir -p /tmp/deb/DEBIAN; cd /tmp/deb
dpkg -L etcd-server | tail -n +2 | grep -vx /lib | tar -c --no-recursion --ignore-failed-read -T - | tar -x
for name in preinst postinst prerm postrm conffiles; do cp /var/lib/dpkg/info/etcd-server.$name DEBIAN/$name; done
dpkg -s etcd-server | grep -E '^(Package|Version|Architecture|Maintainer|Description):' >DEBIAN/control
dpkg-deb -Znone -b . /root/etcd-server.deb
"""
OWN_UNIT = """[Service]
Type=notify
ExecStart=/usr/local/bin/etcd \\
  --data-dir /srv/etcd --enable-v2
[Install]
WantedBy=multi-user.target
"""


class Data:
    """Keys of both APIs that grow with each step, and the member that holds them."""

    def __init__(self, host):
        self.host, self.step = host, 0
        self.member = self.ask("etcdctl member list")
        self.write()

    def ask(self, command):
        return eventually(lambda: self.host.sh(command))

    def write(self):
        self.step += 1
        self.ask("etcdctl put step %d && ETCDCTL_API=2 etcdctl set /step %d" % (self.step, self.step))

    def served_by(self, version):
        assert ", %s." % version in self.ask("etcdctl endpoint status"), self.host.log()[-3000:]
        assert self.ask("etcdctl member list") == self.member
        assert self.ask("etcdctl get step --print-value-only") == "%d\n" % self.step
        assert self.ask("ETCDCTL_API=2 etcdctl get /step") == "%d\n" % self.step
        assert self.host.sh("systemctl is-enabled etcd") == "enabled\n"
        self.write()


def start_debians(host):
    host.write("/etc/default/etcd", SETTINGS)
    host.sh("systemctl enable --now etcd")
    return Data(host)


def start_is_refused(host, *texts):
    host.may_exit(1)
    assert host.try_sh("systemctl reset-failed etcd; systemctl restart etcd")[0] != 0
    host.sh("systemctl stop etcd; systemctl reset-failed etcd; true")
    host.wait_for_log(*texts)


def there_and_back(host):
    host.sh(REPACK)
    data = start_debians(host)
    host.sh(INSTALL)
    data.served_by("3.7")
    assert "/var/lib/etcd" in host.sh("systemctl show -p RequiresMountsFor etcd")
    assert "--max-txn-ops" in host.sh("cat /proc/%d/cmdline" % host.main_pid())
    host.sh(APT + "install /root/coracle_1.1_*.deb")
    pid = host.main_pid()
    host.sh(APT + "purge etcd-server")
    assert host.main_pid() == pid and host.read("/etc/default/etcd") == SETTINGS
    host.sh("systemctl restart etcd")
    data.served_by("3.7")
    assert "apt remove coracle" in host.sh(APT + "install /root/etcd-server.deb 2>&1")
    host.sh(APT + "purge etcd-server")
    data.served_by("3.7")
    host.sh(APT + "install /root/etcd-server.deb coracle-")
    data.served_by("3.4")
    host.sh(INSTALL)
    data.served_by("3.7")
    host.sh(APT + "purge coracle")
    data.served_by("3.4")
    host.sh("test ! -e /var/lib/coracle")


def linked_home(host):
    host.sh("install -d -o etcd -g etcd /srv/linked && rmdir /var/lib/etcd && ln -s /srv/linked /var/lib/etcd")
    data = start_debians(host)
    host.sh(INSTALL)
    data.served_by("3.7")


def obstacles(host):
    host.sh("mount -t tmpfs -o size=200m,mode=700,uid=$(id -u etcd) tmpfs /var/lib/etcd")
    data = start_debians(host)
    pid = host.main_pid()

    def refused(text):
        code, out, error = host.try_sh(INSTALL)
        assert code and text in out + error, out + error
        assert host.main_pid() == pid and "coracle" not in host.sh("dpkg-divert --list; ls /var/lib")
    refused("MiB of free disk space")
    host.sh("mount -o remount,size=1g /var/lib/etcd")
    host.write("/etc/default/etcd", 'DAEMON_ARGS="--debug --experimental-enable-v2v3=/v2"\n')
    refused("for experimental-enable-v2v3: the v2 API is not served")
    host.write("/etc/default/etcd", SETTINGS)
    host.sh("cd /usr/bin; cp etcd /root; rm etcd; printf '#!/bin/sh\necho etcd Version: 3.8.0' >etcd; chmod +x etcd")
    refused("etcd 3.8")
    host.sh("mv /root/etcd /usr/bin")
    data.served_by("3.4")
    host.sh("etcdctl user add root:pw && etcdctl auth enable", ETCDCTL_API="2")
    host.sh(INSTALL)
    host.write("/etc/etcd/backup.conf", "BACKUP_ARCHIVE=/backups/archive\n")
    code, out, _ = host.try_sh("etcd doctor --preflight")
    assert code and "Set ETCDCTL_USER" in out, out
    host.sh("etcdutl cert create /root/pki m=127.0.0.1 --clients root")
    host.sh("echo ETCDCTL_CERT=/root/pki/root.crt >>/etc/etcd/backup.conf && etcd doctor --preflight && "
            "sed -i '$d' /etc/etcd/backup.conf")
    host.write("/etc/etcd/backup.secrets", "\N{BYTE ORDER MARK}ETCDCTL_USER=root:pw\r\n")
    host.sh("etcd doctor --preflight && etcd-backup")
    data.ask("ETCDCTL_API=2 etcdctl -u root:pw auth disable")
    data.served_by("3.7")


def edited_unit(host):
    """A guard in Debian's own unit stays, and so does the file of settings that this unit reads."""
    host.sh("sed -i '/^ExecStart=/s/$/ --host-whitelist=127.0.0.1,localhost/' /lib/systemd/system/etcd.service")
    host.sh("systemctl daemon-reload")
    data = start_debians(host)
    host.sh(INSTALL)
    assert "--host-whitelist" in host.sh("cat /proc/%d/cmdline" % host.main_pid())
    host.sh(APT + "purge etcd-server && systemctl restart etcd")
    assert host.read("/etc/default/etcd") == SETTINGS
    data.served_by("3.7")


def later_package(host):
    """From 3.4.30 on, the unit lies in /usr/lib."""
    host.sh(REPACK + "mv lib usr; sed -i 's/^Version:.*/Version: 3.4.30-1/' DEBIAN/control; dpkg-deb -Znone -b . /root/later.deb")
    host.sh("dpkg --purge etcd-server && dpkg -i /root/later.deb && systemctl stop etcd")
    data = start_debians(host)
    pid = host.main_pid()
    host.write("/etc/default/etcd", "ETCD_SNAPSHOT_COUNT=many\n")
    assert host.try_sh(INSTALL)[0] and host.main_pid() == pid
    host.write("/etc/default/etcd", SETTINGS)
    for command in INSTALL, APT + "purge etcd-server", "dpkg -i --force-confold /root/etcd-server.deb", "dpkg -i /root/later.deb":
        host.sh(command)
        assert "(Coracle)" in host.sh("systemctl daemon-reload; systemctl cat etcd"), command
        data.served_by("3.7")
    host.sh(APT + "purge coracle")
    data.served_by("3.4")


def drop_in_with_a_script(host):
    """Debian's unit runs ExecStartPre= as root."""
    host.write("/etc/etcd/etcd.conf", "WAL=/srv/wal/etcd\n")
    host.write("/opt/start", ". /etc/etcd/etcd.conf; exec /usr/bin/etcd --wal-dir $WAL\n")
    host.write("/etc/systemd/system/etcd.service.d/own.conf", "[Service]\nExecStart=\nExecStart=/bin/sh /opt/start\n"
               "ExecStartPre=install -d -o etcd /srv/wal\nExecStartPre=touch /run/as-root\n")
    host.sh("systemctl daemon-reload")
    data = start_debians(host)
    assert "would take over" in host.sh(INSTALL + " 2>&1")
    data.served_by("3.7")
    host.sh(APT + "purge coracle")
    data.served_by("3.4")
    assert host.sh("ls -A /etc/etcd") == "etcd.conf\n", "a purge deletes only the package's settings"


def ours_first(host):
    host.sh(REPACK)
    host.sh("dpkg --purge etcd-server && " + INSTALL + " && systemctl enable --now etcd")
    data = Data(host)
    host.sh(APT + "install /root/etcd-server.deb coracle-")
    start_is_refused(host, "/var/lib/etcd/default", "etcdutl export", "ETCD_DATA_DIR=/var/lib/etcd")
    host.sh("cp /etc/etcd/etcd.conf /etc/default/etcd && systemctl start etcd")
    data.served_by("3.4")


def tarball(host):
    host.sh("cp /usr/bin/etcd /usr/local/bin && dpkg --purge etcd-server")
    host.write("/etc/systemd/system/etcd.service", OWN_UNIT)
    host.sh("systemctl daemon-reload && systemctl enable --now etcd")
    data = Data(host)
    pid = host.main_pid()
    assert "left alone" in host.sh(INSTALL + " 2>&1 && " + APT + "purge coracle")
    assert host.main_pid() == pid
    host.sh("cd /root && tar -xf etcd-v*.tar.gz && etcd-v*/etcd doctor --preflight && "
            "install -b etcd-v*/etcd etcd-v*/etcdctl etcd-v*/etcdutl /usr/local/bin && systemctl restart etcd")
    data.served_by("3.7")
    host.sh("systemctl stop etcd && etcdutl export --data-dir /srv/etcd --target-version 3.4 && "
            "mv /usr/local/bin/etcd~ /usr/local/bin/etcd && systemctl start etcd")
    data.served_by("3.4")

    install = ("cd /root/etcd-v*/ && install etcd* /usr/bin && cp -r share/system/. / && cp -rn share/settings/. / && "
               "/usr/libexec/etcd-setup && systemctl enable etcd")
    host.sh("systemctl disable --now etcd && rm /etc/systemd/system/etcd.service && " + install)
    host.sh("mkdir -p /var/lib/etcd && mv /srv/etcd /var/lib/etcd/default && chown -R etcd: /var/lib/etcd")
    start_is_refused(host, "/var/lib/etcd is empty", "/var/lib/etcd/default holds")
    edited = "ETCD_ENABLE_V2=true\nETCD_DATA_DIR=/var/lib/etcd/default\n"
    host.write("/etc/etcd/etcd.conf", edited.replace("ETCD_DATA", "export ETCD_DATA"))
    start_is_refused(host, "/etc/etcd/etcd.conf, line 2", "ETCD_DATA_DIR")
    host.write("/etc/etcd/etcd.conf", edited)
    host.sh(install + " && systemctl start etcd")
    assert host.read("/etc/etcd/etcd.conf") == edited
    data.served_by("3.7")


def main():
    build, scripts, *chosen = sys.argv[1:]
    debian_etcd()
    need("apt-get", "dpkg-deb")
    with tempfile.TemporaryDirectory(prefix="coracle-debian-") as work, Network() as network:
        for version in ("1.0", "1.1"):
            make_deb(build, work, version)
        if "tarball" in chosen or not chosen:
            subprocess.run([scripts + "/package-tarball.sh", work, os.path.abspath(build)], check=True)
        for n, scenario in enumerate([there_and_back, obstacles, edited_unit, later_package, drop_in_with_a_script,
                                      ours_first, linked_home, tarball]):
            if chosen and scenario.__name__ not in chosen:
                continue
            host = network.host("host%d" % n, "192.168.0.11")
            subprocess.run(["cp", "-r", work + "/.", host.outside("/root")], check=True)
            # As on an ordinary host, packages start and stop services.
            host.sh("rm -rf /var/lib/etcd/*")
            scenario(host)
            host.remove()
            print(scenario.__name__, flush=True)


if __name__ == "__main__":
    main()

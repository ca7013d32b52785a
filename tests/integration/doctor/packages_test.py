"""Both packages ask the new server before they stop the old one, on hosts with systemd (harness/hosts.py).

    packages_test.py BUILD [CASE...]
"""
import sys
import tempfile

from harness import centos, foreign
from harness.findings import Report
from harness.hosts import Network
from harness.packages import earlier_tree, make_deb, make_earlier_deb, make_rpm
from harness.verdict import run_cases
from harness.waiting import wait_for

BUILD = sys.argv[1]
CONF = "/etc/etcd/etcd.conf"
DROP_IN = "/etc/systemd/system/etcd.service.d/test.conf"
DPKG = "dpkg -i "
IDLE_GUARD = "[Service]\nEnvironment=ETCD_CLIENT_CERT_AUTH=true\n"
NO_LOG = "ETCD_LOG_OUTPUTS=/var/log/missing/etcd.log\n"


def new_host(network):
    for host in network.hosts:
        host.remove()
    host = network.host("host%d" % len(network.hosts), "192.168.0.11")
    host.purge_debian_etcd()
    return host


def start(host):
    host.sh("systemctl daemon-reload; systemctl enable --now etcd")
    wait_for(lambda: host.try_sh("etcdctl put kept value", ETCDCTL_API="3")[0] == 0, host.log)


def is_refused(host, command, text):
    def state():
        return host.main_pid(), host.sh("cksum /usr/bin/etcd /etc/etcd/*; systemctl daemon-reload; "
                                        "systemctl cat etcd; systemctl is-enabled etcd")
    before = state()
    code, out, error = host.try_sh(command)
    assert code and text in out + error and "nothing was changed" in out + error, out + error
    assert state() == before, (before, state())


def replaces_the_member(host, command):
    pid = host.main_pid()
    said = host.sh(command + " 2>&1")
    assert host.main_pid() not in (0, pid), said + host.log()[-3000:]
    wait_for(lambda: host.try_sh("etcdctl get kept --print-value-only")[1] == "value\n", host.log)
    assert host.sh("systemctl is-enabled etcd") == "enabled\n"
    return said


def from_the_earlier_deb_and_back(network, work, commit=foreign.PREVIOUS_COMMIT):
    earlier = make_earlier_deb(commit, foreign.program("coracle-" + commit), work, "0.9")
    upgrade, host = DPKG + make_deb(BUILD, work, "1.0"), new_host(network)
    host.sh(DPKG + earlier)
    start(host)
    host.sh("rm /etc/systemd/system/etcd.service.d/*strict*")  # an upgrade must not make the member strict again
    host.write(DROP_IN, IDLE_GUARD)
    settings = host.read(CONF)
    host.write(CONF, settings + NO_LOG)
    is_refused(host, upgrade, "cannot write the log")
    assert host.sh("dpkg-query -W -f '${Version} ${Status}' coracle") == "0.9 install ok installed"
    host.write(CONF, settings + "ETCD_DATA_DIR=/var/lib/etcd/typo\n")
    is_refused(host, upgrade, "empty data directory")
    host.write(CONF, settings)
    assert "would keep nobody out" in replaces_the_member(host, upgrade)
    assert not host.sh("find /var/lib/dpkg/info -name 'coracle.*' -size +100k")
    host.write(DROP_IN, "")
    replaces_the_member(host, DPKG + earlier)
    assert "would run" not in replaces_the_member(host, "CORACLE_PREFLIGHT=off " + upgrade)
    host.write(CONF, settings + NO_LOG)
    host.sh("systemctl stop etcd && " + upgrade)


def edited_settings_raise_no_question(network, work):
    """The settings of 0.3.0 differ from those of 0.4.0, so no file that dpkg compares can equal both."""
    upgrade = "apt-get install -y --no-install-recommends -o Dir::Etc::SourceParts=/none " + make_deb(BUILD, work, "1.0")
    for commit, version in ("b46ba1e", "0.3"), ("6631ab3", "0.4"), ("9ad6997", "0.5"), (foreign.PREVIOUS_COMMIT, "0.9"):
        host = new_host(network)
        host.sh(DPKG + make_earlier_deb(commit, foreign.program("coracle-" + commit), work, version))
        host.sh("echo ETCD_LOG_LEVEL=warn >>%s; echo BACKUP_KEEP=3 >>/etc/etcd/backup.conf" % CONF)
        start(host)
        before = host.sh("cksum /etc/etcd/*")
        replaces_the_member(host, upgrade)
        host.sh("dpkg -r coracle && " + upgrade)
        assert host.sh("cksum /etc/etcd/*") == before
        host.sh("dpkg --purge coracle && test ! -e " + CONF)


def backups_of_0_3_0_on_a_tight_disk(network, work):
    """The upgrade stops if the member's reserve would end them, and only then."""
    def leave_free(mib):
        host.sh("mount -o remount,size=$(($(df --output=used -k %s | tail -n 1) + %d))k %s" % (disk, mib << 10, disk))

    def back_up(settings):
        host.write("/etc/etcd/backup.conf", "BACKUP_DIR=%s/backups\n%s\n" % (disk, settings))
        host.sh("etcd-backup; cd %s/backups; for day in 1 2 3; do cp $(ls -r | head -n 1) "
                "etcd-snapshot-2020010$day-$(hostname).db; done" % disk)

    upgrade, host, disk = DPKG + make_deb(BUILD, work, "1.0"), new_host(network), "/var/lib/etcd"
    host.sh("mount --make-rshared /; mount --mkdir -t tmpfs -o size=1g,mode=755 tmpfs " + disk)
    host.sh(DPKG + make_earlier_deb("b46ba1e", foreign.program("coracle-b46ba1e"), work, "0.3"))
    host.sh("chown etcd {0}; mkdir {0}/backups {0}/archive".format(disk))
    start(host)
    host.sh("for key in $(seq 10); do head -c 1000000 /dev/urandom | etcdctl put $key; done")
    for settings, free_mib, stopping in (("", 100, "BACKUP_DIR"), ("BACKUP_KEEP=0", 130, "BACKUP_DIR"),
                                         ("BACKUP_ARCHIVE=%s/archive" % disk, 130, "BACKUP_ARCHIVE")):
        leave_free(free_mib)
        back_up(settings)
        leave_free(free_mib)
        is_refused(host, upgrade, "those to %s would stop" % stopping)
    back_up("BACKUP_ARCHIVE=/var/backups")
    leave_free(130)
    replaces_the_member(host, upgrade)
    assert "needs its disk space" in host.sh("etcd-backup 2>&1")
    leave_free(100)
    replaces_the_member(host, upgrade)  # this one would change nothing for the backups


def a_new_deb_is_strict(network, work):
    install, host = DPKG + make_deb(BUILD, work, "1.0"), new_host(network)
    host.sh(install)
    start(host)
    host.write(DROP_IN, IDLE_GUARD)
    is_refused(host, install, "would keep nobody out")
    host.write(CONF, host.read(CONF) + "ETCD_STRICT_GUARDS=false\n")
    replaces_the_member(host, install)


def units_that_hide_something(network, work):
    install, host = DPKG + make_deb(BUILD, work, "1.0"), new_host(network)
    host.sh(install + " && mount --make-rshared /run && install -d -o etcd /srv/e /srv/mounted /srv/log")
    host.write("/root/yml", "data-dir: /srv/e\n")
    host.write("/opt/etcd", "#!/bin/sh\nETCD_DATA_DIR=/srv/e exec /usr/bin/etcd --log-outputs=/srv/log/log\n")
    host.sh("chmod +x /opt/etcd")
    for lines in ["ExecStart=/usr/bin/ionice -c2 -n 0 /usr/bin/etcd --data-dir /srv/e",
                  "ExecStart=/usr/bin/etcd --data-dir ${STATE_DIRECTORY}\nStateDirectory=e",
                  "ExecStart=/usr/bin/etcd --data-dir /var/lib/d\nStateDirectory=d\nUser=dynamic\nDynamicUser=yes",
                  "ExecStart=/usr/bin/etcd --config-file %d/yml\nLoadCredential=yml:/root/yml",
                  "ExecStart=/usr/bin/etcd --data-dir /srv/mounted\nBindPaths=/srv/e:/srv/mounted\nProtectSystem=strict",
                  "ExecStart=/usr/bin/etcd --data-dir /srv/e --listen-metrics-urls http://127.0.0.1:81\n"
                  "AmbientCapabilities=CAP_NET_BIND_SERVICE",
                  "ExecStart=/bin/sh -c '/usr/bin/etcd --data-dir $(echo /srv/e) | cat'\nNotifyAccess=all",
                  "ExecStart=/opt/etcd"]:
        host.sh("systemctl stop etcd")
        host.write("/etc/systemd/system/etcd.service", "[Unit]\nStartLimitIntervalSec=0\n[Install]\n"
                   "WantedBy=multi-user.target\n[Service]\nType=notify\nUser=etcd\n" + lines)
        host.sh("etcd doctor --preflight")
        start(host)
        assert "would run with the data" in replaces_the_member(host, install), lines
    host.sh("rm -r /srv/log")
    is_refused(host, install, "cannot write the log")


def from_the_rpm_of_centos(network, work, commit=foreign.PREVIOUS_COMMIT):
    etcd, host = foreign.etcd("3.3"), new_host(network)
    centos.make_like_centos_7(host)
    centos.install_etcd(host, etcd)
    first, second = (make_rpm(BUILD, work, version) for version in ("1.0", "1.1"))
    start(host)
    settings = host.read(CONF)
    takeover = "%s %s/etcd-*.coracle.noarch.rpm" % (first, work)
    for package, plan in (takeover, "unlike in etcd 3.3.11"), (second, "would run with the data"):
        installed = host.sh("rpm -qa")
        host.write(CONF, settings + NO_LOG)
        for command in "yum install -y ", "rpm -U ":
            is_refused(host, command + package, "cannot write the log")
            assert host.sh("rpm -qa") == installed
        host.write(CONF, settings)
        assert plan in replaces_the_member(host, "yum install -y " + package)
        assert host.read(CONF) == settings and "etcd-3.3" not in host.sh("rpm -qa")
    # The unit that the preflight has checked stays, also if it lies in the place of ours.
    host.sh("mv /etc/systemd/system/etcd.service /usr/lib/systemd/system; systemctl reenable etcd")
    replaces_the_member(host, "yum downgrade -y " + first)
    assert "GOMAXPROCS" in host.sh("systemctl cat etcd")
    assert "coracle" not in host.sh("ls /usr/libexec /var/lib/rpm-state")
    with earlier_tree(commit, foreign.program("coracle-" + commit)) as root:
        earlier = make_rpm(root / "build", work, "0.9", root)
    replaces_the_member(host, "yum downgrade -y " + earlier)


def back_to_0_5_0(network, work):
    """Its packages' scripts do not yet look who owns a unit or a program."""
    for case in from_the_earlier_deb_and_back, from_the_rpm_of_centos:
        case(network, work, "9ad6997")


def erasing_the_rpm_of_centos(network, work):
    package, host = make_rpm(BUILD, work, "1.0"), new_host(network)
    centos.make_like_centos_7(host)
    centos.install_etcd(host, foreign.etcd("3.3"))
    start(host)
    pid = host.main_pid()
    assert host.try_sh("yum install -y --allowerasing " + package)[0] and host.main_pid() == pid
    replaces_the_member(host, r"printf 'install %s\nremove etcd\nrun\n' | yum -y shell" % package)


def the_sandbox_is_that_of_systemd(network, work):
    host = new_host(network)
    host.may_exit(1)
    host.sh(DPKG + make_deb(BUILD, work, "1.0"))
    host.sh("""set -e; groupadd keys; ln -s /srv/e /var/lib/link
        for folder in /srv/e /home/e /var/tmp/e /var/log/e /etc/e /var/library; do
            install -d -o etcd $folder; echo 'data-dir: /var/lib/etcd' >$folder/yml
        done
        install -m 640 -g keys /srv/e/yml /srv/secret""")
    log, file = "ETCD_LOG_OUTPUTS=%s/log", "ETCD_CONFIG_FILE=%s"
    for setting, line, starts in [
            (log % "/var/log/e", "", True), (log % "/srv/e", "", False), (log % "/var/lib/link", "", False),
            (log % "/var/library", "", False), (log % "/srv/e", "ReadWritePaths=/srv", True),
            (log % "/var/log/e", "ReadOnlyPaths=/var/log/e", False), (log % "/var/log/new", "LogsDirectory=new", True),
            (log % "/etc/e", "ProtectSystem=full", False), (log % "/etc/e", "ProtectSystem=yes", True),
            (log % "/home/e", "ProtectHome=no", True), (log % "/tmp", "", True), (log % "/var/tmp/e", "", False),
            (file % "/srv/e/yml", "", True), (file % "/srv/e/yml", "InaccessiblePaths=/srv", False),
            (file % "/home/e/yml", "", False), (file % "/home/e/yml", "ProtectHome=read-only", True),
            (file % "/var/tmp/e/yml", "", False), (file % "/srv/secret", "", False),
            (file % "/srv/secret", "SupplementaryGroups=keys", True),
            ("ETCD_DATA_DIR=/srv/e", "", False), ("ETCD_LISTEN_METRICS_URLS=unix:///srv/e/socket", "", False)]:
        host.write(CONF, "ETCD_DATA_DIR=/var/lib/etcd\n%s\n" % setting)
        host.write(DROP_IN, "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=no\n" + line)
        report = Report(*host.try_sh("etcd doctor --preflight -w json"))
        code = host.try_sh("systemctl daemon-reload; systemctl start etcd && systemctl stop etcd")[0]
        assert (not report.of("fail")) == (code == 0) == starts, (setting, line, code, str(report), host.log()[-1000:])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-packages-") as shared, Network(shared=shared) as hosts:
        run_cases([from_the_earlier_deb_and_back, edited_settings_raise_no_question, backups_of_0_3_0_on_a_tight_disk,
                   a_new_deb_is_strict, units_that_hide_something, from_the_rpm_of_centos, erasing_the_rpm_of_centos,
                   back_to_0_5_0, the_sandbox_is_that_of_systemd], hosts, shared, only=sys.argv[2:])

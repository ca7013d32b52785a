"""Both packages ask the new server before they stop the old one, on hosts with systemd (harness/hosts.py).

    packages_test.py BUILD [CASE...]
"""
import sys
import tempfile

from harness import centos, foreign
from harness.findings import Report
from harness.hosts import Network
from harness.packages import make_deb, make_previous_deb, make_rpm, previous_tree
from harness.programs import run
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


def from_the_earlier_deb_and_back(network, work):
    earlier = make_previous_deb(work, "0.9")
    upgrade, host = DPKG + make_deb(BUILD, work, "1.0"), new_host(network)
    host.sh(DPKG + earlier)
    start(host)
    host.sh("rm -f /etc/systemd/system/etcd.service.d/*strict*")  # as on a host that came from etcd
    settings = host.read(CONF)
    host.write(CONF, settings + NO_LOG)
    is_refused(host, upgrade, "cannot write the log")
    assert host.sh("dpkg-query -W -f '${Version} ${Status}' coracle") == "0.9 install ok installed"
    host.write(CONF, settings + "ETCD_DATA_DIR=/var/lib/etcd/typo\n")
    is_refused(host, upgrade, "empty data directory")
    host.write(CONF, settings)
    host.write(DROP_IN, IDLE_GUARD)
    is_refused(host, upgrade, "would keep nobody out")
    host.write(CONF, settings + "ETCD_STRICT_GUARDS=false\n")
    assert "would keep nobody out" in replaces_the_member(host, upgrade)
    assert not host.sh("find /var/lib/dpkg/info -name 'coracle.*' -size +100k")
    host.write(DROP_IN, "")
    replaces_the_member(host, DPKG + earlier)
    assert "would run" not in replaces_the_member(host, "CORACLE_PREFLIGHT=off " + upgrade)
    host.write(CONF, settings + NO_LOG)
    host.sh("systemctl stop etcd && " + upgrade)


def with_conffiles(package):
    """Up to 0.4.0 the settings were conffiles, and dpkg remembers that through all upgrades."""
    run("sh", "-ec", """dpkg-deb --raw-extract "$0" "$0.tree"; cd "$0.tree"; mkdir -p etc/etcd
        for name in etcd.conf backup.conf; do
            { echo '# of an earlier release'; cat usr/share/coracle/$name; } >etc/etcd/$name
            echo /etc/etcd/$name >>DEBIAN/conffiles
        done
        dpkg-deb -Znone --build . "$0\"""", package)
    return package


def edited_settings_raise_no_question(network, work):
    upgrade = "apt-get install -y --no-install-recommends -o Dir::Etc::SourceParts=/none " + make_deb(BUILD, work, "1.0")
    for earlier in with_conffiles(make_previous_deb(work, "0.4")), make_previous_deb(work, "0.9"):
        host = new_host(network)
        host.sh(DPKG + earlier)
        host.sh("rm /etc/etcd/backup.secrets")  # as up to 0.8.0
        host.sh("echo ETCD_LOG_LEVEL=warn >>%s; echo BACKUP_KEEP=3 >>/etc/etcd/backup.conf" % CONF)
        start(host)
        before = host.sh("cksum /etc/etcd/*.conf")
        replaces_the_member(host, upgrade)
        assert host.sh("stat -c %a /etc/etcd/backup.secrets") == "600\n"
        host.sh("dpkg -r coracle && " + upgrade)
        assert host.sh("cksum /etc/etcd/*.conf") == before
        host.sh("dpkg --purge coracle && test ! -e " + CONF)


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


def from_the_rpm_of_centos(network, work):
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
    with previous_tree() as root:
        earlier = make_rpm(root / "build", work, "0.9", root)
    replaces_the_member(host, "yum downgrade -y " + earlier)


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
        run_cases([from_the_earlier_deb_and_back, edited_settings_raise_no_question,
                   a_new_deb_is_strict, units_that_hide_something, from_the_rpm_of_centos, erasing_the_rpm_of_centos,
                   the_sandbox_is_that_of_systemd], hosts, shared, only=sys.argv[2:])

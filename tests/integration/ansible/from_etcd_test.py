"""upgrade from etcd. etcd1 has Debian's package, etcd2 that program in an RPM, and etcd3 has it in /usr/local/bin.

    from_etcd_test.py BUILD
"""
import shutil

from harness.cluster import debian_etcd

from rig import THREE, changes_nothing, main
from rpms import install_spec, offer_rpms, take_rpms

SETTINGS = """ETCD_NAME=old-{name}
ETCD_ENABLE_V2=true
ETCD_DATA_DIR=/var/lib/etcd/default
ETCD_LISTEN_CLIENT_URLS=http://{ip}:2379
ETCD_ADVERTISE_CLIENT_URLS=http://{ip}:2379
ETCD_LISTEN_PEER_URLS=http://{ip}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{ip}:2380
ETCD_INITIAL_CLUSTER={cluster}
"""
OWN_UNIT = "[Service]\nType=notify\nEnvironmentFile=/etc/default/etcd\nExecStart=/usr/local/bin/etcd\n"
ETCD_SPEC = r"""%global __os_install_post %{nil}
%global _binary_payload w0.gzdio
Name: etcd
Version: 3.4
Release: 1
Summary: etcd
License: none
AutoReqProv: no
%description
%install
cd %{buildroot}
mkdir -p usr/bin usr/lib/systemd/system etc/etcd
mv /usr/local/bin/etcd usr/bin
touch etc/etcd/etcd.conf
printf '%%s\n' [Service] Type=notify User=etcd EnvironmentFile=-/etc/etcd/etcd.conf ExecStart=/usr/bin/etcd \
    [Install] WantedBy=multi-user.target >usr/lib/systemd/system/etcd.service
%post
groupadd -fr etcd; useradd -r -g etcd etcd; install -d -o etcd -g etcd /var/lib/etcd; systemctl enable etcd
%preun
[ $1 != 0 ] || systemctl disable --now etcd
%files
/usr/bin/etcd
/usr/lib/systemd/system/etcd.service
%config(noreplace) /etc/etcd/etcd.conf
"""


def cluster_of_etcd(site):
    hosts = {name: site.add(name, keeps_etcd=True) for name in THREE}
    for name in "etcd2", "etcd3":
        shutil.copy(debian_etcd(), hosts[name].outside("/usr/local/bin/etcd"))
        hosts[name].purge_debian_etcd()
    take_rpms(hosts["etcd2"])
    install_spec(hosts["etcd2"], "etcd", ETCD_SPEC)
    hosts["etcd3"].write("/etc/systemd/system/etcd.service", OWN_UNIT)
    cluster = ",".join("old-%s=http://%s:2380" % (name, host.address) for name, host in hosts.items())
    for name, host in hosts.items():
        host.write("/etc/etcd/etcd.conf" if name == "etcd2" else "/etc/default/etcd",
                   SETTINGS.format(name=name, ip=host.address, cluster=cluster))
        host.sh("rm -rf /var/lib/etcd/default; systemctl daemon-reload; systemctl start --no-block etcd")
    for host in hosts.values():
        host.sh("systemctl start etcd")
    site.admin.sh("etcdctl --endpoints %s:2379 put kept 'by etcd'" % host.address)
    site.admin.sh("ETCDCTL_API=2 etcdctl --endpoints http://%s:2379 set /kept only-in-v2" % host.address)
    site.admin.sh("etcdctl --endpoints %s:2379 role add app" % host.address)
    site.offer()
    offer_rpms(site)


def refusals(site):
    last = site.hosts["etcd3"]
    site.refuses("deploy", "has data of etcd in /var/lib/etcd/default")
    last.sh("systemctl stop etcd; mv /var/lib/etcd/default/member /var/lib/etcd/lost")
    site.refuses("upgrade", "etcd3 has no data")
    last.sh("mv /var/lib/etcd/lost /var/lib/etcd/default/member; systemctl start etcd")
    before = site.pids()
    last.sh("echo ETCD_ELECTION_TIMEOUT=soon >>/etc/default/etcd")
    site.play("upgrade", "soon")
    last.sh("sed -i '$d' /etc/default/etcd")
    assert site.pids() == before, "no member moves until the preflight has passed on all hosts"


def upgrade(site):
    site.play("upgrade")
    for host in site.hosts.values():
        assert "Coracle" in host.sh("/proc/%d/exe --version" % host.main_pid())
        assert host.sh("etcdctl --endpoints %s:2379 get kept" % host.address) == "kept\nby etcd\n"
    assert "coracle-before-upgrade" in host.sh("etcdctl --endpoints %s:2379 get c --prefix --rev=3" % host.address)
    copies = [host.sh("grep -rls only-in-v2 /var/backups/etcd-before-upgrade-*/member || true") for host in site.hosts.values()]
    assert sum(map(bool, copies)) == 1, copies
    assert "Coracle" not in site.hosts["etcd3"].sh("/usr/local/bin/etcd~ --version")
    site.hosts["etcd2"].sh("systemctl is-enabled etcd")
    assert changes_nothing(site.play("upgrade"))


if __name__ == "__main__":
    main(cluster_of_etcd, refusals, upgrade)

"""A whole deployment of the previous release is upgraded, and then the other playbooks run on it. It has edited settings,
tight disks, backups, archives and alerts. etcd3 has dnf in place of apt, and takes RPMs.

    upgrade_test.py BUILD
"""
import json
import shutil

from harness.packages import ROOT, make_deb, make_rpm, previous_tree
from harness.programs import need, run
from harness.waiting import wait_for
from integration.manual.ledger import check_all_ran

from rig import FOLDER, START_UFW, THREE, changes_nothing, main
from rpms import offer_rpms, take_rpms

# The member and its backups share a disk. Older snapshots fill it, until a new one does not fit beside the reserve.
SHARE_DISK = "mount --make-rshared /; mount --mkdir -t tmpfs -o size=1g,mode=755 tmpfs /srv/disk"
FILL_DISK = """set -e; cd /srv/disk/backups; systemctl start etcd-backup; rm -f *.earlier-* *.before-restore-*
mv *.db first; for day in 1 2 3 4 5; do cp first etcd-snapshot-2020010$day-$(hostname).db; done; rm first
mount -o remount,size=$(($(df --output=used -k . | tail -n 1) + (128 + 6) * 1024))k /srv/disk
"""
OLD_DRILL = "echo coracle_archive_drill_timestamp_seconds 1 >/var/lib/prometheus/node-exporter/etcd-drill.prom"


def hosts(site):
    need("prometheus")
    for name in THREE:
        site.add(name).sh(SHARE_DISK)
    site.hosts["etcd2"].sh(START_UFW)
    site.variables |= {"coracle_data_dir": "/srv/disk/etcd", "coracle_clients": site.admin.address}
    site.variables["coracle_backup"] |= {"BACKUP_DIR": "/srv/disk/backups", "BACKUP_ARCHIVE": "/srv/disk/archive"}
    take_rpms(site.hosts["etcd3"])


def old_release(site):
    with previous_tree() as root:
        site.install_collection(root)
        for make in make_deb, make_rpm:
            site.offer(make(root / "build", site.work, "1.0", root))
    site.play("deploy")
    site.admin.sh("set -e; . %s/env.sh; for key in $(seq 10); do head -c 1000000 /dev/urandom | etcdctl put $key; done" % FOLDER)
    for host in site.hosts.values():
        host.sh(FILL_DISK)
        host.sh("systemctl enable --now etcd-drill.timer")  # as the playbooks of 0.4.0 did


def rules_of_0_3_0(site):
    """They kept the members from each other's client port."""
    host, record = site.hosts["etcd2"], "/etc/etcd/ufw-rules.json"
    rules = json.loads(host.read(record))
    for other in site.hosts.values():
        rules.remove(["2379", other.address])
        host.sh("ufw delete allow from %s to any port 2379 proto tcp" % other.address)
    host.write(record, json.dumps(rules))


def new_packages(site):
    site.install_collection()
    site.offer()
    offer_rpms(site)


def one_host_by_apt(site):
    host = site.hosts["etcd1"]
    settings = host.sh("cksum /etc/etcd/*.conf*")
    shutil.copy(next(site.work.glob("coracle_2.0_*.deb")), host.outside("/root/new.deb"))
    host.sh("apt-get install -y /root/new.deb")
    assert host.sh("cksum /etc/etcd/*.conf*") == settings
    site.ctl("member can-stop etcd2 --wait-timeout=5m")


def upgrade(site):
    with site.writer():
        with site.down("etcd2"):
            site.refuses("upgrade", "etcd2: cannot be reached")
        before = site.pids()
        site.kill("upgrade", lambda: "Install the package on" in site.admin.read("/root/output") and site.pids() != before)
        said = site.follow("Upgrade")
    assert said.count("A nightly backup has just succeeded") == 3 and "short of disk space" in said, said
    version = run(site.build / "src/cmd/etcd", "--version").stdout
    for host in site.hosts.values():
        assert host.sh("/proc/%d/exe --version" % host.main_pid()) == version
    site.admin.sh("etcdutl snapshot status $(ls %s/before-upgrade-*.db | head -n 1)" % FOLDER)
    assert changes_nothing(site.play("upgrade"))


def no_alert_fires(site):
    def query(text):
        status, output, _ = site.admin.try_sh("promtool query instant -o json http://127.0.0.1:9090 '%s'" % text)
        return [] if status else json.loads(output)
    for host in site.hosts.values():
        host.sh("etcd-backup --check && systemctl start etcd-drill")
        assert host.sh("systemctl is-active etcd-drill.timer")
    site.hosts["etcd1"].sh(OLD_DRILL)
    site.admin.write("/usr/share/coracle/monitoring/alerts.yml", (ROOT / "packaging/monitoring/alerts.yml").read_text())
    site.admin.sh("sed s/15s/2s/g %s/prometheus.yml >/tmp/p.yml; "
                  "systemd-run --unit scraper prometheus --config.file /tmp/p.yml --storage.tsdb.path /tmp/p" % FOLDER)
    wait_for(lambda: len(query("coracle_archive_healthy == 1")) == 3 and len(query("sum_over_time(up[1m]) > 5")) == 9,
             "the rules have seen all members, backups and archivers", 300)
    # The tight disks have cost old snapshots.
    assert query('ALERTS{alertname="EtcdRestorePointsLost",kind="snapshot"}')
    assert not query('ALERTS unless ALERTS{alertname="EtcdRestorePointsLost",kind="snapshot"}'), query("ALERTS")
    site.admin.sh("systemctl stop scraper")
    for host in site.hosts.values():
        host.sh("mount -o remount,size=1g /srv/disk")
    del site.variables["coracle_backup"]["BACKUP_ARCHIVE"]


def renew_grow_and_replace(site):
    first_key = site.hosts["etcd2"].read("/etc/etcd/tls/backup.pem")
    with site.writer():
        site.play("renew")
        site.add("etcd4")
        site.add("etcd5")
        site.play("deploy")
        assert len(site.admitting(first_key)) == 5
        site.lose("etcd2")
        site.add("etcd2", 22)
        site.play("replace -e coracle_member=etcd2")
    assert site.members().keys() == site.hosts.keys() and not site.admitting(first_key)


def lose_all_and_restore(site):
    written, = json.loads(site.ctl("get caller -w json"))["kvs"]
    site.admin.sh(". %s/env.sh; ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS##*,} etcdctl snapshot save /root/etcd.db" % FOLDER)
    for name in list(site.hosts):
        site.lose(name)
        site.add(name)
    site.play("restore -e coracle_snapshot=etcd.db -e coracle_confirm=true")
    assert json.loads(site.ctl("get caller -w json"))["kvs"] == [written] and len(site.members()) == 5


def emptied_host(site):
    site.hosts["etcd1"].sh("rm -r /srv/disk/etcd/member")
    site.refuses("upgrade", "etcd1 has no data")


if __name__ == "__main__":
    main(hosts, old_release, rules_of_0_3_0, new_packages, one_host_by_apt, upgrade, no_alert_fires,
         renew_grow_and_replace, lose_all_and_restore, emptied_host)
    check_all_ran()

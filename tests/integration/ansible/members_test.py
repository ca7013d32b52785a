"""A cluster grows to five, and members are replaced and removed.

    members_test.py BUILD
"""
from integration.manual.ledger import check_all_ran

from rig import SECRET, deployed, main

DRILL_METRICS = "/var/lib/prometheus/node-exporter/etcd-drill.prom"


def learners(site):
    return [name for name, member in site.members().items() if member.get("isLearner")]


def grow(site):
    before = site.pids()
    site.add("etcd4", coracle_data_dir="/srv/etcd")
    site.add("etcd5")
    with site.writer():
        site.kill("deploy", "Start etcd4")
        site.play("deploy")
    assert len(site.members()) == 5 and not learners(site) and before < site.pids()


def replace_a_lost_host(site):
    old, key = site.members()["etcd3"], site.hosts["etcd3"].read("/etc/etcd/tls/backup.pem")
    assert len(site.admitting(key)) == 5
    with site.writer():
        site.lose("etcd3")
        site.refuses("replace -e coracle_member=etcd3", "etcd3 cannot be reached")
        site.add("etcd3", 23)
        site.kill("replace -e coracle_member=etcd3", "Set its data aside")
        site.kill("replace -e coracle_member=etcd3", "Turn on backups")
        successor = site.members()["etcd3"]
        site.follow("Replace or remove a member")
    assert site.members()["etcd3"] == successor != old and not learners(site) and not site.admitting(key)


def read_replica(site):
    site.inventory["etcd4"]["coracle_replica"] = "true"
    site.hosts["etcd4"].write(DRILL_METRICS, "coracle_archive_drill_failed 1\n")  # from the timer of 0.4.0
    with site.writer():
        site.play("replace -e coracle_member=etcd4")
    site.hosts["etcd4"].sh("test ! -e " + DRILL_METRICS)
    site.hosts["etcd4"].sh("ls /srv/etcd/old-*/member/wal")
    del site.inventory["etcd4"]["coracle_replica"]
    site.refuses("deploy", "etcd4: is a read replica")
    site.inventory["etcd4"]["coracle_replica"] = "true"


def remove(site):
    site.hosts["etcd5"].write("/etc/systemd/system/etcd-archive.service", "[Service]\nExecStart=/bin/sleep infinity\n")
    site.hosts["etcd5"].sh("systemctl daemon-reload && systemctl start etcd-archive")  # the operator's own job
    site.hosts["etcd5"].sh("grep %s /etc/etcd/backup.conf >>/etc/etcd/backup.secrets" % SECRET)
    key = site.hosts["etcd5"].read("/etc/etcd/tls/backup.pem")
    with site.writer():
        with site.down("etcd2"):
            site.refuses("remove -e coracle_member=etcd5 -e coracle_timeout=2", "no majority")
        site.kill("remove -e coracle_member=etcd5", "Set its data aside")
        with site.down("etcd2"):
            site.follow("Replace or remove a member", 2, fails_with="done, but not etcd2")
        site.refuses("deploy", "etcd5: was removed")
        del site.inventory["etcd5"]
        site.play("deploy")
    assert len(site.members()) == 4 and learners(site) == ["etcd4"]
    assert not site.admitting(key) and "etcd5" not in site.ctl("user list")
    site.hosts["etcd5"].sh("! systemctl is-enabled etcd && ls /var/lib/etcd/old-*/member/wal")
    site.hosts["etcd5"].sh("systemctl is-active etcd-archive && ! systemctl is-active etcd-backup.timer etcd-backup-metrics.socket")
    site.hosts["etcd5"].sh("! grep -r -e 'PRIVATE KEY' -e %s /etc/etcd" % SECRET)


if __name__ == "__main__":
    main(deployed, grow, replace_a_lost_host, read_replica, remove)
    check_all_ran()

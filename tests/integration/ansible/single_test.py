"""A cluster of one, whose inventory holds only a DNS name, and whose login needs sudo. It grows to two and shrinks again.

    single_test.py BUILD
"""
from harness.waiting import wait_for

from rig import FOLDER, SECRET, main

NAME = "one.example.test"
HOSTS_LINE = "echo 192.168.0.11 %s >>/etc/hosts" % NAME


def host(site):
    for each in site.admin, site.add(NAME, 11):
        each.sh(HOSTS_LINE)
    site.inventory[NAME] = {}
    site.offer()


def mistakes_in_variables(site):
    site.hosts[NAME].write("/data/of-another-service", "")
    site.refuses("deploy -e coracle_data_dir=/data", "files in coracle_data_dir")
    site.refuses("deploy -e coracle_datadir=/data", "Did you mean coracle_data_dir?")
    site.variables["coracle_backup"] = {"AWS_SECRET_ACCESS_KEY": "{{ vault_secret }}", "BACKUP_ARCHIVE": None}
    site.refuses("deploy", "coracle_backup: uses a variable that is undefined")
    site.variables["vault_secret"] = SECRET


def deploy(site):
    site.variables["coracle_settings"] = {"quota-backend-bytes": 3 * 10**6}
    site.play("deploy")
    site.hosts[NAME].sh("grep %s /etc/etcd/backup.conf && ! systemctl is-enabled etcd-archive" % SECRET)
    site.hosts[NAME].sh("grep ETCD_JOIN /etc/etcd/etcd.conf")
    site.refuses("remove -e coracle_member=" + NAME, "is the only voter")
    site.hosts[NAME].write("/etc/etcd/backup.secrets", "AWS_SECRET_ACCESS_KEY=revoked\n")
    site.play("deploy", "overrides AWS_SECRET_ACCESS_KEY")
    site.hosts[NAME].write("/etc/etcd/backup.secrets", "")


def raise_a_full_quota(site):
    put = ". %s/env.sh; head -c 1000000 /dev/urandom | etcdctl put $(date +%%N)" % FOLDER
    wait_for(lambda: "space exceeded" in site.admin.try_sh(put)[2], "the quota is full")
    site.variables["coracle_settings"] = {"quota-backend-bytes": 10**9, "auto-compaction-at-quota": 0}
    site.play("deploy", "coracle_allow_downtime")
    site.play("deploy -e coracle_allow_downtime=true", "NOSPACE")
    site.ctl("alarm disarm")
    site.admin.sh(put)


def move_to_another_host(site):
    site.add("etcd2").sh(HOSTS_LINE)
    site.play("deploy")
    site.play("remove -e coracle_member=" + NAME)
    assert list(site.members()) == ["etcd2"]


if __name__ == "__main__":
    main(host, mistakes_in_variables, deploy, raise_a_full_quota, move_to_another_host, sudo=True)

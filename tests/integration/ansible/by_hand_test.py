"""replace, restore and upgrade of a cluster that was set up by hand, with its own names, ports, folders and CA.

    by_hand_test.py BUILD
"""
import json
import re
import shutil

from harness.packages import make_deb

from rig import THREE, main

SETTINGS = """ETCD_NAME=own-{name}
ETCD_DATA_DIR=/var/lib/etcd/own
ETCD_LISTEN_CLIENT_URLS=https://{ip}:4001
ETCD_ADVERTISE_CLIENT_URLS=https://{ip}:4001
ETCD_LISTEN_PEER_URLS=http://{ip}:7001
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{ip}:7001
ETCD_INITIAL_CLUSTER={cluster}
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_CERT_FILE=/etc/etcd/{name}.crt
ETCD_KEY_FILE=/etc/etcd/{name}.key
ETCD_MAX_TXN_OPS=500
"""
MEMBER = "/var/lib/etcd/own/member"
PASSWORD = "a-password-of-root"
RESTORE = "restore -e coracle_snapshot=etcd.db -e coracle_confirm=true"


def ctl(site, words):
    return site.admin.sh("cd; etcdctl --endpoints https://192.168.0.11:4001 --cacert pki/ca.crt --user root:%s "
                         "--command-timeout 60s %s" % (PASSWORD, words))


def ids(site):
    return {each["name"]: each["ID"] for each in json.loads(ctl(site, "member list -w json"))["members"]
            if not each.get("isLearner")}


def own_files(site):
    return [site.hosts[name].sh("find /etc/etcd /etc/systemd/system -type f | sort | xargs cksum; systemctl is-enabled etcd")
            for name in THREE]


def set_up(site, name, members, starts=True):
    host = site.hosts[name]
    shutil.copy(next(site.work.glob("coracle_2.0_*.deb")), host.outside("/root/coracle.deb"))
    host.sh("dpkg -i /root/coracle.deb")
    site.admin.sh("etcdutl cert create /root/pki %s=%s" % (name, host.address))
    for file in name + ".crt", name + ".key":
        host.write("/etc/etcd/" + file, site.admin.read("/root/pki/" + file))
    cluster = ",".join("own-%s=http://%s:7001" % (each, site.hosts[each].address) for each in members)
    host.write("/etc/etcd/etcd.conf", SETTINGS.format(name=name, ip=host.address, cluster=cluster))
    if starts:
        host.sh("systemctl enable --now --no-block etcd")


def cluster(site):
    site.offer()
    for name in THREE:
        site.add(name)
    for name in THREE:
        set_up(site, name, THREE)
    for host in site.hosts.values():
        host.sh("systemctl start etcd")
    for words in "user add root:" + PASSWORD, "auth enable", "put key saved", "snapshot save etcd.db", "put key lost":
        ctl(site, words)
    site.variables = {"coracle_etcdctl": {"cacert": "/root/pki/ca.crt", "user": "root:" + PASSWORD}}


def another_cluster(site):
    site.add("etcd4")
    site.refuses(RESTORE, "etcd4: has no settings of etcd")
    set_up(site, "etcd4", ["etcd4"])
    site.hosts["etcd4"].sh("systemctl start etcd")
    site.refuses(RESTORE, "hosts of different clusters")
    site.refuses("replace -e coracle_member=etcd4", "another cluster")
    del site.inventory["etcd4"]
    site.variables["coracle_etcdctl"]["endpoints"] = "https://192.168.0.14:4001"


def replace(site):
    files, before = own_files(site), ids(site)
    site.kill("replace -e coracle_member=etcd3", "Start etcd3")
    assert PASSWORD not in site.play("replace -e coracle_member=etcd3 -vvv") + site.hosts["etcd1"].sh("journalctl -a -o verbose")
    assert [name for name, new in ids(site).items() if new != before[name]] == ["own-etcd3"] and own_files(site) == files


def restore_a_lost_majority(site):
    files = own_files(site)
    for name in "etcd2", "etcd3":
        site.hosts[name].sh("systemctl stop etcd; rm -r " + MEMBER)
    assert '"level' not in site.play("replace -e coracle_member=etcd3", "No member answers with a quorum")
    site.hosts["etcd4"].sh("systemctl stop etcd")
    shutil.copytree(site.hosts["etcd4"].outside(MEMBER), site.hosts["etcd3"].outside(MEMBER))
    site.hosts["etcd4"].sh("systemctl start etcd")
    site.hosts["etcd3"].sh("chown -R etcd: " + MEMBER)
    assert "unknown" not in site.play("restore -e coracle_survivor=newest -e coracle_confirm=true", "different clusters")
    site.hosts["etcd3"].sh("rm -r " + MEMBER)
    site.play("restore -e coracle_survivor=newest -e coracle_confirm=true")
    assert ctl(site, "get key") == "key\nlost\n" and len(ids(site)) == 3 and own_files(site) == files
    site.restored = site.play(RESTORE)
    assert "etcd1 holds newer data" in site.restored
    assert ctl(site, "get key") == "key\nsaved\n" and len(ids(site)) == 3 and own_files(site) == files


def undo_with_a_new_host_between(site):
    """The interrupted command must find its record, although the hosts have no token and one has a new address."""
    undo = re.search(r"To undo this restore: .*coracle\.etcd\.([^\"]*)", site.restored)[1] + " -e coracle_confirm=true"
    site.kill(undo, "Turn on backups")
    assert ctl(site, "get key") == "key\nlost\n"
    ctl(site, "put key saved")
    site.lose("etcd3")
    site.add("etcd3", 23)
    site.admin.sh("rm /root/pki/etcd3*")
    set_up(site, "etcd3", THREE, starts=False)
    site.play("replace -e coracle_member=etcd3")
    assert "has read no backup" in " ".join(site.play(undo).split())
    assert ctl(site, "get key") == "key\nsaved\n"


def upgrade_saves_the_hosts_own_cluster(site):
    site.offer(make_deb(site.build, site.work, "3.0"))
    site.play("upgrade")
    site.admin.sh("grep saved /root/coracle/production/before-upgrade-*.db && ! ls -d /root/coracle/*/pki*")


if __name__ == "__main__":
    main(cluster, another_cluster, replace, restore_a_lost_majority, undo_with_a_new_host_between,
         upgrade_saves_the_hosts_own_cluster)

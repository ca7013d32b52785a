"""deploy, on hosts with ufw, with firewalld and without a firewall.

    deploy_test.py BUILD
"""
import base64

from harness.programs import need
from harness.waiting import wait_for
from integration.manual.ledger import check_all_ran

from rig import FOLDER, SECRET, START_FIREWALLD, START_UFW, THREE, changes_nothing, main


def hosts(site):
    need("promtool")
    for name in THREE:
        site.add(name)
    site.offer()


def firewalls(site):
    site.hosts["etcd1"].sh(START_UFW)
    site.hosts["etcd2"].sh(START_FIREWALLD)


def refusals(site):
    output = site.play("deploy --check")
    assert "etcd3: bootstrap the cluster" in output and "etcd2: open port 2379 for any" in output, output
    site.admin.sh("! ls /root/coracle/")
    site.hosts["etcd1"].sh("! dpkg -s coracle")
    site.refuses("deploy --limit etcd1,localhost", "do not take --limit")
    with site.down("etcd3"):
        site.refuses("deploy", "etcd3: cannot be reached")
    third = site.hosts["etcd3"]
    third.write("/etc/default/etcd", 'ETCD_DATA_DIR="/srv/old data"\n')
    third.write("/srv/old data/member/snap/db", "of an etcd that is stopped")
    site.refuses("deploy", "etcd3 has data of etcd in /srv/old data")
    third.sh("rm -r /etc/default/etcd '/srv/old data'")


def first_deploy(site):
    site.kill("deploy", lambda: "Write keys" in site.admin.read("/root/output") and site.pids() != {0})
    site.follow("Deploy")
    site.follow("Deploy", 2)
    assert "true" in site.ctl("auth status")
    site.admin.sh("sed /rule_files/d %s/prometheus.yml >/tmp/p.yml; promtool check config /tmp/p.yml" % FOLDER)
    for host in site.hosts.values():
        host.sh("set -e; etcd-backup --check; etcd doctor; for unit in etcd etcd-backup.timer systemd-timesyncd; do "
                "systemctl is-active $unit; systemctl is-enabled $unit; done")
    assert reachable(site, 2380) == {"etcd3"} and reachable(site, 2381) == set(THREE)


def reachable(site, port):
    return {name for name, host in site.hosts.items()
            if site.admin.try_sh("timeout 5 bash -c ': </dev/tcp/%s/%d'" % (host.address, port))[0] == 0}


def second_run_changes_and_tells_nothing(site):
    output = site.play("deploy -vvvv --diff")
    assert changes_nothing(output), output[-1000:]
    key = site.hosts["etcd1"].read("/etc/etcd/tls/peer.pem")
    logs = output + site.hosts["etcd1"].sh("journalctl -a -o verbose")
    for secret in (SECRET, site.admin.read(FOLDER + "/root.password").strip(), "PRIVATE KEY",
                   base64.b64encode(key.encode()).decode()[-120:-60]):
        assert secret not in logs, secret


def changed_settings(site):
    before = site.pids()
    with site.writer():
        site.variables["coracle_settings"] = {"quota-backend-bytes": "much"}
        site.play("deploy", "much")
        assert site.pids() == before
        site.variables |= {"coracle_settings": {"quota-backend-bytes": 10**9}, "coracle_monitors": ["192.168.7.0/24"]}
        site.kill("deploy", "spare etcd2")
        site.play("deploy")
    assert not site.pids() & before and reachable(site, 2381) == {"etcd3"}
    for host in site.hosts.values():
        host.sh("curl -s http://%s:2381/metrics | awk '/^etcd_server_quota_backend_bytes/ && $2 == 1e9' | grep ." % host.address)


def changed_users_and_stopped_members(site):
    key = site.admin.read(FOLDER + "/clients/app.pem")
    assert site.admitting(key) == set(THREE)
    for host in site.hosts.values():
        host.sh("systemctl stop etcd")
    site.admin.sh("cp -a %s /root/stale" % FOLDER)
    site.variables["coracle_users"] = {"app": "absent", "viewer": {"/": "read"}}
    site.play("deploy")
    assert site.ctl("user list").split() == [name + "-backup" for name in THREE] + ["root", "viewer"]
    site.refuses("renew -e coracle_dir=stale", "has newer CAs or revocations")
    assert not site.admitting(key)


def emptied_hosts_bootstrap_nothing(site):
    for host in site.hosts.values():
        host.sh("systemctl stop etcd; rm -r /var/lib/etcd/member")
    for host in site.hosts.values():
        host.sh("systemctl start --no-block etcd")
    for host in site.hosts.values():
        wait_for(lambda: host.sh("systemctl show etcd -p NRestarts --value") != "0\n", "the start fails")
    site.refuses("deploy", "no host has its data")
    site.admin.sh("rm -r " + FOLDER)
    site.refuses("deploy", "belongs to a cluster whose folder is not")


if __name__ == "__main__":
    main(hosts, firewalls, refusals, first_deploy, second_run_changes_and_tells_nothing, changed_settings,
         changed_users_and_stopped_members, emptied_hosts_bootstrap_nothing)
    check_all_ran()

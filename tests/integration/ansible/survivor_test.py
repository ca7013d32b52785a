"""restore after a lost majority takes the survivor with the newest data, with the writes that only its log has.

    survivor_test.py BUILD
"""
import json

from integration.manual.ledger import check_all_ran

from rig import FOLDER, THREE, main

HEADING = "Recover from quorum loss"


def deploy(site):
    """The read replica comes first in the inventory, and will have older data."""
    site.add("etcd4", coracle_replica="true")
    for name in THREE:
        site.add(name)
    site.offer()
    # A leader that is cut off must accept one more write.
    site.variables["coracle_settings"] = {"heartbeat-interval": 500, "election-timeout": 5000}
    site.play("deploy")
    site.follow(HEADING, fails_with="has a quorum")


def lose_the_majority(site):
    site.admin.sh(". %s/env.sh; etcdctl snapshot save /root/etcd.db" % FOLDER)
    site.hosts["etcd4"].sh("systemctl stop etcd")
    site.ctl("move-leader %x" % site.members()["etcd3"]["ID"])
    site.seen = json.loads(site.ctl("put key applied -w json"))["header"]["revision"]
    # etcd3 cannot tell this write from one that the others have acknowledged.
    site.hosts["etcd3"].sh("for peer in 11 12; do ip route add blackhole 192.168.0.$peer; done; . /etc/profile.d/coracle*; "
                           "! ETCDCTL_ENDPOINTS=https://192.168.0.13:2379 etcdctl put key logged")
    for name in "etcd1", "etcd2":
        site.lose(name)
        site.add(name)
    site.hosts["etcd3"].sh("ip route flush type blackhole")


def every_way_leads_to_the_survivor(site):
    assert "no member has a leader" in site.admin.try_sh(". %s/env.sh; etcdctl snapshot save /root/x" % FOLDER)[2]
    site.refuses("replace -e coracle_member=etcd1", "coracle_survivor=newest")
    site.refuses("restore -e coracle_snapshot=etcd.db", "etcd4 does not answer, and may hold newer data. "
                 "etcd3 holds newer data, up to revision %d. To keep it" % site.seen)
    site.follow(HEADING, fails_with="newest data on etcd4, etcd3")
    assert site.hosts["etcd3"].main_pid()


def recover(site):
    site.variables["coracle_confirm"] = True
    assert site.follow(HEADING).count("A nightly backup has just succeeded") == 4
    found = json.loads(site.ctl("get key -w json"))
    assert site.ctl("get key") == "key\nlogged\n" and found["header"]["revision"] > site.seen + 1
    assert len(site.members()) == 4
    site.hosts["etcd3"].sh("cd /var/lib/etcd && ls old-*/member/wal && ! ls -d restore-*")


def the_standby_takes_over(site):
    """As docs/operating/standby.md says."""
    site.ctl("put key shared")
    site.hosts["etcd4"].sh(". /etc/profile.d/coracle*; ETCDCTL_ENDPOINTS=https://192.168.0.14:2379 etcdctl get key")
    for name in THREE:
        site.lose(name)
        del site.inventory[name]
    site.inventory["etcd4"]["coracle_replica"] = "false"
    site.follow(HEADING)
    assert site.ctl("get key") == "key\nshared\n" and list(site.members()) == ["etcd4"]


if __name__ == "__main__":
    main(deploy, lose_the_majority, every_way_leads_to_the_survivor, recover, the_standby_takes_over)
    check_all_ran()

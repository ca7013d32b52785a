"""restore over a running cluster, and after the loss of all hosts; over IPv6 and with a recent Ansible.

    restore_test.py BUILD
"""
import json
import time

from harness.waiting import wait_for
from integration.manual.ledger import check_all_ran

from rig import FOLDER, THREE, deployed, main

RESTORE = "restore -e coracle_snapshot=etcd.db"


def put(site, value):
    return json.loads(site.ctl("put key %s -w json" % value))["header"]["revision"]


def backups(site):
    site.admin.sh("systemd-run --unit follower sh -c '. %s/env.sh; exec etcd-backup follow /backups/archive'" % FOLDER)
    wait_for(lambda: "restorable" in site.admin.try_sh("etcd-backup list /backups/archive")[1], "the first base")
    put(site, "saved")
    site.admin.sh(". %s/env.sh; etcdctl snapshot save /root/etcd.db" % FOLDER)
    for value in ("archived", "too-late"):
        site.moment, revision = time.time(), put(site, value)
        wait_for(lambda: " to %d," % revision in site.admin.sh("etcd-backup list /backups/archive"), "it is archived")
    site.archived_revision = revision
    site.admin.sh("systemctl stop follower")


def refusals(site):
    site.follow("Restore", fails_with="replaces all their data")
    site.refuses("restore -e coracle_snapshot=production.ini", "snapshot status")
    with site.down("etcd1"):
        site.refuses(RESTORE + " -e coracle_confirm=true", "etcd1: cannot be reached")
    site.cut_off_during(RESTORE + " -e coracle_confirm=true", "Read the backup", "etcd3")
    assert "Record the restore" not in site.admin.read("/root/output")
    assert site.ctl("get key") == "key\ntoo-late\n"


def another_inventory_of_the_same_name(site):
    """It has the same folder, as `staging/hosts` and `production/hosts` do."""
    production, site.inventory = site.inventory, {}
    site.add("etcd9")
    site.refuses(RESTORE + " -e coracle_confirm=true", "still serves outside the inventory")
    site.refuses("remove -e coracle_member=etcd3", "leads to none of etcd1, etcd2")
    site.lose("etcd9")
    site.inventory = production


def over_a_running_cluster(site):
    seen, before = put(site, "lost"), site.pids()
    site.kill(RESTORE + " -e coracle_confirm=true --forks 1",
              lambda: "Swap the data" in site.admin.read("/root/output") and site.pids() != before)
    site.refuses("deploy", "A restore is not complete")
    site.kill(RESTORE, "Turn on backups")
    assert site.ctl("get key") == "key\nsaved\n" and put(site, "new") > seen
    site.play(RESTORE)
    assert site.ctl("get key") == "key\nnew\n"
    for name in THREE:
        assert len(site.hosts[name].sh("ls -d /var/lib/etcd/old-*/member").split()) == 1


def after_the_loss_of_everything(site):
    """No disk or backup is left that shows the earlier restore, so only the archive's revisions can be passed."""
    put(site, "lost")
    for name in THREE:
        site.lose(name)
        site.add(name)
    site.refuses("deploy", "no host has its data")
    site.admin.sh("rm -r " + FOLDER)
    site.add("etcd4", coracle_replica="true")
    site.variables["coracle_backup"]["BACKUP_ARCHIVE"] = "/backups/archive"
    moment = site.admin.sh("date -ud @%f +%%FT%%T.%%NZ" % site.moment).strip()
    site.play("restore -e coracle_archive=/backups/archive -e coracle_time=%s -e coracle_confirm=true" % moment)
    assert site.ctl("get key") == "key\narchived\n"
    assert put(site, "new") > site.archived_revision + 999_000_000
    assert site.members()["etcd4"]["isLearner"]
    wait_for(lambda: "restorable" in site.hosts["etcd1"].try_sh("etcd-backup list /backups/archive")[1], "a host archives")


def into_another_archive(site):
    """The former archive stays the history of the former cluster."""
    def timelines(archive):
        return site.hosts["etcd1"].sh("etcd-backup list " + archive).count("restorable")

    site.variables["coracle_backup"]["BACKUP_ARCHIVE"] = "/backups/next"
    site.kill(RESTORE + " -e coracle_confirm=true", "Turn on backups")
    put(site, "new")
    wait_for(lambda: "restorable" in site.hosts["etcd1"].try_sh("etcd-backup list /backups/next")[1], "the new archive")
    site.play(RESTORE)
    assert timelines("/backups/archive") == timelines("/backups/next") == 1


if __name__ == "__main__":
    main(deployed, backups, refusals, another_inventory_of_the_same_name, over_a_running_cluster,
         after_the_loss_of_everything, into_another_archive, ipv6=True, recent_ansible=True)
    check_all_ran()

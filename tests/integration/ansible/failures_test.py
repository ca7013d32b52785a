"""No failure of restore, upgrade or replace leaves the backups off, and each ends with what is done and what remains.

    failures_test.py BUILD [--recent] [CASE...]

A run for each task would take an hour. So in one run, each task first fails on one host, the test looks at that result
and at the hosts, and the task then runs for real. That shows what a failure or a kill would leave, because no task runs
after a failure. The two exceptions, a failed removal and a host that cannot be configured, have runs of their own.
"""
import json
import re
import sys
from pathlib import Path

from harness.packages import make_deb
from harness.waiting import wait_for

from rig import FOLDER, THREE, changes_nothing, deployed, main, patched, read_only

RESTORE = "restore -e coracle_snapshot=etcd.db -e coracle_confirm=true"
REPLACE = "replace -e coracle_member=etcd3"
UNITS = "etcd-backup.timer etcd-archive.service etcd-backup-metrics.socket"
SERVES = "The data is restored, and the cluster serves"
FAIL_FIRST = """
import json, time
from unittest import mock
real_run = ActionModule.run

def run(self, tmp=None, task_vars=None):
    if "playbook" not in self._task.args and task_vars["inventory_hostname"] in ("localhost", "etcd3"):
        with mock.patch.object(self, "take_step", side_effect=AnsibleConnectionFailure("cut off")):
            Path("/root/part").write_text(json.dumps([self._task.name, real_run(self, tmp, task_vars)]))
        failure = Path("/root/part").rename("/root/failure")
        while failure.exists():
            time.sleep(0.05)
    return real_run(self, tmp, task_vars)

ActionModule.run = run
"""
FAIL_REMOVAL = """
from unittest import mock
STEPS["remove"] = mock.Mock(side_effect=AnsibleConnectionFailure("cut off"))
"""
NEVER_ENDS_A_RUN = ("Write keys, rules and settings", "Give the restored cluster")


def check_on(site, units, names=THREE):
    """Another host's task may be restarting its archiver."""
    def is_on(name):
        said = site.hosts[name].try_sh("systemctl is-enabled {0}; systemctl is-active {0}".format(units))[1]
        return set(said.split()) == {"enabled", "active"}
    wait_for(lambda: all(map(is_on, names)), "%s are on at %s" % (units, names))


def check_backups_work(site, names):
    check_on(site, UNITS + " etcd", names)
    revision = json.loads(site.ctl("put probe 1 -w json"))["header"]["revision"]
    for host in map(site.hosts.get, names):
        host.sh("systemctl start etcd-backup")
        wait_for(lambda host=host: str(revision) in host.try_sh("etcd-backup list /srv/archive")[1], "it is archived", 300)


def check_last_lines(output, *texts):
    last_task = output.rpartition("TASK [")[2]
    print(last_task)
    assert all(text in last_task for text in texts), texts


def fail_each_task(site, words, running_members):
    """Returns the outcome by task. `running_members` says which members an outcome must leave running."""
    outcomes, failure = {}, Path(site.admin.outside("/root/failure"))

    def look(playing):
        while wait_for(lambda: failure.exists() or playing.poll() is not None, "a task fails", 1500) and failure.exists():
            task, result = json.loads(failure.read_text())
            outcome = outcomes[task] = "\n".join(result.get("outcome", []))
            assert "To do: " in outcome or task.startswith(NEVER_ENDS_A_RUN), (task, result)
            check_on(site, UNITS)
            check_on(site, "etcd", running_members(outcome))
            failure.unlink()

    with patched(site, FAIL_FIRST):
        output = site.play(words, meanwhile=look).partition("TASK [Choose the hosts]")[2]
    ran = {task for task, results in re.findall(r"TASK \[(.*)\].*\n((?:.+\n)*)", output) if re.search("(?m)^(ok|changed)", results)}
    assert ran - outcomes.keys() <= {"Print what the backup holds"}, ran - outcomes.keys()
    print("%d tasks have failed" % len(outcomes))
    return outcomes


def deploy(site):
    """The snapshot has no authentication, and lacks the user of one host's backups."""
    site.variables["coracle_backup"]["BACKUP_ARCHIVE"] = "/srv/archive"
    deployed(site)
    for words in ("put key saved", "auth disable", "user delete etcd2-backup", "snapshot save /root/etcd.db",
                  "user add etcd2-backup --no-password", "user grant-role etcd2-backup root", "auth enable"):
        site.admin.sh(". %s/env.sh; ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS##*,} etcdctl %s" % (FOLDER, words))


def each_task_of_restore(site):
    outcomes = fail_each_task(site, RESTORE, lambda said: THREE if SERVES in said or "replaced no data" in said else ())
    assert "replaced no data" in outcomes["Record the restore"] and "has begun" in outcomes["Swap the data"]
    assert SERVES in outcomes["Wait for the cluster"]


def each_task_of_upgrade(site):
    site.offer(make_deb(site.build, site.work, "3.0"))
    outcome = fail_each_task(site, "upgrade", lambda _: THREE)["Install the package on etcd2"]
    assert "Done: serve with the new package (etcd1)" in outcome and "package (etcd2, etcd3)" in outcome, outcome
    output = site.play("upgrade")
    assert changes_nothing(output) and output.count("No backup was made") == 3, output


def each_task_of_replace(site):
    outcome = fail_each_task(site, REPLACE, lambda said: THREE if "Done: join" in said else THREE[:2])["Start etcd3"]
    assert "Done: remove the old member etcd3" in outcome and "To do: join the cluster (etcd3)" in outcome, outcome


def restore_with_a_broken_host(site):
    with read_only(site.hosts["etcd1"], "/etc/etcd"):
        check_last_lines(site.play(RESTORE, "Read-only"), SERVES, "To do: write keys and settings, and start the member (etcd1)")
    assert "Status: true" in site.ctl("auth status")
    check_backups_work(site, THREE[1:])
    site.refuses("deploy", "A restore is not complete")
    with read_only(site.hosts["etcd1"], "/backups"):
        check_last_lines(site.play(RESTORE, "the nightly backup has failed"), SERVES, "To do: check the backups")
    assert site.ctl("get probe")
    check_backups_work(site, THREE)
    site.play("deploy")


def restore_loses_a_host(site):
    with read_only(site.hosts["etcd3"], "/etc/etcd"):
        site.play(RESTORE, "Read-only")
    site.ctl("put key later")
    site.lose("etcd3")
    site.add("etcd3", 24)
    site.play(REPLACE)
    site.play("deploy")
    assert site.ctl("get key") == "key\nlater\n"


def the_removal_fails(site):
    with patched(site, FAIL_REMOVAL):
        check_last_lines(site.play(REPLACE, "cut off"), "was started again", "To do: remove the old member etcd3")
    check_backups_work(site, THREE)


def replace_beside_a_broken_host(site):
    site.lose("etcd3")
    site.add("etcd3", 23)
    with read_only(site.hosts["etcd2"], "/etc/etcd"):
        check_last_lines(site.play(REPLACE, "Read-only"), "Done: join the cluster (etcd3)", "To do: write keys and settings (etcd2)")
    check_backups_work(site, THREE)
    members = site.members()
    site.play(REPLACE)
    assert site.members() == members


if __name__ == "__main__":
    cases = [each_task_of_restore, each_task_of_upgrade, each_task_of_replace, restore_with_a_broken_host,
             restore_loses_a_host, the_removal_fails, replace_beside_a_broken_host]
    main(deploy, *([case for case in cases if case.__name__ in sys.argv] or cases), recent_ansible="--recent" in sys.argv)

"""The previous release's playbooks deploy a cluster, and today's go on with its inventory and folder. Then the operator
makes a mistake in each variable and with each playbook, while a client writes. Each mistake is refused before a change, or
stops at one host and is undone by the corrected run.

    mistakes_test.py BUILD [KEEP.tar.xz]     writes what that release has made, for kept_folder_test.py
"""
import contextlib
import json
import shutil
import sys

from harness import foreign
from harness.packages import make_deb, previous_tree

from rig import FOLDER, START_UFW, THREE, changes_nothing, main

RESTORE = "restore -e coracle_confirm=true"
ARCHIVE = RESTORE + " -e coracle_archive=archive"
# The playbook, the variable without its prefix, its wrong value, and a part of the refusal. HOST: only for that host.
REFUSED = [
    ("deploy", "clients", "192.168.9.0/24", "lock out connected clients: 192.168.0.10 from port 2379"),
    ("deploy", "monitors", "192.168.0.0/33", "192.168.0.0/33 is no address"),
    ("deploy", "etcd2:name", "etcd7", "has the data of a member with another name"),
    ("deploy", "etcd2:address", "192.168.0.21", "has a new address"),
    ("deploy", "etcd2:replica", "true", "etcd2 votes"),
    ("deploy", "data_dir", "/var/lib/ectd", "has data of etcd in /var/lib/etcd"),
    ("deploy", "firewall", "flase", "coracle_firewall must be true or false"),
    ("deploy", "time_sync", "chrony", "coracle_time_sync must be true or false"),
    ("deploy", "settings", {"quota-backend-byte": 10**9}, "Did you mean quota-backend-bytes?"),
    ("deploy", "settings", {"quota-backend-bytes": 8}, "more than the new quota"),
    ("deploy", "users", {"app": {"caller": "rw"}}, "coracle_users.app must be"),
    ("deploy", "backup", {"BACKUP_KEY_FILE": "/etc/etcd/absent"}, "etcd1 lacks /etc/etcd/absent"),
    ("deploy", "backup_key_file", "production.ini", "other lines than keys"),
    ("upgrade", "package", "absent", "needs one package"),
    ("upgrade", "package", "older", "This is a downgrade: etcd1 from 2.0 to 1.0"),
    ("upgrade", "timeout", "5m", "coracle_timeout must be a number"),
    ("upgrade", "allow_downtime", "never", "coracle_allow_downtime must be true or false"),
    ("upgrade", "etcdctl", "--user root", "coracle_etcdctl must be a dictionary"),
    ("renew", "new_ca", "ca.crt", "coracle_new_ca must be true or false"),
    ("renew", "confirm", "all", "coracle_confirm must be true or false"),
    ("remove", "member", "etcd33", "has never been a member"),
    ("replace -e coracle_member=etcd3", "etcd3:address", "192.168.0.31", "does not have the address"),
    (ARCHIVE, "dir", "elsewhere", "New CAs lock out every client"),
    (ARCHIVE, "settings", {"election-timeout": "soon"}, "would not start"),
    (RESTORE, "snapshot", "absent.db", "absent.db"),
    (RESTORE, "archive", "absent", "/root/absent"),
    (ARCHIVE, "time", "teatime", "teatime"),
    (ARCHIVE, "revision", 10**12, "1000000000000"),
    (ARCHIVE, "timeline", 7, "nothing to restore"),
]
# Mistakes that only a trial shows.
STOPPED = [
    ("settings", {"listen-client-urls": "https://127.0.0.1:2379"}, "serves worse"),
    ("backup", {"BACKUP_ARCHIVE": "s3://absent/archive", "AWS_ENDPOINT_URL": "http://127.0.0.1:9", "AWS_REGION": "r",
                "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}, "the continuous backup does not work"),
    ("backup", {"BACKUP_DIR": "/usr/backups", "BACKUP_ARCHIVE": "/backups/archive"}, "the nightly backup has failed"),
]


@contextlib.contextmanager
def mistaken(site, variable, value):
    host, _, name = variable.rpartition(":")
    variables = site.inventory[host] if host else site.variables
    right = dict(variables)
    variables["coracle_" + name] = value
    try:
        yield
    finally:
        variables.clear()
        variables.update(right)


def states(site):
    return [host.sh("grep -h '^-A' /etc/ufw/user.rules | sort; find /etc/etcd /usr/bin/etcd -type f | sort | xargs cksum")
            for host in site.hosts.values()]


def deployed_by_the_previous_release(site):
    for name in THREE:
        site.add(name).sh(START_UFW)
    site.variables |= {"coracle_clients": ["192.168.0.0/24"], "coracle_settings": {"quota-backend-bytes": 10**9}}
    site.variables["coracle_backup"]["BACKUP_ARCHIVE"] = "/backups/archive"
    tools = site.admin.outside("/usr/local/bin")
    shutil.copytree(foreign.program(foreign.PREVIOUS), tools, dirs_exist_ok=True)
    with previous_tree() as root:
        site.install_collection(root)
        site.offer(make_deb(root / "build", site.work, "1.0", root))
    site.play("deploy")
    if sys.argv[2:]:
        site.admin.write("/root/etcd1.conf", site.hosts["etcd1"].read("/etc/etcd/etcd.conf"))
        site.admin.sh("cd; tar -cJf kept.tar.xz production.ini group_vars coracle etcd1.conf")
        shutil.copy(site.admin.outside("/root/kept.tar.xz"), sys.argv[2])
    site.admin.sh("cd; rm /usr/local/bin/etcd*; mkdir older; mv *.deb older")
    site.install_collection()
    site.offer()


def todays_playbooks_go_on(site):
    def folder():
        return site.admin.sh("cd %s; cksum record.json env.sh root.password clients/* pki-1/*" % FOLDER)
    before = folder(), site.pids()
    with site.writer():
        site.play("deploy")
        assert (folder(), site.pids()) == before
        site.play("upgrade")
    site.hosts["etcd1"].sh("systemctl stop etcd-archive")
    shutil.copytree(site.hosts["etcd1"].outside("/backups/archive"), site.admin.outside("/root/archive"))
    site.hosts["etcd1"].sh("systemctl start etcd-archive")


def check_prints_the_plan(site):
    def everything():
        return states(site), site.pids(), site.ctl("user list"), site.admin.sh("find /root/coracle -type f | xargs cksum")
    before = everything()
    changes = json.dumps({"coracle_users": {"new": "root"}, "coracle_settings": {}, "coracle_backups": {}})
    for words, *parts in [
        ("deploy -e '%s'" % changes, "user add new", "changed ETCD_QUOTA_BACKEND_BYTES", "Did you mean coracle_backup?"),
        ("upgrade -e coracle_package=older", "etcd1: downgrade from 2.0 to 1.0"),
        ("renew -e coracle_new_ca=true", "etcd1: replace the CAs"),
        ("replace -e coracle_member=etcd2", "etcd2: join as a learner"),
        ("remove -e coracle_member=etcd2", "etcd2: remove the member"),
    ]:
        output = site.play(words + " --check")
        assert all(part in output for part in parts), output
    output = site.type("cp production.ini renamed.ini; ansible-playbook -i renamed.ini --check coracle.etcd." + ARCHIVE)
    assert FOLDER in output and "replaces all their data" in output and "CAs" not in output, output
    assert everything() == before


def refused(site):
    before = states(site), site.pids()
    with site.writer():
        for words, variable, value, reason in REFUSED:
            with mistaken(site, variable, value):
                site.play(words, reason)
            assert (states(site), site.pids()) == before, variable


def stopped_at_one_host(site):
    before = states(site)
    with site.writer():
        for variable, value, reason in STOPPED:
            with mistaken(site, variable, value):
                site.play("deploy -e coracle_timeout=10", reason)
                site.play("deploy -e coracle_timeout=10", "FAILED")  # a second try gets no further
            assert states(site)[0] != before[0] and states(site)[1:] == before[1:], variable
            site.play("deploy")
            assert states(site) == before, variable


def a_confirmed_lockout_is_undone(site):
    before = states(site)
    with mistaken(site, "clients", "192.168.9.0/24"):
        site.play("deploy -e coracle_confirm=true")
    assert site.admin.try_sh(". %s/env.sh; etcdctl get key" % FOLDER)[0]
    assert not changes_nothing(site.play("deploy")) and states(site) == before
    site.ctl("get key")


if __name__ == "__main__":
    main(deployed_by_the_previous_release, todays_playbooks_go_on, check_prints_the_plan, refused, stopped_at_one_host,
         a_confirmed_lockout_is_undone)

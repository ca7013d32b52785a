#!/usr/bin/env python3
"""etcd-backup with frozen members, damaged snapshots and lost data; the owner of a restore."""
import os
import signal
import time
from pathlib import Path

from harness.cluster import Cluster
from harness.verdict import skip_part

from listeners import add_tls_listener
from ops_common import ETCD, can_unshare, ctl, enable_auth, run


class Backups:
    def __init__(self, member):
        self.work = Path(member.cluster.dir)
        self.folder = self.work / "not yet" / "$(there)"
        self.config = self.work / "backup.conf"
        self.metrics = self.work / "metrics" / "backup.prom"
        # As an editor on Windows saves it.
        self.config.write_text(f'\ufeff# nightly\r\nBACKUP_DIR=overridden\r\nBACKUP_DIR = "{self.folder}" \r\n\r\n'
                               f"export BACKUP_METRICS='{self.metrics}'\r\nBACKUP_KEEP=1\r\n"
                               f"ETCDCTL_COMMAND_TIMEOUT=10m\r\nETCDCTL_DIAL_TIMEOUT=10m\r\n"
                               f"ETCDCTL_ENDPOINTS=\\\r\n{member.client}")

    def run(self, *args, status=0, before=(), **env):
        done = run(*before, "etcd-backup", "--config", self.config, *args, status=status, env=env,
                   cwd=self.work)
        return done.stdout + done.stderr

    def files(self):
        return {path: path.read_bytes() for path in self.folder.iterdir()}

    def metric(self, name):
        lines = self.metrics.read_text().splitlines()
        return int(dict(line.split() for line in lines if line[0] != "#")["coracle_backup_" + name])


def check_first(backups):
    assert "no snapshot" in backups.run("--check", status=1)
    backups.run()
    (path,) = backups.files()
    assert path.stat().st_mode & 0o777 == 0o600
    assert backups.run("--check").startswith("ok: ")
    assert backups.metric("last_run_failed") == 0
    assert backups.metric("last_success_timestamp_seconds") == int(path.stat().st_mtime)
    return path


def check_failures_keep_the_last(backups, member):
    before, saved_at = backups.files(), backups.metric("last_success_timestamp_seconds")
    ctl(member, "put", "later", "1")
    member.signal(signal.SIGSTOP)
    assert "gave up after 1 seconds" in backups.run(status=1, BACKUP_TIMEOUT="1s")
    member.signal(signal.SIGCONT)
    small_files = ["sh", "-c", 'trap "" XFSZ; ulimit -f 8; exec "$@"', "sh"]
    assert "no valid snapshot" in backups.run(status=1, before=small_files)
    assert backups.files() == before
    assert backups.metric("last_run_failed") == 1
    assert backups.metric("last_success_timestamp_seconds") == saved_at


def check_check(backups, path):
    good = path.read_bytes()
    path.write_bytes(good.replace(b"precious", b"previous"))
    assert "damaged" in backups.run("--check", status=1)
    path.write_bytes(good)
    os.utime(path, (0, time.time() - 27 * 3600))
    assert "too old" in backups.run("--check", status=1)
    backups.run("--check", BACKUP_MAX_AGE="2d")


def check_emptied_cluster(backups):
    (good,) = backups.files().values()
    with Cluster(ETCD) as empty:
        assert "went back" in backups.run(ETCDCTL_ENDPOINTS=empty.endpoints())
        backups.run(ETCDCTL_ENDPOINTS=empty.endpoints())
    assert good in backups.files().values() and len(backups.files()) == 2


def check_snapshot_from_the_future(backups, path):
    """It must neither silence the alert about old backups, nor leave today's snapshot unprotected."""
    future = path.rename(path.with_name(f"etcd-snapshot-29990101-{os.uname().nodename}.db"))
    os.utime(future, (0, time.time() + 10**7))
    backups.run(BACKUP_KEEP="0")
    assert backups.metric("last_success_timestamp_seconds") == int(path.stat().st_mtime)
    assert "wrong clock" in backups.run("--check", status=1)
    with Cluster(ETCD) as empty:
        assert "went back" in backups.run(ETCDCTL_ENDPOINTS=empty.endpoints())


def check_restore_to_new_volumes(snapshot, work):
    """With closed standard files, as some schedulers start their jobs."""
    data, wal = work / "data-volume", work / "wal-volume"
    for volume in data, wal:
        (volume / "lost+found").mkdir(parents=True)
    closed = ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"]
    run(*closed, "etcdutl", "snapshot", "restore", snapshot, "--data-dir", data, "--wal-dir", wal)
    assert (data / "lost+found").exists() and (wal / "lost+found").exists()
    cluster = Cluster(ETCD)
    member, = cluster.members
    client = "http://" + member.client
    member.args = lambda: [*closed, ETCD, "--data-dir", data, "--wal-dir", wal, "--listen-peer-urls", member.peer_url,
                           "--listen-client-urls", client, "--advertise-client-urls", client]
    with cluster:
        assert ctl(member, "get", "key") == "key\nprecious\n"
        run(*closed, "etcdctl", "--endpoints", client, "--dial-timeout=60s", "--command-timeout=60s", "get", "key")


def check_wrong_settings(backups):
    good = backups.config.read_bytes()
    for line, message in (("BACKUP_TIMEOUT=0", "duration"), ("BACKUP_KEEP=all", "number"),
                          ("BACKUP_DIR=x # here", "backup.conf:11:"), ('BACKUP_DIR="x', "backup.conf:11:")):
        backups.config.write_bytes(good + b"\n" + line.encode())
        assert message in backups.run("--check", status=2), line
    backups.config.write_bytes(good)
    for words in "--chek", "chek", "--endpoints=127.0.0.1:1", "--check --now", "--check now":
        assert "usage" in backups.run(*words.split(), status=2), words
    assert "follow" in backups.run("--help")


def check_tls_and_user(backups, member, https):
    password = 'a $b `c` \\ "#d'
    enable_auth(member, password)
    backups.run(status=1)
    with open(backups.config, "a") as config:
        config.write(f"\nETCDCTL_ENDPOINTS={https}\nETCDCTL_CACERT=ca.crt\nETCDCTL_USER='root:{password}'\n")
    assert password not in backups.run()


def owners(folder):
    return {(path.stat().st_uid, path.stat().st_gid) for path in [folder, *folder.rglob("*")]}


def check_restored_owner(snapshot, work):
    restore = ["etcdutl", "snapshot", "restore", snapshot, "--data-dir"]
    (work / "mounted").mkdir()
    run(*restore, work / "deep/data", "--wal-dir", work / "mounted", "--owner", "701:702")
    assert owners(work / "deep") == owners(work / "mounted") == {(701, 702)}
    assert "--owner" in run(*restore, work / "none", "--owner", "no such user", status=1).stderr
    assert not (work / "none").exists()
    (work / "passwd").write_text(f"etcd:x:703:704::{work}/home/:/bin/false\n")
    for name, owner in (("home", (703, 704)), ("home2", (0, 0))):
        run("unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', work / "passwd",
            *restore, work / name)
        assert owners(work / name) == {owner}


def main():
    cluster = Cluster(ETCD)
    member = cluster.members[0]
    https = add_tls_listener(member)
    with cluster:
        ctl(member, "put", "key", "precious")
        backups = Backups(member)
        path = check_first(backups)
        check_failures_keep_the_last(backups, member)
        check_check(backups, path)
        check_emptied_cluster(backups)
        check_snapshot_from_the_future(backups, path)
        check_wrong_settings(backups)
        snapshot = backups.work / "two/missing folders/one.db"
        ctl(member, "snapshot", "save", snapshot)
        run("etcdutl", "snapshot", "status", snapshot)
        check_restore_to_new_volumes(snapshot, backups.work)
        if can_unshare("-m"):
            check_restored_owner(snapshot, backups.work)
        else:
            skip_part("the owner of a restore: not root, or no mount namespaces")
        check_tls_and_user(backups, member, https)


if __name__ == "__main__":
    main()

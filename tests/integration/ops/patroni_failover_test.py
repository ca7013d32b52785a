#!/usr/bin/python3
"""Patroni runs PostgreSQL on three members. The primary's host dies while a member is down, and
again while the leader changes. Each time a replica takes over with all rows."""
import contextlib
import glob
import json
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from harness.client import wait_leader
from harness.cluster import Cluster, free_ports, http_get
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for

from ops_common import ETCD, ctl, id_of, run

POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin/postgres"), default="")
# PostgreSQL refuses to run as root.
USER = "nobody" if os.geteuid() == 0 else pwd.getpwuid(os.geteuid()).pw_name


class Database:
    def __init__(self, name, work, cluster):
        self.name, self.data, self.log = name, work / name, work / f"{name}.log"
        self.api, self.address = (f"127.0.0.1:{port}" for port in free_ports(2))
        config = work / f"{name}.yml"
        config.write_text(json.dumps({
            "scope": "shop", "name": name, "etcd3": {"hosts": cluster.endpoints()}, "watchdog": {"mode": "off"},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 8}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": self.address, "connect_address": self.address, "data_dir": str(self.data),
                "bin_dir": os.path.dirname(POSTGRES), "pgpass": str(work / f"{name}.pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copy"}},
                "basebackup": [{"checkpoint": "fast"}, "no-sync"], "use_pg_rewind": True,
                "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB"}}}))
        with open(self.log, "w") as log:
            self.process = subprocess.Popen([shutil.which("patroni"), config], stdout=log, stderr=log, user=USER,
                                            cwd=work, env={"PATH": os.defpath, "LANG": "C.UTF-8"})

    def has_role(self, role):
        time.sleep(0.2)  # paces the polling
        return http_get(f"http://{self.api}/{role}", 10)[0] == 200

    def sql(self, statement, status=0):
        return run("psql", f"postgresql://postgres@{self.address}", "-XAtc", statement, status=status).stdout.strip()

    def crash(self):
        if self.process.returncode is not None:
            return
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((self.data / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)


def wait(condition, databases):
    return wait_for(condition, lambda: "\n".join(d.log.read_text()[-2000:] for d in databases), 240)


def primary_of(databases):
    primaries = [d for d in databases if d.has_role("primary")]
    assert len(primaries) <= 1, "two primaries"
    return primaries[0] if primaries else None


def fail_over(databases, cluster, meanwhile=lambda: None):
    old = wait(lambda: primary_of(databases), databases)
    old.sql(f"create table if not exists orders (name text); insert into orders values ('{old.name}')")
    rows = old.sql("table orders")
    wait(lambda: all(d.has_role("health") and d.sql("table orders", None) == rows for d in databases), databases)
    old.crash()
    databases.remove(old)
    new = wait(lambda: meanwhile() or primary_of(databases), databases)
    wait(lambda: new.sql("select pg_is_in_recovery()") == "f", databases)
    assert new.sql("table orders") == rows
    new.sql("insert into orders values ('after the failover')")
    assert ctl(wait_leader(cluster.members), "get", "/service/shop/leader", "--print-value-only").strip() == new.name
    print(f"{new.name} took over from {old.name}", flush=True)


def change_leader_twice(cluster):
    """Once while the dead primary's lease runs, and once as the replicas race for its key. Not more
    often, because a new leader gives every lease its whole time again."""
    def change():
        leader = wait_leader(cluster.members)
        ctl(leader, "move-leader", id_of(next(m for m in cluster.members if m is not leader)))

    def holder():
        return ctl(cluster.members[0], "get", "/service/shop/leader")
    dead = holder()
    change()
    while holder() == dead:
        yield
    change()


def main():
    need("patroni", "psql")
    if not POSTGRES or run("/usr/bin/python3", "-c", "import etcd", status=None).returncode:
        skip("postgresql or python3-etcd is not installed")
    with Cluster(ETCD, 3) as cluster, contextlib.ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        shutil.chown(work, USER)
        databases = [Database(f"pg{n}", work, cluster) for n in range(3)]
        for database in databases:
            stack.callback(database.crash)
        wait(lambda: sum(d.has_role("replica") for d in databases) == 2, databases)

        down = wait_leader(cluster.members)
        down.kill()
        fail_over(databases, cluster)
        down.start().wait_healthy()

        changes = change_leader_twice(cluster)
        fail_over(databases, cluster, lambda: next(changes, None))


if __name__ == "__main__":
    main()

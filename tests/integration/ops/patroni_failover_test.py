#!/usr/bin/env python3
"""Patroni runs PostgreSQL on three members. The primary's host dies while a member is down, and
again while the leader changes. Each time a replica takes over with all rows."""
from harness.client import wait_leader
from harness.cluster import Cluster
from harness.patroni import primary_of, running, wait

from ops_common import ETCD, ctl, id_of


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
    with Cluster(ETCD, 3) as cluster, running(cluster, 3, "etcd3") as databases:
        down = wait_leader(cluster.members)
        down.kill()
        fail_over(databases, cluster)
        down.start().wait_healthy()

        changes = change_leader_twice(cluster)
        fail_over(databases, cluster, lambda: next(changes, None))


if __name__ == "__main__":
    main()

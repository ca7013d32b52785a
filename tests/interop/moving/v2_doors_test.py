"""Beside v3 authentication, the v2 API stays open for the clients that etcd served, and opens for nobody else."""
from harness import v2
from harness.client import b64

from moving import MovingCluster, eventually, run_named

ROOT = {"Authorization": "Basic " + b64("root:secret")}


def stranger_gets(member, path="/k"):
    member.revision()
    return eventually(lambda: v2.call(member.client, "GET", path))[0]


def cap(cluster):
    cluster.await_version(cluster.minor)
    cluster.our_flags = ["--cluster-version-max=" + cluster.minor]


def uncap(cluster):
    cluster.our_flags = []
    for member in cluster.members:
        cluster.swap(member, cluster.ours)
    cluster.await_version("3.7")


def inherited(args):
    for has_clients in (True, False):
        with MovingCluster(args, args.version, 1) as cluster:
            member, = cluster.members
            cluster.await_version(cluster.minor)
            if has_clients:
                member.v2("PUT", "/k", value=1)
            cluster.enable_authentication()
            uncap(cluster)
            assert stranger_gets(member) == stranger_gets(cluster.add(cluster.ours)) == (200 if has_clients else 401)
            member.call("auth/disable")
            cluster.password = member.token = None
            cluster.enable_authentication()
            assert stranger_gets(member) == 401


def enabled_without_etcd(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cap(cluster)
        cluster.swap(member, cluster.ours)
        member.v2("PUT", "/k", value=1)
        cluster.enable_authentication()
        assert stranger_gets(member) == 401
        assert v2.call(member.client, "PUT", "/k", ROOT, value=2)[0] == 200
        member.kill()
        assert stranger_gets(member.start()) == stranger_gets(cluster.add(cluster.ours)) == 401
        uncap(cluster)
        assert set(map(stranger_gets, cluster.members)) == {401}


def enabled_beside_etcd(args):
    """What only root could write stays hidden, even if a stranger then writes a node at etcd."""
    for has_clients in (True, False):
        with MovingCluster(args, args.version, 2) as cluster:
            ours, theirs = cluster.members
            cap(cluster)
            cluster.swap(ours, cluster.ours)
            if has_clients:
                eventually(lambda m=ours: m.v2("PUT", "/k", value=1))
            cluster.enable_authentication()
            assert v2.call(ours.client, "PUT", "/k", ROOT, value=2)[0] < 300
            assert v2.call(theirs.client, "PUT", "/other", value=1)[0] == 201
            assert stranger_gets(ours) == (200 if has_clients else 401)
            uncap(cluster)
            assert set(map(stranger_gets, cluster.members)) == {200 if has_clients else 401}


def upgraded(args):
    """0.2.0 has taken over from etcd, and served no stranger."""
    for is_capped in (False, True):
        cluster = MovingCluster(args, args.version, 0)
        cluster.password, cluster.our_flags = "secret", ["--cluster-version-max=3.4"] * is_capped
        with cluster.resumed("v2-closed" + "-capped" * is_capped):
            member, = cluster.members
            assert stranger_gets(member) == stranger_gets(cluster.add(cluster.ours)) == 401
            assert v2.call(member.client, "PUT", "/k", ROOT, value=2)[0] == 200
            assert set(map(stranger_gets, cluster.members)) == {401}
            uncap(cluster)
            assert set(map(stranger_gets, cluster.members)) == {401}


if __name__ == "__main__":
    run_named(inherited, enabled_without_etcd, enabled_beside_etcd, upgraded)

"""newcomers_test.py PROGRAMS VERSION [CASE...]

A member joins a cluster whose log holds entries that etcd has applied by other rules than ours. Under our leader it
must reach the cluster's state. Under etcd's it cannot, and must acknowledge no write that the others drop."""
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.client import b64
from harness.cluster import http_get
from harness.waiting import wait_for

from moving import run_named
from pasts import ROOT, Past

REMEDY = "replace this one as docs/reference/mixed-clusters.md describes"


def grant_applied_twice(cluster):
    cluster.grant("ann", "c")
    cluster.settle()
    cluster.halt(kill=False)
    cluster.start()


def empty_range_granted(cluster):
    cluster.members[0].call("auth/role/grant", name="ann", perm={"key": b64("c"), "range_end": b64("c")})


def lease_of_two_users(cluster):
    member = cluster.members[0]
    member.call("lease/grant", "already exists", ID=7, TTL=5000)
    member.put("b", lease=7)
    token = cluster.allows(member, None, "auth/authenticate", name="ann", password="one")["token"]
    assert cluster.allows(member, token, "kv/txn", success=[{"request_put": {"key": b64("a"), "lease": 7}}])


def add_users(cluster):
    member = cluster.members[0]
    member.call("auth/user/add", "already exists", name="ann", password="one")
    member.call("auth/role/add", "already exists", name="ann")
    member.call("auth/user/grant", user="ann", role="ann")
    cluster.grant("ann", "a")
    cluster.enable_authentication()
    member.put("k")


def make_disputed_past(cluster):
    add_users(cluster)
    {"3.3": grant_applied_twice, "3.4": empty_range_granted, "3.5": lease_of_two_users}[cluster.minor](cluster)
    cluster.members[0].put("k")
    cluster.settle()


def move_all(cluster, program):
    for member in cluster.members:
        cluster.swap(member, program)
    cluster.await_version("3.7")


def page(member, path):
    return http_get("http://%s%s" % (member.client, path))


def check_agrees(cluster, new):
    new.put("new")
    states = list(map(cluster.state, cluster.members))
    assert all(state == states[0] for state in states), states
    assert b64("new") in [kv["key"] for kv in states[0]["keys"]]
    wait_for(lambda: page(new, "/readyz")[0] == 200, new.log_tail)


def check_refuses(member):
    before = member.revision()
    for path, request in [("kv/put", {"key": b64("lost")}), ("kv/deleterange", {"key": b64("k")}),
                          ("kv/txn", {"success": [{"request_put": {"key": b64("lost")}}]}), ("lease/grant", {"TTL": 50})]:
        assert member.call(path, REMEDY, **request) is None, "%s was acknowledged" % path
    assert member.revision() == before
    for path in "/readyz", "/health":
        status, text = page(member, path)
        assert status == 503 and REMEDY in text, (path, status, text)
    assert page(member, "/livez")[0] == page(member, "/health?serializable=true")[0] == 200
    assert member.metric('coracle_problems{kind="users-differ",severity="critical"}') == 1


def after_the_move(args):
    with Past(args, args.version, 3) as cluster:
        make_disputed_past(cluster)
        move_all(cluster, cluster.ours)
        new = cluster.replace(cluster.members[2], cluster.ours)
        check_agrees(cluster, new)
        cluster.lead(new)
        check_agrees(cluster, cluster.replace(cluster.members[0], cluster.ours))


def by_member_replace(args):
    """The command has logged in before the snapshot, which carries no token."""
    with Past(args, args.version, 3) as cluster, ThreadPoolExecutor() as pool:
        make_disputed_past(cluster)
        move_all(cluster, cluster.ours)
        first, _, lost = cluster.members
        old_id = cluster.id_of(lost)
        lost.stop()
        shutil.rmtree(lost.dir)
        first.put("k")
        command = pool.submit(cluster.tool, "etcdctl", "--endpoints", first.client, "--user", ROOT, "member", "replace",
                              lost.name, "--wait-timeout=50s")
        wait_for(lambda: command.done() or cluster.id_of(lost) != old_id, "the learner is added")
        lost.state = "existing"
        lost.start()
        assert command.result().returncode == 0, command.result().stdout
        check_agrees(cluster, lost)


def after_a_move_by_0_6_0(args):
    with Past(args, args.version, 0).resumed("disputed-" + args.version[:3]) as cluster:
        check_agrees(cluster, cluster.add(cluster.ours, as_learner=True))


def a_founder_starts_late(args):
    """Its log is not empty, but holds the entries of the bootstrap."""
    cluster = Past(args, args.version, 3)
    founders = cluster.initial_cluster()
    late = cluster.members.pop()
    cluster.initial_cluster = lambda: founders
    cluster.await_version = lambda minor: None  # none is decided without the third member
    with cluster:
        make_disputed_past(cluster)
        move_all(cluster, cluster.ours)
        late.binary = cluster.ours
        cluster.members.append(late.start())
        check_agrees(cluster, late)


def etcd_gets_the_same(args):
    """As ever, that is a snapshot below cluster version 3.7, and otherwise entries."""
    with Past(args, args.version, 1) as cluster:
        cluster.our_flags = ["--cluster-version-max=" + cluster.minor]
        first, = cluster.members
        first.put("k")
        cluster.swap(first, cluster.ours)
        new = cluster.add(cluster.theirs)
        assert cluster.state(new) == cluster.state(first)
        assert any(Path(new.dir).glob("member/snap/*-*.snap")) == (cluster.minor < "3.7")


def under_etcds_leader(args):
    with Past(args, args.version, 3) as cluster:
        make_disputed_past(cluster)
        first, second, third = cluster.members
        if cluster.minor == "3.3":  # only its entries show what a restart has done to a member
            second.put("k")
        new = cluster.replace(third, cluster.ours)
        check_refuses(new)
        new.wait_for_log("refusing writes", "replace it while a correct Coracle member leads")
        first.revision()
        with ThreadPoolExecutor(3) as pool:  # those that are overtaken carry an older revision, such as ours
            for roles in "ab", "cde", "fg":
                list(pool.map(lambda role: cluster.allows(first, first.token, "auth/role/add", name=role), roles))
                check_refuses(new)
        new.stop()
        check_refuses(new.start())
        assert cluster.snapshot(new)
        cluster.swap(first, cluster.ours)
        check_refuses(new)
        cluster.lead(first)
        check_agrees(cluster, cluster.replace(new, cluster.ours))


def beside_a_lone_etcd(args):
    with Past(args, args.version, 1) as cluster:
        make_disputed_past(cluster)
        check_refuses(cluster.add(cluster.ours))


def replaced_under_0_6_0(args):
    with Past(args, args.version, 0).resumed("replaced-" + args.version) as cluster:
        new = cluster.members[2]
        check_refuses(new)
        check_agrees(cluster, cluster.replace(new, cluster.ours))


def a_majority_is_ahead(args):
    """The refusing member is the one that is right. It can lead while the others are replaced, and then serves."""
    with Past(args, args.version, 3) as cluster:
        add_users(cluster)
        right, *wrong = cluster.members
        cluster.swap(right, cluster.ours)
        for member in wrong:
            cluster.raise_users_revision(member)
        for member in wrong:
            member.put("k")
        check_refuses(right)
        cluster.lead(right)
        for member in wrong:
            cluster.replace(member, cluster.ours)
        check_agrees(cluster, right)
        wait_for(lambda: not any(Path(right.dir).glob("member/store/*/peers-ahead")), "the record goes")


def only_a_minority_is_ahead(args):
    """Neither that stops a member, nor the changes of users that it has yet to apply."""
    with Past(args, args.version, 3) as cluster:
        add_users(cluster)
        ours, right, wrong = cluster.members
        cluster.swap(ours, cluster.ours)
        cluster.raise_users_revision(wrong)
        wrong.put("k")
        ours.wait_for_log("another member has applied more changes of users")
        ours.stop()
        for n in range(10):
            right.call("auth/role/add", "already exists", name="role%d" % n)
            right.put("k")
            wrong.put("k")
        ours.start().put("new")
        assert cluster.state(ours) == cluster.state(right)
        wait_for(lambda: page(ours, "/readyz")[0] == 200, ours.log_tail)
        assert "refusing writes" not in ours.log_text()


if __name__ == "__main__":
    run_named(after_the_move, by_member_replace, after_a_move_by_0_6_0, a_founder_starts_late, etcd_gets_the_same,
              under_etcds_leader, beside_a_lone_etcd, replaced_under_0_6_0, a_majority_is_ahead, only_a_minority_is_ahead)

"""takeover_test.py PROGRAMS VERSION [CASE...]

Pasts after which etcd's records disagree with each other, or its members do."""
import shutil
from pathlib import Path

from harness.certificates import make_certificates
from harness.client import b64

from moving import run_named
from pasts import Past


def take_over(cluster, member, expected):
    member.binary = cluster.ours
    found = cluster.state(member.start())
    assert found == expected, (found, expected)


def grant_is_the_last_write(args):
    """etcd 3.3 does not store its index with a grant, and a kill loses the last commit index too."""
    with Past(args, args.version, 3) as cluster:
        cluster.enable_authentication()
        cluster.members[0].call("auth/role/add", "already exists", name="app")
        for n, member in enumerate(cluster.members):
            cluster.settle()
            cluster.grant("app", member.name)
            member.revision()
            revision = cluster.users_revision(member)
            member.kill() if n % 2 else member.stop()
            member.binary = cluster.ours
            member.start().revision()
            assert cluster.users_revision(member) == revision
            cluster.members[n - 1].put("k%d" % n)
        assert [len(cluster.state(member)["keys"]) for member in cluster.members] == [3, 3, 3]


def db_ends_anywhere(args):
    """A kill may leave the db of any earlier moment beside the log."""
    with Past(args, args.version, 1) as cluster:
        member, = cluster.members
        ask, dbs = cluster.attempt, []
        for step in [lambda: ask("auth/user/add", name="ann", password="one"),
                     lambda: ask("auth/user/grant", user="ann", role="app"),  # refused
                     lambda: ask("auth/role/add", name="app"),
                     lambda: cluster.grant("app", "a"),
                     lambda: member.put("k"),
                     lambda: cluster.grant("app", "b"),
                     lambda: member.put("l"),
                     lambda: cluster.revoke("app", "b"),
                     lambda: ask("auth/user/changepw", name="ann", password="two"),
                     lambda: cluster.alarm("ACTIVATE"),
                     lambda: ask("kv/deleterange", key=b64("k")),
                     lambda: ask("kv/put", key=b64("refused")),
                     lambda: cluster.alarm("DEACTIVATE"),
                     lambda: ask("kv/put", key=b64("refused"), lease=7),
                     lambda: ask("lease/grant", ID=7, TTL=5000),
                     lambda: ask("kv/lease/revoke", ID=7),
                     lambda: ask("lease/grant", ID=7, TTL=5000),
                     lambda: cluster.alarm("ACTIVATE"),
                     lambda: cluster.alarm("DEACTIVATE"),
                     cluster.enable_authentication,
                     lambda: cluster.grant("app", "a"),
                     lambda: cluster.allows(member, None, "auth/user/delete", name="ann"),
                     lambda: cluster.allows(member, None, "kv/put", key=b64("refused")),
                     cluster.disable_authentication]:
            step()
            dbs.append(cluster.snapshot(member)[:-32])  # without its checksum
        expected = cluster.state(member)
        member.stop()
        original = shutil.move(member.dir, member.dir + ".original")
        for n, db in enumerate(dbs):
            print("the db after step", n, flush=True)
            shutil.copytree(original, member.dir, ignore=shutil.ignore_patterns("*.tmp"))
            Path(member.dir, "member/snap/db").write_bytes(db)
            take_over(cluster, member, expected)
            member.kill()
            shutil.rmtree(member.dir)


def refused_author_becomes_root(args):
    with Past(args, args.version, 1) as cluster:
        member, = cluster.members
        for name in ("ann", "bob"):
            member.call("auth/user/add", "already exists", name=name, password="one")
        cluster.enable_authentication()
        member.put("k")
        token = cluster.allows(member, None, "auth/authenticate", name="ann", password="one")["token"]
        assert not cluster.allows(member, token, "auth/user/delete", name="bob")
        member.call("auth/user/grant", user="ann", role="root")
        expected = cluster.state(member)
        member.stop()
        take_over(cluster, member, expected)


def forced_from_a_backup(args):
    """The .snap file still names the former member. The db's index lies before or after that member's removal."""
    for writes in (False, True):
        with Past(args, args.version, 1, snapshot_count=30) as cluster:
            member, = cluster.members
            for n in range(35):
                member.v2("PUT", "/k%d" % n, value=n)
            cluster.restore_v2_backup(with_v3=True)
            if writes:
                member.put("k")
            member.stop()
            member.flags = ["--snapshot-count=1000"]
            expected = cluster.state(member.start())
            member.stop()
            take_over(cluster, member, expected)
            assert len(member.v2_nodes()) == 35


def one_member_is_wrong(args):
    with Past(args, args.version, 3) as cluster:
        good, other, wrong = cluster.members
        cluster.enable_authentication()
        good.put("j")
        report = cluster.preflight(good)
        assert not report.of("fail", "unknown"), report
        cluster.raise_users_revision(wrong)
        report = cluster.preflight(good)
        assert report.has("fail", "diverged", "revision of users"), report
        good.put("k")
        report = cluster.preflight(good, login="")
        assert report.has("fail", "diverged", "revision of keys: ", "2 on m2"), report
        assert report.has("unknown", "diverged", "ETCDCTL_USER") == (args.version == "3.3"), report
        for member in (wrong, good, other):
            cluster.swap(member, cluster.ours)
        cluster.lead(wrong)
        for member in (good, other):
            member.wait_for_log("another member has applied more changes of users")
        cluster.await_version("3.7")
        assert [len(cluster.state(member)["keys"]) for member in cluster.members] == [2, 2, 1]


def a_value_or_a_member_differs(args):
    with Past(args, args.version, 3, tls=make_certificates(args.programs + "/etcdutl")) as cluster:
        good, other, wrong = cluster.members
        good.put("k", "the right value")
        good.call("kv/compaction", "compacted", revision=cluster.settle(), physical=True)
        cluster.settle()
        wrong.stop()
        report = cluster.preflight(good)
        assert not report.has("fail", "diverged") and report.has("unknown", "diverged", "data of m2"), report
        report = cluster.preflight(wrong, "--initial-cluster=m2=" + wrong.peer_url)
        assert report.has("unknown", "diverged", "name no other"), report
        db = Path(wrong.dir, "member/snap/db")
        db.write_bytes(db.read_bytes().replace(b"the right value", b"the wrong value"))
        wrong.flags = ["--advertise-client-urls=https://" + wrong.secure_client]
        wrong.start().revision()
        cluster.settle()
        report = cluster.preflight(good)
        assert report.has("unknown", "diverged", "users of m2", "ETCDCTL_CERT"), report
        report = cluster.preflight(good, ETCDCTL_CACERT=cluster.tls + "/ca.crt", ETCDCTL_CERT=cluster.tls + "/root.crt",
                                   ETCDCTL_KEY=cluster.tls + "/root.key")
        assert not report.of("unknown"), report
        assert report.has("fail", "diverged", "hash of keys"), report
        wrong.stop()
        shutil.rmtree(wrong.dir)
        wrong.flags = ["--initial-cluster=m2=" + wrong.peer_url]
        wrong.start().revision()
        report = cluster.preflight(other)
        assert report.has("fail", "diverged", "member list"), report


def young_member_without_a_leader(args):
    """Its db is empty. Nobody is told to remove it until the member serves."""
    with Past(args, args.version, 2) as cluster:
        member, other = cluster.members
        member.v2("PUT", "/k", value=1)
        report = cluster.preflight(member, "--client-cert-auth", "--strict-guards=false")
        assert report.has("ok", "start", "would take over") and report.has("warn", "change", "a JSON request"), report
        assert report.has("warn", "change", "common name") == (args.version == "3.3"), report
        cluster.halt(kill=True)
        member.binary, since = cluster.ours, member.log_size()
        member.start().wait_for_log("starting a new election", count=5, since=since)
        assert not member.log_lines("you may remove it")
        other.start()
        member.wait_for_log("you may remove it")


if __name__ == "__main__":
    run_named(grant_is_the_last_write, db_ends_anywhere, forced_from_a_backup, one_member_is_wrong,
              a_value_or_a_member_differs, young_member_without_a_leader, refused_author_becomes_root)

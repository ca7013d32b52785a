"""Authentication in a cluster of etcd and ours, and in data that moves from one to the other.

    with_etcd_test.py ETCD ETCDUTL DISK_FAULT VERSION
"""
import os
import random
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import foreign
from harness.cluster import Cluster, http_get
from harness.faults import SYNC, Fault
from harness.programs import run
from harness.raw import field, fields, number_of
from harness.verdict import leave
from harness.waiting import wait_for

from callers import DENIED, FLAGS, READ, READWRITE, WRITE, Caller, check_team, expect, lock_up, log_start, message, move_leader

PENDING = "etcd_server_proposals_pending"


def wait_version(member, version):
    wait_for(lambda: '"etcdcluster":"%s' % version in http_get("http://%s/version" % member.client)[1],
             "the cluster's version", 60)


def state_of(root, version):
    users, roles = root.names("Auth/UserList"), root.names("Auth/RoleList")
    return ({user: root.names("Auth/UserGet", user) for user in users},
            {role: root.names("Auth/RoleGet", role) for role in roles if role != b"root"},
            root.names("KV/Range", "\0", "\0"), version == "3.3" or root.member.metric("etcd_debugging_auth_revision"))


def one_cluster(ours, theirs, version):
    with Cluster([ours, theirs, ours], flags=FLAGS) as cluster:
        for member in cluster.members:
            wait_version(member, version)
        first = lock_up(cluster.members[0])
        roots = [first.at(member) for member in cluster.members]
        for root in roots[:2]:  # each kind leads, adds users and issues tokens once
            move_leader(roots, root)
            root.add_user("team", (READWRITE, "team/", "team0"))
            root.must("Auth/UserAdd", "zero\0byte of " + root.member.name, "x")
            assert first.error("Auth/RoleGrantPermission", "team", message(READWRITE, "z", "a"))
            foreign = root.lease("secret")
            for team in [check_team(member) for member in cluster.members]:
                for member in cluster.members:
                    root.at(member).get("caught up")
                    expect(team.at(member).error("KV/Put", "team/x", "v"), None)
                    expect(team.at(member).error("Lease/LeaseRevoke", foreign), DENIED)
            root.put_mortal("mortal")
            for other in roots:
                wait_for(lambda other=other: other.get("mortal") is None, "the lease ends everywhere", 60)
                expect(state_of(other, version), state_of(root, version))
            root.must("Auth/RoleDelete", "team")
            root.must("Auth/UserDelete", "team")


def checks_that_etcd_has_changed(ours, theirs, version):
    """What goes through our member has one outcome. What goes through etcd and may have two is logged."""
    # For HS256 any file will do as the key.
    with Cluster([ours, theirs], flags=FLAGS + ["--auth-token=jwt,sign-method=HS256,priv-key=" + __file__]) as cluster:
        own, other = cluster.members
        wait_version(own, version)
        Caller(own).add_user("team", (READWRITE, "team/", "team0"))
        outdated = lock_up(own)
        lease = outdated.lease("leased")
        outdated.must("Auth/RoleAdd", "newer than the token")
        outdated.must("Lease/LeaseRevoke", lease)
        root, team = outdated.log_in("root"), outdated.log_in("team").at(other)
        expect([root.at(member).get("leased") for member in cluster.members], [None, None])
        warning = "older releases of etcd apply"
        put = message(None, message("secret", "v"))
        expect(team.error("KV/Txn", None, put), DENIED)
        assert root.get("secret") is None and not own.log_lines(warning)
        team.error("KV/Txn", None, message(None, None, None, message(None, put)))
        expect(root.get("secret"), None)
        own.wait_for_log(warning)


def overtaken_writes_land_once_or_nowhere(ours, theirs, version, library):
    """Older releases of etcd do not look at the auth revision of a transaction that holds only nested ones."""
    cluster = Cluster([ours, theirs], flags=FLAGS + ["--election-timeout=3000"])
    own, other = cluster.members
    fault = Fault(own, library)
    with cluster, ThreadPoolExecutor(3) as pool:
        wait_version(own, version)
        root = lock_up(own)
        move_leader([root, root.at(other)], root)
        root.add_user("team", (READWRITE, "team/", "team0"))
        team = root.log_in("team")

        def overtake(folder, *change):
            """The errors of a flat and of a nested write."""
            flat, nested = (message(None, message(folder + key, "v")) for key in ("flat", "nested"))
            nesting = message(None, None, None, field(2, message(message(folder))) + field(2, nested))  # a range comes first
            calls = own.calls("Txn")
            wait_for(lambda: own.metric(PENDING) == 0, "earlier writes are done")
            fault.set(stall=SYNC)
            try:
                changed = pool.submit(root.must, *change)
                wait_for(lambda: own.metric(PENDING) > 0, "the change is proposed")
                sent = [pool.submit(team.error, "KV/Txn", None, op) for op in (flat, nesting)]
                wait_for(lambda: own.calls("Txn") == calls + 2, "the writes are admitted")
            finally:
                fault.clear()
            changed.result()
            return [call.result() for call in sent]

        expect(overtake("team/kept/", "Auth/RoleAdd", "overtaking"), [None, None])
        expect(overtake("team/revoked/", "Auth/UserRevokeRole", "team", "team"), [DENIED, DENIED])
        for member in cluster.members:
            found = fields(root.at(member).must("KV/Range", "team/", "team0"))
            expect([number_of(kv, 4) for number, kv, _ in found if number == 2], [1, 1])


def a_member_that_is_down_may_run_etcd(ours, theirs, version, library):
    """Members that have restarted without it have never heard it, and it applies their entries later."""
    cluster = Cluster([ours, ours, theirs], flags=FLAGS + ["--election-timeout=3000"])
    own, second, other = cluster.members
    fault = Fault(second, library)
    with cluster, ThreadPoolExecutor(2) as pool:
        wait_version(own, version)
        lock_up(own).add_user("team", (READWRITE, "m"), (READWRITE, "team/", "team0"), (READWRITE, "z"))
        for member in other, own, second:
            member.kill()
        for member in own.start(), second.start():
            member.wait_healthy()
        root = Caller(own).log_in("root")
        move_leader([root, root.at(second)], root)
        team = root.log_in("team")
        team.error("KV/Txn", None, message(None, message("z", "v")), message(message("z", "a")))  # an inverted range
        calls, logged = own.calls("Txn"), log_start(own).count(b"root")
        fault.set(stall=SYNC)
        try:
            changed = pool.submit(root.must, "Auth/RoleAdd", "overtaking")
            wait_for(lambda: log_start(own).count(b"root") > logged, "the change is in the log")
            sent = pool.submit(team.must, "KV/Txn", None, message(None, None, None, field(2, message(None, message("team/k")))))
            wait_for(lambda: own.calls("Txn") == calls + 1, "the write is admitted")
        finally:
            fault.clear()
        changed.result(), sent.result()
        other.start().wait_healthy()
        expect(*(Caller(member).log_in("root").names("KV/Range", "a", "\0") for member in (other, own)))


def ranges_of_any_shape(ours, theirs, version):
    """Both members apply a transaction, or neither does. With an inverted range, all of a user's permissions count."""
    rng, letters, outcomes = random.Random(1), "abcdefghijklmnopqrstuvwx", set()
    with Cluster([ours, theirs], flags=FLAGS) as cluster:
        wait_version(cluster.members[0], version)
        root = lock_up(cluster.members[0])
        roots = [root.at(member) for member in cluster.members]
        root.add_user("team", (READWRITE, "z"))
        # Only 3.7 orders permissions that begin at one key as we do.
        begins = rng.choices(letters, k=18) if version == "3.7" else rng.sample(letters, 18)
        for at in range(0, len(begins), 3):
            root.add_role("%s-%d" % (rng.choice(letters), at), "team", *(
                (rng.choice([READ, WRITE, READWRITE, READWRITE]), key, rng.choice([None, chr(ord(key) + rng.randint(1, 3))]))
                for key in begins[at:at + 3]))
            teams = [caller.log_in("team") for caller in roots]
            for _ in range(25):
                key, end = rng.choice(begins[:at + 3]), rng.choice(letters + "\0")
                span = rng.choice([message(message(key, end)), message(None, None, message(key, end))])
                txn = None, message(None, message("z", key + end)), span
                refusals = {teams[0].error("KV/Txn", *txn)}
                # An inverted range that etcd denies must stay out of the log, so etcd gets only a read.
                if end > key or span == message(message(key, end)):
                    refusals.add(teams[1].error("KV/Txn", *(txn if end > key else (None, None, span))))
                assert len(refusals) == 1, (key, end, refusals)
                expect(*(caller.names("KV/Range", "z") for caller in roots))
                outcomes.add((end <= key, *refusals))
        expect(outcomes, {(is_inverted, refusal) for is_inverted in (False, True) for refusal in (None, DENIED)})
        assert not cluster.members[0].log_lines("older releases of etcd apply")


def inverted_range_without_etcd(ours):
    """We propose none that etcd would deny. But we apply those that the previous release proposes, so that a rolling
    upgrade splits nothing."""
    with Cluster([ours, foreign.previous()], flags=FLAGS) as cluster:
        root = lock_up(cluster.members[0])
        root.add_user("team", (READWRITE, "m"), (READWRITE, "z"))
        teams = [root.at(member).log_in("team") for member in cluster.members]
        for team, value in zip(teams, (b"first", b"second"), strict=True):
            refusal = team.error("KV/Txn", None, message(None, message("z", value)), message(message("z", "a")))
            if team is teams[0]:
                expect(refusal, DENIED)
            assert all((value in b"".join(reader.names("KV/Range", "z"))) == (not refusal) for reader in teams)


def plain_password(ours, theirs):
    """Our member answers while it hashes a password of etcd 3.4. At this cost the hash would take days."""
    cluster = Cluster([ours, theirs], flags=FLAGS)
    own, other = cluster.members
    own.flags = ["--bcrypt-cost=31"]
    with cluster:
        try:
            Caller(other).must("Auth/UserAdd", "user", "password")
            for _ in range(3):  # each needs both members
                Caller(other).must("KV/Put", "k", "v")
            Caller(own).must("Maintenance/Status")
        finally:
            own.kill()
            other.kill()


def restart(member, binary):
    member.binary = binary
    member.start().wait_healthy(60)
    check_team(member)
    return Caller(member).log_in("root")


def there_and_back(ours, etcdutl, theirs, version):
    with Cluster(theirs, flags=FLAGS) as cluster:
        member = cluster.members[0]
        wait_version(member, version)
        lock_up(member).add_user("team", (READWRITE, "team/", "team0"))
        member.stop()
        cluster.flags = FLAGS + ["--cluster-version-max=" + version]
        root = restart(member, ours)
        root.add_user("later")
        snapshot = os.path.join(cluster.dir, "snapshot.db")
        with open(snapshot, "wb") as file:
            file.writelines(number_of(piece, 3, b"") for piece in root.start("Maintenance/Snapshot"))
        member.stop()

        cluster.flags = FLAGS
        run(etcdutl, "export", "--data-dir=" + member.dir)
        restart(member, theirs).log_in("later")
        member.stop()

        shutil.rmtree(member.dir)
        run(etcdutl, "snapshot", "restore", snapshot, "--data-dir=" + member.dir, "--name=" + member.name,
            "--initial-cluster=" + cluster.initial_cluster(), "--initial-advertise-peer-urls=" + member.peer_url)
        restart(member, ours).log_in("later")


def main(ours, etcdutl, library, version):
    theirs = foreign.etcd(version)
    if version == "3.3":
        FLAGS.remove("--bcrypt-cost=4")
    one_cluster(ours, theirs, version)
    ranges_of_any_shape(ours, theirs, version)
    overtaken_writes_land_once_or_nowhere(ours, theirs, version, library)
    a_member_that_is_down_may_run_etcd(ours, theirs, version, library)
    if version == "3.7":
        inverted_range_without_etcd(ours)
    if version not in ("3.3", "3.7"):  # 3.3 has no HS256
        checks_that_etcd_has_changed(ours, theirs, version)
    if version == "3.4":
        plain_password(ours, theirs)
    there_and_back(ours, etcdutl, theirs, version)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

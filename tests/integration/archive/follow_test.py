"""What a follower does about gaps, other histories, old objects, a target that is away, and users.

    follow_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [--etcd VERSION] [CASE...]

With --etcd, the follower follows etcd.
"""
import errno
import functools
import os
import pathlib
import random
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import foreign
from harness.archives import ALL, DAY_NS, Archive, History, check_restore, keys_of, moment_between
from harness.certificates import make_certificates
from harness.client import Client, attempt, channel_to, post, rpc
from harness.cluster import Cluster, free_ports
from harness.faults import WRITE, Orders
from harness.programs import etcdctl, run
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY, *CASES = sys.argv[1:]
TOOLS = Tools(ETCD, CTL, UTL)
if CASES[:1] == ["--etcd"]:
    ETCD, CASES = foreign.etcd(CASES[1]), CASES[2:]


def orders_for(archive):
    return Orders(os.path.join(archive.scratch, "orders"), LIBRARY, "/target")


def archive_some(archive, cluster, history, revisions=5):
    """Returns the follower, which has stopped."""
    follower = archive.follow(cluster.endpoints())
    follower.wait_revision(history.revision)
    follower.wait_revision(history.write(revisions))
    follower.stop()
    return follower


def times_and_gaps():
    archive, before = Archive(BACKUP), moment_between()
    with Cluster(ETCD) as cluster:
        history = History(cluster.members, random.Random(1))
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(1)
        follower.wait_revision(early := history.write(10))
        then = moment_between()
        follower.wait_revision(timely := history.write(10))
        follower.stop()

        late = history.write(5)
        away = moment_between()
        archive_some(archive, cluster, history)
        last = history.revision

        history.compact(history.write(5))
        in_gap = moment_between()
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(base := history.revision)
        follower.wait_revision(history.write(5))
        assert follower.metric("gaps_total") == 1 and follower.metric("timelines_total") == 0
        follower.stop()
    assert archive.spans() == [(1, "restorable", 1, last), (1, "gap", last + 1, base - 1),
                               (1, "restorable", base, history.revision)]
    assert any(row["state"] == "late" and row["first_revision"] <= late <= row["last_revision"] for row in archive.rows())
    assert "lie in a gap" in archive.run("verify").stderr
    assert "│" in archive.run("list", "-w", "table").stdout

    check_restore(TOOLS, archive, early, history.ranges[early], "--time", then)
    assert "arrived late" in check_restore(TOOLS, archive, timely, history.ranges[timely], "--time", away)
    assert "the timeline ends at" in check_restore(TOOLS, archive, history.revision, history.ranges[history.revision])
    for flags in ("--rev", last + 1), ("--rev", base - 1), ("--time", in_gap):
        assert "Revision %d is the last before them" % last in archive.refusal(*flags)
    assert "begins after that time" in archive.refusal("--time", before)
    assert "has no revision" in archive.refusal("--rev", history.revision + 1)


def another_history_with_the_same_id():
    """The cluster is emptied while the follower is away, and passes its old revision and raft index."""
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster:
        old = History(cluster.members, random.Random(2))
        archive_some(archive, cluster, old, 10)
        cluster.members[0].kill()
        shutil.rmtree(cluster.members[0].dir)
        new = History(cluster.start().members, random.Random(3))
        shutil.rmtree(os.path.join(archive.place, "root"))  # without the history's ID, only the changes tell
        fork = new.write(old.revision + 20)
        assert archive_some(archive, cluster, new).log_lines("has other changes")
        assert archive_some(archive, cluster, new).log_lines("resuming a timeline", '"timeline":2')
    assert archive.spans() == [(1, "restorable", 1, old.revision), (2, "restorable", fork, new.revision)]

    # Objects that are moved into the other timeline are found out.
    shutil.copy(archive.files("changes", 2)[-1], os.path.dirname(archive.files("changes")[0]))
    assert "was written under another name" in archive.run("verify", status=1).stderr


def pruning():
    archive = Archive(BACKUP)
    clock = orders_for(archive)
    with Cluster(ETCD) as cluster:
        history, bases = History(cluster.members, random.Random(4)), []
        follower = archive.follow(cluster.endpoints(), "--keep=36h", environment=clock.environment)

        def pass_a_day():
            count = len(follower.log_lines("took a base"))
            clock.set(clock_ns=clock.get("clock_ns") + DAY_NS)
            follower.wait_for_log("took a base", count=count + 1)
            bases.append(history.revision)
            follower.wait_revision(history.write(5))

        follower.wait_for_log("took a base")
        follower.wait_revision(history.write(5))
        pass_a_day()
        pass_a_day()
        with open(archive.files("bases")[1], "r+b") as keeper:
            keeper.write(b"rot")
        pass_a_day()
        follower.wait_for_log("cannot prune", os.path.basename(keeper.name))
        assert len(archive.files("bases")) == 4 and archive.spans()[0][2] == 1
        # The base before the damaged one still leads there.
        said = check_restore(TOOLS, archive, bases[0] + 1, history.ranges[bases[0] + 1], "--rev", bases[0] + 1)
        assert os.path.basename(keeper.name) in said

        pass_a_day()
        wait_for(lambda: archive.spans() == [(1, "restorable", bases[1], history.revision)], archive.spans)
        last = history.revision

        # An emptied cluster does not push the good one out, however long it runs.
        cluster.members[0].kill()
        shutil.rmtree(cluster.members[0].dir)
        cluster.start()
        follower.wait_for_log("took a base", '"timeline":2')
        assert follower.metric("timelines_total") == 1
        for count in 2, 3, 4:
            clock.set(clock_ns=clock.get("clock_ns") + 30 * DAY_NS)
            follower.wait_for_log("took a base", '"timeline":2', count=count)
        wait_for(lambda: len(archive.files("bases")) == 1, follower.log_text)
        follower.stop()
    assert archive.spans() == [(1, "restorable", bases[-1], last), (2, "restorable", 1, 1)]
    assert len(archive.files("bases")) == 1
    archive.run("verify")
    assert "timeline 1 reaches a higher revision" in archive.refusal()
    check_restore(TOOLS, archive, last, history.ranges[last], "--timeline", 1)


def pruning_after_a_wrong_clock():
    """A base from last year pushes no good one out, and one from next year does not stay until then."""
    archive = Archive(BACKUP)
    clock = orders_for(archive)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        def follow_on(day, keep):
            """Returns the follower, and the revision of its base."""
            revision = client.put(b"k").header.revision
            clock.set(clock_ns=day * DAY_NS)
            follower = archive.follow(cluster.endpoints(), "--keep=" + keep, environment=clock.environment)
            follower.wait_for_log("took a base")
            return follower, revision

        bases = []
        for day in 0, 400, 1, -400, 2, 3:
            follower, revision = follow_on(day, "7d")
            wait_for(functools.partial(follower.metric, "prunings_total"), follower.log_text)
            assert not follower.log_lines("pruned the archive")
            follower.stop()
            bases.append(revision)
        follower, revision = follow_on(4, "36h")
        follower.wait_for_log("pruned the archive")
        follower.stop()
    assert archive.spans() == [(1, "restorable", bases[4], revision)] and len(archive.files("bases")) == 3


class SilentWatches(grpc.GenericRpcHandler):
    """Passes calls on to a member. Its watches send nothing, as if the member took long to read its history."""

    def __init__(self, member):
        self.channel, self.over = channel_to(member.client), threading.Event()

    def service(self, handler_call_details):
        def watch(requests, context):
            self.over.wait()
            yield b""
        if handler_call_details.method.endswith("/Watch"):
            return grpc.stream_stream_rpc_method_handler(watch)
        call = self.channel.unary_unary(handler_call_details.method)
        return grpc.unary_unary_rpc_method_handler(lambda request, context: call(request, timeout=PATIENCE_S))


def a_slow_watch_is_no_other_history():
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster:
        history, silent = History(cluster.members, random.Random(7)), SilentWatches(cluster.members[0])
        archive_some(archive, cluster, history)
        history.write(5)
        relay = grpc.server(ThreadPoolExecutor(8), [silent])
        port = relay.add_insecure_port("127.0.0.1:0")
        relay.start()
        try:
            follower = archive.follow("127.0.0.1:%d" % port, "--interval=1s")
            wait_for(lambda: follower.log_lines("does not send") or follower.log_lines("does not continue"),
                     "the follower gives the watch up", 30 + PATIENCE_S)
            follower.stop()
            assert not follower.log_lines("does not continue"), follower.log_text()
        finally:
            silent.over.set()
            relay.stop(0)
        archive_some(archive, cluster, history)
    assert archive.spans() == [(1, "restorable", 1, history.revision)], archive.spans()


def stop_while_the_target_hangs():
    archive = Archive(BACKUP)
    disk = orders_for(archive)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), "--command-timeout=2s", environment=disk.environment)
        follower.wait_revision(1)
        disk.set(stall=WRITE)
        client.put(b"k")
        wait_for(lambda: disk.get("stalled"), "the write hangs")
        follower.stop(status=1)
        assert follower.log_lines("not in the archive")


def target_away():
    """More is written meanwhile than the follower may hold."""
    archive, rng = Archive(BACKUP), random.Random(5)
    disk = orders_for(archive)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints(), environment=disk.environment)
        follower.wait_revision(1)
        disk.set(fail_with=errno.ENOSPC, fail=WRITE)
        client.put(b"k")
        follower.wait_for_log("cannot write to the archive", archive.place, "no space left")
        os.rename(archive.place, archive.place + ".away")
        disk.clear()
        is_plain = not follower.sanitized()
        for _ in range(100 if is_plain else 20):
            revision = client.put(b"k", rng.randbytes(1 << 20)).header.revision
        follower.wait_for_log("cannot write to the archive", archive.place, "does not exist")
        wait_for(lambda: follower.metric("age_seconds") > 1, "the archive ages")
        assert follower.metric('errors_total{side="target"}') > 0 and follower.metric("revision") < revision

        os.rename(archive.place + ".away", archive.place)
        follower.wait_revision(revision)
        wait_for(lambda: follower.metric("age_seconds") < 1, "the archive is current")
        assert not is_plain or follower.memory_kib("VmHWM") * 1024 <= 64e6
        follower.stop()
        assert archive.spans() == [(1, "restorable", 1, revision)]
        check_restore(TOOLS, archive, revision, keys_of(client.get(**ALL)))


def large_revisions():
    """A base and a deletion, each larger than an object and than a fragment of a watch."""
    archive, rng = Archive(BACKUP), random.Random(6)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        for _ in range(5):
            client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=b"k" + rng.randbytes(10000))) for _ in range(100)))
        full = client.get(**ALL)
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(full.header.revision)
        parts = len(archive.files("parts"))
        follower.wait_revision(emptied := client.delete(**ALL).header.revision)
        follower.stop()
        assert 0 < parts < len(archive.files("parts"))
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(client.put(b"k").header.revision)
        follower.stop()
    assert archive.spans() == [(1, "restorable", full.header.revision, emptied + 1)]
    check_restore(TOOLS, archive, full.header.revision, keys_of(full), "--rev", full.header.revision)
    said = check_restore(TOOLS, archive, emptied, [], "--rev", emptied)

    assert "--bump-revision" not in said, "the default is enough"
    os.remove(part := archive.files("parts")[0])
    assert part in archive.run("verify", status=1).stderr


def many_deletions():
    """etcd would take minutes to split them into fragments. The second deletion exceeds a bounded response."""
    archive = Archive(BACKUP)
    with Cluster(ETCD, flags=["--max-txn-ops=1000"]) as cluster, Client(cluster.members[0]) as client:
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(1)
        for key_bytes in 20, 80:
            for first in range(0, 100000, 1000):
                keys = (b"%0*d" % (key_bytes, number) for number in range(first, first + 1000))
                client.txn(*(rpc.RequestOp(request_put=rpc.PutRequest(key=key)) for key in keys))
            revision = client.get(b"k").header.revision + 1
            attempt(client.delete, **ALL)  # a slow server applies it after its own timeout
            follower.wait_revision(revision, 2 * PATIENCE_S)
        assert not follower.log_lines("does not send"), follower.log_text()
        assert follower.sanitized() or follower.memory_kib("VmHWM") * 1024 <= 64e6, follower.memory_kib("VmHWM")
        follower.stop()
        cluster.members[0].kill()
    check_restore(TOOLS, archive, revision, [])


def a_base_that_fails():
    """Its first part cannot be written, while the member is still sending."""
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        clock = orders_for(archive)
        follower = archive.follow(cluster.endpoints(), environment=clock.environment)
        follower.wait_revision(1)
        for _ in range(8):
            follower.wait_revision(revision := client.put(b"k", bytes(1 << 20)).header.revision)
        obstacle = pathlib.Path(archive.place, "timelines/0001/parts")
        obstacle.touch()
        clock.set(clock_ns=DAY_NS)
        follower.wait_for_log("cannot take a base", str(obstacle))
        follower.wait_revision(client.put(b"k").header.revision)
        obstacle.unlink()
        follower.wait_for_log("took a base", count=2)
        follower.stop()
    assert archive.spans() == [(1, "restorable", 1, revision + 1)]


def leases():
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        client.put(b"in base", lease=client.grant(1000, 1))
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(2)
        follower.wait_revision(client.put(b"followed", lease=client.grant(2000, -2)).header.revision)
        follower.stop()
        revision = client.put(b"ended unseen", lease=client.grant(3000, 3)).header.revision
        client.call("LeaseRevoke", rpc.LeaseRevokeRequest(ID=3))
        follower = archive.follow(cluster.endpoints())
        follower.wait_revision(revision + 1)
        follower.stop()
    assert "the TTL of" not in archive.snapshot()
    assert "the TTL of 1 leases, which get 300 seconds" in archive.snapshot("--rev", revision, "--unknown-lease-ttl=5m")
    with Restored(TOOLS, archive.output) as cluster, Client(cluster.members[0]) as client:
        answers = [client.call("LeaseTimeToLive", rpc.LeaseTimeToLiveRequest(ID=lease))[0] for lease in (1, -2, 3)]
        assert [answer.grantedTTL for answer in answers] == [1000, 2000, 300]


def restored_users(archive, *flags):
    archive.snapshot(*flags)
    with Restored(TOOLS, archive.output) as restored:
        assert etcdctl(CTL, restored.members[0], "get", "", "--prefix", "--keys-only").stdout.split() == ["secret"]
        return etcdctl(CTL, restored.members[0], "user", "list").stdout.split()


def users_at_revision(archive, revision, choice):
    """If the archiver's next base has come before that revision, the command need not ask."""
    asked = archive.run("snapshot", archive.output, "--rev", revision, status=None)
    assert not asked.returncode or "cannot tell whether before or after" in asked.stderr, asked.stderr
    return restored_users(archive, "--rev", revision, *[choice] * asked.returncode)


def around_a_deletion(deletes_first):
    """Neither the base nor the object of that revision knows of the deletion. Returns the archive and the revision."""
    archive = Archive(BACKUP)
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster:
        member = cluster.members[0]
        etcdctl(CTL, member, "user", "add", "eve:secret")
        follower = archive.follow(member.client, "--interval=1s")
        follower.wait_for_log("took a base")
        follower.wait_revision(1)
        with Client(member) as client:
            if deletes_first:
                post(member, "auth/user/delete", {"name": "eve"})
            revision = client.put(b"secret").header.revision
            if not deletes_first:
                post(member, "auth/user/delete", {"name": "eve"})
            follower.wait_revision(client.put(b"later").header.revision)
        follower.wait_for_log("took a base", count=2)
        follower.stop()
    return archive, revision


def a_moment_has_no_deleted_user():
    assert users_at_revision(*around_a_deletion(deletes_first=True), "--new-users") == []


def a_moment_has_a_user_who_was_deleted_just_after_it():
    assert users_at_revision(*around_a_deletion(deletes_first=False), "--old-users") == ["eve"]


def a_catch_up_does_not_date_a_change_of_users():
    """Each object of the backlog bears the answer from after the outage."""
    archive = Archive(BACKUP)
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        etcdctl(CTL, member, "user", "add", "eve:secret")
        follower = archive.follow(member.client)
        follower.wait_for_log("took a base")
        follower.stop()
        for _ in range(8):
            revision = client.put(b"secret", bytes(1 << 20)).header.revision
        post(member, "auth/user/delete", {"name": "eve"})
        last = client.put(b"later").header.revision
        follower = archive.follow(member.client)
        follower.wait_revision(last)
        follower.wait_for_log("took a base")
        follower.stop()
    assert "cannot tell whether before or after" in archive.refusal("--rev", revision)
    assert restored_users(archive, "--rev", revision, "--old-users") == ["eve"]
    assert restored_users(archive, "--rev", revision, "--new-users") == []


def a_later_change_of_users_raises_no_question():
    archive = Archive(BACKUP)
    clock = orders_for(archive)
    with Cluster(ETCD, flags=["--bcrypt-cost=4"]) as cluster, Client(cluster.members[0]) as client:
        member = cluster.members[0]
        etcdctl(CTL, member, "user", "add", "eve:secret")
        follower = archive.follow(member.client, environment=clock.environment)
        follower.wait_for_log("took a base")
        revision = client.put(b"secret").header.revision
        follower.wait_revision(revision)
        before = moment_between()
        clock.set(clock_ns=20 * 10**9)
        follower.wait_revision(client.put(b"later").header.revision)
        post(member, "auth/user/delete", {"name": "eve"})
        follower.wait_for_log("took a base", count=2)
        follower.stop()
    assert restored_users(archive, "--rev", revision) == restored_users(archive, "--time", before) == ["eve"]


def a_moment_has_its_voters():
    """Otherwise `etcdctl restore` would refuse the hosts' settings, once all members are stopped."""
    archive = Archive(BACKUP)
    with Cluster(ETCD) as cluster:
        member, moved = cluster.members[0], "http://127.0.0.1:%d" % free_ports(1)[0]
        follower = archive.follow(member.client)
        follower.wait_for_log("took a base")
        follower.wait_healthy()
        etcdctl(CTL, member, "member", "update", member.name, "--peer-urls", moved)
        follower.wait_for_log("took a base", count=2)
        follower.stop()
        archive.snapshot()
        run(CTL, "restore", "--check", "--config=/dev/null", "--backup-dir", archive.output, "--data-dir", cluster.dir + "/new",
            environment={"ETCD_NAME": member.name, "ETCD_INITIAL_CLUSTER": "%s=%s" % (member.name, moved),
                         "ETCD_INITIAL_ADVERTISE_PEER_URLS": moved})


def tls_and_users():
    archive, folder = Archive(BACKUP), make_certificates(UTL)
    tls = ["--cacert", folder + "/ca.crt", "--cert", folder + "/root.crt", "--key", folder + "/root.key"]

    def as_root(member, *words, **more):
        return etcdctl(CTL, member, "--user=root:secret", "--command-timeout=60s", "--dial-timeout=60s", *words, **more)

    def users_at(*flags):
        said = archive.snapshot(*flags)
        with Restored(TOOLS, archive.output) as restored:
            assert "user name is empty" in etcdctl(CTL, restored.members[0], "get", "k", status=1).stderr
            assert "k" in as_root(restored.members[0], "role", "get", "reader").stdout
            return as_root(restored.members[0], "user", "list").stdout.split(), "changes of users" in said

    with Cluster(ETCD, flags=["--bcrypt-cost=4"], tls=folder) as cluster:
        member = cluster.members[0]
        for words in ("user add root:secret", "user add eve:secret", "role add reader", "user grant-role eve reader",
                      "role grant-permission reader read k", "auth enable"):
            as_root(member, *words.split())
        endpoint = "https://" + member.secure_client
        for user, why in ("root:wrong", "authentication failed"), ("eve:secret", "permission denied"):
            follower = archive.follow(endpoint, *tls, "--user", user)
            follower.wait_for_log("cannot follow the cluster", why)
            assert follower.metric('errors_total{side="cluster"}') > 0 and follower.metric("revision") == 0
            follower.stop()

        follower = archive.follow(endpoint, *tls, environment={"ETCDCTL_USER": "root:secret"})
        follower.wait_revision(1)
        as_root(member, "put", "k", "v")
        follower.wait_revision(2)
        before = moment_between()
        as_root(member, "user", "delete", "eve")
        follower.wait_for_log("took a base", count=2)
        follower.stop()
        assert "secret" not in follower.log_text()
    assert users_at() == (["root"], False)
    assert users_at("--time", before, "--old-users")[0] == ["eve", "root"]
    os.remove(archive.files("bases")[-1])
    assert "--old-users" in archive.refusal()
    assert users_at("--old-users") == (["eve", "root"], True)
    for at, folders, files in os.walk(archive.place):
        assert not any(os.stat(os.path.join(at, name)).st_mode & 0o077 for name in [".", *folders, *files])


def wrong_arguments():
    place = Archive(BACKUP).place
    for words, why in ((["follow", place, place], "one argument"), (["follow", place, "--keep=7"], "--keep must be a duration"),
                       (["follow", place, "--interval=0"], "at least"), (["follow", "ftp://host/x"], "a folder or s3"),
                       (["follow", place, "--metrics-addr=nowhere"], "IP:PORT"), (["snapshot", place], "two arguments"),
                       (["snapshot", place, "f", "--rev=1", "--time=now"], "exclude"),
                       (["snapshot", place, "f", "--old-users", "--new-users"], "exclude")):
        assert why in run(BACKUP, *words, status=128).stderr, words
    assert place in run(BACKUP, "list", place, status=1).stderr and not os.path.exists(place)


if __name__ == "__main__":
    run_cases([times_and_gaps, another_history_with_the_same_id, pruning, pruning_after_a_wrong_clock,
               a_slow_watch_is_no_other_history, stop_while_the_target_hangs, target_away, large_revisions,
               many_deletions, a_base_that_fails, leases, tls_and_users, a_moment_has_no_deleted_user,
               a_moment_has_a_user_who_was_deleted_just_after_it, a_catch_up_does_not_date_a_change_of_users,
               a_later_change_of_users_raises_no_question, a_moment_has_its_voters, wrong_arguments],
              only=CASES)
    leave()

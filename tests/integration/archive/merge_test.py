"""Archivers merge the small objects of past hours, and every second stays restorable.

    merge_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [CASE...]
"""
import concurrent.futures
import os
import shutil
import sys
from pathlib import Path

from harness import s3
from harness.archive_past import DAY_MS, HOUR_MS, Past, hours_ago, put_record, record, time_of, varint
from harness.archives import DAY_NS, HOUR_NS, Archive
from harness.client import Client, rpc
from harness.cluster import Cluster
from harness.damage import crc32c
from harness.faults import Orders
from harness.snapshots import Restored, Tools
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY, *CASES = sys.argv[1:]
TOOLS = Tools(ETCD, CTL, UTL)
MINUTE_MS = 60000


def in_folder():
    return Past(TOOLS, Archive(BACKUP), hours_ago(48))


def in_bucket(hours=48):
    mock = s3.Mock()
    return Past(TOOLS, Archive(BACKUP, "s3://backups", mock.settings), hours_ago(hours), mock)


def three_archivers():
    past = in_folder()
    for _ in range(2):
        past.go_on(DAY_MS - HOUR_MS, 3 * MINUTE_MS, archivers=3, batch_max=3)
        past.take_base()
    originals, rows, history = past.names(), past.archive.open_rows(), past.archive.run("history", "07").stdout
    with past:
        merged = past.merge(archivers=3)
        past.merge()
        assert originals < past.names(), "somebody may still be copying them"
        past.check(5)
        past.age(merged)
        past.merge(archivers=3)
    assert sum(time_of(name) < past.times[1] + 23 * HOUR_MS for name in past.names()) < 30
    assert {name for name in originals if time_of(name) > hours_ago(22)} < past.names()
    past.check(10)
    assert past.archive.open_rows() == rows and past.archive.run("history", "07").stdout == history
    past.archive.run("verify")


def hour_by_hour():
    """One archiver keeps running. The clocks of those that wrote disagree on where an hour ends."""
    past = Past(TOOLS, Archive(BACKUP), hours_ago(18))
    clock = Orders(os.path.join(past.archive.scratch, "orders"), LIBRARY, "/target")
    for hour in range(1, 9):
        end_ms = past.times[1] + hour * HOUR_MS
        past.write(range(end_ms - 5000, end_ms + 5000, 250), archivers=3, batch_max=4, skew_ms=300)
    with past:
        follower = past.follow(environment=clock.environment)
        for hour in range(18):
            merges = follower.metric("merges_total") if hour else 0
            clock.set(clock_ns=hour * HOUR_NS)
            wait_for(lambda merges=merges: follower.metric("merges_total") > merges, follower.log_text)
        assert not follower.metric("faults_total")
        follower.stop()
    assert len(past.names()) < 8 * 4, sorted(past.names())
    past.check(5)
    return "%d objects" % len(past.names())


def a_former_timeline():
    """It may be another cluster's, so it must not come to need this archiver's key."""
    past = in_folder()
    past.go_on(HOUR_MS, MINUTE_MS)
    with Cluster(ETCD) as successor:
        keys = Path(past.archive.scratch, "keys")
        keys.write_text(os.urandom(32).hex())
        for environment in {"BACKUP_KEY_FILE": str(keys)}, {}, {}:
            follower = past.archive.follow(successor.endpoints(), "--drill-interval=0", environment=environment)
            wait_for(lambda f=follower: f.metric("merges_total"), follower.log_text)
            follower.stop()
            past.age(past.names())
            shutil.rmtree(max(Path(past.archive.place, "timelines").iterdir()))
    assert len(past.names()) < 5
    past.check(5, starts_member=False)


def late_changes():
    """First one archiver is away, and later both."""
    past = in_folder()
    past.go_on(100 * MINUTE_MS, MINUTE_MS)
    past.store_changes(50, 80, late_ms=past.times[95])
    past.go_on(10 * MINUTE_MS, MINUTE_MS, archivers=0)
    past.store_changes(101, 111, late_ms=past.times[111])
    past.go_on(HOUR_MS, MINUTE_MS)
    before = past.archive.open_rows(), [past.answer_at(time_ms) for time_ms in past.times[45:120:6]]
    past.shrink()
    assert (past.archive.open_rows(), [past.answer_at(time_ms) for time_ms in past.times[45:120:6]]) == before
    assert len(past.names()) < 12


def a_clock_is_set_back():
    """A time that has occurred twice is refused as before."""
    past = in_folder()
    past.go_on(125 * MINUTE_MS, MINUTE_MS)
    past.write([past.times[-1] - 20 * MINUTE_MS])
    past.go_on(2 * HOUR_MS, MINUTE_MS)

    def revisions():
        answers = map(past.answer_at, past.times[90:170:7])
        return [answer if isinstance(answer, int) else "a clock was wrong" in answer and "refused" for answer in answers]
    before = revisions()
    past.shrink()
    assert revisions() == before and "refused" in before, (revisions(), before)
    assert len(past.names()) < 12


def damage():
    """Neither a damaged object nor one of another history is lost, and a damaged merged one replaces nothing."""
    past = in_folder()
    past.go_on(179 * MINUTE_MS, MINUTE_MS, archivers=2)
    originals = sorted(past.names())
    with past:
        os.truncate(Path(past.archive.place, originals[20]), 100)
        merged = sorted(past.merge())
        other = put_record(30)[:-1] + b"x"
        past.digests[30] = 1 << 32 | crc32c(other)
        foreign = past.store_range("changes", 29, 30, past.times[30], record(b"R", varint(past.times[30])) + other)
        second_hour, = (name for name in merged if time_of(name) == past.times[120])
        os.truncate(Path(past.archive.place, second_hour), 100)
        past.age(merged)
        past.merge()
    assert past.names() - set(merged) == {originals[20], foreign, *originals[118:238]}
    past.check(10)
    assert second_hour in past.archive.snapshot("--rev=150")  # a new base may follow the damage


def a_restore_in_progress():
    """It has listed the originals before they were merged, and reads them after their deletion."""
    def hold(request):
        if "/changes/" in request.key and request.headers["x-amz-security-token"] and not released:
            held.append(request)
            past.mock.lock.release()
            wait_for(lambda: released, "the originals are gone")
            past.mock.lock.acquire()

    past, held, released = in_bucket(), [], False
    past.go_on(HOUR_MS, 10 * MINUTE_MS)
    originals, past.mock.fault = past.names(), hold
    reader = Archive(BACKUP, past.archive.place, past.mock.settings | {"AWS_SESSION_TOKEN": "reader"})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restoring = pool.submit(reader.snapshot)
        wait_for(lambda: held, "the restore reads changes")
        past.shrink()
        released = True
    assert not originals & past.names() and "revision 7: 6 keys" in restoring.result()


def deletion_is_forbidden():
    """By the credentials, and then only for objects that exist, as by a retention policy."""
    def refusing(is_protected):
        return lambda request: s3.error(403, "AccessDenied") if "delete" in request.query or (
            request.command == "DELETE" and is_protected(request.key)) else None

    past = in_bucket()
    past.go_on(HOUR_MS, 10 * MINUTE_MS)
    originals = past.names()
    with past as cluster, Client(cluster.members[0]) as client:
        past.mock.fault = refusing(lambda key: True)
        assert not past.merge()
        past.mock.fault = refusing(originals.__contains__)
        past.age(past.merge())
        follower = past.follow()
        follower.wait_for_log("refuses deletions")
        wait_for(lambda: follower.metric("merge_refused"), follower.log_text)
        follower.wait_revision(client.put(b"k").header.revision)
        follower.wait_healthy()
        assert not follower.metric('errors_total{side="target"}')
        follower.stop()
        past.mock.fault = lambda request: None
        past.merge()
    assert not originals & past.names()


def a_restore_lists_from_its_base():
    past = in_bucket()
    for step_ms in 20000, HOUR_MS, HOUR_MS:
        past.go_on(HOUR_MS, step_ms)
        past.take_base()
    for flags in [], ["--rev", past.revision - 1], ["--time=1h ago"]:
        past.mock.answer_sizes.clear()
        past.archive.snapshot(*flags)
        assert sum(size for name, size in past.mock.answer_sizes if "/changes/" in name and "-" not in name) < 2000


def six_days():
    """Also returns a function that says how many days the mock's requests have listed. A versioned bucket reads the
    delete markers of all names that a listing could return."""
    def days_listed():
        queries = [request.query for request in past.mock.requests if "/changes/" in request.query.get("prefix", "")]
        return sum(name.startswith(query["prefix"]) and name > query.get("start-after", "")
                   for query in queries for name in originals) / 144

    past = in_bucket(8 * 24)
    for _ in range(6):
        past.go_on(DAY_MS, 10 * MINUTE_MS)
        past.take_base()
    originals = past.names()
    return past, days_listed


def a_restore_lists_its_day():
    past, days_listed = six_days()
    past.shrink()
    for revision in range(70, past.revision, 144):
        for flags in ["--rev", revision], ["--time", "@%d" % (past.times[revision] // 1000)]:
            past.mock.requests.clear()
            assert "revision %d:" % revision in (said := past.archive.snapshot(*flags)) and "Warning" not in said, said
            assert "--bump-revision" not in said, "the default is enough"
            assert days_listed() < 1.5, (flags, days_listed())
    past.check(10, starts_member=False)


def a_start_lists_the_archive_once():
    """That is for merging. Pruning lists the first day."""
    past, days_listed = six_days()
    with past:
        past.merge()
        past.mock.requests.clear()
        follower = past.follow("--keep=7d")
        wait_for(lambda: follower.metric("merges_total") and follower.log_lines("pruned the archive"), follower.log_text)
        follower.stop()
    assert days_listed() < 9 and past.archive.spans() == [(1, "restorable", 145, past.revision)], days_listed()


def keys_stay():
    """Encryption begins, and the key is rotated. Each key alone restores what it did before the merging."""
    archive, lines, revisions = Archive(BACKUP), ["unencrypted", 32 * "01", 32 * "02"], {}
    clock, keys = Orders(os.path.join(archive.scratch, "orders"), LIBRARY, "/target"), Path(archive.scratch, "keys")
    archive.environment["BACKUP_KEY_FILE"] = str(keys)
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        for line in lines:
            keys.write_text("\n".join([line, *set(lines) - {line}]))
            follower = archive.follow(cluster.endpoints(), "--drill-interval=0", environment=clock.environment)
            follower.wait_for_log("took a base")
            for _ in range(4):
                revisions[line] = client.put(b"k").header.revision
                follower.wait_revision(revisions[line])
            if line != lines[-1]:
                follower.stop()
        originals = archive.files_with_changes()
        for day in 2, 3:
            clock.set(clock_ns=day * DAY_NS)
            follower.wait_for_log("merged old changes", count=day - 1)
        follower.stop()
    assert not originals & archive.files_with_changes()
    for line, revision in revisions.items():
        keys.write_text(line + "\n" + 32 * "03")  # the file must hold a key
        archive.snapshot("--rev", revision - 1)


def stopped_merging_shows():
    past = in_bucket()
    past.go_on(HOUR_MS, 10 * MINUTE_MS)
    clock = Orders(os.path.join(past.archive.scratch, "orders"), LIBRARY, "/target")
    with past:
        past.mock.fault = lambda request: s3.error(507, "Full") if request.command == "PUT" and (
            "/changes/" in request.key and time_of(request.key) < hours_ago(1)) else None
        follower = past.follow(environment=clock.environment)
        wait_for(lambda: follower.metric("merge_failed"), follower.log_text)
        past.mock.fault = lambda request: None
        clock.set(clock_ns=HOUR_NS)
        wait_for(lambda: follower.metric("merges_total") and not follower.metric("merge_failed"), follower.log_text)
        follower.stop()


def leases_and_large_values():
    """A lease's ID is used again with another TTL. Some values compress well, and one does not."""
    archive = Archive(BACKUP)
    clock = Orders(os.path.join(archive.scratch, "orders"), LIBRARY, "/target")
    with Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        for ttl in 1000, 2000:
            follower = archive.follow(cluster.endpoints(), "--drill-interval=0", environment=clock.environment)
            follower.wait_revision(1)
            client.call("LeaseRevoke", rpc.LeaseRevokeRequest(ID=7))
            client.grant(ttl, 7)
            for value in [b"", b""] if ttl == 1000 else [*5 * [bytes(1 << 20)], os.urandom(100000), b""]:
                follower.wait_revision(client.put(b"k", value, lease=7).header.revision)
            if ttl == 1000:
                follower.stop()
        originals = archive.files_with_changes()
        for day in 2, 3:
            clock.set(clock_ns=day * DAY_NS)
            follower.wait_for_log("merged old changes", count=day - 1)
        follower.stop()
    assert len(originals & archive.files_with_changes()) <= 1  # the large one
    archive.run("verify")
    for revision, ttl in (3, 1000), (10, 2000):
        archive.snapshot("--rev", revision)
        with Restored(TOOLS, archive.output) as restored, Client(restored.members[0]) as client:
            assert client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=7), timeout=PATIENCE_S).grantedTTL == ttl


if __name__ == "__main__":
    run_cases([three_archivers, late_changes, a_clock_is_set_back, damage, a_restore_in_progress, deletion_is_forbidden,
               a_restore_lists_from_its_base, leases_and_large_values, hour_by_hour, a_former_timeline,
               a_restore_lists_its_day, a_start_lists_the_archive_once, keys_stay, stopped_merging_shows],
              only=CASES, at_once=2)
    leave()

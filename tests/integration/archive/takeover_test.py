"""An archive that nobody has merged yet is merged, also under kills. The previous release still restores from it.

    takeover_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [CASE...]
"""
import itertools
import os
import shutil
import sys
from pathlib import Path

from harness import foreign
from harness.archive_past import DAY_MS, HOUR_MS, Past, hours_ago, time_of
from harness.archives import Archive
from harness.faults import KILLS_BEFORE, Orders
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY, *CASES = sys.argv[1:]
TOOLS = Tools(ETCD, CTL, UTL)
PREVIOUS = foreign.previous("etcd-backup")


def a_week():
    """It has more objects than an archiver lists at once."""
    past = Past(TOOLS, Archive(BACKUP), hours_ago(7 * 24))
    old = Archive(PREVIOUS, past.archive.place)
    for _ in range(7):
        past.go_on(DAY_MS, 18000, archivers=3, batch_max=3)
        past.take_base()
    past.store_changes(5000, 5500, late_ms=past.times[5550])
    count, rows = len(past.names()), old.open_rows()
    with past:
        for _ in range(2):
            past.check(2, old)
            past.check(2)
            past.age(past.merge())
    for archive in old, past.archive:
        past.check(20, archive)
        assert [past.answer_at(time_ms, archive) for time_ms in past.times[4990:5600:61]] == list(range(4990, 5600, 61))
        assert archive.open_rows() == rows
        archive.run("verify")
    days = [(time_of(name) - past.times[1]) // DAY_MS for name in past.names()]
    assert all(days.count(day) < 100 for day in range(5))
    return "%d objects became %s" % (count, [days.count(day) for day in range(7)])


def kills():
    """Before each call on a file, in a run that deletes one hour's originals and merges the next hour."""
    past = Past(TOOLS, Archive(BACKUP), hours_ago(48))
    place, old = past.archive.place, Archive(PREVIOUS, past.archive.place)
    past.go_on(2 * HOUR_MS - 1, HOUR_MS // 4, archivers=2, batch_max=2)
    orders = Orders(os.path.join(past.archive.scratch, "orders"), LIBRARY, "/target")

    def is_killed(call, spare):
        shutil.rmtree(place)
        shutil.copytree(place + ".before", place)
        orders.strike(call, KILLS_BEFORE, spare=spare)
        follower = past.follow(environment=orders.environment).expect_kill()
        wait_for(lambda: not follower.alive() or follower.log_lines("merged old changes"), follower.log_text)
        follower.kill()
        for archive in old, past.archive:
            past.check(1, archive, starts_member=False)
        old.run("verify")
        if (state := frozenset(past.names())) not in resumed:
            resumed.add(state)
            past.merge()
            past.age(past.names())
            past.merge()
            assert past.names() == {*earlier, last}, (call, spare, past.names() ^ {*earlier, last})
            past.check(2, starts_member=False)
        return orders.get("blow_struck")

    with past:
        (*earlier, last), resumed = sorted(past.merge()), set()
        past.age(earlier)
        Path(place, last).unlink()
        shutil.copytree(place, place + ".before")
        counts = {call: next(spare for spare in itertools.count() if not is_killed(call, spare))
                  for call in ("openat64", "mkdirat", "pwritev64", "fsync", "pread64", "unlinkat")}
    assert all(counts.values()), counts
    return counts


if __name__ == "__main__":
    run_cases([a_week, kills], only=CASES)
    leave()

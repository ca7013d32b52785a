"""One of three archivers has a wrong clock. `--time` gives the right state or says so, and merging changes no answer.

    clocks_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP [SEEDS]
"""
import bisect
import collections
import re
import sys

from harness import kept, s3
from harness.archive_past import HOUR_MS, Past, hours_ago
from harness.archives import Archive
from harness.snapshots import Tools
from harness.verdict import leave, run_cases

TOOLS, BACKUP, SEEDS = Tools(*sys.argv[1:4]), sys.argv[4], int(*sys.argv[5:])
MINUTE_MS = 60000


def ask(archive, time_ms):
    """(revision, whether a clock is blamed); the revision of a refusal is None."""
    done = archive.run("snapshot", archive.output, "--time", "@%d.%03d" % divmod(time_ms, 1000), status=None)
    return None if done.returncode else int(re.search(r"revision (\d+):", done.stdout)[1]), "clock" in done.stderr


def play(past, error_ms, first, last, count=4, takes_bases=False):
    """The clock is wrong from one revision to another, of a change each minute."""
    def clock(time_ms):
        return time_ms + error_ms * (first <= 1 + (time_ms - past.times[1]) // MINUTE_MS <= last)

    for _ in range(4):
        after = past.revision
        past.go_on(HOUR_MS, MINUTE_MS, archivers=2, batch_max=4, skew_ms=30)
        past.store_batches(after, 4, clock)
        past.take_base(clock if takes_bases else int)
    edges = [revision for revision in (first - 1, first, last, last + 1) if 2 <= revision < past.revision]
    moments = [past.times[revision] + past.rng.choice([10, MINUTE_MS - 1000])
               for revision in edges + past.rng.sample(range(2, past.revision), count)]
    before, tally = [ask(past.archive, time_ms) for time_ms in moments], collections.Counter()
    past.shrink()
    assert len(past.names()) < 45, sorted(past.names())
    for time_ms, earlier in zip(moments, before):
        right, later = bisect.bisect_right(past.times, time_ms) - 1, ask(past.archive, time_ms)
        story = error_ms, first, last, right, earlier, later
        assert earlier[0] == later[0], story
        assert later[0] == right or (error_ms < 0 and earlier[1] and later[1]), story
        assert error_ms or not (earlier[1] or later[1]), story
        tally["right" if later[0] == right else "warned" if later[0] else "refused"] += 1
    return tally


def in_folder():
    return Past(TOOLS, Archive(BACKUP), hours_ago(72))


def ahead():
    return play(in_folder(), HOUR_MS, 30, 70)


def behind():
    return play(in_folder(), -20 * MINUTE_MS, 70, 200)


def set_back_within_an_object():
    """Its name has the right time."""
    past = in_folder()
    past.go_on(5 * MINUTE_MS, MINUTE_MS)
    past.go_on(3000, 1000, archivers=0)
    past.store_changes(6, 9, clock=lambda ms: ms + 5)
    past.store_changes(6, 9, clock=lambda ms: ms + HOUR_MS * (ms < past.times[9]))
    past.go_on(2 * HOUR_MS, MINUTE_MS)
    past.shrink()
    assert ask(past.archive, past.times[59]) == (59, False)


def wrong_times_that_were_merged():
    """0.5.0 has merged that archive, and kept the wrong times."""
    archive = Archive(BACKUP)
    kept.unpack("archive-1-wrong-times", archive.scratch)
    assert ask(archive, 1700002503000) == (59, False)


def random_errors():
    tally = collections.Counter()
    for seed in range(SEEDS):
        mock = s3.Mock()
        past = Past(TOOLS, Archive(BACKUP, "s3://backups", mock.settings), hours_ago(72), mock) if seed % 4 == 3 else in_folder()
        past.rng.seed(seed)
        error_ms = past.rng.choice([-1, -1, 1]) * past.rng.choice([0, 10000, 5 * MINUTE_MS, HOUR_MS, 8 * HOUR_MS])
        first = past.rng.randrange(-30, 200)
        tally += play(past, error_ms, first, first + past.rng.choice([0, 1, 5, 50, 100, 300]), 10, seed >= SEEDS // 2)
    return tally


if __name__ == "__main__":
    leave(run_cases([random_errors] if SEEDS else [ahead, behind, set_back_within_an_object, wrong_times_that_were_merged]))

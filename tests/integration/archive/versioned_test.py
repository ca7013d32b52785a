"""An archive in a versioned and locked bucket of MinIO, among the delete markers of three days of three archivers.

    versioned_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP [MARKERS_A_DAY]
"""
import filecmp
import json
import sys
import time
from pathlib import Path

from harness import s3
from harness.archive_past import DAY_MS, HOUR_MS, TIMELINE, Past, hours_ago, time_of
from harness.archives import Archive
from harness.client import Client
from harness.snapshots import Tools
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

DAYS, REVISIONS_A_DAY = 3, 288
SLOW_S = 20 * PATIENCE_S


def upload(past, server):
    for path in filter(Path.is_file, Path(past.archive.place, "timelines").rglob("*")):
        stored = {"x-minio-source-mtime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(path.stat().st_mtime))}
        server.call("PUT", "/archive/%s" % path.relative_to(past.archive.place), path.read_bytes(), stored)


def markers(past, count):
    for number in range(count):
        last = 2 + number * DAYS * REVISIONS_A_DAY // count
        yield "archive/%schanges/%019d-%019d-%013d-%016x" % (TIMELINE, last, last - 1, past.times[last], number)


def timed(archive, *words):
    begin = time.monotonic()
    done = archive.run(*words, timeout_s=SLOW_S)
    print("%s: %.1f s" % (words[0], time.monotonic() - begin), flush=True)
    return done


def main(etcd, ctl, utl, program, markers_a_day=3 * 86400):
    server = s3.Minio()
    archive = Archive(program, "s3://backups/archive", server.settings)
    past = Past(Tools(etcd, ctl, utl), Archive(program), hours_ago(24 * DAYS + 30))
    for _ in range(DAYS):
        past.go_on(DAY_MS, DAY_MS // REVISIONS_A_DAY)
        past.take_base()
    past.go_on(28 * HOUR_MS, HOUR_MS // 4)
    past.take_base()
    with past as cluster, Client(cluster.members[0]) as client:
        merged = past.merge()
        past.age(name for name in merged if time_of(name) < hours_ago(28))
        past.merge()
        past.age(merged)  # the archiver below has some hours to sweep, and one to merge
        Path(past.archive.place, max(merged)).unlink()
        upload(past, server)
        server.add_delete_markers(markers(past, DAYS * int(markers_a_day)))

        assert json.loads(timed(archive, "list", "-w", "json").stdout) == past.archive.rows()
        for revision in range(REVISIONS_A_DAY // 2, DAYS * REVISIONS_A_DAY, REVISIONS_A_DAY):
            said = timed(archive, "snapshot", archive.output, "--time", "@%d" % (past.times[revision] // 1000))
            past.archive.snapshot("--rev", revision)
            assert not said.stderr.count("Warning") and filecmp.cmp(archive.output, past.archive.output, shallow=False), said

        follower = archive.follow(cluster.endpoints(), "--keep=3d")
        for words in "merged old changes", "pruned the archive", "Restored it as revision":
            wait_for(lambda words=words: follower.log_lines(words), follower.log_text, SLOW_S)
        merging = json.loads(follower.log_lines("merged old changes")[0])
        assert merging["written"] and merging["deleted"], merging
        s3.set_manuals_lifecycle(server.host)
        follower.wait_revision(client.put(b"k").header.revision, SLOW_S)
        follower.wait_healthy(timeout_s=SLOW_S)
        assert not follower.metric('errors_total{side="target"}') + follower.metric("merge_refused"), follower.log_text()
        follower.stop()


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

#!/usr/bin/env python3
"""The manual's production cluster passes five years in leaps, under writers that check every answer.

    years_test.py BUILD [--years N] [--leap DAYS]

Its operator does only what the alerts say. An alert without a cause fails the test, and so does anything that ends
without one. Nothing may keep growing, and both kinds of backup must restore at the end.

etcd1 never restarts, etcd2 crashes now and then, and etcd3 loses its disk once a year. A leap fires each timer once,
so what depends on the number of writes does not age here: see counters_test.py.
"""
import argparse
import concurrent.futures
import itertools
import re
from pathlib import Path

from harness.clock import DAY_S
from harness.programs import need
from harness.replacing import lose_disk, wait_ready
from harness.snapshots import Restored, Tools
from harness.verdict import leave
from harness.waiting import wait_for

import footprint
from alerts import Prometheus
from production import PROXY_USER, Host, Site
from runbooks import Operator
from writers import Applications, Link

SCRAPES_MAX = 30  # of one day


class Story:
    def __init__(self, site):
        self.site = site
        self.applications = Applications(site)
        self.prometheus = Prometheus(site.home)
        self.operator = Operator(site, self.applications)

    def leap(self, days):
        """Ends when all programs have caught up with what became due."""
        site, archiver = self.site, self.site.archiver
        with self.applications.resting():  # or a request would take weeks, and raise EtcdRequestsSlow
            site.clock.leap(days * DAY_S)
        self.prometheus.skip_days()
        for host in site.members:
            wait_ready(host)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Host.back_up, site.members))
        self.applications.wait_more(5)
        self.applications.write_megabyte()
        site.etcdctl("get", "/app/config", user="app")  # a new connection, which checks dates on both ends
        wait_for(lambda: archiver.metric("healthy") and archiver.metric("base_timestamp_seconds") > site.clock.now() - DAY_S,
                 lambda: "the archive is healthy; its log ends\n" + archiver.log_text()[-3000:])

    def follow_alerts(self):
        """Minutes pass while an alert is pending, or the operator has work."""
        for _ in range(SCRAPES_MAX):
            self.prometheus.add(self.site.scrape(), self.site.clock.now())
            firing, pending = self.prometheus.alerts()
            if not self.operator.handle(firing) and not pending:
                return
            self.applications.wait_more(20)
        raise AssertionError(f"alerts come and go: {firing + pending}")

    def visit(self, days, number):
        _, crashing, failing = self.site.members
        self.leap(days)
        if number % 5 == 0:
            crashing.kill()
            wait_ready(crashing.start())  # as systemd does
        if number % (365 // days) == 0:
            lose_disk(failing)
        self.operator.begin_day()
        self.follow_alerts()
        assert failing.alive(), "no alert has told of the lost disk"

    def restore(self):
        site = self.site
        self.applications.stop()
        link = Link(site.members[0].secure_client, pki=site.pki)
        self.applications.check(link)
        site.archiver.wait_revision(link.list(b"/app/").header.revision)
        site.archive.run("verify")
        site.archive.snapshot()
        nightly = re.search("Snapshot saved at (.*)", site.members[0].back_up())[1]
        tools = Tools(*(str(site.programs / name) for name in ("etcd", "etcdctl", "etcdutl")))
        for snapshot in site.archive.output, nightly:
            with Restored(tools, snapshot) as restored:
                self.applications.check(Link(restored.members[0].client, user=PROXY_USER))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("build", type=lambda path: Path(path).resolve())
    parser.add_argument("--years", type=int, default=5)
    parser.add_argument("--leap", type=int, default=28, help="days; fewer than a certificate's alert lasts")
    args = parser.parse_args()
    need("promtool", "openssl")
    site = Site(args.build)
    # A member that restarts before it has written a segment releases its log only by these counts.
    site.members[1].flags = ["--snapshot-count=1000", "--snapshot-catchup-entries=500"]
    with site, site.logs_on_failure():
        story, years = Story(site), [[] for _ in range(args.years)]
        for number in itertools.count(1):
            story.visit(args.leap, number)
            year = site.clock.leapt_s // (365 * DAY_S)
            if year == args.years:
                break
            years[year].append(footprint.measure(site))
        print({task.name: task.done for task in story.applications.tasks})
        site.etcdctl("doctor")
        story.restore()
        footprint.check(years)


if __name__ == "__main__":
    leave(main())

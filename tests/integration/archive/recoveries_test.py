"""The archive after restores, after their undoing, and after a member's return from etcd.

    recoveries_test.py ETCD ETCDCTL ETCDUTL ETCD_BACKUP DISK_FAULT_LIBRARY [CASE...]
"""
import contextlib
import os
import re
import shutil
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc

from harness import membership
from harness.archives import DAY_NS, HOUR_NS, Archive, check_restore, keys_of, moment_between
from harness.client import Client, channel_to
from harness.cluster import Cluster
from harness.faults import Orders
from harness.origins import wait_one_history
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

ETCD, CTL, UTL, BACKUP, LIBRARY, *CASES = sys.argv[1:]
TOOLS = Tools(ETCD, CTL, UTL)


class Site:
    """One member and its archiver. `moments` has the revision at each time that must stay restorable."""

    def __init__(self, cluster, endpoint=None):
        self.cluster, self.member, self.archive = cluster, cluster.members[0], Archive(BACKUP)
        self.clock = Orders(os.path.join(self.archive.scratch, "orders"), LIBRARY, "/target")
        self.archive.environment |= self.clock.environment
        self.moments, self.restores, self.revision = {}, 0, 0
        self.backup = TOOLS.save(self.member, self.member.dir + ".db")
        self.follower = self.follow(endpoint)
        self.write(1)

    def follow(self, endpoint=None):
        return self.archive.follow(endpoint or self.member.client, "--drill-interval=0", "--check-interval=200ms")

    def write(self, timeline):
        wait_one_history([self.member])
        self.follower.wait_for_log("a timeline", '"timeline":%d' % timeline)
        wait_for(lambda: self.archive.files("bases", timeline), self.follower.log_text)
        with Client(self.member) as client:
            self.revision = client.put(b"k").header.revision
        wait_for(lambda: self.follower.metric("revision") == self.revision, self.follower.log_text)
        self.moments[moment_between(self.clock.get("clock_ns"))] = self.revision

    def restore(self, snapshot=None, bumps=True):
        """Returns the directory that was set aside."""
        self.member.stop()
        self.restores += 1
        aside = shutil.move(self.member.dir, "%s.%d" % (self.member.dir, self.restores))
        bump = ["--bump-revision=%d" % (1000 * self.restores), "--mark-compacted"] if bumps else []
        TOOLS.restore(snapshot or self.backup, self.member.dir, self.member.name, self.cluster.initial_cluster(),
                      self.member.peer_url, *bump)
        self.cluster.start()
        return aside

    def put_back(self, aside):
        self.member.stop()
        shutil.rmtree(self.member.dir)
        os.rename(aside, self.member.dir)
        self.cluster.start()

    def drill(self):
        return self.archive.run("drill", "--endpoints", self.member.client, "--command-timeout=60s").stderr

    def check(self, *replaced, returned_in=None):
        """A timeline that returns to replaced data may be a stale host's, so it must be named. It has the last moment."""
        doubt, choice = "continues the data that timeline 2", ["--timeline=%d" % returned_in] if returned_in else []
        said = (self.archive.refusal() if returned_in else "") + self.archive.snapshot(*choice)
        assert "revision %d:" % self.revision in said and (doubt in said) == bool(returned_in), said
        assert re.findall(r"use --timeline=(\d+)", said) == list(map(str, replaced)), said
        *earlier, last = self.moments
        for moment in earlier:
            named = []
            if returned_in and moment == earlier[-1]:  # after the undone timeline's last change, so perhaps after the undo
                assert "may both cover" in self.archive.refusal("--time", moment)
                named = ["--timeline=2"]
            assert "revision %d:" % self.moments[moment] in self.archive.snapshot("--time", moment, *named)
        assert not returned_in or doubt in self.archive.refusal("--time", last)
        assert "revision %d:" % self.moments[last] in self.archive.snapshot("--time", last, *choice)
        assert (doubt in self.archive.run("verify").stderr) == bool(returned_in)
        assert "older moment does not" not in self.drill()


@contextlib.contextmanager
def open_site():
    with Cluster(ETCD) as cluster:
        site = Site(cluster)
        yield site
        site.follower.stop()


def undo_with_the_old_directories():
    """A second archiver never reaches the restored cluster."""
    with open_site() as site:
        link = Relay(site.member)
        absent = site.follow(link.address)
        absent.wait_healthy()
        link.refusals = {"": grpc.StatusCode.UNAVAILABLE}
        aside = site.restore()
        site.write(2)
        absent.wait_for_log("has begun a later timeline")
        site.put_back(aside)
        site.write(1)
        link.refusals = {}
        absent.wait_revision(site.revision)
        absent.stop()
        site.check(2, returned_in=1)


def clients_return_before_the_archiver():
    with open_site() as site:
        aside = site.restore()
        site.write(2)
        site.follower.kill()
        site.put_back(aside)
        with Client(site.member) as client:
            revision = client.put(b"brief").header.revision
            keys = keys_of(client.get(b"a", end=b"z"))
            unseen = moment_between()
            client.delete(b"brief")
        site.follower = site.follow()
        site.follower.wait_revision(revision + 1)
        check_restore(TOOLS, site.archive, revision, keys, "--rev", revision)
        assert "may both cover" in site.archive.refusal("--time", unseen)
        site.write(1)
        site.follower.stop()
        site.check(2, returned_in=1)

        shutil.rmtree(site.archive.place + "/root")  # now nothing shows that the second timeline was a restore's
        assert "may both cover" in site.archive.refusal()


def a_replaced_host_wakes_up():
    """Its revision is the highest, because the restore had no bump."""
    with open_site() as site:
        aside = site.restore(bumps=False)
        site.write(2)
        site.put_back(aside)
        site.write(1)
        site.check(2, returned_in=1)
        site.restore()
        site.write(3)
        assert "Timeline 3" in site.archive.snapshot()
        site.follower.set_clock(site.clock, DAY_NS)
        shutil.move(site.archive.place + "/timelines/0002", site.archive.scratch)
        site.follower.set_clock(site.clock, 2 * DAY_NS)
        assert not site.follower.metric("lost_seconds")


def an_undo_that_keeps_the_cluster_id():
    """The archiver begins a third timeline. A script that takes the newest goes on working, as with 0.6.0."""
    with Cluster(ETCD, token="restored") as cluster:
        site = Site(cluster)
        aside = site.restore(bumps=False)
        site.write(2)
        site.follower.process.send_signal(signal.SIGSTOP)
        site.put_back(aside)
        unseen = moment_between()
        site.follower.process.send_signal(signal.SIGCONT)
        site.write(3)
        assert "Timeline 2" in site.archive.snapshot("--time", unseen)  # a limit, which the manual states
        said = site.archive.snapshot()
        assert "Timeline 3" in said and "revision %d:" % site.revision in said, said
        for text in said, site.archive.run("verify").stderr:
            assert re.search("Warning: timeline 3 .* continues the data that timeline 2", text), text
        site.follower.stop()


def undo_before_the_retention(site):
    aside = site.restore()
    site.write(2)
    site.put_back(aside)
    site.write(1)
    for day in 6, 9:
        site.follower.set_clock(site.clock, day * DAY_NS)


def an_undone_timeline_hides_no_loss():
    """It began before the retention, and the timeline that was resumed loses a base within that."""
    with open_site() as site:
        undo_before_the_retention(site)
        site.archive.run("verify")
        os.remove(site.archive.files("bases")[0])
        assert "timeline 1 has lost the bases" in site.archive.run("verify", status=1).stderr
        site.restore()
        site.write(3)
        wait_for(lambda: site.archive.files("promises", 3), site.follower.log_text)
        assert "timeline 1 has lost the bases" in site.archive.run("verify", status=1).stderr


def check_loss(site, timeline):
    """The third timeline's record does not lead to that one."""
    site.write(3)
    wait_for(lambda: site.archive.files("promises", 3), site.follower.log_text)
    os.remove(site.archive.files("bases", timeline)[0])
    assert "timeline %d has lost the bases" % timeline in site.archive.run("verify", status=1).stderr


def no_archiver_sees_the_next_restore():
    """As an_undone_timeline_hides_no_loss, and the undone timeline must not stand in for the first."""
    with open_site() as site:
        undo_before_the_retention(site)
        site.follower.stop()
        site.restore()
        site.follower = site.follow()
        check_loss(site, 1)


def the_next_archiver_has_missed_a_timeline():
    with open_site() as site:
        link = Relay(site.member)
        absent = site.follow(link.address)
        wait_for(lambda: absent.metric("prunings_total"), absent.log_text)
        link.refusals = {"": grpc.StatusCode.UNAVAILABLE}
        site.restore()
        site.write(2)
        site.follower.set_clock(site.clock, DAY_NS)
        site.follower.stop()
        site.restore()
        link.refusals, site.follower = {}, absent
        check_loss(site, 2)


def the_archiver_restarts_across_a_restore():
    """A quiet moment that it has watched needs no choice. One after its end does."""
    with open_site() as site:
        revision, quiet, since = site.revision, moment_between(), time.monotonic()
        wait_for(lambda: time.monotonic() - since > 1 + site.follower.metric("age_seconds"), "it has looked again")
        site.follower.stop()
        unseen = moment_between()
        site.restore()
        site.follower = site.follow()
        site.write(2)
        assert "Timeline 1, revision %d:" % revision in site.archive.snapshot("--time", quiet)
        assert "may both cover" in site.archive.refusal("--time", unseen)


def the_default_bump_hides_no_fall():
    with open_site() as site:
        site.write(1)
        site.restores = 10**6 - 1  # which gives that bump
        site.restore()
        site.write(2)
        assert "timeline 1 reaches a higher revision" in site.archive.refusal()
        said = site.archive.snapshot("--timeline=1")
        assert "--bump-revision 3000000000 " in said, said
        site.write(2)
        site.write(2)
        assert "Timeline 2" in site.archive.snapshot()


def a_forced_jump_hides_no_fall():
    """The refusal lasts until the survivor has made as many writes as it lacks. It keeps no trace of a released lock."""
    def change(site, action, key):
        with Client(site.member) as client:
            site.follower.wait_revision(getattr(client, action)(key).header.revision)
    for shared, lost in ([("put", b"lock"), ("delete", b"lock")], []), ([], [("put", b"k")] * 2), ([], [("delete", b"k")]):
        with open_site() as site:
            for step in shared:
                change(site, *step)
            site.member.stop()
            survivor = shutil.copytree(site.member.dir, site.member.dir + ".survivor")
            site.cluster.start()
            for step in lost:
                change(site, *step)
            site.follower.stop()
            site.put_back(survivor)
            membership.add(site.cluster, site.member, membership.new_member(site.cluster, "lost", ETCD))
            site.member.stop()
            site.member.flags = [*site.member.flags, "--force-new-cluster"]
            site.member.start().wait_healthy()
            wait_one_history([site.member])
            site.follower = site.follow()
            wait_for(lambda site=site: site.archive.files("bases", 2), site.follower.log_text)
            site.clock.set(clock_ns=HOUR_NS)
            for _ in lost:
                assert "timeline 1 may hold writes that a recovery has lost" in site.archive.refusal()
                assert "Timeline 2" in site.archive.snapshot("--timeline=2")
                site.drill()
                site.write(2)
            with Client(site.member) as client:
                found = client.get(b"a", end=b"z")
            check_restore(TOOLS, site.archive, found.header.revision, keys_of(found))


def undo_with_a_salvage():
    with open_site() as site:
        aside = site.restore()
        site.write(2)
        TOOLS(UTL, "snapshot", "salvage", aside + ".db", "--data-dir", aside)
        site.restore(aside + ".db")
        site.write(3)
        site.check(2, 1)
        assert "use --timeline" not in site.archive.snapshot("--timeline=3")
        site.follower.stop()
        site.clock.set(clock_ns=8 * DAY_NS)
        assert "use --timeline" not in site.archive.snapshot()


def restore_wrongly(site):
    """Returns the snapshot that undoes it."""
    good = TOOLS.save(site.member, site.member.dir + ".good.db")
    site.restore()
    site.write(2)
    return good


def check_candidates(site, moment, *timelines):
    """Each printed choice works."""
    said = site.archive.refusal("--time", moment)
    choices = re.findall(r"^  --timeline=(\d+)( --rev=\d+)?", said, re.M)
    assert [int(number) for number, _ in choices] == list(timelines), said
    for number, revision in choices:
        assert "Timeline " + number in site.archive.snapshot("--timeline=" + number, revision.strip() or "--time=" + moment)


def an_expired_moment_gets_no_replaced_data():
    with open_site() as site:
        site.restore(restore_wrongly(site))
        site.write(3)
        moment = list(site.moments)[-1]
        for day in range(1, 10):
            site.write(3)
            site.follower.set_clock(site.clock, day * DAY_NS)
        wait_for(lambda: site.archive.spans()[-1][2] > site.moments[moment] + 1, site.archive.spans)
        check_candidates(site, moment, 2, 3)


def no_archiver_sees_the_undo():
    with open_site() as site:
        good = restore_wrongly(site)
        site.follower.stop()
        site.restore(good)
        unseen = moment_between()
        site.follower = site.follow()
        site.write(3)
        site.clock.set(clock_ns=HOUR_NS)
        check_candidates(site, unseen, 2, 3)
        assert "Timeline 1" in site.archive.snapshot("--time", next(iter(site.moments)))
        assert "Timeline 3" in site.archive.snapshot()


def only_the_slower_archiver_sees_the_restore():
    with open_site() as site:
        link = Relay(site.member)
        slow = site.follow(link.address)
        wait_for(lambda: slow.metric("prunings_total"), slow.log_text)
        link.refusals = {"": grpc.StatusCode.UNAVAILABLE}
        site.follower.stop()
        site.restore()
        site.follower = site.follow()
        site.write(2)
        wait_for(lambda: site.follower.metric("prunings_total"), site.follower.log_text)
        link.refusals = {}
        slow.wait_for_log("the retention is recorded", count=2)
        slow.stop()
        site.check(1)


def a_clock_is_ahead():
    """By more than the restore takes. That archiver also takes the last base before it."""
    with open_site() as site:
        clock = Orders(os.path.join(site.archive.scratch, "ahead"), LIBRARY, "/target")
        clock.set(clock_ns=HOUR_NS // 2)
        fast = site.archive.follow(site.member.client, "--drill-interval=0", environment=clock.environment)
        fast.wait_revision(site.revision)
        site.write(1)
        fast.wait_revision(site.revision)
        Archive(BACKUP, site.archive.place, clock.environment).run("base", "--endpoints", site.member.client, "--command-timeout=60s")
        site.restore()
        site.write(2)
        fast.wait_revision(site.revision)
        fast.stop()
        site.moments.popitem()  # the new timeline's only base may be dated after it
        assert "Timeline 2, revision %d:" % site.revision in site.archive.snapshot()
        for moment, revision in site.moments.items():
            assert "Timeline 1, revision %d:" % revision in site.archive.snapshot("--time", moment)
        site.archive.run("verify")
        site.drill()


def the_past_outlives_a_restore():
    def reach():
        """As a new archiver on another host sees it."""
        site.follower.stop()
        site.follower = site.follow()
        wait_for(lambda: site.follower.metric("prunings_total"), site.follower.log_text)
        return (site.follower.metric("oldest_restore_point_timestamp_seconds"),
                round(site.follower.metric("lost_seconds") / 86400))

    with open_site() as site:
        for day in 1, 2:
            site.follower.set_clock(site.clock, day * DAY_NS)
        before = reach()
        site.restore()
        site.write(2)
        assert reach() == before and before[1] == 0
        wait_for(lambda: "of timeline 1" in site.drill(), "a drill takes the first timeline")
        site.check(1)
        first, *later = site.archive.files("bases")
        for paths, lost_days in ([first], 1), (later, 2):
            for path in paths:
                os.remove(path)
            assert reach()[1] == lost_days
            assert "timeline 1 has lost the bases" in site.archive.run("verify", status=1).stderr
            assert "[archive-past]" in site.drill()
        shutil.rmtree(Path(first).parents[1])
        assert "timeline 1 was removed" in site.archive.run("verify").stderr and reach()[1] == 0


class Relay(grpc.GenericRpcHandler):
    """Passes calls on to a member, except those whose names end with a key of `refusals`."""

    def __init__(self, member):
        self.member, self.refusals, self.passed = member, {}, set()
        self.events = {}  # each happens once, before the call of that name
        self.server = grpc.server(ThreadPoolExecutor(8), [self])
        self.address = "127.0.0.1:%d" % self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()

    def service(self, handler_call_details):
        method = handler_call_details.method

        def call(requests, context):
            for ending, code in self.refusals.items():
                if method.endswith(ending):
                    context.abort(code, "refused")
            name = method.rpartition("/")[2]
            self.events.pop(name, lambda: None)()
            self.passed.add(name)
            with channel_to(self.member.client) as channel, contextlib.suppress(grpc.RpcError):
                answers = channel.stream_stream(method)(requests)
                context.add_callback(answers.cancel)
                yield from answers
        return grpc.stream_stream_rpc_method_handler(call)


def etcd_turns_into_coracle():
    """During one link. An archiver that kept taking it for etcd missed a new history, and took no more bases."""
    with open_site() as site:
        site.follower.stop()
        link = Relay(site.member)
        link.refusals = {"/History": grpc.StatusCode.UNIMPLEMENTED}
        site.follower = site.follow(link.address)
        site.follower.wait_healthy()
        link.refusals = {}
        wait_for(lambda: "History" in link.passed, "the archiver asks for the history's ID")
        site.follower.set_clock(site.clock, DAY_NS)


def restores_follow_a_time_as_etcd():
    """The first timeline has no history ID, which does not make the third a return to it."""
    with Cluster(ETCD, token="restored") as cluster:  # so that the restores keep the cluster ID
        link = Relay(cluster.members[0])
        link.refusals = {"/History": grpc.StatusCode.UNIMPLEMENTED}
        site = Site(cluster, link.address)
        site.follower.stop()
        site.restore()
        site.follower = site.follow()
        site.write(2)
        site.restore()
        site.write(3)
        assert "Timeline 3" in site.archive.snapshot()
        site.follower.stop()


def a_restore_within_a_probe():
    """The old revision must not begin a timeline of the new history."""
    with open_site() as site:
        site.follower.stop()
        link = Relay(site.member)
        link.events["Status"] = lambda: (site.restore(), wait_one_history([site.member]))
        site.follower = site.follow(link.address)
        site.follower.wait_for_log("took a base")
        assert sorted(os.listdir(site.archive.place + "/timelines")) == ["0001", "0002"], site.follower.log_text()


def a_quiet_stranger_is_no_restore():
    with open_site() as site, Cluster(ETCD) as other:
        stranger = site.follow(other.endpoints())
        stranger.wait_for_log("took a base")
        moment = moment_between(0)
        site.follower.stop()
        site.follower = site.follow()
        site.write(1)
        stranger.stop()
        assert "may both cover" in site.archive.refusal()
        site.follower.set_clock(site.clock, 3 * DAY_NS)
        site.write(1)
        assert "may both cover" in site.archive.refusal("--time", moment)


if __name__ == "__main__":
    leave(run_cases([undo_with_the_old_directories, clients_return_before_the_archiver, a_replaced_host_wakes_up,
                     an_undo_that_keeps_the_cluster_id, an_undone_timeline_hides_no_loss,
                     no_archiver_sees_the_next_restore, the_next_archiver_has_missed_a_timeline, undo_with_a_salvage,
                     an_expired_moment_gets_no_replaced_data, no_archiver_sees_the_undo,
                     only_the_slower_archiver_sees_the_restore, a_clock_is_ahead,
                     the_past_outlives_a_restore, etcd_turns_into_coracle, restores_follow_a_time_as_etcd,
                     a_restore_within_a_probe, a_quiet_stranger_is_no_restore, the_default_bump_hides_no_fall,
                     the_archiver_restarts_across_a_restore, a_forced_jump_hides_no_fall],
                    only=CASES))

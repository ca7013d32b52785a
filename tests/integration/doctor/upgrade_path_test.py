"""The preflight stops a rolling upgrade that skips the previous release, and no recovery.

    upgrade_path_test.py ETCD ETCDCTL ETCDUTL

The older release is the previous one's server, with a lower version written into a copy of it.
"""
import shutil
import sys
import tempfile

from harness import foreign
from harness.client import wait_leader
from harness.findings import Report
from harness.origins import Stopped, restore, write
from harness.programs import run
from harness.snapshots import Tools
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

OURS, PREVIOUS = Tools(*sys.argv[1:4]), foreign.previous()


def preflight(member, *flags, **environment):
    done = run(OURS.etcd, "doctor", "--preflight", "-w", "json", *member.args()[1:], *flags, status=None,
               environment=environment)
    return Report(done.returncode, done.stdout, done.stderr)


def verdict(member, *flags, **environment):
    """The level of the one finding on the releases, if it is all that the preflight has against the member."""
    report = preflight(member, *flags, **environment)
    assert all(finding["rule"] == "upgrade-path" for finding in report.of("fail")), report
    return next((level for level in ("fail", "warn") if report.has(level, "upgrade-path")), None)


def swap(member, program):
    member.stop()
    member.binary = program
    member.start().wait_healthy()
    wait_leader(member.cluster.members)


def three(older):
    return Stopped(older, 3, ["--election-timeout=2000"])


def the_way_leads_through_the_previous_release(older):
    with three(older) as cluster, cluster.logs_on_failure():
        first, second, third = cluster.start().members
        assert preflight(first).has("fail", "upgrade-path", "on m1, m2", "Upgrade all members to %s first" % foreign.oldest_peer(),
                                    "docs/operating/upgrade.md")
        assert verdict(first, CORACLE_PREFLIGHT="off") == "warn" and verdict(first, CORACLE_PREFLIGHT="on") == "fail"
        swap(first, PREVIOUS)
        swap(second, PREVIOUS)
        assert verdict(first) == "fail" and verdict(third) is None
        swap(third, PREVIOUS)
        assert verdict(first) is None


def a_member_that_has_this_program_is_not_upgraded(older):
    with three(older) as cluster, cluster.logs_on_failure():
        swap(cluster.start().members[0], OURS.etcd)
        assert verdict(cluster.members[0]) == "warn"


def a_lone_member_skips_nothing(older):
    with Stopped(older) as cluster, cluster.logs_on_failure():
        assert verdict(cluster.start().members[0]) is None


def no_recovery_is_stopped(older):
    with Stopped(older, 5, ["--election-timeout=1000"]) as cluster, cluster.logs_on_failure():
        first, second, *others = cluster.start().members
        revision = write(first, 3)
        snapshot = OURS.save(first, cluster.dir + "/snapshot")
        others[0].stop()
        assert verdict(others[0]) == "warn", "a member that is down"
        for member in others[1:]:
            member.kill()
        wait_for(lambda: not any(member.metric("etcd_server_has_leader") for member in (first, second)), "no leader is left")
        assert verdict(first) == verdict(first, "--force-new-cluster") == "warn", "a lost quorum"
        cluster.halt()
        assert verdict(first) is verdict(first, "--force-new-cluster") is None, "a cluster that is all down"
        for member in cluster.members:
            restore(OURS, snapshot, member)
        for member in second, *others:
            member.start()
        wait_leader([second, *others])
        assert verdict(first) == "warn", "the last host of a restore"
        first.binary = OURS.etcd
        first.start().wait_healthy()
        assert write(first, 1) == revision + 1


with tempfile.TemporaryDirectory() as work:
    run_cases([the_way_leads_through_the_previous_release, a_member_that_has_this_program_is_not_upgraded,
               a_lone_member_skips_nothing, no_recovery_is_stopped],
              foreign.lower_version(shutil.copy(PREVIOUS, work)), at_once=2)
leave()

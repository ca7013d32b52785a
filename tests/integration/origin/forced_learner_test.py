"""A learner is not forced beside its working cluster, and the members that a forcing leaves out keep their data.

    forced_learner_test.py ETCD ETCDUTL [VOTERS]

VOTERS is etcd-3.7, for voters that run that program."""
import shutil
import signal
import sys
from pathlib import Path

from harness import foreign
from harness.client import wait_same
from harness.membership import add_learner, remove
from harness.origins import Stopped, freeze, jumps_of, shown, wait_one_history, write
from harness.programs import run
from harness.verdict import leave

ETCD, ETCDUTL, *OTHER = sys.argv[1:]
VOTERS = foreign.program(*OTHER) if OTHER else ETCD
FORCE = "--force-new-cluster"
REMOVED = "the member has been permanently removed from the cluster"  # Bitnami's start script then deletes the data
DELETE, KEEP = "data-dir used by this member must be removed", "keep this member's data"


def start_refused(learner):
    since = learner.log_size()
    learner.start().wait_exit(1)
    learner.wait_for_log("still has a leader", "For a drill", "docs/operating/standby.md", since=since)


def a_drill_stops_nobody(voters, standby):
    standby.stop()
    standby.flags.append(FORCE)
    start_refused(standby)
    freeze(voters[0])  # the one that --join names
    shutil.rmtree(Path(standby.dir, "member/store"))
    start_refused(standby)
    voters[0].signal(signal.SIGCONT)
    standby.flags.remove(FORCE)
    standby.start().wait_healthy()
    write(standby, 1)
    wait_same([*voters, standby])


def a_lost_site_is_given_up(voters, standby):
    """One voter is dead, one is as silent as behind a firewall, and one answers but has no quorum."""
    dead, silent, last = voters
    standby.stop()
    revision = write(last, 1)
    dead.kill()
    freeze(silent)
    standby.flags.append(FORCE)
    standby.start().wait_healthy()
    assert jumps_of(standby) == [(revision - 1, shown(standby)[0])]
    last.wait_exit(0)
    silent.signal(signal.SIGCONT)
    silent.wait_exit(0)
    dead.start().wait_exit(0, 1)
    if OTHER:
        return
    for voter in voters:
        assert voter.log_lines(KEEP, "snapshot salvage"), voter.log_tail()
        assert not voter.log_lines(REMOVED) + voter.log_lines(DELETE), voter.log_tail()
    said = run(ETCDUTL, "snapshot", "salvage", last.dir + ".db", "--data-dir", last.dir, "--replay-wal", "-w", "json")
    assert '"revision":%d,' % revision in said.stdout, said


def a_later_removal_is_ordinary(cluster, standby):
    cluster.members[:] = [standby]
    later = add_learner(cluster, "later", ETCD, "--learner-role=replica").start()
    later.wait_healthy()
    wait_one_history([standby, later])
    remove(cluster, standby, later)
    later.wait_exit(0)
    assert later.log_lines(REMOVED) and later.log_lines(DELETE) and not later.log_lines(KEEP), later.log_tail()


def main():
    with Stopped(VOTERS, 3) as cluster, cluster.logs_on_failure():
        voters = list(cluster.start().members)
        standby = add_learner(cluster, "standby", ETCD, "--learner-role=replica").start()
        standby.wait_healthy()
        a_drill_stops_nobody(voters, standby)
        a_lost_site_is_given_up(voters, standby)
        a_later_removal_is_ordinary(cluster, standby)


if __name__ == "__main__":
    leave(main())

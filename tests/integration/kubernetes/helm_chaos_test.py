#!/usr/bin/env python3
"""A release with the default values goes through every trouble, in a seeded order and under checked writers.

    helm_chaos_test.py BUILD [SEED]
"""
import collections
import random

from harness.verdict import leave, run_cases

import real_node
from release import UPGRADE, Release, is_ready, wait
from writers import Writers


def scale(release, count):
    before = release.uids()
    release.upgrade("--wait", replicas=count)
    assert len(release.voters()) == count
    assert all(before.get(number, uid) == uid for number, uid in release.uids().items()), "a member was restarted"


def scales_between_the_limits(release, writers, dice):
    """The last step finds the volumes of removed members."""
    for count in (7, 1, dice.choice((3, 4, 5))):
        scale(release, count)
        writers.await_progress()


def rolls_out_a_setting(release, writers, dice):
    before = release.uids()
    release.upgrade(settings={"ETCD_QUOTA_BACKEND_BYTES": dice.randrange(3 << 30, 8 << 30)})
    assert not before.items() & release.uids().items(), "Helm has not waited for the rollout"
    quota = release.values["settings"]["ETCD_QUOTA_BACKEND_BYTES"]
    assert release.ctl("endpoint status --cluster -w json").count(str(quota)) == len(before)


def refuses_a_bad_setting(release, writers, dice):
    before = release.uids()
    assert "etcd-preflight" in release.sh(UPGRADE + " --set settings.ETCD_QUOTA_BACKEND_BYTES=8Gi", status=1).stderr
    assert "8Gi" in release.sh("kubectl logs job/etcd-preflight").stdout
    release.sh(UPGRADE + " --set settings.ETCD_QUOTA_BACKEND_BYTES=100", status=1)
    assert "bytes are in use" in release.sh("kubectl logs job/etcd-preflight").stdout
    release.sh(UPGRADE + " --set image.tag=missing,image.pullPolicy=Never --timeout 10s", status=1)
    assert release.uids() == before
    release.delete_pods(dice.choice(sorted(before)))


def stops_a_bad_setting_without_the_preflight(release, writers, dice):
    last = max(release.pods())
    with release.killed_upgrade("--set settings.ETCD_QUOTA_BACKEND_BYTES=8Gi,preflight=false") as helm:
        release.await_log(last, "8Gi")
        helm.terminate()
        assert helm.wait() == 1
    writers.await_progress()
    assert not release.evict(0)
    release.delete_pods(0)
    wait(lambda: sum(map(is_ready, release.pods().values())) == last, "the other members")
    release.upgrade()


def refuses_a_restart_without_a_spare_member(release, writers, dice):
    scale(release, 3)
    with release.without_pod(0):
        release.upgrade()  # it restarts no Pod
        release.sh(UPGRADE + " --set podLabels.new=label", status=1)
        assert "would cost the quorum" in release.sh("kubectl logs job/etcd-preflight").stdout
        release.sh("kubectl delete pod etcd-1 --wait=false")  # as a rollout that has begun would
        release.await_log(1, "the quorum still needs this member")
        writers.await_progress()


def survives_evictions(release, writers, dice):
    for number in dice.sample(sorted(release.pods()), 2):
        wait(lambda number=number: release.evict(number), "the disruption budget")
        writers.await_progress()


def replaces_a_lost_minority(release, writers, dice):
    before = release.voters()
    lost = dice.sample(range(len(before)), (len(before) - 1) // 2)
    release.lose(*lost)
    writers.await_progress()
    release.await_ready()
    assert {name for name, _ in release.voters().items() - before.items()} == {f"etcd-{number}" for number in lost}


def rolls_back_a_killed_scale_down(release, writers, dice):
    release.upgrade()  # the revision to go back to
    last = max(release.pods())
    with release.killed_upgrade("--set replicas=2"):
        wait(lambda: release.get("pods?labelSelector=job-name=etcd-preflight")["items"], "the preflight")
    release.await_log(last, "asks for fewer members")
    writers.await_progress()
    release.sh("helm rollback etcd --timeout 30m")


def restarts_beside_a_silent_dns_server(release, writers, dice):
    with real_node.silent_dns():
        with release.without_pod(0):
            release.delete_pods(1)
            writers.await_progress()
        release.await_ready()
        replaces_a_lost_minority(release, writers, dice)


def main(seed="1"):
    dice = random.Random(int(seed))
    steps = [scales_between_the_limits, rolls_out_a_setting, refuses_a_bad_setting, stops_a_bad_setting_without_the_preflight,
             refuses_a_restart_without_a_spare_member, survives_evictions, replaces_a_lost_minority,
             rolls_back_a_killed_scale_down, restarts_beside_a_silent_dns_server]
    dice.shuffle(steps)
    with Release("chaos-" + seed) as release:
        release.upgrade()
        with Writers(release) as writers:
            for step in steps:
                run_cases([step], release, writers, dice)
                release.await_ready()
                writers.await_progress()
                assert len(release.voters()) == len(release.pods())
    print(len(writers.acknowledged), "writes were acknowledged; failed:", dict(collections.Counter(writers.failures)))


if __name__ == "__main__":
    leave(main(*real_node.enter()))

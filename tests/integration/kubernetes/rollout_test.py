#!/usr/bin/env python3
"""How far a bad value gets in the chart and in kubernetes.yaml, with either StatefulSet controller of real_node.py.

    rollout_test.py BUILD [STORY...]
"""
import contextlib
import os
import signal
import subprocess

from harness.foreign import ROOT
from harness.programs import run
from harness.verdict import leave, run_cases
from integration.manual.ledger import check_all_ran

import real_node
from release import PATIENCE_S, UPGRADE, Release, api, is_ready, manual, wait

IN_TWO_STEPS = manual("Rolling upgrades and scaling")
ROLLBACK = "helm rollback etcd --timeout 30m"
TOO_MUCH = "100Ti"  # as a request for memory, which the preflight does not try
PLAIN = {"enabled": False}


def stateful_set(release):
    return api(f"/apis/apps/v1/namespaces/{release.namespace}/statefulsets/etcd")


def spoiled(release):
    return {number for number, pod in release.pods().items()
            if pod["spec"]["containers"][0]["resources"]["requests"]["memory"] == TOO_MUCH}


def await_ready(release, *numbers):
    """Just these. The controller has then seen that too, and has acted on it."""
    wait(lambda: {number for number, pod in release.pods().items() if is_ready(pod)} == set(numbers) and
         stateful_set(release)["status"].get("readyReplicas", 0) == len(numbers), f"just the Pods {numbers} to be ready")


@contextlib.contextmanager
def stuck_rollout(release, commands):
    """Kills the commands when the block ends. After a milder signal, Helm's upgrade would race with its own rollback."""
    release.sh(":")  # writes the values
    with subprocess.Popen(["bash", "-c", commands], cwd=release.work, env=os.environ | release.env, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, start_new_session=True) as shell:
        try:
            wait(lambda: spoiled(release) or shell.poll() is not None, "the bad value")
            assert shell.poll() is None, shell.stderr.read()
            yield
            assert shell.poll() is None, "the commands have not waited"
        finally:
            if shell.poll() is None:
                os.killpg(shell.pid, signal.SIGKILL)
            shell.communicate(timeout=PATIENCE_S)


@contextlib.contextmanager
def paused(release, number):
    container = release.pods()[number]["status"]["containerStatuses"][0]["containerID"].split("/")[-1]
    kill = "ctr", "-n", "k8s.io", "task", "kill", "-s"
    run(*kill, "STOP", container)
    yield
    run(*kill, "CONT", container, status=None)  # Kubernetes may have ended it


def fail_other_members(release):
    """While the last Pod has the bad value."""
    await_ready(release, 0, 1)
    before = release.uids()
    assert not release.evict(0)
    with paused(release, 1):
        await_ready(release)
        wait(lambda: not any("addresses" in subset for subset in release.get("endpoints/etcd-client").get("subsets", [])),
             "the Service to drop the member without a quorum")
        assert not release.evict(0)
    await_ready(release, 0, 1)
    assert release.uids() == before
    release.delete_pods(0, 1)
    await_ready(release, 0, 1)
    assert spoiled(release) == {2}
    release.ctl("put /app/key meanwhile")


def confines_a_bad_value():
    """Already in the upgrade from the previous release."""
    with Release("canary", tls=PLAIN) as release:
        release.sh("helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --set image.tag=previous --timeout 30m")
        release.values["resources"]["requests"]["memory"] = TOO_MUCH
        with stuck_rollout(release, IN_TWO_STEPS):
            fail_other_members(release)
        release.sh(ROLLBACK)
        release.expect("meanwhile")

        before = release.uids()
        release.values["resources"]["requests"]["memory"] = "100Mi"
        release.sh("helm upgrade etcd coracle-*.tgz --reuse-values --timeout 30m --set image.tag=$IMAGE_TAG,rollout=canary")
        assert {number for number, _ in release.uids().items() - before.items()} == {2}
        assert "topology.kubernetes.io/zone" in str(release.pods()[2]["spec"]["topologySpreadConstraints"])
        release.sh(IN_TWO_STEPS)
        assert not release.uids().items() & before.items()
        release.expect("meanwhile")


def confines_a_bad_value_in_the_manifest():
    with Release("coracle") as release:
        def ask_for(memory):
            release.sh(f'mkdir -p packaging/container; sed "s/:latest/:$IMAGE_TAG/; s/200m/20m/; s/256Mi/{memory}/" '
                       f"'{ROOT}'/packaging/container/kubernetes.yaml >packaging/container/kubernetes.yaml")

        commands = manual("Roll out a change", "containers.md")
        release.make_own_certificates()
        ask_for("256Mi")
        release.sh("kubectl apply -f packaging/container/kubernetes.yaml")
        release.await_ready()
        ask_for(TOO_MUCH)
        with stuck_rollout(release, commands):
            fail_other_members(release)
        before = release.uids()
        ask_for("100Mi")
        release.sh(commands + " && kubectl rollout status statefulset/etcd")
        assert not release.uids().items() & before.items()
        release.expect("meanwhile")


def rolls_back_without_a_canary():
    with Release("direct", tls=PLAIN) as release:
        release.upgrade()  # no Pod has been ready for long
        with stuck_rollout(release, f"{UPGRADE} --set resources.requests.memory={TOO_MUCH}"):
            await_ready(release, 0, 1)
            release.ctl("put /app/key kept")
            with paused(release, 1):
                await_ready(release)
            if real_node.CONTROLLER:
                wait(lambda: len(spoiled(release)) > 1, "the outage of which the manual warns")
            else:
                await_ready(release, 0, 1)
        release.sh(ROLLBACK)
        release.expect("kept")


def passes_no_canary_beside_a_down_member():
    with Release("beside", tls=PLAIN, rollout="canary") as release, contextlib.ExitStack() as stack:
        release.upgrade()
        with release.without_pod(1):
            helm = stack.enter_context(release.killed_upgrade(""))
            wait(lambda: "etcd-1 is down" in release.sh("kubectl logs job/etcd-setup", status=None).stdout, "the Job's reason")
            assert helm.poll() is None
        assert helm.wait(PATIENCE_S) == 0


def restarts_without_a_loop():
    with Release("restarted", tls=PLAIN) as release:
        release.upgrade()
        wait(lambda: stateful_set(release)["status"]["availableReplicas"] == 3, "minReadySeconds")
        release.delete_pods(0)
        wait(lambda: 0 in release.pods(), "the new Pod")
        seen = set(release.uids().items())
        release.sh("kubectl rollout restart statefulset/etcd")

        def all_are_new():
            seen.update(release.uids().items())
            ordinals = [number for number, _ in seen]
            assert max(map(ordinals.count, ordinals)) <= 2, "a Pod was replaced twice"
            return len(seen) == 6
        wait(all_are_new, "the rollout")
        release.await_ready()
        assert all_are_new()


def switches_between_all_rollouts():
    """Helm 3 patches, and Helm 4 applies on the server. Neither may leave a field behind. No Pod starts."""
    for helm in (3, 4):
        with Release(f"switched-{helm}", helm=helm, tls=PLAIN, pod={"nodeSelector": {"no": "node"}}) as release:
            def expect(rollout):
                strategy = stateful_set(release)["spec"]["updateStrategy"]
                partition = {"canary": 2, True: 0 if real_node.CONTROLLER else None}.get(rollout)
                assert strategy["type"] == ("RollingUpdate" if rollout else "OnDelete"), strategy
                assert strategy.get("rollingUpdate", {}).get("partition") == partition, (helm, rollout, strategy)

            release.sh("helm install etcd $NODE/previous/packaging/helm/coracle -f values.yaml --no-hooks")
            for rollout in (True, "canary", False, True, False, "canary", True, "canary"):
                release.upgrade("--no-hooks", rollout=rollout)
                expect(rollout)
            release.sh("helm rollback etcd 1 --no-hooks")
            expect("of the previous chart")
            for version, has_partition in ("1.36.9", False), ("1.37.0-eks-1", True):
                text = release.sh(f"helm template $NODE/coracle-*.tgz -f values.yaml --set rollout=true --kube-version {version}").stdout
                assert ("{partition: 0" in text) == has_partition


if __name__ == "__main__":
    chosen = real_node.enter()
    run_cases([confines_a_bad_value, confines_a_bad_value_in_the_manifest, rolls_back_without_a_canary, restarts_without_a_loop,
               passes_no_canary_beside_a_down_member, switches_between_all_rollouts], only=chosen, at_once=3)
    if not chosen:
        check_all_ran()
    leave()

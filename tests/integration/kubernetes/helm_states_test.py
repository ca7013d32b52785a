#!/usr/bin/env python3
"""Interrupts each change of the chart after each durable step, and then goes on with it or takes it back.

    helm_states_test.py BUILD [--chart FOLDER] [--orders N] [--members N] [--seed N] [CHANGE...]

A change runs once, one step at a time, and each new state of the volumes is copied. From each copy the Pods start
with the new values, with the old ones, and as `helm rollback` leaves them. The seed chooses the order of starts.

1. All ready Pods are one cluster, and no other cluster follows one that has served since the interruption.
2. No acknowledged write is lost, except by the restore, which keeps the old data.
3. A majority that has its data serves without the other Pods. In the end, all Pods are voters.
"""
import argparse
import concurrent.futures
import itertools
import random
import secrets
from pathlib import Path

from harness import foreign
from harness.programs import run
from harness.verdict import fail, run_cases

import pods
from worlds import AT_ONCE, World, call, machine, nothing, options

FROM_FILE = "restore.id=a,restore.claim=saved,restore.snapshot="


def installed(count, lost=()):
    """A state and the name of its backup. The file `original` marks the data of this cluster."""
    with World(nothing()) as world:
        world.upgrade(f"replicas={count}")
        keys = dict(world.keys)
        world.expect(keys[world.cluster])
        backup = secrets.token_hex(4) + ".db"
        run("etcdctl", "--endpoints", world.pods[0].address + ":2379", "snapshot", "save", "/run/snapshots/" + backup)
        for number, pod in world.pods.items():
            pod.kill()
            (pod.volume / "data/original").touch()
            if number in lost:
                run("rm", "-r", pod.volume)
        return world.save("installed")._replace(keys=keys), backup


def resume(first, state, values, templates, order):
    """`templates` has the values from which each Pod was made."""
    with World(state) as world:
        originals = len(world.files("*/*/original"))
        holders = {number for number in order if world.files(f"etcd-{number}/data/original")}
        keeps_size = state.config_maps["etcd-target"]["REPLICAS"] == str(first.count)
        if keeps_size:
            world.apply(values)
        for number in order:
            world.start(number, templates[number])
            if keeps_size and "restore" not in values and len(holders & world.pods.keys()) > first.count / 2:
                world.run_until(lambda: world.serving, "the old majority")
                assert world.cluster in first.keys, "the old cluster has not come back"
        world.upgrade(values)
        world.expect(frozenset().union(*world.keys.values()))
        assert "restore" not in values or world.cluster not in first.keys, "nothing was restored"
        assert len(world.files("*/*/original")) == originals, "old data was deleted"


def explore(first, new):
    old = f"replicas={first.count}" if first.count else new
    with World(first, is_stepped=True) as world:
        if "restore" not in new:
            for number in range(first.count):
                world.start(number, old)
        world.upgrade(new)

    def attempt(state, way, values, templates, order):
        try:
            resume(first, state, values, templates, order)
        except AssertionError as error:
            fail(f"{new}; stopped at `{state.name}`; {way}; order {order}: {error}")

    dice, attempts = random.Random(options.seed), []
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        for state in world.states.values():
            ways = [("going on", new, [new] * state.count)]
            if old != new:
                ways.append(("going back", old, [old] * state.count))
            if "restore" in new:  # Kubernetes replaces only the last Pod
                ways.append(("rolled back", old, [new] * (state.count - 1) + [old]))
            if "restore.member" in new and not list(Path(state.volumes).glob("*/before-*")):
                del ways[1:]  # no majority has data
            orders = list(itertools.permutations(range(state.count)))
            for way in ways:
                for order in dice.sample(orders, min(len(orders), options.orders)):
                    attempts.append(pool.submit(attempt, state, *way, order))
    return f"{len(world.states)} states, {len([attempt.result() for attempt in attempts])} runs"


def install():
    return explore(nothing(), "replicas=3")


def scale_up():
    return explore(installed(1)[0], "replicas=3")


def scale_down():
    return explore(installed(3)[0], "replicas=1")


def lost_volume():
    return explore(installed(3, lost=[0])[0], "replicas=3")


def lost_majority():
    return explore(installed(3, lost=[0, 2])[0], "restore.id=a,restore.member=etcd-1")


def restore():
    first, backup = installed(options.members)
    return explore(first, f"replicas={options.members},{FROM_FILE}{backup}")


def undo():
    """After two wrong restores, each undo returns its cluster's writes. The first Pod's old data lacks the last ones."""
    def restart(values):
        for number in list(world.pods):
            world.pods.pop(number).kill()
        world.cluster = None
        world.upgrade(values)
        return world.cluster

    first, backup = installed(3)
    with World(first) as world:
        world.launch([1, 2], "replicas=3")
        world.run_until(lambda: world.serving == {1, 2}, "writes without the first Pod")
        replaced = {"a": world.cluster, "b": restart(FROM_FILE + backup)}
        restart(FROM_FILE.replace("id=a", "id=b") + backup)
        for wrong, cluster in replaced.items():
            seen = revision_of(world)
            restart(f"restore.id=undo-{wrong},restore.undo={wrong}")
            world.expect(world.keys[cluster])
            assert revision_of(world) > seen + 10**8, "clients would keep their caches"


def restore_without_bump():
    first, backup = installed(1)
    with World(first) as world:
        world.upgrade(f"replicas=1,{FROM_FILE}{backup},restore.bumpRevision=0")
        assert world.cluster not in first.keys, "nothing was restored"
        assert revision_of(world) < 10**6


def revision_of(world):
    return int(world.run_until(lambda: call(world.pods[0], "kv/range", key="AA=="), "a read")["header"]["revision"])


def leaves_no_zombies():
    """A member without a quorum asks the others for ever. Like etcd, this process 1 reaps no orphan."""
    script = "".join(Path(options.chart, f"files/{name}.sh").read_text() for name in ("identity", "member")) + "ask_others >&2; ps -o ppid"
    parents = run("env", "ETCD_NAME=etcd-0", "CLUSTER=etcd", "unshare", "--net", "--pid", "--fork", "--mount-proc", "timeout", "180",
                  Path(foreign.program("container-runtime"), "usr/bin/busybox"), "sh", "-c", script).stdout.split()
    assert parents.count("1") == 1, parents


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--orders", type=int, default=1, help="of starts from each state; three Pods have 6")
    parser.add_argument("--members", type=int, default=3, choices=range(1, pods.PLACES), help="in the restore")
    with machine(parser):
        run_cases([restore, lost_majority, install, scale_up, scale_down, lost_volume, undo, restore_without_bump,
                   leaves_no_zombies], only=options.cases, at_once=6)

#!/usr/bin/env python3
"""Starts the chart's Pods on arbitrary volumes.

    helm_volumes_test.py BUILD [--chart FOLDER] [--samples N] [--seed N] [START...]

A start such as `xcc:0,12:markers` has a letter for each Pod's volume, the groups in which the Pods start, and
whether the hooks' ConfigMaps exist. Without any, the known hard ones run, and a sample of all others.

    e  empty
    c  current
    o  outdated: copied just after the Pod had joined, while the cluster grew from one to three and to five
    x  the same from another cluster
    X  from that cluster when it had five members
    f  a current one that was forced: it has the same cluster ID

1. Only one cluster serves, and each ready Pod has every write that any Pod has acknowledged.
2. No data is deleted. That of another cluster stays where it is, and its Pod's advice makes the Pod a member.
3. A current majority serves if it is among the first to start.
"""
import argparse
import concurrent.futures
import random
import re
import time
from pathlib import Path

from harness.programs import run
from harness.verdict import fail

import pods
from worlds import AT_ONCE, World, call, machine, nothing, options

HARD = ["xcc:012:", "xcc:12,0:markers", "xcc:0,12:", "occ:012:markers", "occ:0,12:", "fcc:0,12:", "fcc:12,0:", "cXc:1,02:",
        "cxxcc:01234:markers", "coocc:034,12:", "oxxee:01234:", "cec:02,1:markers", "c:0:markers", "X:0:", "e:0:",
        "partition", "missed_restore", "overtaken", "newest_comes_last", "closed_port", "unreadable", "marked_by_0_6"]
CALM_S = 10  # a cluster that must not form gets this long to do so


def grow():
    """The states of a new cluster by its size: just after it has reached that size, and some writes later."""
    early, late = {}, {}
    with World(nothing()) as world:
        for count in 1, 3, 5:
            world.upgrade(f"replicas={count}")
            early[count] = world.save("early")
            for _ in range(100):
                call(world.pods[0], "kv/put", key="AQ==")
            world.write_to_ready_pods()
            world.expect(world.keys[world.cluster])
            late[count] = world.save("late")
    return early, late


def force(state):
    values = "replicas=1,extraEnv[0].name=ETCD_FORCE_NEW_CLUSTER,extraEnv[0].value=t"
    with World(state._replace(count=1)) as world:
        world.upgrade(values)
        for _ in range(100):
            call(world.pods[0], "kv/put", key="AQ==")
        return world.save("forced")


def world_of(letters, has_markers):
    count = len(letters)
    state = nothing()._replace(count=count, config_maps=current[count].config_maps if has_markers else {})
    for number, letter in enumerate(letters):
        size = (number + 1) | 1
        if source := {"c": current[count], "o": outdated[size], "x": other[size], "X": other[5], "f": forced}.get(letter):
            run("cp", "-a", f"{source.volumes}/etcd-{number}", state.volumes)
            Path(state.volumes, f"etcd-{number}/data/original").touch()
    world = World(state)
    for event in "pre-install", None:
        world.apply(f"replicas={count}", event)
    return world


def last_line(pod):
    return pod.log().rstrip().rpartition("\n")[2]


def advice(pod):
    return re.search(r" mv -T /var/lib/etcd/(\S+) /var/lib/etcd/([\w-]+)", last_line(pod))


def await_calm(world):
    def is_calm():
        nonlocal since
        if any(not last_line(pod) or "may start first" in last_line(pod) for pod in world.pods.values()):
            since = time.monotonic()
        return world.serving == world.pods.keys() or time.monotonic() > since + CALM_S
    since = time.monotonic()
    world.run_until(is_calm, "the Pods' decisions")


def explore(letters, groups, markers):
    lineages = letters.translate(str.maketrans("oX", "cx"))
    with world_of(letters, markers) as world:
        for group in groups.split(","):
            is_first = not world.pods
            world.launch(map(int, group), f"replicas={world.count}")
            if is_first and sum(letters[number] == "c" for number in world.pods) > world.count / 2:
                world.run_until(lambda: {n for n in world.pods if letters[n] == "c"} <= world.serving, "the current majority")
                assert world.cluster in current[world.count].keys, "a minority has displaced the cluster"
                world.keys[world.cluster] |= current[world.count].keys[world.cluster]
            await_calm(world)
        if set(letters) == {"e"} and not markers:
            world.run_until(lambda: world.serving, "a new cluster")
        if world.serving:
            assert set(letters) != {"e"} or not markers, "an empty cluster has replaced a lost one"
            world.run_until(lambda: all(pod.is_ready() or advice(pod) or not (pod.volume / "data/original").exists()
                                        for pod in world.pods.values()), "advice from the Pods that do not serve")
            served = {lineages[number] for number in world.serving if world.files(f"etcd-{number}/data/original")}
            assert len(served) <= 1, "two histories have served"
            for number, pod in world.pods.items():
                if letters[number] == "c" or lineages[number] not in {"e", *served}:
                    assert (pod.volume / "data/original").exists(), f"{pod.name} has given up its data"
                if names := advice(pod):
                    (pod.volume / names[1]).rename(pod.volume / names[2])
            world.run_until(lambda: world.serving == world.pods.keys(), "all Pods as members")
            world.expect(world.keys[world.cluster])
        assert len(world.files("*/*/original")) == len(letters.replace("e", "")), "data was deleted"
        return "serves" if world.serving else "waits"


def partition():
    """Nothing tells two clusters of each other. Afterwards the smaller one stops, and stays out while the other is down."""
    with world_of("xcc", False) as world:
        world.write_to_ready_pods = lambda: None
        route = ("blackhole", f"10.92.{world.network}.2/31")
        run("ip", "-n", f"pod{world.network}-0", "route", "add", *route)
        try:
            world.launch(range(3), "replicas=3")
            world.run_until(lambda: all(pod.is_ready() for pod in world.pods.values()), "both clusters")
        finally:
            run("ip", "-n", f"pod{world.network}-0", "route", "delete", *route)
        world.run_until(lambda: advice(world.pods[0]), "the end of the smaller cluster")
        assert not any("stopping this member" in world.pods[number].log() for number in (1, 2))
        for number in range(3):
            world.pods.pop(number).kill()
        world.start(0, "replicas=3")
        assert advice(world.pods[0]), world.describe()
        return "heals"


def missed_restore():
    """After a restore to one member, the old volumes are the majority."""
    with world_of("xcc", True) as world:
        world.config_maps["etcd-restored"] = {"ID": "a"}
        (world.folder / "volumes/etcd-0/restored-a").touch()
        world.launch([1, 2], "replicas=3")
        world.run_until(lambda: all("older than the last restore" in pod.log() for pod in world.pods.values()), "waiting Pods")
        world.upgrade("replicas=3")
        assert world.cluster in other[1].keys and len(world.files("*/before-a/original")) == 2
        return "serves"


def overtaken():
    """An old copy serves first, and then passes the index of the current volumes."""
    with world_of("occ", True) as world:
        world.launch([0], "replicas=3")
        world.run_until(lambda: world.serving, "the old copy")
        world.start(1, "replicas=3")
        world.run_until(lambda: advice(world.pods[1]), "advice")
        world.pods.pop(1).kill()
        for _ in range(1000):
            call(world.pods[0], "kv/put", key="AQ==")
        world.start(1, "replicas=3")
        assert advice(world.pods[1]) and world.files("etcd-1/data/original"), world.describe()
        return "waits"


def newest_comes_last():
    """Volume snapshots were taken in turn. The two older ones serve, list the third Pod, and pass its index."""
    with world_of("ccc", True) as world:
        for number in 0, 1:
            run("rm", "-r", world.folder / f"volumes/etcd-{number}")
            run("cp", "-a", f"{outdated[3].volumes}/etcd-{number}", world.folder / "volumes")
        world.launch([0, 1], "replicas=3")
        world.run_until(lambda: world.serving == {0, 1}, "the older copies")
        world.start(2, "replicas=3")
        world.run_until(lambda: advice(world.pods[2]), "advice")
        world.pods.pop(2).kill()
        for _ in range(300):
            call(world.pods[0], "kv/put", key="AQ==")
        world.start(2, "replicas=3")
        assert (names := advice(world.pods[2])), world.describe()
        (world.pods[2].volume / names[1]).rename(world.pods[2].volume / names[2])
        world.run_until(world.all_vote, "all Pods as voters")
        return "serves"


def marked_by_0_6():
    """That chart has marked a current volume while another cluster served."""
    with world_of("ccc", True) as world:
        (world.folder / "volumes/etcd-2/data/stray").touch()
        world.upgrade("replicas=3")
        assert world.files("etcd-2/data/original")
        return "serves"


def closed_port():
    """Without port 2381, the cluster grows onto a claim that it has left, and keeps another cluster's out."""
    with world_of("ccc", True) as world:
        world.upgrade("replicas=3")
        world.upgrade("replicas=1")
        run("rm", "-r", world.folder / "volumes/etcd-2")
        run("cp", "-a", f"{other[3].volumes}/etcd-2", world.folder / "volumes")
        rule = ("ipproto", "tcp", "dport", "2381", "to", f"10.92.{world.network}.0/29", "iif", "lo", "blackhole")
        for number in range(3):
            run("ip", "-n", f"pod{world.network}-{number}", "rule", "add", *rule)
        try:
            world.upgrade("replicas=2")
            for event in "pre-upgrade", None:
                world.apply("replicas=3", event)
            world.start(2, "replicas=3")
            world.run_until(lambda: advice(world.pods[2]), "advice")
        finally:
            for number in range(3):
                run("ip", "-n", f"pod{world.network}-{number}", "rule", "delete", *rule)
        return "serves"


def unreadable():
    """No empty cluster begins beside data that cannot be read. These Pods are root, whom only a loop of links stops."""
    with world_of("eee", False) as world:
        (world.folder / "volumes/etcd-1").mkdir()
        (world.folder / "volumes/etcd-1/data").symlink_to("data")
        for number in 2, 1, 0:
            world.start(number, "replicas=3")
        assert "etcd-1 may have data" in last_line(world.pods[0]), world.describe()
        return "waits"


def draw(dice):
    count = dice.choice([1, 3, 3, 3, 5, 5])
    groups = "".join(f"{number}{dice.choice(['', ','])}" for number in dice.sample(range(count), count)).rstrip(",")
    return f"{''.join(dice.choices('eccoxX', k=count))}:{groups}:{dice.choice(['', 'markers'])}"


def attempt(start):
    story = {"partition": partition, "missed_restore": missed_restore, "overtaken": overtaken, "marked_by_0_6": marked_by_0_6,
             "newest_comes_last": newest_comes_last, "closed_port": closed_port, "unreadable": unreadable}.get(start)
    try:
        print("ok", start, story() if story else explore(*start.split(":")), flush=True)
    except AssertionError as error:
        fail(f"{start}: {error}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--samples", type=int, default=24)
    with machine(parser), concurrent.futures.ThreadPoolExecutor(AT_ONCE // 2) as pool:
        (outdated, current), (other, _) = pool.map(lambda _: grow(), range(2))
        forced = force(current[3])
        dice = random.Random(options.seed)
        list(pool.map(attempt, options.cases or HARD + [draw(dice) for _ in range(options.samples)]))
        pods.NAMESPACE = "copy"  # the data still has the first namespace in its URLs
        attempt("xcc:12,0:")

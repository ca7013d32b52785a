"""Releases of the chart on the Pods of pods.py, whose states can be copied and started again."""
import argparse
import base64
import collections
import contextlib
import functools
import json
import os
import queue
import secrets
import signal
import tempfile
import time
import urllib.request
from pathlib import Path

from harness import foreign
from harness.programs import run
from harness.waiting import wait_for

import pods
from release import yaml

AT_ONCE = 12
COMMON = "tls.enabled=false,preflight=false,settings.ETCD_ELECTION_TIMEOUT=500"

# `keys` has the acknowledged keys by the cluster's ID, and `count` is the number of Pods.
State = collections.namedtuple("State", "name volumes config_maps keys count")
networks = queue.Queue()
options = argparse.Namespace()


@functools.cache
def render(values):
    text = run(Path(foreign.program("helm"), "helm"), "template", "etcd", options.chart, "--namespace", pods.NAMESPACE,
               "--kube-version=1.34.0", "--set", COMMON, "--set", values).stdout
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(text) if item}


def replicas(values):
    return render(values)["StatefulSet", "etcd"]["spec"]["replicas"]


def call(pod, method, **request):
    """The answer, or None."""
    with contextlib.suppress(OSError), urllib.request.urlopen(
            f"http://{pod.address}:2379/v3/{method}", json.dumps(request).encode(), 2) as answer:
        return json.load(answer)


class World:
    """A namespace that begins in a state. If it is stepped, it collects the states that it passes."""

    def __init__(self, state, is_stepped=False):
        self.is_stepped, self.states = is_stepped, {}
        self.config_maps, self.keys = dict(state.config_maps), dict(state.keys)
        self.pods, self.job, self.cluster, self.count, self.serving = {}, None, None, state.count, set()
        self.network = networks.get()
        self.folder = Path(tempfile.mkdtemp(dir=options.work))
        run("cp", "-a", state.volumes, self.folder / "volumes")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pod in self.everybody():
            pod.kill()
        networks.put(self.network)
        run("rm", "-rf", self.folder)

    def everybody(self):
        return [*self.pods.values(), *filter(None, [self.job])]

    def files(self, pattern):
        return sorted(str(path.relative_to(self.folder / "volumes")) for path in self.folder.glob("volumes/" + pattern))

    def save(self, name):
        running = [pod for pod in self.everybody() if not pod.step()]
        for pod in running:
            pod.signal(signal.SIGSTOP)
        copy = tempfile.mkdtemp(dir=options.work)
        run("cp", "-aT", "--sparse=always", self.folder / "volumes", copy)
        for pod in running:
            pod.signal(signal.SIGCONT)
        return State(name, copy, dict(self.config_maps), dict(self.keys), self.count)

    def note_state(self, name):
        key = (*self.files("*/*"), *self.files("*/staging/*"), name if "member " in name else "")
        if self.is_stepped and key not in self.states:
            self.states[key] = self.save(name)

    def take_steps(self):
        for pod in self.everybody():
            if pod.step().startswith("before"):
                pod.signal(signal.SIGCONT)
                wait_for(lambda pod=pod: pod.step().startswith("after"), self.describe)
            if step := pod.step():
                self.note_state(f"{pod.name} {step[:60]}")
                pod.signal(signal.SIGCONT)

    def write_to_ready_pods(self):
        for number, pod in self.pods.items():
            key = base64.b64encode(secrets.token_bytes(9)).decode()
            if pod.is_ready() and (answer := call(pod, "kv/put", key=key)):
                cluster = answer["header"]["cluster_id"]
                assert self.cluster in (None, cluster), "two clusters have served" + self.describe()
                self.cluster = cluster
                self.keys[cluster] = self.keys.get(cluster, frozenset()) | {key}
                if number not in self.serving:
                    self.serving.add(number)
                    self.note_state(f"member {number} serves")

    def describe(self):
        return f"\n{self.files('*/*')}" + "".join(f"\n{pod.name}: {line[:250]}" for pod in self.everybody()
                                                  for line in pod.log().splitlines()[-2:])

    def run_until(self, condition, what):
        def look():
            for pod in self.pods.values():
                pod.keep_running()
            self.take_steps()
            self.write_to_ready_pods()
            return condition() or time.sleep(0.2 if self.is_stepped else 1)
        return wait_for(look, lambda: what + self.describe(), 180)

    def apply(self, values, event=None):
        """The ConfigMaps that are hooks of that event, or else those that are no hooks."""
        for (kind, name), item in render(values).items():
            hook = item["metadata"].get("annotations", {}).get("helm.sh/hook", "")
            if kind == "ConfigMap" and (event in hook if event else not hook):
                self.config_maps[name] = item["data"]
        for pod in self.pods.values():
            pod.project_config_maps()

    def new_pod(self, place, owner):
        return pods.Pod(self.folder, self.network, place, owner["spec"]["template"]["spec"], self.config_maps, self.is_stepped)

    def launch(self, numbers, values):
        for number in numbers:
            self.pods[number] = self.new_pod(number, render(values)["StatefulSet", "etcd"])

    def start(self, number, values):
        self.launch([number], values)
        pod = self.pods[number]
        self.run_until(lambda: "waiting: " in pod.log() or '"level"' in pod.log(), f"the start of Pod {number}")

    def upgrade(self, values):
        """As Helm does it, except for the rollout."""
        self.apply(values, "pre-upgrade")
        if replicas(values) < self.count:
            self.run_until(lambda: self.serving, "a quorum")
            self.job = self.new_pod(pods.PLACES - 1, render(values)["Job", "etcd-preflight"])
            self.run_until(lambda: self.job.process.poll() is not None, "the preflight")
            assert self.job.process.returncode == 0, self.describe()
        self.apply(values)
        self.count = replicas(values)
        for number in self.pods.keys() - range(self.count):
            self.pods.pop(number).kill()
        for number in sorted(range(self.count) - self.pods.keys()):
            self.start(number, values)
        self.serving.clear()
        self.run_until(self.all_vote, "all Pods as voters")
        self.apply(values, "post-upgrade")

    def all_vote(self):
        answer = self.serving == self.pods.keys() and call(self.pods[0], "cluster/member/list", linearizable=True)
        return answer and [member.get("isLearner") for member in answer["members"]] == [None] * self.count

    def expect(self, keys):
        for pod in self.pods.values():
            answer = self.run_until(lambda pod=pod: call(pod, "kv/range", key="AA==", range_end="AA=="), "a read")
            assert keys <= {pair["key"] for pair in answer["kvs"]}, pod.name + " has lost writes"


def nothing():
    return State("nothing", tempfile.mkdtemp(dir=options.work), {}, {}, 0)


@contextlib.contextmanager
def machine(parser):
    """Fills in `options`, from the parser's arguments and the common ones."""
    parser.add_argument("build", type=Path)
    parser.add_argument("cases", nargs="*")
    parser.add_argument("--chart", default=foreign.ROOT / "packaging/helm/coracle")
    parser.add_argument("--seed", type=int, default=1)
    parser.parse_intermixed_args(namespace=options)
    os.environ["PATH"] = f"{options.build.resolve()}/src/cmd:{os.environ['PATH']}"
    foreign.program("helm")
    with pods.machine(AT_ONCE) as options.work:
        for network in range(AT_ONCE):
            networks.put(network)
        yield

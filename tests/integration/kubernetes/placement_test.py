#!/usr/bin/env python3
"""Where the real scheduler puts the members of the chart and of kubernetes.yaml, among mock nodes.

    placement_test.py ETCD

No controller and no kubelet runs. The test makes the Pods from the StatefulSet's template.
"""
import collections
import functools
import json
import os
import re
import sys
from pathlib import Path

from harness import foreign
from harness.foreign import ROOT
from harness.programs import run
from harness.verdict import leave, run_cases
from harness.waiting import wait_for

from nodes import START_S, isolate, yaml
from plane import ControlPlane, etcds_settings, image_of
from workload import PODS, Api

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
NODES = "/api/v1/nodes"
THREE_ZONES = "a1 a2 a3 b1 b2 c1 c2"  # the letter is the zone
MANIFEST = (ROOT / "packaging/container/kubernetes.yaml").read_text()
PRODUCTION = yaml.safe_load(re.search(r"```yaml\n(.*?)```", (ROOT / "docs/deploying/helm.md").read_text(), re.S)[1])


def template_in(text):
    return next(item["spec"]["template"] for item in yaml.safe_load_all(text) if item and item["kind"] == "StatefulSet")


def chart(**values):
    return template_in(run(Path(foreign.program("helm"), "helm"), "template", "etcd", ROOT / "packaging/helm/coracle", "-f", "-",
                           "--kube-version", "1.34.0", stdin=json.dumps(values | {"tls": {"secret": "own"}})).stdout)


@functools.cache
def defaults():
    return chart(), template_in(MANIFEST)


class Scheduler(Api):
    def set_nodes(self, names, have_zones=True):
        """The first nodes are the largest, so they attract a Pod that has no other wish."""
        self.call("DELETE", PODS + "?gracePeriodSeconds=0")
        self.call("DELETE", NODES)
        for rank, name in enumerate(names.split()):
            size = {"pods": 110, "cpu": max(2, 64 >> 2 * rank), "memory": "%dGi" % max(4, 128 >> 2 * rank)}
            labels = {HOST: name} | ({ZONE: name[0]} if have_zones else {})
            self.call("POST", NODES, {"metadata": {"name": name, "labels": labels}, "status": {"capacity": size}})
            self.cordon(name, False)
        self.catch_up(name)

    def cordon(self, name, is_on=True):
        taints = [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}] if is_on else []
        self.call("PATCH", f"{NODES}/{name}", {"spec": {"unschedulable": is_on, "taints": taints}})

    def catch_up(self, node):
        """Returns when the scheduler has seen all changes of nodes: it then finds one by a newer label."""
        label = {"seen": self.call("GET", NODES)["metadata"]["resourceVersion"]}
        self.call("PATCH", f"{NODES}/{node}", {"metadata": {"labels": label}})
        self.call("POST", PODS, {"metadata": {"name": "scout"},
                                 "spec": {"nodeSelector": label, "containers": [{"name": "scout", "image": "none"}]}})
        self.await_node("scout")
        self.delete("scout")

    def bind_volume(self, name, zone):
        both = {"accessModes": ["ReadWriteOnce"]}
        claims = "/api/v1/namespaces/default/persistentvolumeclaims"
        in_zone = {"nodeSelectorTerms": [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]}
        self.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": both | {
            "capacity": {"storage": "1Gi"}, "local": {"path": "/none"}, "nodeAffinity": {"required": in_zone}}})
        self.call("POST", claims, {"metadata": {"name": name, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
                                   "spec": both | {"volumeName": name, "resources": {"requests": {"storage": "1Gi"}}}})

    def create(self, name, template, has_claim=False):
        data = {"name": "data"} | ({"persistentVolumeClaim": {"claimName": name}} if has_claim else {"emptyDir": {}})
        self.call("POST", PODS, {"metadata": template["metadata"] | {"name": name},
                                 "spec": template["spec"] | {"volumes": [data, *template["spec"]["volumes"]]}})

    def delete(self, name):
        self.call("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")

    def pod(self, name):
        return self.call("GET", f"{PODS}/{name}")

    def await_node(self, name):
        return wait_for(lambda: self.pod(name)["spec"].get("nodeName"), lambda: self.pod(name)["status"], START_S)

    def place(self, template, count=3, **more):
        """The nodes of so many new members."""
        self.call("DELETE", PODS + "?gracePeriodSeconds=0")
        names = [f"etcd-{number}" for number in range(count)]
        for name in names:
            self.create(name, template, **more)
        return [self.await_node(name) for name in names]


def per_zone(nodes):
    return sorted(collections.Counter(node[0] for node in nodes).values())


def spreads_over_zones(scheduler):
    scheduler.set_nodes(THREE_ZONES)
    for template in (*defaults(), chart(**PRODUCTION)):
        for count, wanted in [(3, [1, 1, 1]), (5, [1, 2, 2])] * 5:
            nodes = scheduler.place(template, count)
            assert per_zone(nodes) == wanted and len(set(nodes)) == count, nodes


def needs_no_zones(scheduler):
    for names in "a1", "a1 a2 a3":
        for have_zones in False, True:
            scheduler.set_nodes(names, have_zones)
            for template in (*defaults(), chart(spread={HOST: "ScheduleAnyway"})):
                assert set(scheduler.place(template)) == set(names.split())


def follows_volumes_into_one_zone(scheduler):
    for number in range(3):
        scheduler.bind_volume(f"etcd-{number}", "a")
    scheduler.set_nodes(THREE_ZONES)
    for template in (*defaults(), chart(**PRODUCTION)):
        assert sorted(scheduler.place(template, has_claim=True)) == ["a1", "a2", "a3"]


def waits_out_a_drain(scheduler):
    for template in chart(**PRODUCTION), template_in(MANIFEST.replace("# minDomains", "minDomains")):
        scheduler.set_nodes("a1 b1 c1")
        drained, other, _ = scheduler.place(template)
        scheduler.cordon(drained)
        scheduler.catch_up(other)
        scheduler.delete("etcd-0")
        scheduler.create("etcd-0", template)
        (verdict,) = wait_for(lambda: scheduler.pod("etcd-0")["status"].get("conditions"), "the scheduler", START_S)
        assert verdict.get("reason") == "Unschedulable", verdict
        scheduler.cordon(drained, False)
        assert scheduler.await_node("etcd-0") == drained


def keeps_the_users_rules(_):
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    rules = {required: [{"topologyKey": "rack"}]}
    spec = chart(onePerNode=True, spread={ZONE: "DoNotSchedule"}, affinity={"podAffinity": rules, "podAntiAffinity": rules})["spec"]
    assert spec["affinity"]["podAffinity"] == rules
    assert [rule["topologyKey"] for rule in spec["affinity"]["podAntiAffinity"][required]] == ["rack", HOST]
    assert [rule["whenUnsatisfiable"] for rule in spec["topologySpreadConstraints"]] == ["DoNotSchedule"] * 2
    assert not chart(spread={HOST: None})["spec"]["topologySpreadConstraints"]


def main(etcd, *chosen):
    kubernetes = Path(foreign.program("kubernetes"))
    foreign.program("helm")  # while there is a network
    isolate()
    plane, settings = ControlPlane(kubernetes), etcds_settings("3.7")
    del plane.members[1:]
    plane.images[image_of(settings)] = {"etcd": os.path.abspath(etcd)}
    with plane.logs_on_failure():
        plane.configure(settings)
        plane.first.phases("init", "etcd local")
        plane.first.start().wait_healthy()
        plane.start_kubernetes(["kube-scheduler"])
        scheduler = Scheduler(plane.first)
        scheduler.call("POST", "/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "default"}})
        run_cases([spreads_over_zones, needs_no_zones, follows_volumes_into_one_zone, waits_out_a_drain, keeps_the_users_rules],
                  scheduler, only=chosen)


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

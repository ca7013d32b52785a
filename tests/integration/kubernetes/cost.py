#!/usr/bin/env python3
"""What a control plane costs its three members while Pods are made, scheduled, and half of them deleted.

    cost.py ETCD PODS

ETCD is our server or etcd's, and both get the flags that kubeadm gives to etcd 3.7. The controllers set the pace, with
their default of 20 calls a second. The last line of the output is JSON, for bench/control_plane.py.
"""
import json
import os
import sys
import time
from pathlib import Path

from harness import foreign
from harness.verdict import leave

from nodes import isolate
from plane import ControlPlane, etcds_settings, image_of
from workload import Api


def found(plane, etcd):
    """All members start at once. If they joined in turn, all watches would be at the first one, and the API server
    would still be connecting to the others during the measurement."""
    local = etcds_settings("3.7") | {"extraArgs": [{"name": "initial-cluster", "value": plane.initial_cluster()}]}
    plane.images[image_of(local)] = {"etcd": etcd}
    plane.configure(local)
    for node in plane.members:
        node.phases("init", "etcd local")
    plane.start().start_kubernetes()


def measure(plane, api, pods):
    def in_all(figure):
        return sum(map(figure, plane.members))

    begin, cpu_before = time.monotonic(), in_all(lambda node: node.cpu_seconds())
    api.scale_and_wait(pods)
    api.scale_and_wait(pods // 2)
    return {"seconds": time.monotonic() - begin,
            "cpu_seconds": in_all(lambda node: node.cpu_seconds()) - cpu_before,
            "unbacked_kib": in_all(lambda node: node.memory_kib("RssAnon") + node.memory_kib("RssShmem")),
            "resident_kib": in_all(lambda node: node.memory_kib("VmRSS"))}


def main(etcd, pods):
    kubernetes = Path(foreign.program("kubernetes"))
    isolate()
    plane = ControlPlane(kubernetes)
    with plane.logs_on_failure():
        found(plane, os.path.abspath(etcd))
        api = Api(plane.first)
        api.deploy(int(pods))
        for count in 1, 0:  # the controllers have started once a Pod has come and gone
            api.scale_and_wait(count)
        print(json.dumps(measure(plane, api, int(pods))))


if __name__ == "__main__":
    leave(main(*sys.argv[1:]))

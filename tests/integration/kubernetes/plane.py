"""Kubernetes' API server, controller manager and scheduler on three members that kubeadm has set up.

The commands and probes are kubeadm's. Only settings() changes some, and none of a member.
"""
from harness.cluster import Cluster
from harness.programs import run

from nodes import Node, address_of

CONTROLLERS = "kube-controller-manager", "kube-scheduler"


def etcds_settings(version):
    return {"imageRepository": "localhost/etcd", "imageTag": version + ".4-0"}


def image_of(local):
    return "{imageRepository}/etcd:{imageTag}".format(**local)


class ControlPlane(Cluster):
    """Call nodes.isolate() first. `kubernetes` is the folder of its programs."""

    def __init__(self, kubernetes):
        super().__init__([])
        self.kubernetes = kubernetes
        self.images = {}  # by its name, the paths of an image's programs
        self.members = [Node(self, number) for number in (1, 2, 3)]
        self.first = self.members[0]

    def settings(self, local):
        version = run(self.kubernetes / "kubeadm", "version", "-o", "short").stdout.strip()
        servers = ",".join("https://%s:2379" % node.address for node in self.members)
        # On a busy machine the controllers miss the usual ten seconds, and exit.
        patient = {"leader-elect-renew-deadline": "120s", "leader-elect-lease-duration": "130s"}
        flags = {
            # With kubeadm, each node has an API server that uses the node's member.
            "apiServer": {"etcd-servers": servers, "etcd-compaction-interval": "20s"},
            "controllerManager": patient | {"flex-volume-plugin-dir": self.dir + "/plugins"},  # not in /usr
            "scheduler": patient,
        }
        return {"kubernetesVersion": version, "controlPlaneEndpoint": address_of(1) + ":6443", "etcd": {"local": local}} | {
            part: {"extraArgs": [{"name": name, "value": value} for name, value in flags[part].items()]} for part in flags}

    def configure(self, local):
        """`local` is kubeadm's setting etcd.local, and names one of `images`."""
        settings = self.settings(local)
        for node in self.members:
            node.configure(settings, self.first)

    def start_kubernetes(self, controllers=CONTROLLERS):
        self.first.start_other("kube-apiserver")
        self.first.wait_other("kube-apiserver")
        for name in controllers:
            self.first.start_other(name)

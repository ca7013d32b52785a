"""Control plane nodes as kubeadm sets them up. Each has a network namespace and a folder for its root.

There is no kubelet and no container engine. A node runs the commands of kubeadm's static Pods itself, with the paths of
their volumes below its root, and asks their probes.
"""
import atexit
import concurrent.futures
import ctypes
import json
import os
import shutil
import ssl
import subprocess
import sys
import time
from pathlib import Path

from harness.cluster import Member, http_get
from harness.own_network import CLONE_NEWNET, add_bridge
from harness.programs import need, run
from harness.verdict import skip
from harness.waiting import wait_for

try:
    import yaml
except ImportError:
    skip("Python's yaml is not installed")

START_S = 300
ENGINE = "unix:///no-engine.sock"
SHARED_KEYS = ("ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt",
               "etcd/ca.key")


def isolate():
    """Runs this program again in namespaces of its own, with a bridge for the nodes and no way out."""
    if "CORACLE_ISOLATED" not in os.environ:
        need("unshare", "nsenter", "ip")
        if run("unshare", "-mn", "true", status=None).returncode:
            skip("no network namespaces here")
        os.execvpe("unshare", ["unshare", "-mn", sys.executable, *sys.argv], os.environ | {"CORACLE_ISOLATED": "1"})
    run("sh", "-ec", "mount -t tmpfs run /run; ip link set lo up")
    add_bridge("nodes", "10.77.0.254")
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            del os.environ[name]
    ssl._create_default_https_context = ssl._create_unverified_context  # as the kubelet probes


def address_of(number):
    return "10.77.0.%d" % number


def kubeadm_file(kind, **fields):
    return {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": kind} | fields


class Node(Member):
    """As a member, it is the node's Pod `etcd`. `cluster.images` gives the folder of each image's programs."""

    def __init__(self, cluster, number):
        super().__init__(cluster, "node%d" % number, None, 0, 0)
        self.address = address_of(number)
        self.peer_url = "https://%s:2380" % self.address
        self.root = Path(cluster.dir, self.name)
        self.files = self.root / "etc/kubernetes"
        self.dir = self.root / "var/lib/etcd"
        self.others = {}  # the processes of the other static Pods, by name
        self.enter = ["nsenter", "--net=/run/netns/" + self.name]
        (self.files / "pki/etcd").mkdir(parents=True)
        (self.root / "tmp").mkdir()
        run("sh", "-ec", "ip netns add {0}; ip link add {0} up master nodes type veth peer name eth0 netns {0}; "
                         "ip -n {0} address add {1}/24 dev eth0; ip -n {0} link set eth0 up; "
                         "ip -n {0} link set lo up".format(self.name, self.address))
        self.inside = concurrent.futures.ThreadPoolExecutor(1, initializer=self.move_thread_inside)
        atexit.register(self.stop_others)

    def move_thread_inside(self):
        with open("/run/netns/" + self.name) as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0

    # ── kubeadm ──

    def kubeadm(self, *words):
        return run(*self.enter, self.cluster.kubernetes / "kubeadm", "--rootfs", self.root, *words,
                   timeout_s=START_S)

    def phases(self, command, *phases):
        for phase in phases:
            self.kubeadm(command, "phase", *phase.split(), "--config", "/%s.yaml" % command)

    def configure(self, cluster_settings, first):
        registration = {"name": self.name, "criSocket": ENGINE}
        endpoint = {"advertiseAddress": self.address}
        (self.root / "init.yaml").write_text(yaml.safe_dump_all([
            kubeadm_file("InitConfiguration", nodeRegistration=registration, localAPIEndpoint=endpoint),
            kubeadm_file("ClusterConfiguration", **cluster_settings)]))
        (self.root / "join.yaml").write_text(yaml.safe_dump(kubeadm_file(
            "JoinConfiguration", nodeRegistration=registration, controlPlane={"localAPIEndpoint": endpoint},
            discovery={"file": {"kubeConfigPath": "/etc/kubernetes/admin.conf"}})))
        if first is not self:
            for name in SHARED_KEYS:
                shutil.copy(first.files / "pki" / name, self.files / "pki" / name)
        self.phases("init", "certs all", "kubeconfig all", "control-plane all")

    def join(self):
        """kubeadm adds a learner, writes its manifest, and promotes it once it runs."""
        manifest = self.manifest_path("etcd")
        manifest.unlink(missing_ok=True)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            joining = pool.submit(self.phases, "join", "etcd-join")
            wait_for(lambda: joining.done() or manifest.exists() and "status:" in manifest.read_text(), "the manifest",
                     START_S)
            assert not joining.done(), joining.result()
            self.start()
            joining.result()

    # ── Static Pods ──

    def manifest_path(self, name):
        return self.files / "manifests" / (name + ".yaml")

    def manifest(self, name):
        return yaml.safe_load(self.manifest_path(name).read_text())

    def container(self, name):
        return self.manifest(name)["spec"]["containers"][0]

    def below_root(self, words):
        for folder in "/etc/kubernetes", "/var/lib/etcd":
            words = [word.replace(folder, str(self.root) + folder) for word in words]
        return words

    def command_of(self, container):
        program, *words = container["command"]
        return [*self.enter, self.cluster.images[container["image"]][program], *self.below_root(words)]

    def args(self):
        return self.command_of(self.container("etcd"))

    def start(self):
        spec = self.manifest("etcd")["spec"]
        container, = spec["containers"]
        self.dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        for first in spec.get("initContainers", []):
            assert all(mount in container["volumeMounts"] for mount in first["volumeMounts"])
            run(*self.command_of(first))
        self.binary = self.cluster.images[container["image"]]["etcd"]
        self.environment = {variable["name"]: variable["value"] for variable in container.get("env", [])}
        return super().start()

    def change_etcd_pod(self, change):
        """As an operator edits the manifest, and the kubelet then restarts the Pod."""
        manifest = self.manifest("etcd")
        change(manifest["spec"])
        self.manifest_path("etcd").write_text(yaml.safe_dump(manifest))
        self.stop()
        self.start().wait_healthy()

    def passes_probes(self, name):
        container = self.container(name)
        port, = (port["containerPort"] for port in container["ports"])
        probes = [container[kind]["httpGet"] for kind in container if kind.endswith("Probe")]
        urls = {"{}://{host}:{}{path}".format(probe["scheme"].lower(), port, **probe) for probe in probes}
        assert urls
        return all(self.inside.submit(http_get, url, 15).result()[0] == 200 for url in urls)

    def wait_healthy(self):
        def healthy():
            assert self.alive(), "%s has ended:\n%s" % (self.name, self.log_tail())
            return self.passes_probes("etcd")
        self.wait(healthy, self.name + " passes its probes")

    def other_log(self, name):
        return Path(self.cluster.dir, name + ".log")

    def start_other(self, name):
        program, *words = self.container(name)["command"]
        with open(self.other_log(name), "a") as log:
            self.others[name] = subprocess.Popen([*self.enter, self.cluster.kubernetes / program, *self.below_root(words)],
                                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def restart_ended(self):
        """As the kubelet does. The controller manager exits if one of its first writes fails, as in an election."""
        for name, process in self.others.items():
            if process.poll() is not None:
                tail = self.other_log(name).read_text()[-3000:]
                assert name == "kube-controller-manager" and "client_builder" in tail, "%s has ended:\n%s" % (name, tail)
                print(name, "starts again after:", tail.splitlines()[-1], flush=True)
                self.start_other(name)

    def wait(self, condition, what, timeout_s=START_S):
        """For conditions that cost the control plane some work."""
        def look():
            self.restart_ended()
            return condition() or time.sleep(1)
        return wait_for(look, what, timeout_s)

    def wait_other(self, name):
        self.wait(lambda: self.passes_probes(name),
                  lambda: "%s passes its probes:\n%s" % (name, self.other_log(name).read_text()[-3000:]))

    def stop_others(self):
        while self.others:
            _, process = self.others.popitem()
            process.kill()
            process.wait()

    # ── etcdctl ──

    def etcdctl(self, *words, **more):
        keys = self.files / "pki/etcd"
        return run(*self.enter, self.cluster.ours["etcdctl"], "--endpoints=https://127.0.0.1:2379", "--cacert",
                   keys / "ca.crt", "--cert", keys / "healthcheck-client.crt", "--key", keys / "healthcheck-client.key",
                   "--dial-timeout=60s", "--command-timeout=60s", *words, **more)

    def ask(self, *words):
        return json.loads(self.etcdctl(*words, "-w", "json").stdout)

    def status(self):
        return self.ask("endpoint", "status")[0]["Status"]

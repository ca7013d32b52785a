"""Runs a test on a real Kubernetes node (node/node.sh), with the images and the chart that a release has.

The node's own etcd is our image, in kubeadm's static Pod. With CORACLE_CONTROLLER=1.37, the node has that version's
StatefulSet controller.
"""
import contextlib
import hashlib
import json
import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from harness import foreign
from harness.container_host import check_machine
from harness.foreign import ROOT
from harness.programs import need, run

VERSION = foreign.KUBERNETES.split("=")[1]
CONTROLLER = os.environ.get("CORACLE_CONTROLLER", "")
CONTROL_PLANE = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")


def pack_image(path, names, programs):
    """An image with these programs and their libraries. The first is its command."""
    with tempfile.TemporaryDirectory(dir=path.parent) as folder:
        work = Path(folder)
        libraries = {"/lib64/ld-linux-x86-64.so.2"}  # conda's Go programs need it, and ldd does not say so
        with tarfile.open(work / "layer.tar", "w", dereference=True) as layer:
            for program in programs:
                layer.add(program, "bin/" + program.name)
                libraries.update(re.findall(r"(/\S+) \(", run("ldd", program, status=None).stdout))
                if program.name == "busybox":  # its shell finds the other commands by itself
                    for name in ("sh", "mv", "tar", "test"):
                        layer.add(program, "bin/" + name)
            for library in libraries:
                layer.add(library, "lib64/" + Path(library).name)
        with open(work / "layer.tar", "rb") as layer:
            digest = hashlib.file_digest(layer, "sha256").hexdigest()
        (work / "config.json").write_text(json.dumps({
            "architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:" + digest]},
            "config": {"Env": ["PATH=/bin", "LD_LIBRARY_PATH=/lib64"], "Cmd": [programs[0].name]}}))
        (work / "manifest.json").write_text(json.dumps([{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]))
        run("tar", "-C", work, "-cf", path, "manifest.json", "config.json", "layer.tar")


def pack_kubernetes(folder):
    run("cc", "-static", "-o", folder / "pause", "-x", "c", "-", stdin="int pause(void); int main(void) { for (;;) pause(); }")
    pack_image(folder / "pause.tar", ["localhost/pause:1"], [folder / "pause"])
    pack_image(folder / "control-plane.tar", [f"localhost/{name}:v{VERSION}" for name in CONTROL_PLANE],
               [Path(foreign.program("kubernetes"), name) for name in CONTROL_PLANE])


def pack_programs(path, tag, folder):
    """Stands in for both images of a release."""
    pack_image(path, [f"localhost/coracle/etcd:3.7.0-{tag}", f"localhost/coracle:{tag}", f"localhost/coracle:{tag}-shell",
                      f"localhost/mirror:{tag}-shell"],
               [*(Path(folder, name) for name in ("etcd", "etcdctl", "etcdutl", "etcd-backup")),
                Path(foreign.program("container-runtime"), "usr/bin/busybox")])


def pack_previous_release(folder):
    """Its images with the tag `previous`, and previous/packaging below the folder. The tag `older` passes for the
    release before it."""
    pack_programs(folder / "previous.tar", "previous", foreign.program(foreign.PREVIOUS))
    foreign.lower_version(shutil.copytree(foreign.program(foreign.PREVIOUS), folder / "older") / "etcd")
    pack_programs(folder / "older.tar", "older", folder / "older")
    (folder / "previous").mkdir()
    run("bash", "-ec", 'set -o pipefail; git -C "$0" archive "$1" packaging | tar -xC "$2"', ROOT, foreign.PREVIOUS_COMMIT,
        folder / "previous")


def environment(folder, programs):
    runtime = Path(foreign.program("container-runtime"), "usr")
    path = [programs, *map(foreign.program, ("kubernetes", "kubelet", "kubectl", "helm", "coredns")),
            runtime / "bin", runtime / "sbin", "/usr/sbin:/usr/bin:/sbin:/bin"]
    (manifest,) = json.loads(run("tar", "-xOf", next(folder.glob("coracle-*-image.tar")), "manifest.json").stdout)
    for_kubeadm, own = (name.split(":")[1] for name in manifest["RepoTags"][:2])
    return {"PATH": ":".join(map(str, path)), "LD_LIBRARY_PATH": runtime / "lib/x86_64-linux-gnu", "NODE": folder,
            "CNI_PLUGINS": runtime / "lib/cni", "VERSION": VERSION, "ETCD_TAG": for_kubeadm, "IMAGE_TAG": own,
            "CORACLE_CONTROLLER": CONTROLLER, "OWN_CONTROLLER": CONTROLLER and foreign.program("statefulset-" + CONTROLLER),
            "HELM_4": foreign.program("helm-4"), "PYTHONPATH": ROOT / "tests"}


def tell_version(chart, version):
    """The API server keeps its own version, and `helm upgrade` has no flag for another."""
    with tempfile.TemporaryDirectory() as folder:
        run("tar", "-C", folder, "-xf", chart)
        for template in Path(folder).glob("*/templates/*"):
            template.write_text(template.read_text().replace(".Capabilities.KubeVersion.Version", f'"v{version}.0"'))
        run("tar", "-C", folder, "-czf", chart, "coracle")


def enter():
    """Runs the calling test again on a new node, and returns only there, with the names of the chosen cases.

    Arguments: BUILD [CASE...]. CORACLE_STATIC_BUILD may name static programs that are built already.
    If it is "none", the images are made of BUILD's programs, which is much quicker."""
    if "NODE" in os.environ and platform.node() == "node":
        chart = shutil.copy(next(Path(os.environ["NODE"]).glob("coracle-*.tgz")), ".")
        if CONTROLLER:
            tell_version(chart, CONTROLLER)
        return sys.argv[2:]
    check_machine()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="coracle-node-", dir="/tmp") as work:
        folder = Path(work)
        pack_kubernetes(folder)
        pack_previous_release(folder)
        if (static_build := os.environ.get("CORACLE_STATIC_BUILD", "")) == "none":
            pack_programs(folder / "coracle-new-image.tar", "new", Path(sys.argv[1], "src/cmd"))
        else:
            need("buildah")
            run(ROOT / "scripts/package-image.sh", folder, static_build, timeout_s=1800)
        run(ROOT / "scripts/package-chart.sh", folder)
        node = subprocess.Popen([Path(__file__).resolve().parent / "node/node.sh", folder, sys.executable,
                                 Path(sys.argv[0]).resolve(), *sys.argv[1:]],
                                env=environment(folder, Path(sys.argv[1], "src/cmd").resolve()))
        try:
            sys.exit(node.wait())
        finally:
            node.terminate()
            node.wait()


@contextlib.contextmanager
def silent_dns():
    """CoreDNS gets no answer from its upstream, so the lookup of a name that the cluster lacks hangs."""
    run("nft", "table ip silence { chain in { type filter hook input priority 0; meta l4proto { tcp, udp } th dport 5354 drop; }; }")
    try:
        yield
    finally:
        run("nft", "delete table ip silence")

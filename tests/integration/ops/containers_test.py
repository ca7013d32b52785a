#!/usr/bin/python3
"""Builds the image and runs it as compose.yaml and kubernetes.yaml say. Each container has its own
network, mount and PID namespaces, a read-only root, and a name server that this test plays.

    containers_test.py BUILD [STATIC_BUILD]
"""
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from harness import s3
from harness.cluster import http_get
from harness.own_network import add_bridge
from harness.pki import Cert
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for
from integration.manual.ledger import blocks

from ops_common import ROOT, can_unshare, run

try:
    import yaml
except ImportError:
    skip("python3-yaml is not installed")

FILES = ROOT / "packaging/container"
GATEWAY = "10.9.0.1"
DOMAIN = "coracle.svc.cluster.local"
ADDRESSES = {}  # by full name

# Arguments: the root folder, pairs of volume and mount point, "--", the command.
MOUNT_AND_RUN = """root=$1; shift
mount --bind -o ro "$root" "$root"
mount -t proc proc "$root/proc"
for device in null urandom; do mount --bind /dev/$device "$root/dev/$device"; done
while [ "$1" != -- ]; do mount --bind "$1" "$root$2"; shift 2; done
shift; exec "$@"
"""


def serve_names(server):
    while True:
        query, client = server.recvfrom(512)
        end = query.index(0, 12)
        address = ADDRESSES.get(re.sub(rb"[\x01-\x1f]", b".", query[13:end]).decode())
        wants_ipv4 = query[end + 1:end + 3] == b"\0\1"
        record = b""
        if address and wants_ipv4:
            record = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
        head = struct.pack(">5H", 0x8580 if address else 0x8583, 1, bool(record), 0, 0)
        server.sendto(query[:2] + head + query[12:end + 5] + record, client)


def make_network():
    run("sh", "-ec", "mount -t tmpfs run /run; ip link set lo up")
    add_bridge("pods", GATEWAY)
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((GATEWAY, 53))
    threading.Thread(target=serve_names, args=(server,), daemon=True).start()


class Image:
    def __init__(self, work):
        self.work, self.root, self.started = work, work / "root", 0
        self.root.mkdir()
        run("tar", "-xf", next(work.glob("*-image.tar")), "-C", work)
        (manifest,) = json.loads((work / "manifest.json").read_text())
        for_kubeadm, versioned, self.name = manifest["RepoTags"]
        version = re.fullmatch(r"localhost/coracle/etcd:3\.7\.\d+-coracle((\.[0-9a-z]+)+)", for_kubeadm)[1][1:]
        assert versioned == "localhost/coracle:" + version
        self.config = json.loads((work / manifest["Config"]).read_text())["config"]
        for layer in manifest["Layers"]:
            run("tar", "-xf", work / layer, "-C", self.root)
        programs = {str(p.relative_to(self.root)) for p in self.root.rglob("*") if p.is_file() and os.access(p, os.X_OK)}
        assert programs == {f"usr/local/bin/{name}" for name in ("etcd", "etcdctl", "etcdutl", "etcd-backup")}, programs
        assert not self.config.get("User") and not self.config.get("Entrypoint")
        assert set(self.config["ExposedPorts"]) == {"2379/tcp", "2380/tcp"}
        # What a container runtime adds.
        run("sh", "-ec", "mkdir -p proc dev etc/etcd/tls; touch dev/null dev/urandom", cwd=self.root)
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (self.root / "etc/resolv.conf").write_text(
            f"nameserver {GATEWAY}\nsearch {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n")

    def volume(self, name, group=0):
        path = self.work / name
        (path / "lost+found").mkdir(parents=True, exist_ok=True)
        os.chown(path, 0, group)
        path.chmod(0o2775)
        return path


class Container:
    """Gets a new address at each start, as a pod does."""

    def __init__(self, image, host, env, mounts, user=0, command=None):
        image.started += 1
        net, self.address = f"c{image.started}", f"10.9.0.{image.started + 1}"
        run("sh", "-ec", f"ip netns add {net}; ip link add {net} up master pods type veth peer name eth0 netns {net};"
                         f"ip -n {net} address add {self.address}/24 dev eth0;"
                         f"ip -n {net} link set eth0 up; ip -n {net} link set lo up")
        ADDRESSES[f"{host}.{DOMAIN}"] = self.address
        self.image, self.log = image, image.work / f"{net}.log"
        self.enter = ["nsenter", f"--net=/run/netns/{net}", "unshare", "-mpf", "sh", "-ec", MOUNT_AND_RUN, "sh",
                      image.root, *[path for pair in mounts for path in pair], "--",
                      "env", "-i", *image.config["Env"], *[f"{name}={value}" for name, value in env.items()],
                      "unshare", "-R", image.root, "-w", image.config["WorkingDir"], f"-S{user}", f"-G{user}"]
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(self.enter + (command or image.config["Cmd"]), stdout=log, stderr=log)

    def exec(self, *command):
        """Repeats the command until it succeeds, and returns its output."""
        tries = []
        self.wait(lambda: tries.append(run(*self.enter, *command, status=None)) or tries[-1].returncode == 0)
        return tries[-1].stdout

    def wait(self, condition):
        wait_for(lambda: self.process.poll() is not None or condition(), lambda: self.log.read_text()[-3000:], 90)
        assert self.process.poll() is None, self.log.read_text()[-3000:]

    def wait_healthy(self):
        self.exec(*self.image.config["Healthcheck"]["Test"][1:])

    def wait_for_probe(self, probe, status=200):
        url = "http://{}:{port}{path}".format(self.address, **probe["httpGet"])
        self.wait(lambda: http_get(url, 20)[0] == status)

    def stop(self):
        os.kill(int(Path("/proc/{0}/task/{0}/children".format(self.process.pid)).read_text()), signal.SIGTERM)
        wait_for(lambda: self.process.poll() is not None, lambda: self.log.read_text()[-3000:], 90)
        assert self.process.returncode == 0


def check_defaults(image):
    alone = Container(image, "alone", {}, [(image.volume("alone"), "/var/lib/etcd")])
    alone.wait_healthy()
    alone.exec("etcdctl", "snapshot", "save", "saved.db")
    alone.exec("etcdutl", "snapshot", "restore", "saved.db", "--data-dir", "restored")
    alone.stop()


def check_stop_during_start(image):
    """Nothing listens in this container, so the discovery never ends."""
    env = {"ETCD_DISCOVERY_ENDPOINTS": "127.0.0.1:9", "ETCD_DISCOVERY_TOKEN": "token"}
    waiting = Container(image, "waiting", env, [(image.volume("waiting"), "/var/lib/etcd")])
    waiting.wait(lambda: "retry connecting" in waiting.log.read_text())
    waiting.stop()


def check_compose(image):
    containers = []
    for name, service in yaml.safe_load((FILES / "compose.yaml").read_text())["services"].items():
        assert service["image"] == image.name
        volume, target = service["volumes"][0].split(":")
        containers.append(Container(image, name, service["environment"], [(image.volume(volume), target)]))
    for container in containers:
        container.wait_healthy()
    containers[0].exec("etcdctl", "put", "key", "value")
    assert containers[2].exec("etcdctl", "get", "key") == "key\nvalue\n"
    for container in containers:
        container.stop()


class StatefulSet:
    def __init__(self, image):
        objects = list(yaml.safe_load_all((FILES / "kubernetes.yaml").read_text()))
        by_kind = {o["kind"]: o for o in objects}
        self.image, self.settings, self.spec = image, by_kind["ConfigMap"]["data"], by_kind["StatefulSet"]["spec"]
        template = self.spec["template"]
        for selector in (o["spec"]["selector"] for o in objects if "spec" in o):
            assert selector.get("matchLabels", selector) == template["metadata"]["labels"]
        (self.container,) = template["spec"]["containers"]
        assert self.container["image"] == image.name
        self.security = template["spec"]["securityContext"]
        self.secret = image.volume("secret")
        commands = "".join(commands for commands, _ in blocks("containers.md", "Kubernetes"))
        echoed = run("bash", "-ec", 'kubectl() { echo kubectl "$@"; }\n' + commands, cwd=image.work).stdout
        for name in re.findall(r"--from-file=(\S+)", echoed):
            copy = shutil.copy(image.work / name, self.secret)
            os.chown(copy, 0, self.security["fsGroup"])
            os.chmod(copy, template["spec"]["volumes"][0]["secret"]["defaultMode"])

    def pod(self, number):
        name, env = f"etcd-{number}", dict(self.settings)
        fields = {"metadata.name": name, "metadata.namespace": "coracle"}
        for variable in self.container["env"]:
            value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            env[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], value)
        volumes = {"tls": self.secret, "data": self.image.volume(f"data-{name}", self.security["fsGroup"])}
        mounts = [(volumes[m["name"]], m["mountPath"]) for m in self.container["volumeMounts"]]
        pod = Container(self.image, f"{name}.{self.spec['serviceName']}", env, mounts, self.security["runAsUser"])
        pod.wait_for_probe(self.container["startupProbe"])
        return pod


def check_archive(image, members):
    """The static program finds a bucket by its name, and trusts a private authority."""
    pod = yaml.safe_load((FILES / "kubernetes-archive.yaml").read_text())["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert container["image"] == image.name
    authority = Cert("authority")
    s3.Mock(Cert("s3", authority, ["bucket"]), (GATEWAY, 9000))
    ADDRESSES[f"bucket.{DOMAIN}"] = GATEWAY
    tls = image.volume("archive-tls", pod["securityContext"]["fsGroup"])
    for item in pod["volumes"][1]["secret"]["items"]:
        os.link(members.secret / item["key"], tls / item["path"])
    (tls / "s3.crt").write_bytes(authority.pem)
    (commands, _), = blocks("containers.md", "Back up to S3")
    echoed = run("bash", "-ec", 'kubectl() { echo kubectl "$@"; }\n' + commands,
                 env={"S3_URL": "https://bucket:9000", "S3_KEY_ID": s3.KEY_ID, "S3_SECRET": s3.SECRET}).stdout
    env = dict(re.findall(r"--from-literal=(\w+)=(\S+)", echoed), AWS_CA_BUNDLE="/etc/etcd/tls/s3.crt")
    env |= {variable["name"]: variable["value"] for variable in container["env"]}
    volumes = {"tls": tls, "tmp": image.volume("archive-tmp", pod["securityContext"]["fsGroup"])}
    follower = Container(image, "archive", env, [(volumes[m["name"]], m["mountPath"]) for m in container["volumeMounts"]],
                         pod["securityContext"]["runAsUser"], container["command"])
    follower.wait_for_probe(container["readinessProbe"])
    follower.exec("etcd-backup", "snapshot", env["BACKUP_ARCHIVE"], "/tmp/back.db")
    assert '"key"' in follower.exec("etcdctl", "undelete", "key", "--from", "/tmp/back.db")
    follower.stop()


def check_kubernetes(image):
    members = StatefulSet(image)
    ready = members.container["readinessProbe"]
    pods = [members.pod(0)]  # the others' names do not resolve yet
    pods[0].wait_for_probe(members.container["livenessProbe"])
    pods[0].wait_for_probe(ready, 503)
    pods += [members.pod(n) for n in range(1, members.spec["replicas"])]
    pods[0].exec("etcdctl", "endpoint", "health", "--cluster")
    pods[0].exec("etcdctl", "put", "key", "value")
    check_archive(image, members)
    for n in (2, 1, 0):  # a rolling update
        pods[n].stop()
        pods[n] = members.pod(n)
        pods[n].wait_for_probe(ready)

    pods[2].stop()
    shutil.rmtree(image.work / "data-etcd-2")
    members.settings["ETCD_INITIAL_CLUSTER_STATE"] = "existing"
    lost = re.search(r"(\w+), started, etcd-2", pods[0].exec("etcdctl", "member", "list"))[1]
    pods[0].exec("etcdctl", "member", "remove", lost)
    pods[0].exec("etcdctl", "member", "add", "etcd-2", "--peer-urls", "https://etcd-2.etcd:2380")
    pods[2] = members.pod(2)
    assert pods[2].exec("etcdctl", "get", "key") == "key\nvalue\n"
    for pod in pods:
        pod.stop()


def main():
    if os.getpid() == 1:  # inside the namespaces; all containers end with this process
        make_network()
        image = Image(Path(sys.argv[2]))
        for check in (check_defaults, check_stop_during_start, check_compose, check_kubernetes):
            check(image)
        return
    need("buildah", "ip", "nsenter")
    if not can_unshare("-mnpf"):
        skip("no namespaces here")
    with tempfile.TemporaryDirectory(prefix="coracle-image-") as work:
        run(ROOT / "scripts/package-image.sh", work, *sys.argv[2:], timeout=1800)
        subprocess.run(["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable, __file__, sys.argv[1], work],
                       check=True)


if __name__ == "__main__":
    main()

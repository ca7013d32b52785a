"""Runs the unpacked images. Each container has its own network, mount and PID namespaces, a read-only root, and a
name server that the test plays."""
import itertools
import json
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from harness.own_network import add_bridge
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for

from ops_common import ROOT, can_unshare, run

GATEWAY = "10.9.0.1"
DOMAIN = "coracle.svc.cluster.local"
ADDRESSES = {}  # by full name
NUMBERS = itertools.count(2)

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
    def __init__(self, folder, suffix=""):
        self.work = work = folder / ("unpacked" + suffix)
        self.root = work / "root"
        self.root.mkdir(parents=True)
        run("tar", "-xf", next(folder.glob(f"*-image{suffix}.tar")), "-C", work)
        (manifest,) = json.loads((work / "manifest.json").read_text())
        for_kubeadm, versioned, self.name = manifest["RepoTags"]
        version = re.fullmatch(r"localhost/coracle/etcd:3\.7\.\d+-coracle((\.[0-9a-z]+)+)" + suffix, for_kubeadm)[1][1:]
        assert versioned == "localhost/coracle:" + version + suffix and self.name == "localhost/coracle:latest" + suffix
        self.config = json.loads((work / manifest["Config"]).read_text())["config"]
        for layer in manifest["Layers"]:
            run("tar", "-xf", work / layer, "-C", self.root)
        programs = {str(p.relative_to(self.root)) for p in self.root.rglob("*") if p.is_file() and os.access(p, os.X_OK)}
        programs = {path for path in programs if not (suffix and path.startswith("bin/"))}
        assert programs == {f"usr/local/bin/{name}" for name in ("etcd", "etcdctl", "etcdutl", "etcd-backup")}, programs
        assert not self.config.get("User") and not self.config.get("Entrypoint")
        assert set(self.config["ExposedPorts"]) == {"2379/tcp", "2380/tcp"}
        # What a container runtime adds.
        run("sh", "-ec", "mkdir -p proc dev; touch dev/null dev/urandom", cwd=self.root)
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
        number = next(NUMBERS)
        net, self.address = f"c{number}", f"10.9.0.{number}"
        for _, target in mounts:
            (image.root / target.lstrip("/")).mkdir(parents=True, exist_ok=True)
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

    def stop(self):
        os.kill(int(Path("/proc/{0}/task/{0}/children".format(self.process.pid)).read_text()), signal.SIGTERM)
        self.finish()

    def finish(self):
        """Waits for its successful end, and returns its output."""
        wait_for(lambda: self.process.poll() is not None, lambda: self.log.read_text()[-3000:], 180)
        assert self.process.returncode == 0, self.log.read_text()[-3000:]
        return self.log.read_text()


def run_isolated(test):
    """Packs the images, and calls test(their folder) in a network of its own."""
    if os.getpid() == 1:  # inside the namespaces; all containers end with this process
        make_network()
        test(Path(sys.argv[2]))
        return
    need("buildah", "ip", "nsenter")
    if not can_unshare("-mnpf"):
        skip("no namespaces here")
    with tempfile.TemporaryDirectory(prefix="coracle-image-") as work:
        run(ROOT / "scripts/package-image.sh", work, *sys.argv[2:], timeout=1800)
        subprocess.run(["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable, *sys.argv[:2], work], check=True)

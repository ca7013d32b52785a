"""Runs a test beside a real Docker engine (engine.sh), with the images that a release has."""
import json
import os
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness import foreign
from harness.container_host import check_machine
from harness.foreign import ROOT
from harness.programs import need, run
from harness.waiting import wait_for

HERE = Path(__file__).resolve().parent
OURS, SHELL, BITNAMI = ("localhost/coracle:latest" + suffix for suffix in ("", "-shell", "-bitnami"))
PATIENCE_S = 300

# Nothing can be pulled. So these have etcd's real programs, and the published images' user, folders and defaults.
THEIRS = {
    "localhost/etcd:3.7": ["WORKDIR /var/lib/etcd"],
    "localhost/etcd:3.4": ["WORKDIR /", "ENV PATH=/old:/usr/local/bin"],
    "localhost/etcd:bitnami": ["USER 1001", "ENV ETCD_DATA_DIR=/bitnami/etcd/data ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "
                               "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379"],
}
ETCD, OLD_ETCD, THEIR_BITNAMI = THEIRS


def docker(*words, **more):
    return run("docker", *words, timeout_s=PATIENCE_S, **more)


def poll(condition, what):
    """As wait_for, at a pace that suits Docker's heavy client."""
    return wait_for(lambda: condition() or time.sleep(1), what, PATIENCE_S)


def inspect(container):
    return json.loads(docker("inspect", container).stdout)[0]


def pack_theirs(folder):
    root = folder / "theirs"
    for source, target in ((foreign.etcd("3.7"), "usr/local/bin/etcd"), (foreign.etcd("3.4"), "old/etcd"),
                           (foreign.program("etcdctl-3.7"), "usr/local/bin/etcdctl")):
        run("install", "-D", source, root / target)
    libraries = [word for word in run("ldd", root / "old/etcd").stdout.split() if word.startswith("/")]
    run("cp", "--parents", *libraries, root)
    run("install", "-d", "-m", "775", root / "bitnami/etcd", root / "bitnami/etcd/data")
    run("tar", "-C", root, "-cf", folder / "theirs.tar", ".")


def load_images(folder):
    for archive in folder.glob("dist/*-image-*.tar"):  # the manual's command loads the ordinary one
        docker("load", "-i", archive)
    for name, lines in THEIRS.items():
        docker("import", *("--change=" + line for line in [*lines, 'CMD ["etcd"]']), folder / "theirs.tar", name)


def environment(folder):
    tree = Path(foreign.program("docker"), "usr")
    path = [Path(sys.argv[1], "src/cmd").resolve(), tree / "bin", tree / "sbin", "/usr/sbin:/usr/bin:/sbin:/bin"]
    return {"PATH": ":".join(map(str, path)), "LD_LIBRARY_PATH": tree / "lib/x86_64-linux-gnu", "NODE": folder,
            "XTABLES_LIBDIR": tree / "lib/x86_64-linux-gnu/xtables", "DOCKER_HOST": f"unix://{folder}/docker.sock",
            "COMPOSE": Path(foreign.program("docker-compose"), "docker-compose"), "PYTHONPATH": ROOT / "tests"}


def enter():
    """Runs the calling test again beside a new engine, and returns only there, with the names of the chosen cases.
    The working directory then has dist/, packaging/ and the Compose files.

    Arguments: BUILD [CASE...]. CORACLE_STATIC_BUILD may name static programs that are built already."""
    if "NODE" in os.environ and platform.node() == "engine":
        load_images(Path(os.environ["NODE"]))
        shutil.copytree(HERE / "files", ".", dirs_exist_ok=True)
        os.symlink(Path(os.environ["NODE"], "dist"), "dist")
        os.symlink(ROOT / "packaging", "packaging")
        return sys.argv[2:]
    check_machine()
    need("buildah")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="coracle-docker-", dir="/tmp") as work:
        folder = Path(work)
        pack_theirs(folder)
        run(ROOT / "scripts/package-image.sh", folder / "dist", os.environ.get("CORACLE_STATIC_BUILD", ""), timeout_s=1800)
        engine = subprocess.Popen([HERE / "engine.sh", folder, sys.executable, Path(sys.argv[0]).resolve(), *sys.argv[1:]],
                                  env=environment(folder))
        try:
            sys.exit(engine.wait())
        finally:
            engine.terminate()
            engine.wait()


class Project:
    """One Compose file, whose image is ${IMAGE}, and a client at one of its published ports."""

    def __init__(self, name, endpoint, *tls):
        self.variables = {"COMPOSE_FILE": name + ".yaml", "COMPOSE_PROJECT_NAME": name}
        self.client = ["etcdctl", "--endpoints", endpoint, *tls]
        self.login = []

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            print(self.compose("logs", "--tail=30").stdout)
        self.compose("down", "--volumes", "--timeout=0")

    def compose(self, *words, **more):
        return docker("compose", *words, environment=self.variables, **more)

    def up(self, image, *words):
        self.variables["IMAGE"] = image
        self.compose("up", "--detach", "--pull=never", *words)

    def ctl(self, *words):
        """Waits until the cluster answers, and then runs the command once."""
        poll(lambda: not run(*self.client, *self.login, "get", "x", status=None).returncode, f"an answer to {self.client}")
        return run(*self.client, *self.login, "--command-timeout=60s", *words).stdout

    def protect(self, password):
        self.ctl("user", "add", "root", "--new-user-password", password)
        self.ctl("auth", "enable")
        self.login = ["--user=root", "--password", password]

    def check(self):
        assert self.ctl("get", "key") == "key\nvalue\n"
        done = run(*self.client, "--command-timeout=60s", "put", "anonymous", "write", status=1 if self.login else 0)
        assert not self.login or "user name is empty" in done.stderr or "permission denied" in done.stderr, done

    def write_with(self, image, password=None):
        self.up(image)
        self.ctl("put", "key", "value")
        if password:
            self.protect(password)

    def change_to(self, image):
        self.up(image, "--wait")
        self.check()
        self.compose("down")
        self.up(image, "--wait")
        self.check()

#!/usr/bin/env python3
"""Builds the images, and runs them as compose.yaml says.

    containers_test.py BUILD [STATIC_BUILD]
"""
from harness.verdict import skip

from containers import Container, Image, run_isolated
from ops_common import ROOT

try:
    import yaml
except ImportError:
    skip("Python's yaml is not installed")

FILES = ROOT / "packaging/container"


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


def check_shell(image):
    script = 'mkdir -p data && exec /usr/bin/env etcd --data-dir data --name "$(echo a-b | cut -d - -f 2)"'
    alone = Container(image, "shell", {}, [(image.volume("shell"), "/var/lib/etcd")], command=["/bin/sh", "-c", script])
    assert alone.exec("sh", "-c", "etcdctl member list | grep -o 'started, b'") == "started, b\n"
    alone.stop()
    licenses = image.root / "usr/share/doc/coracle/licenses"
    assert "busybox 1:" in (licenses / "VERSIONS").read_text() and (licenses / "common-licenses/GPL-2").exists()


def main(folder):
    image = Image(folder)
    for check in (check_defaults, check_stop_during_start, check_compose):
        check(image)
    check_shell(Image(folder, "-shell"))


if __name__ == "__main__":
    run_isolated(main)

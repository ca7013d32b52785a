#!/usr/bin/env python3
"""Files for etcd's image, for Bitnami's and for our earlier one work on a real Docker engine if only the image changes.

    compose_test.py BUILD [CASE...]
"""
import contextlib
import threading
import time
from pathlib import Path

from harness.programs import run
from harness.verdict import run_cases
from integration.manual import ledger

from engine import BITNAMI, ETCD, OLD_ETCD, OURS, PATIENCE_S, SHELL, THEIR_BITNAMI, Project, docker, enter, inspect, poll

PASSWORD = "two wörds: $HOME \\ '\""
TLS = ["--cacert=tls/ca.crt", "--cert=tls/app.crt", "--key=tls/app.key"]
NO_PASSWORD = "--env=ALLOW_NONE_AUTHENTICATION=yes"


def type_block(page, heading, number, **variables):
    commands = ledger.blocks(page, heading)[number - 1][0]
    run("bash", "-ec", commands, environment=variables, timeout_s=PATIENCE_S)
    ledger.ran(commands)


def go_back(project, image, data_dir, version):
    type_block("docker.md", "Roll back", 1, DATA_DIR=data_dir, VERSION=version, **project.variables)
    project.up(image)
    assert project.ctl("get", "key") == "key\nvalue\n"


@contextlib.contextmanager
def container(*words):
    name = docker("run", "--detach", "--pull=never", *words).stdout.strip()
    try:
        yield name
    finally:
        docker("rm", "--force", name)


def wait_health(name, status):
    poll(lambda: inspect(name)["State"]["Health"]["Status"] == status, lambda: inspect(name)["State"])


def tls_and_users():
    with Project("secure", "https://localhost:3001", *TLS) as project:
        project.write_with(ETCD, PASSWORD)
        project.change_to(OURS)
        go_back(project, ETCD, "/data", "3.7")


def settings_file_and_proxies():
    with Project("proxies", "localhost:3002") as project:
        project.write_with(ETCD)
        project.change_to(OURS)


def old_working_directory():
    with Project("old", "localhost:3003") as project:
        project.write_with(OLD_ETCD)
        project.change_to(SHELL)
        go_back(project, OLD_ETCD, "/default.etcd", "3.4")


def swarm():
    """All members are down at once, so none has a name when it starts."""
    def members():
        return docker("ps", "--quiet", "--filter=label=com.docker.stack.namespace=stack").stdout.split()

    def ctl(*words):
        return "".join(docker("exec", member, "etcdctl", *words, status=None).stdout for member in members()[:1])

    docker("swarm", "init", "--advertise-addr=127.0.0.1")
    docker("network", "create", "--driver=overlay", "members")
    for image in (ETCD, OURS, OURS):
        docker("stack", "deploy", "--resolve-image=never", "-c", "swarm.yaml", "stack", environment={"IMAGE": image})
        poll(lambda: ctl("endpoint", "health", "--cluster").count("is healthy") == 3, "three members of " + image)
        assert ctl("put", "key" if image == ETCD else "anonymous", "value") == "OK\n"
        assert ctl("get", "key") == "key\nvalue\n"
        docker("stack", "rm", "stack")
        poll(lambda: not members(), "the members' end")

    # The manual's setting, and an update that replaces all three at once.
    Path("unchecked.yaml").write_text(Path("swarm.yaml").read_text().replace("  image:", "  healthcheck: {disable: true}\n  image:"))
    for image in (OURS, SHELL):
        old, began = set(members()), time.monotonic()
        docker("stack", "deploy", "--resolve-image=never", "-c", "unchecked.yaml", "stack", environment={"IMAGE": image})
        poll(lambda old=old: old.isdisjoint(members()) and ctl("get", "key") == "key\nvalue\n", "an answer of " + image)
        print(f"without the check, {image} answers {time.monotonic() - began:.0f} s after the deploy", flush=True)
        poll(lambda: len(members()) == 3, "three members")
        assert not any(inspect(member)["State"].get("Health") for member in members())
    docker("stack", "rm", "stack")


def first_request():
    with Project("waiting", "unused") as project:
        project.up(SHELL)
        assert docker("wait", "waiting-client-1").stdout == "0\n"


def own_file():
    type_block("containers.md", "Compose", 1)
    wait_health("container-etcd3-1", "healthy")
    run("etcdctl", "--endpoints=127.0.0.1:32379", "put", "key", "value")
    docker("compose", "-f", "packaging/container/compose.yaml", "down")


def hung_member():
    """Its healthy neighbour in the same network does not answer for it."""
    check = ["--health-interval=2s", "--health-retries=1"]
    urls = [f"--{flag}-urls=http://localhost:{port}"
            for flag, port in (("listen-client", 3379), ("advertise-client", 3379), ("listen-peer", 3380))]
    with container(*check, OURS) as first, container(*check, "--network=container:" + first, OURS, "etcd", *urls) as second:
        poll(lambda: "ready to serve" in docker("logs", second).stderr, "its start")
        for signal, status in (("CONT", "healthy"), ("STOP", "unhealthy"), ("CONT", "healthy")):
            docker("kill", "--signal", signal, second)
            wait_health(second, status)


def refused_members():
    """Swarm's rolling update stops at a member that does not become healthy. One whose peers are down does."""
    run("etcdutl", "cert", "create", "strangers", "member=localhost,127.0.0.1")
    run("openssl", "req", "-x509", "-noenc", "-newkey=rsa:2048", "-subj=/CN=elsewhere", "-CA=tls/peer-ca.crt",
        "-CAkey=tls/peer-ca.key", "-addext=subjectAltName=IP:127.0.0.2", "-out=tls/elsewhere-peer.crt",
        "-keyout=tls/elsewhere-peer.key")
    Path("resolv.conf").write_text("nameserver 127.0.0.11\n")  # as on Swarm's own networks

    def member(port, *peer_ports, shows="tls/member", host="127.0.0.1"):
        url, client_url = f"https://{host}:{port}", f"http://127.0.0.1:{port + 100}"
        return containers.enter_context(container(
            "--network=host", f"--volume={Path.cwd()}:/files", f"--volume={Path.cwd()}/resolv.conf:/etc/resolv.conf",
            OURS, "etcd", f"--name={port}",
            f"--initial-cluster={port}={url}," + ",".join(f"{peer}=https://127.0.0.1:{peer}" for peer in peer_ports),
            f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}",
            f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}",
            f"--peer-cert-file=/files/{shows}-peer.crt", f"--peer-key-file=/files/{shows}-peer.key",
            "--peer-trusted-ca-file=/files/tls/peer-ca.crt"))

    with contextlib.ExitStack() as containers:
        refused = {"wary": member(3101, 3102, 3199),
                   "stranger": member(3102, 3101, shows="strangers/member"),
                   "stranger with a name": member(3103, 3101, shows="strangers/member", host="localhost"),
                   "of another cluster": member(3104, 3101),
                   "certified for another address": member(3105, 3101, shows="tls/elsewhere")}
        for name in refused.values():
            poll(lambda name=name: inspect(name)["State"]["Health"]["Log"], "its first check")
        alone, renewed = member(3106, 3199), member(3109, 3105)
        beside_one_stranger = member(3107, 3102, 3199, host="localhost")
        unpublished = member(3108, 3101, shows="tls/elsewhere", host="localhost")
        for name in alone, renewed, beside_one_stranger, unpublished:
            wait_health(name, "healthy")
        for case, name in refused.items():
            assert "has not reported its start" in docker("exec", name, "etcd", "container-health", status=1).stderr, case
        docker("stop", refused["stranger"])
        wait_health(refused["wary"], "healthy")


def bitnami_volume():
    with Project("bitnami", "localhost:3004") as project:
        project.write_with(THEIR_BITNAMI)
        project.change_to(BITNAMI)
        go_back(project, THEIR_BITNAMI, "/bitnami/etcd/data", "3.7")


def bitnami_tls_and_password():
    with Project("bitnami-secure", "https://localhost:3005", *TLS) as project:
        project.write_with(THEIR_BITNAMI, PASSWORD)
        project.change_to(BITNAMI)
        logs = project.compose("logs").stdout
        assert "wörds" not in logs and logs.count("ready to serve client requests") == 1, logs


@contextlib.contextmanager
def anonymous_readers(*ports):
    def read(port):
        while not ended.wait(0.1):
            run("etcdctl", f"--endpoints=localhost:{port}", "get", "x", "--consistency=s", "--command-timeout=1s", status=1)

    ended = threading.Event()
    threads = [threading.Thread(target=read, args=(port,)) for port in ports]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def bitnami_first_start():
    """It is stopped without a quorum, and killed after root is added. The third member comes late."""
    Path("stuck").write_text('#!/bin/sh\n[ "$3" != auth ] || { touch /tmp/stuck; exec sleep 600; }\nexec /tmp/etcdctl "$@"\n')
    Path("stuck").chmod(0o755)
    with Project("bitnami-cluster", "localhost:3006") as project, anonymous_readers(3006, 3007, 3008):
        names = ["bitnami-cluster-a-1", "bitnami-cluster-b-1"]
        project.login = ["--user=root", "--password", PASSWORD]
        project.up(BITNAMI, "a")
        poll(lambda: "stay closed" in project.compose("logs").stdout, "its start")
        project.compose("stop", "--timeout=120")
        assert inspect(names[0])["State"]["ExitCode"] == 0

        project.compose("create", "a", "b")
        for name in names:
            docker("cp", "dist/image/rootfs/usr/local/bin/etcdctl", name + ":/tmp/etcdctl")
            docker("cp", "stuck", name + ":/usr/local/bin/etcdctl")
        docker("start", *names)
        poll(lambda: not docker("exec", names[0], "ls", "/tmp/stuck", status=None).returncode, "root is added")
        project.compose("kill")

        project.up(BITNAMI, "--force-recreate", "a", "b")
        poll(lambda: project.compose("logs").stdout.count("ready to serve") == 2, "both serve")
        project.ctl("put", "key", "value")
        project.change_to(BITNAMI)

        project.compose("down")
        project.up(BITNAMI, "a")
        poll(lambda: "ready to serve" in project.compose("logs").stdout, "a later start needs no quorum")


def bitnami_refusals():
    password, settings = "--env=ETCD_ROOT_PASSWORD=hidden", f"--volume={Path.cwd()}/etcd.yml:/opt/bitnami/etcd/conf/etcd.yaml"
    for remedy, *options in (
            ["ALLOW_NONE_AUTHENTICATION=yes"],
            ["Helm chart", password, "--env=ETCD_ON_K8S=yes", "--env=ETCD_INITIAL_CLUSTER=a=http://a:2380,b=http://b:2380"],
            ["Helm chart", password, "--env=ETCD_DISASTER_RECOVERY=True"],
            ["snapshot restore", password, "--env=ETCD_START_FROM_SNAPSHOT=yes"],
            ["rename it to ETCD_NAME", password, "--env=ETCD_CFG_NAME=a"],
            ["use variables", password, settings],
            ["use variables", password, "--env=ETCD_CONFIG_FILE=/a", "--entrypoint=etcd"],
            ["remove ETCD_ENABLE_V2", password, "--env=ETCD_ENABLE_V2=true"],
            ["line break", password + "\r"],
            ["ETCD_SNAPSHOT_COUNT", password, "--env=ETCD_SNAPSHOT_COUNT=many"],
            ["can read", NO_PASSWORD, "--env=ETCD_ROOT_PASSWORD_FILE=/missing"],
            ["with a value", NO_PASSWORD, "--env=ETCD_ROOT_PASSWORD_FILE=/dev/null"],
            ["set initial-cluster there", NO_PASSWORD, settings, "--env=ETCD_INITIAL_CLUSTER=a=http://a:2380"],
            ["both", "--env=ETCD_DATA_DIR=/a", "--tmpfs=/a/member", "--tmpfs=/bitnami/etcd/data/member"]):
        said = docker("run", "--rm", "--network=none", *options, BITNAMI, status=1).stderr
        assert remedy in said and "hidden" not in said, (options, said)
    assert "etcd Version" in docker("run", "--rm", "--network=none", password, BITNAMI, "etcd", "--version").stdout
    docker("run", "--rm", "--network=none", BITNAMI, "sh", "-c", "cd ../scripts/etcd && ./prestop.sh && test -x preupgrade.sh")


def ctl_in(name, *words):
    poll(lambda: "ready to serve" in docker("logs", name).stderr, lambda: docker("logs", name))
    return docker("exec", name, "etcdctl", *words).stdout


def bitnami_early_volume():
    """Their early images kept the data below /opt, also for a file with its own entry point."""
    options = ["--network=none", "--volume=early:/opt/bitnami/etcd/data"]
    with container(*options, NO_PASSWORD, BITNAMI) as name:
        ctl_in(name, "put", "key", "value")
    with container(*options, "--env=ETCD_DATA_DIR=/opt/bitnami/etcd/data/", NO_PASSWORD, BITNAMI) as name:
        assert ctl_in(name, "get", "key") == "key\nvalue\n"
    for option in ("--volume=/bitnami/etcd", "--entrypoint=etcd"):
        with container(*options, option, "--env=ETCD_ROOT_PASSWORD=hidden", BITNAMI) as name:
            assert ctl_in(name, "--user=root:hidden", "get", "key") == "key\nvalue\n"


def bitnami_settings_and_data_directory():
    options = [NO_PASSWORD, "--network=none", "--user=0", "--volume=elsewhere:/data"]
    with container(*options, f"--volume={Path.cwd()}/etcd.yml:/opt/bitnami/etcd/conf/etcd.yaml", BITNAMI) as name:
        ctl_in(name, "--endpoints=localhost:4001", "put", "key", "value")
    with container(*options, "--env=ETCD_DATA_DIR=/data", BITNAMI) as name:
        assert ctl_in(name, "get", "key") == "key\nvalue\n"
    for option, used in (("--volume=/bitnami/etcd", "/bitnami/etcd/data"), ("--user=1001", "/bitnami/etcd/data"),
                         ("--user=0", "/data/new")):
        with container(*options, option, "--env=ETCD_DATA_DIR=/data/new", BITNAMI) as name:
            ctl_in(name, "get", "key")
            docker("exec", name, "ls", used + "/member")
            assert ("ignoring ETCD_DATA_DIR" in docker("logs", name).stderr) == (used != "/data/new")


if __name__ == "__main__":
    chosen = enter()
    type_block("containers.md", "Build the image", 2)
    Path("password").write_text(PASSWORD + "\n")
    run("etcdutl", "cert", "create", "tls", "--clients=app", "member=localhost,127.0.0.1")
    run("chmod", "-R", "a+rX", "tls", "password")
    run_cases([swarm, tls_and_users, settings_file_and_proxies, old_working_directory, first_request, own_file, hung_member,
               bitnami_volume, bitnami_tls_and_password, bitnami_refusals, bitnami_settings_and_data_directory,
               bitnami_early_volume, bitnami_first_start, refused_members], only=chosen, at_once=3)
    if not chosen:
        ledger.check_all_ran()

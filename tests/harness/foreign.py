"""Programs that others wrote, and our own previous release: what tests compare with.

    python3 -m harness.foreign essential|ordinary|all|NAME...     builds them ahead of the tests

They lie in .deps/foreign/, which all build folders share. A program's folder is named after a hash of its
sources, so a changed source gives a new build and an existing folder is current. A test builds what it lacks.
If a program's tools or packages cannot be had, the test is skipped; if it fails to compile, the test fails.
"""
import collections
import fcntl
import functools
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from harness.cluster import debian_etcd
from harness.verdict import SKIP, skip

ROOT = Path(__file__).resolve().parents[2]
SOURCES = ROOT / "tests/interop/programs"
STORE = ROOT / ".deps/foreign"
BUILD_TIMEOUT_S = 1800

# What go says if the modules are out of reach. Any other failure is an error of ours.
GO_IS_OFFLINE = ("dial tcp", "lookup ", "disabled by GOPROXY", "no such host", "i/o timeout", "requires go >=",
                 "toolchain not available")
MAVEN_COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"
PROTOBUF = "4.36.2"
KUBERNETES = "kubernetes-server=1.34.3"
SEAWEEDFS = "seaweedfs=4.18"
MINIO = "minio-server=2025.01.20.14.49.07"
HELM = "kubernetes-helm=3.19"
PREVIOUS_COMMIT = "557d77c"  # of the previous release, 0.9.0
PREVIOUS = "coracle-" + PREVIOUS_COMMIT

# build(folder) fills an empty folder; `result` is the path in it that tests use; `key` returns bytes to hash.
Recipe = collections.namedtuple("Recipe", "build result key ordinary")


class Unavailable(Exception):
    """This machine lacks a tool, or cannot reach a package."""


def failure_of(command, folder, **environment):
    """What a command says if it fails, else ""."""
    done = subprocess.run(command, cwd=folder, env=os.environ | environment, text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=BUILD_TIMEOUT_S)
    return (done.stdout[-3000:] or "failed") if done.returncode else ""


def compile_with(command, folder, **environment):
    failure = failure_of(command, folder, **environment)
    assert not failure, "%s: %s" % (command, failure)


def fetch(what, command, folder):
    failure = failure_of(command, folder)
    if failure:
        raise Unavailable("%s cannot be fetched: %s" % (what, failure.strip().splitlines()[0]))


def require(*tools):
    for tool in tools:
        if not shutil.which(tool):
            raise Unavailable(tool + " is not installed")


def require_version(name, least, tool):
    require(tool)
    said = subprocess.run([tool, "--version"], capture_output=True, text=True).stdout
    found = re.search(r"\d+(\.\d+)*", said)
    if not found or [*map(int, found[0].split("."))] < [*map(int, least.split("."))]:
        raise Unavailable("%s %s or later is not installed" % (name, least))


def require_node():
    require_version("Node", "26", "node")
    require("npm")


def require_maven():
    require_version("Java", "25", "java")
    require_version("Maven", "3.10", "mvn")


def contents(*patterns):
    """A recipe's key: the files below SOURCES that match."""
    return lambda: b"".join(path.name.encode() + path.read_bytes() for pattern in patterns
                            for path in sorted(SOURCES.glob(pattern)) if path.is_file())


def find_go():
    """A Go that can build etcd, or None."""
    for go in (os.environ.get("GO"), shutil.which("go"), "/usr/local/go/bin/go"):
        if go and os.path.exists(go):
            version = subprocess.run([go, "env", "GOVERSION"], capture_output=True, text=True).stdout
            match = re.match(r"go1\.(\d+)", version)
            if match and int(match[1]) >= 27:
                return go
    return None


def require_go():
    go = find_go()
    if not go:
        raise Unavailable("Go 1.27 or later is not installed")
    return go


def go_program(module, package, ordinary=False, link_flags="-s -w", compile_flags=""):
    """The modules of one etcd release name the same versions, so they share Go's cache of compiled packages.
    The package "..." gives a folder with all programs of the module."""
    result, sources = (".", "**") if package == "..." else ("program", package)

    def build(folder):
        go = require_go()
        failure = failure_of([go, "build", "-buildvcs=false", "-gcflags=" + compile_flags, "-ldflags=" + link_flags,
                              "-o", folder / result, "./" + package],
                             SOURCES / module, GOFLAGS="-mod=readonly", GOWORK="off", CGO_ENABLED="0")
        if any(sign in failure for sign in GO_IS_OFFLINE):
            raise Unavailable("etcd's Go modules cannot be fetched")
        assert not failure, "go build of %s/%s: %s" % (module, package, failure)
    return Recipe(build, result, contents(module + "/go.*", os.path.join(module, sources, "*.go")), ordinary)


def build_node(folder):
    require_node()
    shutil.copytree(SOURCES / "node", folder, dirs_exist_ok=True)
    fetch("npm's etcd3", ["npm", "install", "--no-package-lock", "--no-audit", "--no-fund", "--ignore-scripts"], folder)


def java_programs(project):
    """A folder with the classes, and their libraries in lib/."""
    def build(folder):
        require_maven()
        require("javac")
        fetch("jetcd", ["mvn", "-q", "-B", "-f", SOURCES / project / "pom.xml", MAVEN_COPY + "-dependencies",
                        "-DoutputDirectory=%s/lib" % folder], folder)
        compile_with(["javac", "--release", "25", "-cp", "lib/*", "-d", ".", *(SOURCES / project).glob("*.java")], folder)
    return Recipe(build, ".", contents(project + "/*"), True)


def build_zookeeper(folder):
    require_maven()
    fetch("ZooKeeper", ["mvn", "-q", "-B", "-f", ROOT / "bench/zookeeper/pom.xml", MAVEN_COPY + "-dependencies",
                        "-DoutputDirectory=%s" % folder], folder)


def fetch_protoc(folder):
    """Rust's etcd-client makes its stubs when it is built. Returns what cargo's environment needs for that.
    The system's protoc may lack Google's .proto files, as it does after scripts/deps.sh."""
    require_maven()
    machine = {"aarch64": "aarch_64"}.get(platform.machine(), platform.machine())
    for artifact in ("protoc:%s:exe:linux-%s" % (PROTOBUF, machine), "protobuf-java:" + PROTOBUF):
        fetch("protoc", ["mvn", "-q", "-B", MAVEN_COPY, "-Dartifact=com.google.protobuf:" + artifact,
                         "-DoutputDirectory=%s" % folder], folder)
    protoc, = folder.glob("protoc-*.exe")
    protoc.chmod(0o755)
    with zipfile.ZipFile(folder / ("protobuf-java-%s.jar" % PROTOBUF)) as jar:
        jar.extractall(folder / "include", [name for name in jar.namelist() if name.endswith(".proto")])
    return {"PROTOC": str(protoc), "PROTOC_INCLUDE": str(folder / "include")}


def build_rust(folder):
    require_version("Cargo", "1.100", "cargo")
    with tempfile.TemporaryDirectory(dir=folder) as work:
        protoc = fetch_protoc(Path(work))
        fetch("etcd-client", ["cargo", "fetch", "--locked"], SOURCES / "rust")
        compile_with(["cargo", "build", "--locked", "--offline"], SOURCES / "rust", CARGO_TARGET_DIR=work,
                     CARGO_PROFILE_DEV_DEBUG="0", **protoc)
        shutil.move(Path(work, "debug/gauntlet"), folder / "program")


def conda_install(prefix, *packages):
    """Installs conda-forge's packages into a new folder. Raises Unavailable."""
    require("micromamba")
    fetch(packages[0], ["micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", *packages],
          prefix.parent)


def build_dotnet(folder):
    """The runtime is env/lib/dotnet/dotnet, and the program bursts.dll."""
    conda_install(folder / "env", "dotnet-sdk=10")
    with tempfile.TemporaryDirectory(dir=folder.parent) as work:  # the compiler skips sources below its output
        shutil.copytree(SOURCES / "dotnet", Path(work, "source"))
        compile_with([folder / "env/lib/dotnet/dotnet", "build", "--disable-build-servers", "--source", ".", "-o", folder],
                     Path(work, "source"), DOTNET_CLI_HOME=work, DOTNET_CLI_TELEMETRY_OPTOUT="1",
                     DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE="1", DOTNET_GENERATE_ASPNET_CERTIFICATE="false",
                     DOTNET_SYSTEM_GLOBALIZATION_INVARIANT="1")
    shutil.rmtree(folder / "env/lib/dotnet/sdk")


def conda_programs(package, *names):
    """A folder with some programs of one of conda-forge's packages."""
    def build(folder):
        with tempfile.TemporaryDirectory(dir=folder) as work:
            conda_install(Path(work, "all"), package)
            for name in names:
                shutil.move(Path(work, "all/bin", name), folder)
    return Recipe(build, ".", package.encode, False)


def python_packages(*packages):
    """A folder for PYTHONPATH, with the programs in bin/."""
    def build(folder):
        fetch(packages[0], [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", folder,
                            *packages], folder)
    return Recipe(build, ".", " ".join([sys.executable, sys.version, *packages]).encode, False)


def node_packages(*packages):
    """A folder for NODE_PATH, with the programs in .bin/."""
    def build(folder):
        require_node()
        fetch(packages[0], ["npm", "install", "--prefix", folder, "--engine-strict", "--no-audit", "--no-fund",
                            "--ignore-scripts", *packages], folder)
    return Recipe(build, "node_modules", " ".join(packages).encode, False)


def debian_services(*packages):
    """A tree with these packages and the dependencies that this machine lacks, for Host.install(). An installation
    here would turn their services on at this machine's next start."""
    def build(folder):
        require("apt-get")
        with tempfile.TemporaryDirectory(dir=folder) as work:
            fetch(packages[0], ["apt-get", "install", "-qy", "--download-only", "--reinstall", "--no-install-recommends",
                                "-o", "Dir::Cache::archives=" + work, *packages], folder)
            for package in Path(work).glob("*.deb"):
                compile_with(["dpkg-deb", "--extract", package, folder], folder)
        compile_with(["chmod", "-R", "ug-s", folder], folder)  # no update would fix these copies
        for link in ("bin", "sbin", "lib"):
            if (folder / link).exists():
                shutil.copytree(folder / link, folder / "usr" / link, symlinks=True, dirs_exist_ok=True)
                shutil.rmtree(folder / link)
    return Recipe(build, ".", " ".join(packages).encode, False)


def guest_image(variant):
    """A folder for guest.py."""
    script = ROOT / "tests/harness/guest_image.sh"

    def build(folder):
        require("apt-get", "depmod", "cpio", "mke2fs", "xz")
        done = subprocess.run([script, folder, variant], text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=BUILD_TIMEOUT_S)
        if done.returncode == SKIP:
            raise Unavailable("Debian's packages cannot be fetched: " + done.stdout.strip().splitlines()[-1])
        assert not done.returncode, done.stdout[-3000:]
    return Recipe(build, ".", lambda: script.read_bytes() + (ROOT / "scripts/building/packages.txt").read_bytes(), False)


def unpack_previous(folder):
    """The previous release's sources, with this tree's libraries."""
    require("git")
    archive = subprocess.run(["git", "-C", ROOT, "archive", PREVIOUS_COMMIT], capture_output=True)
    if archive.returncode:
        raise Unavailable("the repository's history lacks commit " + PREVIOUS_COMMIT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    os.symlink(STORE.parent, Path(folder, ".deps"))
    llhttp = Path(folder, "scripts/building/llhttp.sh")  # 0.9.0 compiles Debian 12's sources
    if llhttp.exists() and failure_of(["pkg-config", "--exists", "libllhttp"], folder):
        fetch("node-llhttp", [llhttp, "--fetch"], folder)


def build_previous(folder):
    targets = ["src/cmd/" + name for name in ("etcd", "etcdctl", "etcdutl", "etcd-backup")]
    with tempfile.TemporaryDirectory(dir=folder) as work:
        unpack_previous(work)
        compile_with([ROOT / "scripts/configure.sh", "build", "-Doptimization=0", "-Ddebug=false", "-Dtests=false"], work)
        compile_with(["ninja", "-C", "build", *targets], work)
        for target in targets:
            shutil.move(Path(work, "build", target), folder)


RECIPES = {
    "etcd-3.7": go_program("etcd37", "member", ordinary=True),
    "etcdctl-3.7": go_program("etcdctl", "", ordinary=True),
    "etcdutl-3.7": go_program("etcdutl", "", ordinary=True),
    "walread-3.7": go_program("etcd37", "walread", ordinary=True),
    "lockstep-3.7": go_program("etcd37", "lockstep", ordinary=True),
    "canonical-3.7": go_program("etcd37", "canonical", ordinary=True),
    "handshakes-3.7": go_program("etcd37", "handshakes", ordinary=True),
    "settings-3.7": go_program("etcd37", "settings", ordinary=True),
    "go-client": go_program("client37", "client", ordinary=True),
    "go-gauntlet": go_program("client37", "gauntlet", ordinary=True),
    "node": Recipe(build_node, ".", contents("node/*"), True),
    "java": java_programs("java"),
    "java-examples": java_programs("../../../examples/java"),
    "go-examples": go_program("../../../examples/go", "...", ordinary=True),
    "go-actors": go_program("client37", "actors", ordinary=True),
    "go-holder": go_program("client37", "holder", ordinary=True),
    "go-loads": go_program("client37", "loads", ordinary=True),
    "go-crowd": go_program("client37", "crowd"),
    "scale": go_program("../../../bench/scale", ""),
    "load": go_program("../../../bench/load", ""),
    "cells": go_program("../../../bench/cells", ""),
    "etcd-3.7-symbols": go_program("etcd37", "member", link_flags="-w"),
    "zookeeper": Recipe(build_zookeeper, ".", contents("../../../bench/zookeeper/*"), False),
    "consul": conda_programs("consul=1.7.3", "consul"),
    "go-caller": go_program("client37", "caller", ordinary=True),
    "go-caller-3.6": go_program("etcd36", "caller"),
    "go-caller-3.5": go_program("etcd35", "caller"),
    "etcd-3.6": go_program("etcd36", "member"),
    "canonical-3.6": go_program("etcd36", "canonical"),
    "etcd-3.5": go_program("etcd35", "member"),
    "etcd-3.5.19": go_program("etcd35_19", "member"),
    "etcd-3.5.9": go_program("etcd35_9", "member"),
    "etcd-3.5.1": go_program("etcd35_1", "member"),
    "etcd-3.3": conda_programs("etcd=3.3.11", "etcd", "etcdctl"),
    "rust": Recipe(build_rust, "program", contents("rust/Cargo.*", "rust/src/*"), False),
    "dotnet": Recipe(build_dotnet, ".", contents("dotnet/*"), False),
    "kubernetes": conda_programs(KUBERNETES, "kubeadm", "kube-apiserver", "kube-controller-manager", "kube-scheduler"),
    "seaweedfs": conda_programs(SEAWEEDFS, "weed"),
    "minio": conda_programs(MINIO, "minio"),
    "ceph": debian_services("radosgw", "ceph-mon", "ceph-osd"),
    "eslint": node_packages("eslint@10.18.0", "@eslint/js@10.0.1", "globals@17.16.0"),
    # Not the latest: the manual names it as the first that can log in.
    "patroni-4.1.1": python_packages("patroni[etcd3,psycopg2-binary]==4.1.1"),
    "ansible": python_packages("ansible-core==2.22.1", "ansible-lint==27.1.0")._replace(ordinary=True),
    "host-services": debian_services("openssh-server", "sudo", "ufw", "firewalld"),
    "kubelet": conda_programs(KUBERNETES.replace("server", "node"), "kubelet", "kube-proxy"),
    "kubectl": conda_programs(KUBERNETES.replace("server", "client"), "kubectl"),
    "statefulset-1.37": go_program("statefulset137", "", compile_flags="k8s.io/...=-N -l -dwarf=false"),
    "coredns": conda_programs("coredns", "coredns"),
    "container-runtime": debian_services("containerd", "runc", "containernetworking-plugins", "nftables", "busybox-static"),
    "docker": debian_services("docker.io", "containerd", "runc", "iptables", "tini"),
    "docker-compose": conda_programs("docker-compose=2", "docker-compose"),
    "qemu-static": debian_services("qemu-user-static"),
    "helm": conda_programs(HELM, "helm")._replace(ordinary=True),
    "helm-4": conda_programs("kubernetes-helm=4.2", "helm"),
    "guest-amd64": guest_image("amd64"),
    "guest-selinux": guest_image("selinux"),
    "guest-arm64-16k": guest_image("arm64-16k"),
    PREVIOUS: Recipe(build_previous, ".", PREVIOUS_COMMIT.encode, True),
}
IN_NO_TIER = {"guest-selinux", "guest-arm64-16k", "load", "cells", "etcd-3.7-symbols", "zookeeper", "consul",
              "eslint"}


@functools.cache
def build(name):
    """The program's path. Raises Unavailable."""
    recipe = RECIPES[name]
    folder = STORE / ("%s-%s" % (name, hashlib.sha256(recipe.key()).hexdigest()[:12]))
    if not folder.exists():
        STORE.mkdir(parents=True, exist_ok=True)
        with open(STORE / (name + ".lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not folder.exists():  # else another process has built it meanwhile
                print("building", name, file=sys.stderr, flush=True)
                unfinished = STORE / (name + ".unfinished")
                shutil.rmtree(unfinished, ignore_errors=True)
                unfinished.mkdir()
                recipe.build(unfinished)
                unfinished.rename(folder)
    return str(folder / recipe.result)


def program(name):
    """The path of one of RECIPES. Skips the test if it cannot be had."""
    try:
        return build(name)
    except Unavailable as reason:
        skip("%s: %s" % (name, reason))


def previous(name="etcd"):
    """One program of the previous release."""
    return os.path.join(program(PREVIOUS), name)


def release_of(server):
    return re.search(r"Coracle Version: (\S+)", subprocess.check_output([server, "--version"], text=True))[1]


def oldest_peer(later=0):
    """The oldest release that this tree runs beside, or the one that is so many minor releases later.
    A patch release runs beside all that its minor release does."""
    major, minor, _ = release_of(previous()).split(".", 2)
    ours = subprocess.check_output([ROOT / "scripts/version.sh"], text=True).strip()
    is_patch = bool(re.fullmatch(r"%s\.%s\.[1-9]\d*" % (major, minor), ours))
    return "%s.%d.0" % (major, int(minor) - is_patch + later)


def lower_version(server):
    """Makes a copy of the previous release's server pass for one that is too old to run beside this tree."""
    version = release_of(server).encode()
    lower = oldest_peer(-1).encode().ljust(len(version), b"\0")
    Path(server).write_bytes(Path(server).read_bytes().replace(version + b"\0", lower + b"\0"))
    return str(server)


def etcd(version):
    """The server of etcd 3.3, 3.4, 3.5.1, 3.5.9, 3.5.19, 3.5, 3.6 or 3.7."""
    if version == "3.3":
        return os.path.join(program("etcd-3.3"), "etcd")
    return debian_etcd() if version == "3.4" else program("etcd-" + version)


def main(words):
    groups = {"all": [name for name in RECIPES if name not in IN_NO_TIER],
              "essential": ["etcd-3.7", "go-client", "go-actors", "go-loads"],
              "ordinary": [name for name, recipe in RECIPES.items() if recipe.ordinary]}
    names = [name for word in words for name in groups.get(word, [word])]
    if not names or not set(names) <= RECIPES.keys():
        sys.exit("usage: python3 -m harness.foreign essential|ordinary|all|NAME...\nnames: " + " ".join(RECIPES))
    for name in names:
        try:
            build(name)
        except Unavailable as reason:
            print("%s: %s; its tests will be skipped" % (name, reason), file=sys.stderr)


if __name__ == "__main__":
    main(sys.argv[1:])

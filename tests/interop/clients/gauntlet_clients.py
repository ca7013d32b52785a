"""Builds the gauntlet's client programs, a function a language: (command, "") or (None, why not).

What they depend on comes from their languages' registries in the versions that are named here and in
their folders. A language whose tools or packages cannot be had here is left out by its caller; a
program of ours that does not build is an error.
"""
import os
import platform
import shutil
import subprocess
import zipfile

from harness import golang

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "gauntlet")
MAVEN_COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy"
PROTOC = "com.google.protobuf:protoc:3.25.5:exe:linux-" + {
    "aarch64": "aarch_64"}.get(platform.machine(), platform.machine())


def run(command, folder, **environment):
    """What a command says if it fails; "" where all is well."""
    done = subprocess.run(command, cwd=folder, env=dict(os.environ, **environment), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=golang.BUILD_TIMEOUT_S)
    return done.stdout[-3000:] or "failed" if done.returncode else ""


def must(command, folder, **environment):
    failure = run(command, folder, **environment)
    assert not failure, "%s: %s" % (" ".join(command), failure)


def missing(*tools):
    return next(("no " + tool for tool in tools if not shutil.which(tool)), "")


def folder_of(build, language):
    folder = os.path.join(os.path.abspath(build), "gauntlet-" + language)
    os.makedirs(folder, exist_ok=True)
    return folder


def go(build):
    path, reason = golang.build("client37", "gauntlet", build)
    return path and [path], reason


def python(build):
    return ["/usr/bin/python3", os.path.join(HERE, "python", "client.py")], ""


def node(build):
    if missing("node", "npm"):
        return None, missing("node", "npm")
    if run(["node", "-e", "require('zlib').crc32('')"], HERE):
        return None, "node is older than 20.15"
    folder = folder_of(build, "node")
    for name in ("package.json", "client.js"):
        shutil.copy(os.path.join(HERE, "node", name), folder)
    if not os.path.isdir(os.path.join(folder, "node_modules", "etcd3")) and run(
            ["npm", "install", "--no-package-lock", "--no-audit", "--no-fund", "--ignore-scripts"],
            folder):
        return None, "npm's etcd3 cannot be had here"
    return ["node", os.path.join(folder, "client.js")], ""


def java(build):
    if missing("java", "javac", "mvn"):
        return None, missing("java", "javac", "mvn")
    folder, source = folder_of(build, "java"), os.path.join(HERE, "java")
    lib = os.path.join(folder, "lib")
    if not os.path.isdir(lib) and run(
            ["mvn", "-q", "-B", "-f", os.path.join(source, "pom.xml"), MAVEN_COPY + "-dependencies",
             "-DoutputDirectory=" + lib], folder):
        shutil.rmtree(lib, ignore_errors=True)
        return None, "jetcd cannot be had here"
    must(["javac", "-cp", lib + "/*", "-d", folder, os.path.join(source, "Gauntlet.java")], folder)
    return ["java", "-Xmx512m", "-cp", "%s:%s/*" % (folder, lib), "Gauntlet"], ""


def find_protoc(folder):
    """etcd-client makes its stubs when it is built: what cargo's environment needs for that."""
    if shutil.which("protoc"):
        return {}
    program = os.path.join(folder, "protoc-%s-%s.exe" % tuple(PROTOC.split(":")[2::2]))
    files = os.path.join(folder, "protobuf-java-%s.jar" % PROTOC.split(":")[2])
    for path, artifact in ((program, PROTOC),
                           (files, "com.google.protobuf:protobuf-java:" + PROTOC.split(":")[2])):
        if not os.path.exists(path) and (missing("mvn") or run(
                ["mvn", "-q", "-B", MAVEN_COPY, "-Dartifact=" + artifact, "-DoutputDirectory=" + folder],
                folder)):
            return None
    os.chmod(program, 0o755)
    include = os.path.join(folder, "include")
    with zipfile.ZipFile(files) as jar:
        jar.extractall(include, [name for name in jar.namelist() if name.endswith(".proto")])
    return {"PROTOC": program, "PROTOC_INCLUDE": include}


def rust(build):
    if missing("cargo"):
        return None, missing("cargo")
    folder, source = folder_of(build, "rust"), os.path.join(HERE, "rust")
    protoc = find_protoc(folder)
    if protoc is None:
        return None, "no protoc"
    if run(["cargo", "fetch", "--locked"], source):
        return None, "etcd-client cannot be had here"
    must(["cargo", "build", "--locked", "--offline"], source, CARGO_TARGET_DIR=folder,
         **protoc)
    return [os.path.join(folder, "debug", "gauntlet")], ""


LANGUAGES = {"go": go, "python": python, "node": node, "java": java, "rust": rust}

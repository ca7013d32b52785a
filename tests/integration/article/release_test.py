#!/usr/bin/env python3
"""A whole release: each artefact is there with its checksum and one version, and the Debian package runs a cluster.

    release_test.py
"""
import json
import shutil
import tarfile
import tempfile
from pathlib import Path

from harness.hosts import Network
from harness.programs import need, run
from harness.verdict import skip
from integration.manual.ledger import ROOT, own_commands

from article import Article
from licenses import check_licenses


def make_signed(release, keys):
    command, = own_commands()
    env = {"GNUPGHOME": str(keys), "CORACLE_SIGNING_KEY": "releases"}
    try:
        run("gpg", "--batch", "--passphrase=", "--quick-generate-key", "releases", "ed25519", "sign", environment=env)
        run("sh", "-c", command.strip() + ' "$0"', release, cwd=ROOT, environment=env, timeout_s=4800)  # instead of dist/
        run("gpg", "--verify", "SHA256SUMS.asc", "SHA256SUMS", cwd=release, environment=env)
    finally:
        run("gpgconf", "--kill", "gpg-agent", environment=env)


def check_bill_of_materials(release):
    bill, = release.glob("*.cdx.json")
    files = json.loads(bill.read_text())["components"]
    listed, = release.glob("*-libraries.txt")
    assert set(listed.read_text().splitlines()) == {"%(name)s %(version)s" % part
                                                    for file in files for part in file["components"]}
    sums = {line for line in (release / "SHA256SUMS").read_text().splitlines()
            if not line.endswith((bill.name, listed.name))}
    assert {"%s  %s" % (file["hashes"][0]["content"], file["name"]) for file in files} == sums
    for file in files:
        is_static = file["name"].endswith(("x86_64.rpm", ".tar", "amd64.tar.gz", "aarch64.rpm", "arm64.tar.gz"))
        is_static |= "-static_" in file["name"]
        assert ({"openssl", "curl", "glibc"} <= {part["name"] for part in file["components"]}) == is_static, file


def check_files(release, version):
    names = {"coracle-%s-source.tar.gz", "coracle-%s-1.x86_64.rpm", "etcd-v%s-linux-amd64.tar.gz", "coracle-%s.cdx.json"}
    names |= {"coracle-%s-image-shell.tar", "coracle-%s.tgz", "coracle-static_%s_amd64.deb"}
    names |= {"%s_%%s_%s.deb" % (package, arch)
              for package in ("coracle", "libcoracle1", "libcoracle-dev") for arch in ("amd64", "arm64")}
    names |= {"coracle-%%s-image-%s.tar" % kind for kind in ("bitnami", "arm64", "shell-arm64", "bitnami-arm64")}
    names |= {"coracle-etcd-%s.tar.gz", "coracle-%s-libraries.txt", "coracle-%s-1.aarch64.rpm", "etcd-v%s-linux-arm64.tar.gz"}
    image, = release.glob("*-image.tar")
    takeover, = release.glob("etcd-*.coracle.noarch.rpm")
    names = {name % version for name in names} | {takeover.name} | {image.name}
    assert {path.name for path in release.iterdir()} == names | {"SHA256SUMS", "SHA256SUMS.asc"}, list(release.iterdir())
    assert set(run("sha256sum", "--check", "SHA256SUMS", cwd=release).stdout.splitlines()) == {n + ": OK" for n in names}
    return image


def check_image(image, work):
    with tarfile.open(image) as archive:
        layer = max(archive, key=lambda member: member.size)
        tarfile.open(fileobj=archive.extractfile(layer)).extractall(work / "image")
    licenses = work / "image/usr/share/doc/coracle/licenses"
    check_licenses(licenses)
    assert "Mozilla" in (licenses / "ca-certificates.txt").read_text()


def check_chart(release, version):
    """It names the images beside it. kubernetes/helm_test.py installs it."""
    chart = run("tar", "-xOf", release / ("coracle-%s.tgz" % version), "coracle/Chart.yaml").stdout
    tag = chart.split("appVersion: ")[1].strip()
    for suffix in ("", "-shell"):
        manifest = run("tar", "-xOf", release / ("coracle-%s-image%s.tar" % (version, suffix)), "manifest.json").stdout
        assert "localhost/coracle:" + tag + suffix in json.loads(manifest)[0]["RepoTags"]


def check_collection(release, version, work):
    """The tests in ../ansible run it."""
    env = {"HOME": str(work), "LC_ALL": "C.UTF-8"}
    run("ansible-galaxy", "collection", "install", release / ("coracle-etcd-%s.tar.gz" % version), cwd=work, environment=env)
    playbooks = ["coracle.etcd." + name for name in ("deploy", "upgrade", "renew", "replace", "remove", "restore")]
    run("ansible-playbook", "--syntax-check", *playbooks, cwd=work, environment=env)


def main():
    need("git", "ansible-galaxy", "gpg", "gpg-agent", "buildah", "rpmbuild", "dpkg-deb", "clang-22", "aarch64-linux-gnu-ld", "qemu-aarch64")
    if run("dpkg", "--print-architecture").stdout != "amd64\n":
        skip("a whole release is made on x86-64")
    state = run("sh", "-c", "git rev-parse --is-shallow-repository; git status -s -uno", cwd=ROOT, status=None).stdout
    if state != "false\n":
        skip("a release needs a whole clone without uncommitted changes")
    version = run(ROOT / "scripts/version.sh").stdout.strip()
    with tempfile.TemporaryDirectory(prefix="coracle-release-") as folder, Network() as network:
        work = Path(folder)
        release = work / "release"
        make_signed(release, work)
        check_bill_of_materials(release)
        check_image(check_files(release, version), work)
        check_chart(release, version)
        check_collection(release, version, work)
        run("tar", "-C", work, "-xf", release / ("coracle-%s-source.tar.gz" % version))
        assert run(work / ("coracle-" + version) / "scripts/version.sh").stdout == version + "\n"

        article = Article(network)
        for host in article.hosts:
            host.purge_debian_etcd()
            shutil.copy(release / ("coracle_%s_amd64.deb" % version), host.outside("/root"))
            host.sh("dpkg -i /root/coracle_*.deb")
        assert "Coracle Version: %s\n" % version in article.first.sh("etcd --version")
        article.runs_a_cluster()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The tarball of static programs. Installed by the manual, it runs a cluster of three. Its programs also run where
there is nothing else: in a root directory with /dev/null and /dev/urandom, on the system calls of Linux 3.10.

    tarball_test.py
"""
import os
import shutil
import stat
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import foreign
from harness.hosts import Network
from harness.programs import run
from harness.verdict import skip, skip_part
from integration.manual.ledger import ROOT, blocks

from article import Article
from licenses import check_licenses

TOOLS = ["etcd", "etcdctl", "etcdutl"]
DEVICES = {"null": (1, 3), "urandom": (1, 9)}


def check_bare_root(unpacked, root):
    for folder in ("bin", "dev", "tmp"):
        (root / folder).mkdir(parents=True)
    for tool in TOOLS:
        facts = (unpacked / tool).stat()
        assert stat.S_IMODE(facts.st_mode) == 0o755 and facts.st_uid == 0, facts
        shutil.copy(unpacked / tool, root / "bin")
    try:
        for device, number in DEVICES.items():
            os.mknod(root / "dev" / device, stat.S_IFCHR | 0o666, os.makedev(*number))
    except PermissionError:
        skip_part("a bare root directory: no device files can be made here")
        return
    status = subprocess.call([sys.executable, ROOT / "tests/integration/runtime/old_kernel_test.py",
                              *("/bin/" + tool for tool in TOOLS), "--root", root])
    if status:
        sys.exit(status)


def check_post_quantum(unpacked, prefix):
    """Handshakes on both ports, with a client that offers only X25519MLKEM768."""
    try:
        foreign.conda_install(prefix, "openssl>=3.5")
    except foreign.Unavailable as reason:
        skip_part(str(reason))
        return
    assert "X25519MLKEM768" in run(prefix / "bin/openssl", "list", "-kem-algorithms").stdout
    subprocess.run([sys.executable, ROOT / "tests/integration/tls/settings_test.py", unpacked / "etcd", "key_exchange"],
                   env=os.environ | {"OPENSSL": str(prefix / "bin/openssl")}, check=True)


def check_no_module_is_loaded(host):
    """A module of the system's libc crashes a static program. RHEL 8 names one before `files`."""
    host.write("/etc/nsswitch.conf", "passwd: systemd files\ngroup: systemd files\n")
    host.sh("etcd doctor --preflight")
    assert "there is no user" in host.try_sh("etcd doctor --user unknown")[2]


def check_cluster(tarball):
    (commands, _), = blocks("install.md", "Install static binaries from the tarball")
    with Network() as network:
        article = Article(network)
        for host in article.hosts:
            host.purge_debian_etcd()
            shutil.copy(tarball, host.outside("/root"))
            host.sh("set -e; cd; rm /usr/bin/systemd-sysusers /usr/bin/systemd-tmpfiles\n" + commands)
        article.runs_a_cluster()
        assert "Seccomp:\t2" in article.first.read("/proc/%d/status" % article.first.main_pid()), "the usual unit"
        article.first.sh("test -f /usr/share/doc/coracle/etcd-backup.cron && /usr/libexec/etcd-backup version")
        check_no_module_is_loaded(article.first)


def main():
    if os.geteuid() != 0:
        skip("not root: no root directory of its own")
    with tempfile.TemporaryDirectory(prefix="coracle-tarball-") as folder:
        work = Path(folder)
        run(ROOT / "scripts/package-tarball.sh", work, timeout_s=2400)
        tarball, = work.glob("*.tar.gz")
        run("tar", "-C", work, "-xf", tarball)
        unpacked = work / tarball.name.removesuffix(".tar.gz")
        assert sorted(path.name for path in unpacked.glob("etcd*")) == sorted([*TOOLS, "etcd-backup"]), \
            "people install etcd*"
        assert not any(shutil.which(path.name) for path in unpacked.iterdir() if not path.name.startswith("etcd")), \
            "people unpack it into /usr/local/bin"
        check_licenses(unpacked / "licenses")
        check_post_quantum(unpacked, work / "openssl")
        check_cluster(tarball)
        check_bare_root(unpacked, work / "root")


if __name__ == "__main__":
    main()

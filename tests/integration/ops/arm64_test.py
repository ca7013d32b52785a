#!/usr/bin/env python3
"""The cross-built arm64 packages under QEMU: a member leads native ones, and each architecture
starts from the other's data directory.

    arm64_test.py BUILD
"""
import platform
import tempfile
from pathlib import Path

from harness.client import wait_leader
from harness.cluster import Cluster
from harness.programs import need
from harness.verdict import skip
from harness.waiting import wait_for
from integration.manual.ledger import own_commands

from listeners import add_tls_listener
from ops_common import ETCD, ROOT, ctl, id_of, run


def unpack(work):
    """Makes the packages, and for each program a script that runs it emulated."""
    for command in "".join(own_commands()).splitlines():
        run("sh", "-c", command + ' "$0"', work, cwd=ROOT, timeout=1800)  # into `work` instead of dist/
    for name in ("coracle", "libcoracle1", "libcoracle-dev"):
        deb = next(work.glob(f"{name}_*_arm64.deb"))
        assert name.endswith("-dev") or "libuv1" in run("dpkg-deb", "-f", deb, "Depends").stdout
        run("dpkg-deb", "-x", deb, work)
    sysroot = run(ROOT / "scripts/packages/sysroot-arm64.sh").stdout.strip()
    libraries = work / "usr/lib/aarch64-linux-gnu"
    run(sysroot + "/cc", f"-I{work}/usr/include", ROOT / "examples/lock.c",
        f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lcoracle", "-o", work / "usr/bin/lock")
    for program in (work / "usr/bin").iterdir():
        (work / program.name).write_text(f'#!/bin/sh\nexec qemu-aarch64 -L "{sysroot}" "{program}" "$@"\n')
        (work / program.name).chmod(0o755)


def unpack_static(work):
    """Puts the tarball's programs, which are also the RPM's, in the place of the Debian package's."""
    (tarball,), (rpm,) = work.glob("*-linux-arm64.tar.gz"), work.glob("*.aarch64.rpm")
    static = work / "static"
    static.mkdir()
    run("tar", "-xf", tarball, "--strip-components=1", "-C", static)
    run("sh", "-c", 'rpm2archive - <"$0" | tar -xz', rpm, cwd=static)
    assert run("rpm", "-qp", "--qf", "%{ARCH}", rpm).stdout == "aarch64"
    for name in "etcd", "etcdctl", "etcdutl", "etcd-backup":
        assert (static / name).read_bytes() == (static / "usr/bin" / name).read_bytes()
        (work / name).write_text(f'#!/bin/sh\nexec qemu-aarch64 "{static / name}" "$@"\n')


def check_cluster(work):
    cluster = Cluster([str(work / "etcd"), ETCD, ETCD], flags=["--election-timeout", "3000"])
    arm, native, _ = cluster.members
    tls = [work / "etcdctl", "--endpoints", add_tls_listener(arm), "--cacert", f"{cluster.dir}/ca.crt",
           "--dial-timeout=60s", "--command-timeout=60s"]
    with cluster:
        ctl(wait_leader(cluster.members), "move-leader", id_of(arm))
        for size in (1, 100, 5000, 400000):
            run(*tls, "put", f"ключ/{size}", input="é" * size)
        assert run(work / "lock", env={"ETCDCTL_ENDPOINTS": arm.client}).stdout == "1\n"
        everything = ctl(native, "get", "", "--prefix")
        assert everything.count("é") == 405101
        run(*tls, "snapshot", "save", work / "saved.db")
        status = ["snapshot", "status", work / "saved.db"]
        assert run(work / "etcdutl", *status).stdout == run("etcdutl", *status).stdout

        arm.binary, native.binary = native.binary, arm.binary
        for member in (arm, native):
            member.kill()
            member.start().wait_healthy(120)
            assert ctl(member, "get", "", "--prefix") == everything
        wait_for(lambda: len({ctl(m, "endpoint", "hashkv").split(", ")[1] for m in cluster.members}) == 1,
                 "equal hashes")


if __name__ == "__main__":
    if platform.machine() != "x86_64":
        skip("the cross build starts from x86-64")
    need("clang-22", "aarch64-linux-gnu-ld", "qemu-aarch64", "dpkg-deb", "rpmbuild")
    with tempfile.TemporaryDirectory(prefix="coracle-arm64-") as folder:
        unpack(Path(folder))
        check_cluster(Path(folder))
        unpack_static(Path(folder))
        check_cluster(Path(folder))

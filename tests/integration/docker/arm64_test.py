#!/usr/bin/env python3
"""The cross-built images for arm64 run their commands and health checks under QEMU.

    arm64_test.py [STATIC_ARM64_BUILD]

Docker would need the emulator registered for the whole machine. Since Linux 6.7 a user namespace can have its own
registration, so the unpacked images run in one, as its root.
"""
import json
import os
import platform
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import foreign
from harness.programs import need, run
from harness.verdict import skip
from harness.waiting import wait_for
from integration.manual.ledger import own_commands

UNSHARE = ["unshare", "--map-root-user", "-mnpf", "--mount-proc", "--kill-child"]
MOUNT_FORMATS = ["mount", "-t", "binfmt_misc", "none", "/proc/sys/fs/binfmt_misc"]
ELF_FOR_ARM64 = r"M:18:\xb7\x00:"


def unpack(archive):
    root = archive.with_suffix("")
    root.mkdir()
    run("tar", "-xf", archive, "-C", root)
    (manifest,) = json.loads((root / "manifest.json").read_text())
    image = json.loads((root / manifest["Config"]).read_text())
    assert image["architecture"] == "arm64"
    for layer in manifest["Layers"]:
        run("tar", "-xf", layer, cwd=root)
    for program in [*root.glob("bin/b*"), *root.glob("usr/local/bin/*")]:
        assert "AArch64" in run("readelf", "-h", program).stdout
    assert {"glibc", "openssl", "curl", "libuv1"} <= set((root / "usr/share/doc/coracle/licenses/VERSIONS").read_text().split())
    run("sh", "-ec", "mkdir -p proc dev/shm; touch dev/null; mount --bind /dev/null dev/null; mount -t proc proc proc;"
                     "echo 127.0.0.1 localhost >etc/hosts", cwd=root)
    return root, image["config"]


def check_image(archive):
    root, config = unpack(archive)
    is_bitnami = "bitnami" in archive.name
    inside = ["env", "-i", *config["Env"], "ETCD_ROOT_PASSWORD=secret", "unshare", "-R", root, "-w", config["WorkingDir"]]
    check = ["/opt/bitnami/scripts/etcd/healthcheck.sh"] if is_bitnami else config["Healthcheck"]["Test"][1:]
    member = subprocess.Popen(inside + (config.get("Entrypoint") or []) + config["Cmd"])
    wait_for(lambda: not run(*inside, *check, status=None).returncode, "healthy", 300)
    ctl = [*inside, "etcdctl", "--dial-timeout=60s", "--command-timeout=60s"]
    if is_bitnami:
        assert "user name is empty" in run(*ctl, "put", "key", "value", status=1).stderr
        ctl.append("--user=root:secret")
    run(*ctl, "put", "key", "value")
    assert run(*ctl, "get", "key").stdout == "key\nvalue\n"
    run(*ctl, "snapshot", "save", "saved.db")
    run(*inside, "etcdutl", "snapshot", "restore", "saved.db", "--data-dir=restored")
    run(*inside, "etcd-backup", "version")
    member.terminate()
    member.wait()


def check_images(folder, emulator):
    run("ip", "link", "set", "lo", "up")
    run(*MOUNT_FORMATS)
    Path(MOUNT_FORMATS[-1], "register").write_text(f":arm64:{ELF_FOR_ARM64}:{emulator}:PF")
    for suffix in ("", "-shell", "-bitnami"):
        check_image(next(Path(folder).glob(f"*-image{suffix}-arm64.tar")))


def main():
    if platform.machine() != "x86_64":
        skip("the cross build starts from x86-64")
    need("clang-22", "aarch64-linux-gnu-ld", "qemu-aarch64", "buildah", "ip")
    if run(*UNSHARE, *MOUNT_FORMATS, status=None).returncode:
        skip("no binfmt_misc in user namespaces")
    emulator = Path(foreign.program("qemu-static"), "usr/bin/qemu-aarch64-static")
    with tempfile.TemporaryDirectory(prefix="coracle-arm64-") as folder:
        (command,) = own_commands()
        run("sh", "-c", command.strip() + ' "$@"', "sh", folder, *sys.argv[1:], cwd=foreign.ROOT, timeout_s=3600)
        subprocess.run([*UNSHARE, sys.executable, sys.argv[0], folder, emulator], check=True)


if __name__ == "__main__":
    if os.getpid() == 1:
        check_images(*sys.argv[1:])
    else:
        main()

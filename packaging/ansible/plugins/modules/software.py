#!/usr/bin/python
DOCUMENTATION = """
module: software
short_description: Check or install a package of Coracle
description: Restarts a member that runs another program, and never starts a member that is stopped.
author: Coracle maintainers
options:
  path: {description: The deb or RPM on the host., type: path, required: true}
  takeover: {description: Our empty RPM that replaces the distribution's package etcd., type: str}
  preflight: {description: The value of CORACLE_PREFLIGHT., type: str}
  state:
    description:
      - C(checked) runs the package's preflight, and returns whether an installation is C(due), and the C(version).
      - It leaves the etcdctl of the newer release on the host, because etcd's lacks commands that an upgrade needs.
      - If etcd has v2 keys, it also returns the member's directories as C(v2).
    choices: [checked, installed]
    required: true
"""

import os
import tempfile
from pathlib import Path
from typing import Optional

from ..module_utils import files
from ..module_utils.etcdctl import UPGRADE_ETCDCTL
from ..module_utils.host import PROGRAM, Failure, Host, Result, is_older


def version_of(host: Host, package: Path) -> str:
    if package.suffix == ".deb":
        return host.run("dpkg-deb", "--field", package, "Version").strip()
    return host.run("rpm", "-qp", "--qf", "%{VERSION}", package)


def is_installed(host: Host, package: Path) -> bool:
    return host.installed_version() == version_of(host, package)


def is_downgrade(host: Host, package: Path) -> bool:
    return is_older(version_of(host, package), host.installed_version())


def outdated_program(host: Host) -> Optional[Path]:
    """The program that the member runs, unless that is the installed one."""
    process = host.process()
    if not process or (PROGRAM.exists() and PROGRAM.samefile(process / "exe")):
        return None
    return Path(os.readlink(process / "exe").replace(" (deleted)", ""))


def apt(host: Host, *words: object) -> None:
    try:
        host.apt(*words)
    except Failure as failure:
        raise Failure(f"{failure}\nIf this system lacks a library, use the package coracle-static of a release, or of "
                      "scripts/package-deb.sh --static.") from failure


def unpack(host: Host, package: Path, folder: Path) -> None:
    if package.suffix == ".deb":
        host.run("dpkg-deb", "--extract", package, folder)
        if not (host.succeeds(folder / "usr/bin/etcd", "--version") and
                host.succeeds(folder / "usr/bin/etcdctl", "version")):
            apt(host, "satisfy", host.run("dpkg-deb", "--field", package, "Depends").strip())
    elif host.has("cpio"):
        host.run("sh", "-c", 'cd "$1" && rpm2cpio "$0" | cpio -id', package, folder)
    else:
        host.run("sh", "-c", 'rpm2archive - <"$0" | tar -xzC "$1"', package, folder)
    host.run(folder / "usr/bin/etcd", "--version")


def check(host: Host, package: Path) -> Result:
    outdated = outdated_program(host)
    if is_installed(host, package) and not outdated:
        return {"due": False}
    if outdated and not outdated.name.startswith("etcd"):
        raise Failure(f"etcd.service runs {outdated}, which a package cannot replace")
    with tempfile.TemporaryDirectory(dir="/usr/lib", prefix=".coracle-") as name:  # /tmp and /var may be noexec
        folder = Path(name)
        folder.chmod(0o755)
        unpack(host, package, folder)
        keeps_unit = not host.installed_version()
        flags = [] if keeps_unit else ["--unit", next(folder.glob("**/system/etcd.service"))]
        program = folder / "usr/bin/etcd"
        result: Result = {"due": True, "version": version_of(host, package)}
        if "v2-backup" in host.preflight(program, *flags):
            result["v2"] = {name: host.run(program, "doctor", "--show", name + "-dir").rstrip("\n")
                            for name in ("data", "wal")}
        newer = PROGRAM if is_downgrade(host, package) else program
        files.write(UPGRADE_ETCDCTL, newer.with_name("etcdctl").read_bytes(), 0o755)
        return result


def redirect(program: Path) -> None:
    """Makes an etcd that no package owns a link to ours, and keeps it as etcd~."""
    kept, link = program.with_name(program.name + "~"), program.with_name(".etcd.part")
    if not kept.exists():
        os.link(program, kept)
    if not link.is_symlink():
        link.symlink_to(PROGRAM)
    files.move(link, program)


def install(host: Host, package: Path) -> None:
    if not is_installed(host, package):
        if package.suffix == ".deb":
            apt(host, "install", package)
        else:  # the RPM needs nothing from a repository, and those of CentOS 7 are gone
            verb = "downgrade" if is_downgrade(host, package) else "install"
            host.yum("--disablerepo=*", verb, package, *filter(None, [host.params["takeover"]]))
        if not is_installed(host, package):
            raise Failure(f"the package manager has not installed {package}")
    outdated = outdated_program(host)
    if outdated and outdated.parent != PROGRAM.parent and outdated.resolve() != PROGRAM:
        redirect(outdated)
    if outdated:
        host.change("systemctl", "restart", "etcd.service")


def main(host: Host) -> Optional[Result]:
    if host.params["preflight"]:
        os.environ["CORACLE_PREFLIGHT"] = host.params["preflight"]
    if host.params["state"] == "checked":
        return check(host, Path(host.params["path"]))
    ran = host.process() is not None
    try:
        install(host, Path(host.params["path"]))
    except (Failure, OSError):
        if ran:  # the old package's scripts may have stopped the member
            host.attempt("systemctl", "start", "etcd.service")
        raise
    if ran and not host.process():
        host.change("systemctl", "restart", "etcd.service")
    return None


if __name__ == "__main__":
    Host(path={"type": "path", "required": True}, takeover={}, preflight={},
         state={"choices": ["checked", "installed"], "required": True}).serve(main)

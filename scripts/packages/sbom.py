#!/usr/bin/env python3
"""Prints the software bill of materials of a release, as CycloneDX 1.5.

    scripts/packages/sbom.py VERSION FILE...
    scripts/packages/sbom.py --list FILE...     only the libraries, for scripts/library-updates.sh

Each file is a component. Below it stands others' code that it holds, by the file licenses/VERSIONS inside it
(scripts/packages/licenses.sh). Shared libraries come from the user's system, and are only named as a property.
"""
import hashlib
import io
import json
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

Component = dict[str, object]


def as_tar(path: Path) -> bytes:
    if path.suffix == ".deb":
        return subprocess.check_output(["dpkg-deb", "--fsys-tarfile", path])
    if path.suffix == ".rpm":
        return subprocess.check_output(["rpm2archive", "-"], input=path.read_bytes())
    return path.read_bytes()


def version_lines(archive: bytes) -> Iterator[str]:
    """Also looks into the layers of an image."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        for member in tar:
            if not member.isfile() or not (file := tar.extractfile(member)):
                continue
            if member.name.endswith("/licenses/VERSIONS"):
                yield from file.read().decode().splitlines()
            elif member.name.endswith(".tar"):
                yield from version_lines(file.read())


def library(name: str, version: str) -> Component:
    """The name is that of Debian's source package, except for GCC's libgcc, and for llhttp, a part of node-undici."""
    quoted = quote(version, safe=":")
    purls = {"gcc": f"pkg:generic/gcc@{quoted}", "llhttp": f"pkg:deb/debian/libllhttp-dev@{quoted}"}
    purl = purls.get(name, f"pkg:deb/debian/{name}@{quoted}?arch=source")
    return {"type": "library", "name": name, "version": version, "purl": purl}


def artefact(path: Path, version: str) -> Component:
    component: Component = {
        "type": "file", "name": path.name, "version": version,
        "hashes": [{"alg": "SHA-256", "content": hashlib.sha256(path.read_bytes()).hexdigest()}],
        "components": [library(*line.split()) for line in sorted(set(version_lines(as_tar(path))))]}
    if path.suffix == ".deb":
        depends = subprocess.check_output(["dpkg-deb", "--field", path, "Depends"], text=True)
        component["properties"] = [{"name": "coracle:depends", "value": depends.strip()}]
    return component


def main(version: str, *files: str) -> None:
    product = {"type": "application", "name": "coracle", "version": version,
               "licenses": [{"license": {"id": "Apache-2.0"}}]}
    print(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": product},
                      "components": [artefact(Path(file), version) for file in files]}, indent=2))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit("usage: scripts/packages/sbom.py VERSION|--list FILE...")
    if sys.argv[1] == "--list":
        print(*sorted({line for file in sys.argv[2:] for line in version_lines(as_tar(Path(file)))}), sep="\n")
    else:
        main(*sys.argv[1:])

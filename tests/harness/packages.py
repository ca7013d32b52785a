"""Makes our packages from programs that are built already."""
import contextlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import foreign

ROOT = Path(__file__).resolve().parents[2]


def make_deb(build, folder, version, root=ROOT):
    """Returns its path. Compression would cost more time than all the rest."""
    subprocess.run([root / "scripts/package-deb.sh", folder, Path(build).resolve(), version], check=True,
                   env=os.environ | {"DPKG_DEB_COMPRESSOR_LEVEL": "0"})
    return str(next(Path(folder).glob("coracle_%s_*.deb" % version)))


def make_rpm(build, folder, version, root=ROOT):
    """Returns its path. Unlike a release's, its programs need this machine's libraries."""
    return subprocess.run([root / "scripts/packages/rpm.sh", folder, Path(build).resolve(), version], check=True,
                          stdout=subprocess.PIPE, text=True).stdout.strip()


@contextlib.contextmanager
def previous_tree():
    """The previous release's files, with its programs as their build."""
    programs = foreign.program(foreign.PREVIOUS)
    with tempfile.TemporaryDirectory(prefix="coracle-previous-") as work:
        foreign.unpack_previous(work)
        shutil.copytree(programs, Path(work, "build/src/cmd"))
        Path(work, "build/third_party/llhttp").mkdir(parents=True)
        Path(work, "build/third_party/llhttp/libllhttp.a").touch()  # by which the packaging knows to ship that licence
        yield Path(work)


def make_previous_deb(folder, version):
    with previous_tree() as root:
        return make_deb(root / "build", folder, version, root)

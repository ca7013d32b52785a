"""Makes our packages from programs that are built already."""
import contextlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness.foreign import lend_libraries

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
def earlier_tree(commit, programs):
    """That commit's files, with the programs of a folder as its build."""
    with tempfile.TemporaryDirectory(prefix="coracle-earlier-") as work:
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit], check=True, stdout=subprocess.PIPE)
        subprocess.run(["tar", "-x", "-C", work], input=archive.stdout, check=True)
        lend_libraries(work)
        shutil.copytree(programs, Path(work, "build/src/cmd"))
        Path(work, "build/third_party/llhttp").mkdir(parents=True)
        Path(work, "build/third_party/llhttp/libllhttp.a").touch()  # by which the packaging knows to ship that licence
        yield Path(work)


def make_earlier_deb(commit, programs, folder, version):
    with earlier_tree(commit, programs) as root:
        return make_deb(root / "build", folder, version, root)

"""Makes our Debian package from programs that are built already."""
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def make_deb(build, folder, version):
    """Returns its path. Compression would cost more time than all the rest."""
    subprocess.run([ROOT / "scripts/package-deb.sh", folder, Path(build).resolve(), version], check=True,
                   env=os.environ | {"DPKG_DEB_COMPRESSOR_LEVEL": "0"})
    return str(next(Path(folder).glob("coracle_%s_*.deb" % version)))

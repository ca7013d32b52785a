"""What earlier releases have stored, in tests/data. The README there says how each set was made."""
import subprocess
from pathlib import Path

DATA = Path(__file__).resolve().parents[1] / "data"


def unpack(name, folder):
    """Returns the names of the members whose directories the set holds."""
    subprocess.run(["tar", "--no-same-owner", "-C", folder, "-xf", DATA / (name + ".tar.xz")], check=True)
    return sorted(path.stem for path in Path(folder).glob("*.data"))


def use_sockets(cluster):
    """The peer URLs of kept members are Unix sockets in the cluster's folder, so that they fit any machine.
    The members' programs need absolute paths."""
    cluster.cwd = cluster.dir
    for member in cluster.members:
        member.peer_url = member.listen_peer_url = "unix://%s:2380" % member.name
    return cluster

"""Certificates for a cluster, made by etcdutl."""
import atexit
import os
import shutil
import subprocess
import tempfile


def make_certificates(etcdutl):
    """A folder for Cluster(tls=...), with member.crt, member-peer.crt, root.crt and their authorities."""
    folder = tempfile.mkdtemp(prefix="coracle-certs-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    subprocess.run([etcdutl, "cert", "create", folder, "member=127.0.0.1", "--clients", "root"],
                   check=True, stdout=subprocess.DEVNULL)
    return folder


def tls_flags(folder):
    files = {"cert": "member.crt", "key": "member.key", "trusted-ca": "ca.crt",
             "peer-cert": "member-peer.crt", "peer-key": "member-peer.key", "peer-trusted-ca": "peer-ca.crt"}
    return ["--%s-file=%s" % (flag, os.path.join(folder, name)) for flag, name in files.items()]

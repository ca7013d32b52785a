"""Runs another test with TLS: between its members, and on each gRPC channel that it opens to them.

    over_tls.py ETCDUTL TEST.py [ARGUMENT...]

Programs that the test starts, and its HTTP requests, stay on the members' plain ports."""
import pathlib
import runpy
import sys

import grpc

from harness import cluster
from harness.certificates import make_certificates

folder = cluster.Cluster.tls = make_certificates(sys.argv[1])
credentials = grpc.ssl_channel_credentials(
    *(pathlib.Path(folder, name).read_bytes() for name in ("ca.crt", "root.key", "root.crt")))
grpc.insecure_channel = lambda address, options=None: grpc.secure_channel(
    cluster.secure_ports[address], credentials, options)
del sys.argv[:2]
sys.path.insert(0, str(pathlib.Path(sys.argv[0]).resolve().parent))
runpy.run_path(sys.argv[0], run_name="__main__")

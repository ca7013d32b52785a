"""Runs "Set up mTLS with command-line flags" of docs/deploying/security.md as it stands, in namespaces of their own.

The three hosts are three addresses of one machine, so the members must dial from their own address."""
import os

from harness import pki
from harness.tls_rig import ETCD, has, main, run
from harness.verdict import skip
from integration.manual.ledger import own_commands

APART = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]


def commands():
    if run(*APART, "true").returncode:
        skip("no namespaces here")
    script = 'cd "$0"; ip link set lo up; for i in 1 2 3; do ip address add 192.168.0.1$i dev lo; done\n'
    for block in own_commands():
        each = block.startswith("# for each member")
        # On one machine the next cp would rewrite files that a starting member reads.
        script += "for i in 1 2 3; do NAME=etcd$i IP=192.168.0.1$i\n%s%s; done\n" % (
            block, "until ss -ltn | grep -q $IP:2379; do sleep 0.1; done") if each else block
    done = run(*APART, "sh", "-ec", script, pki.FOLDER, environment={
        "PATH": os.path.dirname(ETCD) + ":" + os.environ["PATH"], "ETCD_FEATURE_GATES": "SetMemberLocalAddr=true",
        "ETCDCTL_COMMAND_TIMEOUT": "60s"})
    assert done.returncode == 0, done.stdout + done.stderr
    has(done.stdout + done.stderr, "OK\n", '"health":')


main(commands)

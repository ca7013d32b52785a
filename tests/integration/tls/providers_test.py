"""An openssl.cnf that leaves OpenSSL without digests. What needs them says so, and the rest goes on working.

    providers_test.py ETCD
"""
import sys
import tempfile
from pathlib import Path

from harness.cluster import Cluster
from harness.programs import run

PROGRAMS = Path(sys.argv[1]).absolute().parent
SETTINGS = {"has no FIPS provider": "alg_section = rules\n[rules]\ndefault_properties = fips=yes\n",
            "activate the default provider": "providers = list\n[list]\nbase = base\n[base]\nactivate = 1\n"}


def check(work, cluster, words):
    member, = cluster.members

    def call(line, status, settings=work / "openssl.cnf"):
        program, *args = line.split()
        done = run(PROGRAMS / program, *args, status=status, cwd=work,
                   environment={"OPENSSL_CONF": str(settings), "ETCDCTL_ENDPOINTS": member.client})
        return done.stdout + done.stderr

    assert call("etcdctl put key value", 0) == "OK\n"
    call("etcdctl snapshot save good.db", 0, "/dev/null")
    for line in "etcd --version", "etcd-backup version", "etcdutl snapshot status good.db":
        call(line, 0)
    for line in ("etcd --data-dir new", "etcd doctor --preflight --data-dir new", "etcdctl snapshot save new",
                 "etcdctl undelete key --from good.db", "etcdutl snapshot restore good.db --data-dir new",
                 "etcd-backup base new"):
        assert words in (said := call(line, 1)), (line, said)
    assert words in call("etcdctl get key --insecure-skip-tls-verify", None)
    assert sorted(path.name for path in work.iterdir()) == ["good.db", "openssl.cnf"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as scratch, Cluster(sys.argv[1], 1) as running:
        for expected, text in SETTINGS.items():
            Path(scratch, "openssl.cnf").write_text("openssl_conf = start\n[start]\n" + text)
            check(Path(scratch), running, expected)

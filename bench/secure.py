"""TLS on the client and peer ports, with certificates at both ends (ECDSA and ECDHE on P-256, TLS 1.3)."""
import os
import subprocess

from crowd import crowd
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Row, memory_kib

from harness.certificates import make_certificates

STORMS = {"storm_4k": 4000, "storm_10k": 10000}
STORM_S_MAX = 60

ROWS = [
    Row("tls_put_cpu", "TLS: Put, CPU a request", "µs", ratio=0.25),
    Row("tls_put_added", "… more than on the member's plain port", "µs"),
    Row("tls_range_cpu", "TLS: linearizable Range, CPU a request", "µs", ratio=0.25),
    Row("tls_range_added", "… more than on the member's plain port", "µs"),
    Row("tls_three_rate", "TLS: three members, 1,000 Puts outstanding", "/s", ratio=5, more_is_better=True),
    *(row for name, count in STORMS.items() for row in (
        Row(name, f"TLS: {count:,} clients with RSA connect at once, until all are served", "s", ratio=1),
        Row(name + "_unserved", "… not served after %d s" % STORM_S_MAX, "clients", limit=0),
        Row(name + "_cpu", "… CPU", "s"),
        Row(name + "_memory", "… memory at the end", "MB"))),
]


def certificates(bench: Bench) -> str:
    return str(make_certificates(os.path.join(os.path.dirname(bench.ctl), "etcdutl")))


def over_tls(cluster: Cluster, folder: str) -> dict[str, str]:
    """Options of the load generator."""
    return {"endpoints": ",".join(str(m.secure_client) for m in cluster.members), "cacert": folder + "/ca.crt",
            "cert": folder + "/root.crt", "key": folder + "/root.key"}


def group_tls(binary: str, bench: Bench, quick: bool) -> Figures:
    folder, figures = certificates(bench), {}
    with Cluster(binary, 1, tls=folder) as cluster:
        bench.run(cluster.members, kind="put", sequential=True, total=10000, warm_up=0)
        for kind in ("range", "put"):
            secure = bench.run(cluster.members, kind=kind, **over_tls(cluster, folder))["cpu_us"]
            figures["tls_%s_cpu" % kind] = secure
            figures["tls_%s_added" % kind] = secure - bench.run(cluster.members, kind=kind)["cpu_us"]
    with Cluster(binary, 3, tls=folder) as cluster:
        report = bench.run(cluster.members, kind="put", connections=51, streams=20, **over_tls(cluster, folder))
        figures["tls_three_rate"] = report["per_second"]
    return figures


def storm(name: str) -> Group:
    """The keys are RSA, as kubeadm's are. Signing with them keeps the clients' host busy too."""
    def group(binary: str, bench: Bench, quick: bool) -> Figures:
        folder = certificates(bench)
        for owner in ("member", "root"):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + owner,
                            "-addext", "subjectAltName=IP:127.0.0.1", "-CA", "ca.crt", "-CAkey", "ca.key",
                            "-keyout", owner + ".key", "-out", owner + ".crt"],
                           cwd=folder, check=True, capture_output=True)
        with Cluster(binary, 1, tls=folder) as cluster:
            member = cluster.members[0]
            cpu_before = member.cpu_seconds()
            with crowd("storm", endpoint=member.secure_client, identity=folder + "/root",
                       count=STORMS[name], seconds=STORM_S_MAX) as report:
                return {name: report["seconds"], name + "_unserved": report["unserved"],
                        name + "_cpu": member.cpu_seconds() - cpu_before,
                        name + "_memory": memory_kib(member) / MEGABYTE_KIB}
    return group


GROUPS: dict[str, Group] = {"tls": group_tls, **{name: storm(name) for name in STORMS}}

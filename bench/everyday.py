"""Work as most clusters have it: Kubernetes' calls, from etcd's Go client."""
import math

from crowd import crowd
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Report, Row, memory_kib
from secure import certificates

ROWS = [
    Row("mix_cpu", "Kubernetes' mix, three members with TLS, 1,000 calls a second: CPU a call", "µs", ratio=0.12),
    Row("mix_memory", "… memory not backed by files, each", "MB"),
    Row("mix_full_cpu", "… with 500 calls outstanding: CPU a call", "µs", ratio=0.12),
    Row("mix_full_rate", "… throughput", "/s"),
]


def mix(binary: str, bench: Bench, rate: int) -> Report:
    """tests/interop/programs/client37/crowd/kubernetes.go describes the calls. A round of them takes five
    seconds at the lower rate."""
    folder = certificates(bench)
    with Cluster(binary, 3, tls=folder) as cluster:
        endpoints = ",".join(str(m.secure_client) for m in cluster.members)
        pids = ",".join(str(m.process.pid) for m in cluster.members)
        with crowd("kubernetes", endpoint=endpoints, pids=pids, identity=folder + "/root", rate=rate,
                   seconds=5 * math.ceil(bench.seconds / 5)) as report:
            return report | {"memory": sum(map(memory_kib, cluster.members)) / 3 / MEGABYTE_KIB}


def group_mix(binary: str, bench: Bench, quick: bool) -> Figures:
    report = mix(binary, bench, 1000)
    return {"mix_cpu": report["cpu_us"], "mix_memory": report["memory"]}


def group_mix_full(binary: str, bench: Bench, quick: bool) -> Figures:
    report = mix(binary, bench, 1_000_000)
    return {"mix_full_cpu": report["cpu_us"], "mix_full_rate": report["per_second"]}


GROUPS: dict[str, Group] = {"mix": group_mix, "mix-full": group_mix_full}

"""The gauntlet's Go clients as a load: reads, writes, transactions, watches, locks and leases at once,
with values of a byte to megabytes. Its program is built as the interop tests build it."""
import os
import subprocess
import tempfile

from measure import ROOT, Bench, Cluster, Figures, Group, Row

import golang

ROWS = [
    Row("clients_rate", "etcd's Go client, everything at once: calls answered", "/s"),
    Row("clients_cpu", "… CPU a call", "µs"),
]

BUILD = os.path.join(ROOT, "build", "bench")
SEED = 1


def answered(journal: str) -> int:
    """Calls that came to a good end."""
    count = 0
    with open(journal) as f:
        for line in f:
            words = line.split(" ", 2)
            if words[0] == "calls":
                count += int(words[1])
            elif words[0] == "failed":
                count -= int(words[1])
    return count


def group_clients(binary: str, bench: Bench, quick: bool) -> Figures:
    os.makedirs(BUILD, exist_ok=True)
    program, reason = golang.build("client37", "gauntlet", BUILD)
    assert program, reason
    seconds = 10 if quick else 30
    with tempfile.TemporaryDirectory() as folder, Cluster(binary, 1) as cluster:
        journal = os.path.join(folder, "journal")
        subprocess.run([program, cluster.endpoints(), "bench", str(SEED), str(seconds), journal],
                       check=True, timeout=seconds + 200)
        calls = answered(journal)
        return {"clients_rate": calls / seconds,
                "clients_cpu": cluster.members[0].cpu_seconds() * 1e6 / calls}


GROUPS: dict[str, Group] = {"clients": group_clients}

"""etcd's Go client as a load: plain Puts, and the gauntlet's reads, writes, transactions, watches, locks
and leases at once, with values of a byte to megabytes. The programs are those of the interop tests."""
import os
import subprocess
import tempfile

from measure import Bench, Cluster, Figures, Group, Row

from harness import foreign

ROWS = [
    Row("clients_rate", "etcd's Go client, everything at once: calls answered", "/s"),
    Row("clients_cpu", "… CPU a call", "µs"),
    Row("go_puts_cpu", "etcd's Go client, 1,000 Puts outstanding: CPU of three members", "µs", ratio=0.12),
    Row("go_puts_rate", "… throughput", "/s"),
]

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


def group_go_puts(binary: str, bench: Bench, quick: bool) -> Figures:
    program = foreign.build("go-client")
    with Cluster(binary, 3) as cluster:
        def put_for(seconds: int) -> int:
            done = subprocess.run([program, cluster.endpoints(), "puts", "1000", str(seconds)],
                                  stdout=subprocess.PIPE, text=True, check=False, timeout=seconds + 60)
            assert done.returncode == 0, done.stdout
            return int(done.stdout.split()[1])

        put_for(2)  # warms up
        before_s = sum(m.cpu_seconds() for m in cluster.members)
        puts = put_for(bench.seconds)
        cpu_s = sum(m.cpu_seconds() for m in cluster.members) - before_s
        return {"go_puts_cpu": cpu_s * 1e6 / puts, "go_puts_rate": puts / bench.seconds}


def group_clients(binary: str, bench: Bench, quick: bool) -> Figures:
    program = foreign.build("go-gauntlet")
    seconds = 10 if quick else 30
    with tempfile.TemporaryDirectory() as folder, Cluster(binary, 1) as cluster:
        journal = os.path.join(folder, "journal")
        subprocess.run([program, cluster.endpoints(), "bench", str(SEED), str(seconds), journal],
                       check=True, timeout=seconds + 200)
        calls = answered(journal)
        return {"clients_rate": calls / seconds,
                "clients_cpu": cluster.members[0].cpu_seconds() * 1e6 / calls}


GROUPS: dict[str, Group] = {"clients": group_clients, "go-puts": group_go_puts}

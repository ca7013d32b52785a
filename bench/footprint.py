"""What idle members and connections cost."""
import os
import time
from functools import partial

from crowd import crowd
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Member, Row, memory_kib
from secure import certificates

ROWS = [
    Row("rested_memory", "Three members, idle after 30,000 Puts: memory not backed by files, each", "MB", ratio=1 / 4),
    Row("rested_cpu_most", "… CPU of the leader, of a core", "%", ratio=1 / 4),
    Row("rested_cpu_least", "… of a follower", "%", ratio=1 / 4),
    Row("plain_held", "10,000 idle connections of Go's client, after a call: memory each", "KiB", limit=8),
    Row("secure_held", "… with TLS", "KiB", limit=40),
]

CONNECTIONS = 10000
IDLE_S = 8  # what "idle" means here, not a wait for something


def group_rested(binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 3) as cluster:
        bench.run(cluster.members, kind="put", connections=51, total=30000, warm_up=0)
        time.sleep(IDLE_S)
        before = {m: m.cpu_seconds() for m in cluster.members}
        time.sleep(bench.seconds)
        percents = [(m.cpu_seconds() - before[m]) * 100 / bench.seconds for m in cluster.members]
        return {"rested_memory": sum(map(memory_kib, cluster.members)) / 3 / MEGABYTE_KIB,
                "rested_cpu_most": max(percents), "rested_cpu_least": min(percents)}


def port_flags(member: Member) -> dict[str, object]:
    if not member.tls:
        return {"endpoint": member.client}
    return {"endpoint": member.secure_client, "identity": os.path.join(member.tls, "root")}


def group_held(port: str, binary: str, bench: Bench, quick: bool) -> Figures:
    with Cluster(binary, 1, tls=certificates(bench) if port == "secure" else None) as cluster:
        member = cluster.members[0]
        before_kib = memory_kib(member)
        with crowd("hold", count=CONNECTIONS, **port_flags(member)):
            time.sleep(IDLE_S)
            return {port + "_held": (memory_kib(member) - before_kib) / CONNECTIONS}


GROUPS: dict[str, Group] = {"rested": group_rested,
                            "held": partial(group_held, "plain"), "held_tls": partial(group_held, "secure")}

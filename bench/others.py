#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Runs the same calls on Coracle, etcd, ZooKeeper, Consul and a floor of bare sends and syncs, and prints a table.

Each has three members on loopback, without TLS, which sync their logs before they answer. Clients call the leader,
for 10,000 keys with values of 256 bytes. It needs Go, Java with Maven, and micromamba.
"""
import argparse
import contextlib
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import NamedTuple

from calls import make_calls
from compare import figure, release
from measure import MEGABYTE_KIB, ROOT, Cluster, Figures, http_get, leader, wait_for

from harness import foreign
from harness.cluster import free_ports
from harness.verdict import leave

KEYS = 10000
LOADS = [("put", 1), ("put", 1000), ("get", 1), ("get", 100)]  # the kind of call, and how many are outstanding
ROWS = [("put 1 p50_ms", "One write at a time: median", "ms"),
        ("put 1000 per_second", "Writes, 1,000 outstanding", "/s"),
        ("put 1000 cpu_us", "… CPU of all members for a write", "µs"),
        ("get 1 p50_ms", "One read at a time: median", "ms"),
        ("get 100 per_second", "Reads, 100 outstanding", "/s"),
        ("get 100 cpu_us", "… CPU of all members for a read", "µs"),
        ("memory", "Memory of a member afterwards", "MB")]


class System(NamedTuple):
    title: str
    protocol: str
    leader: str
    pids: list[int]
    warm_up_s: float = 2


def new_folder(stack: ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coracle-bench-")))


def spawn(stack: ExitStack, folder: Path, *command: object) -> int:
    with open(folder / "output", "w") as output:
        process = stack.enter_context(subprocess.Popen(list(map(str, command)), cwd=folder, stdout=output,
                                                       stderr=output))
    stack.callback(process.kill)
    return process.pid


def start_etcd(binary: str, stack: ExitStack) -> System:
    cluster = stack.enter_context(Cluster(binary, 3))
    return System(release(binary), "etcd", leader(cluster).client, [m.process.pid for m in cluster.members])


def start_floor(stack: ExitStack) -> System:
    program = new_folder(stack) / "floor"
    subprocess.run(["cc", "-O2", "-o", program, Path(ROOT, "bench/floor.c")], check=True)
    ports, pids = free_ports(3), []
    for arguments in ([ports[1]], [ports[2]], ports):
        folder = new_folder(stack)
        pids.append(spawn(stack, folder, program, "log", *arguments))
        wait_for(lambda: "listening" in (folder / "output").read_text(), "the floor listens")
    return System("floor", "floor", "127.0.0.1:%d" % ports[0], pids)


def start_consul(stack: ExitStack) -> System:
    """With the timing that its manual gives for production."""
    program = os.path.join(foreign.build("consul"), "consul")
    http, server, serf, pids = free_ports(3), free_ports(3), free_ports(3), []
    for i in range(3):
        folder = new_folder(stack)
        (folder / "consul.json").write_text(json.dumps({
            "server": True, "bootstrap_expect": 3, "node_name": "m%d" % i, "data_dir": "data", "log_level": "err",
            "bind_addr": "127.0.0.1", "disable_update_check": True, "disable_coordinates": True,
            "ports": {"http": http[i], "server": server[i], "serf_lan": serf[i], "serf_wan": -1, "dns": -1},
            "performance": {"raft_multiplier": 1}, "limits": {"http_max_conns_per_client": 5000},
            "retry_interval": "1s", "retry_join": ["127.0.0.1:%d" % port for port in serf if port != serf[i]]}))
        pids.append(spawn(stack, folder, program, "agent", "-config-file=consul.json"))

    def find_leader() -> int | None:
        named = {http_get("http://127.0.0.1:%d/v1/status/leader" % port)[1].strip() for port in http}
        return next((http[i] for i in range(3) if named == {'"127.0.0.1:%d"' % server[i]}), None)

    version = subprocess.check_output([program, "version"], text=True).split()[1].lstrip("v")
    return System("Consul " + version, "consul", "127.0.0.1:%d" % wait_for(find_leader, "Consul has a leader"), pids)


def zookeeper_status(port: int) -> str:
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 10) as connection:
        connection.sendall(b"srvr")
        return connection.makefile().read()
    return ""


def start_zookeeper(stack: ExitStack) -> System:
    """The heap's limit is that of its start script. The serial collector suits few shared cores. The long warm-up
    is for Java's compiler."""
    jars, ports, pids = foreign.build("zookeeper"), free_ports(3), []
    servers = ["server.%d=127.0.0.1:%d:%d" % (i + 1, *free_ports(2)) for i in range(3)]
    for i, port in enumerate(ports):
        folder = new_folder(stack)
        (folder / "myid").write_text(str(i + 1))
        (folder / "zoo.cfg").write_text("\n".join([
            "tickTime=2000", "initLimit=10", "syncLimit=5", "dataDir=%s" % folder, "clientPort=%d" % port,
            "clientPortAddress=127.0.0.1", "globalOutstandingLimit=5000", "admin.enableServer=false", *servers]))
        pids.append(spawn(stack, folder, "java", "-Xmx1000m", "-XX:+UseSerialGC", "-XX:-UsePerfData",
                          "-Djdk.net.hosts.file=/etc/hosts", "-cp", jars + "/*",
                          "org.apache.zookeeper.server.quorum.QuorumPeerMain", folder / "zoo.cfg"))
    wait_for(lambda: all("Mode:" in zookeeper_status(port) for port in ports), "ZooKeeper serves")
    first, = (port for port in ports if "Mode: leader" in zookeeper_status(port))
    version = zookeeper_status(first).split()[2].split("-")[0]
    return System("ZooKeeper " + version, "zookeeper", "127.0.0.1:%d" % first, pids, warm_up_s=60)


def cpu_seconds(system: System) -> float:
    """Without Java's compiler, whose work would end some time."""
    total_ns = 0
    for task in (task for pid in system.pids for task in Path("/proc/%d/task" % pid).iterdir()):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if "Compiler" not in (task / "comm").read_text():
                total_ns += int((task / "schedstat").read_text().split()[0])
    return total_ns / 1e9


def run(system: System, kind: str, callers: int, **flags: object) -> Figures:
    cpu_s = []

    @contextlib.contextmanager
    def meter() -> Iterator[None]:
        cpu_s.append(cpu_seconds(system))
        yield
        cpu_s.append(cpu_seconds(system))

    report = make_calls(meter(), protocol=system.protocol, endpoints=system.leader, kind=kind, callers=callers,
                        connections=callers if system.protocol == "consul" else min(callers, 10), keys=KEYS, **flags)
    report["cpu_us"] = (cpu_s[1] - cpu_s[0]) * 1e6 / report["calls"]
    return {"%s %d %s" % (kind, callers, name): value for name, value in report.items()}


def measure(system: System, rounds: int, seconds: float) -> Figures:
    def one_round(each_s: float) -> Figures:
        return {key: value for load in LOADS for key, value in run(system, *load, seconds=each_s).items()}

    run(system, "create", 100, total=KEYS)
    for _ in range(2):
        one_round(system.warm_up_s / 2 / len(LOADS))
    results = [one_round(seconds) for _ in range(rounds)]
    kib = [int(Path("/proc/%d/status" % pid).read_text().split("RssAnon:")[1].split()[0]) for pid in system.pids]
    return ({key: statistics.median(result[key] for result in results) for key in results[0]} |
            {"memory": statistics.mean(kib) / MEGABYTE_KIB})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ours", default=os.path.join(ROOT, "build", "src", "cmd", "etcd"))
    parser.add_argument("--systems", default="floor,coracle,etcd,zookeeper,consul", help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, help="figures are their medians")
    parser.add_argument("--seconds", type=float, default=1, help="of each load")
    args = parser.parse_args()
    os.environ.setdefault("CORACLE_FRONTS", "")  # what a member chooses
    starts: dict[str, Callable[[ExitStack], System]] = {
        "floor": start_floor, "coracle": partial(start_etcd, args.ours), "zookeeper": start_zookeeper,
        "etcd": lambda stack: start_etcd(foreign.build("etcd-3.7"), stack), "consul": start_consul}
    names, columns = args.systems.split(","), {}
    for name in set(names) - starts.keys():
        parser.error("there is no system " + name)
    for name in names:
        print(name, file=sys.stderr)
        try:
            with ExitStack() as stack:
                system = starts[name](stack)
                columns[system.title] = measure(system, args.rounds, args.seconds)
        except (AssertionError, foreign.Unavailable) as e:
            print("  failed: %s" % e, file=sys.stderr)
    print("| workload | %s |\n| --- |%s" % (" | ".join(columns), " ---: |" * len(columns)))
    for key, name, unit in ROWS:
        print("| %s | %s |" % (name, " | ".join(figure(figures[key], unit) for figures in columns.values())))
    leave(0 if len(columns) == len(names) else 1)


if __name__ == "__main__":
    main()

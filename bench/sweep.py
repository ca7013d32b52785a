#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Prints a table of what each operation costs Coracle and etcd: the servers, the proxies, the tools and the C library.

"CPU" is that of the servers, the proxy, the tool or the client for one call, with the work that the call leaves behind.
"Memory" is the peak of their anonymous memory, so it includes what earlier rows left. The page cache is warm, except in
the group `cold`. Rows under 1 ms vary by a third. The seed moves the sizes of values, and numbers of keys from 10,000
on, by up to a fifth from what a row's name says. If etcd lacks an operation, its row compares with reading and hashing
the store's snapshot once, and is counted apart.

The rows are in bench/cells; a new feature gets rows there. It needs Go, 3 GB of disk space, and root for the group
`cold`. It exits with 1 if a row could not be run.
"""
import argparse
import json
import os
import subprocess
import sys
from typing import NamedTuple

from measure import ROOT

from harness import foreign

HEADER = ("| operation | Coracle's CPU | etcd's CPU | ratio | of single turns | of elapsed times | memory, MB "
          "| notes |\n| --- |" + " ---: |" * 6 + " --- |")


class Cell(NamedTuple):
    """Each pair is Coracle's figure and etcd's. Times are in seconds."""
    name: str
    cpu: list[float]
    elapsed: list[float]
    memory: list[int]
    answer: list[int]
    turns: list[float]
    bystander: list[float]
    floor: bool
    error: str = ""


def duration(seconds: float) -> str:
    if seconds < 1e-3:
        return "%.0f µs" % (seconds * 1e6)
    return "%.3g ms" % (seconds * 1e3) if seconds < 0.9995 else "%.2f s" % seconds


def ratio(pair: list[float]) -> float:
    return pair[0] / pair[1]


def line(cell: Cell) -> str:
    if cell.error:
        return "| %s | | | | | | | failed: %s |" % (cell.name, " ".join(cell.error.split())[:200])
    notes = []
    ours, theirs = cell.answer
    if cell.floor:
        notes.append("beside one reading of the data")
    elif abs(ours - theirs) > max(60, 0.1 * max(ours, theirs)):
        notes.append("answers of %d and %d B" % (ours, theirs))
    if any(cell.bystander):
        notes.append("a bystander waits " + " and ".join(map(duration, cell.bystander)))
    memory = " / ".join("%.0f" % (size / 1e6) for size in cell.memory) if max(cell.cpu) > 0.02 else ""
    return "| %s | %s | %s | %.2f | %.2f to %.2f | %.2f | %s | %s |" % (
        cell.name, duration(cell.cpu[0]), duration(cell.cpu[1]), ratio(cell.cpu), min(cell.turns), max(cell.turns),
        ratio(cell.elapsed), memory, "; ".join(notes))


def coracle_programs(server: str) -> dict[str, str]:
    """Of a build folder, or of a folder that holds all programs."""
    folder = os.path.dirname(os.path.abspath(server))
    paths = {name: os.path.join(folder, name) for name in ("etcdctl", "etcdutl", "etcd-backup")}
    return paths | {"etcd": os.path.abspath(server), "etcd-v2": os.path.abspath(server), "etcdctl-v2": paths["etcdctl"],
                    "library-calls": os.path.join(folder, "../../bench/library-calls")}


def other_programs(server: str | None, v2_server: str | None) -> dict[str, str]:
    """A server's tools are those beside it, or else those of etcd 3.7."""
    def tool(name: str, beside: str, default: str) -> str:
        path = os.path.join(os.path.dirname(beside), name)
        return path if os.path.exists(path) else str(foreign.build(default))

    server = os.path.abspath(server or foreign.etcd("3.7"))
    v2_server = os.path.abspath(v2_server or foreign.etcd("3.3"))
    return {"etcd": server, "etcdctl": tool("etcdctl", server, "etcdctl-3.7"),
            "etcdutl": tool("etcdutl", server, "etcdutl-3.7"), "etcd-v2": v2_server,
            "etcdctl-v2": os.path.join(os.path.dirname(v2_server), "etcdctl")}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ours", default=os.path.join(ROOT, "build/src/cmd/etcd"))
    parser.add_argument("--other", help="default: etcd 3.7")
    parser.add_argument("--other-v2", help="for the rows of the v2 API; default: etcd 3.3")
    parser.add_argument("--rows", default="", help="a regular expression for GROUP/NAME")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--turns", type=int, default=4)
    parser.add_argument("--bystander", action="store_true", help="also time another client's reads; their CPU counts")
    args = parser.parse_args()
    command = [foreign.build("cells"), "-rows=" + args.rows, "-seed=%d" % args.seed, "-turns=%d" % args.turns,
               "-bystander=%s" % args.bystander, json.dumps(coracle_programs(args.ours)),
               json.dumps(other_programs(args.other, args.other_v2))]
    cells = []
    print(HEADER)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout
        for text in process.stdout:
            cells.append(Cell(**json.loads(text)))
            print(line(cells[-1]), flush=True)
    ratios = [ratio(cell.cpu) for cell in cells if not cell.error and not cell.floor]
    floors = [ratio(cell.cpu) for cell in cells if not cell.error and cell.floor]
    failed = len(cells) - len(ratios) - len(floors)
    print("\nSeed %d. Of %d operations, %d cost more than half of etcd's CPU time, and %d more than all. %d failed."
          % (args.seed, len(ratios), sum(r > 0.5 for r in ratios), sum(r > 1 for r in ratios), failed))
    if floors:
        print("%d more, which etcd lacks, cost up to %.0f readings of their data." % (len(floors), max(floors)))
    return int(process.returncode != 0 or not cells or failed > 0)


if __name__ == "__main__":
    sys.exit(main())

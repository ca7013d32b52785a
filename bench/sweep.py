#!/usr/bin/python3
"""Prints a table of what each operation costs Coracle and etcd: through gRPC, JSON, the v2 API and the proxies.

"CPU" is that of the servers, or of the proxy, for one call, with the work that the call leaves behind. "Memory" is the
peak of their anonymous memory, so it includes what earlier rows left. One client thread calls, and the page cache is
warm. Rows under 1 ms vary by a third. The seed moves the sizes of values, and numbers of keys from 10,000 on, by up to
a fifth from what a row's name says.

The rows are in bench/cells; a new feature gets rows there. It needs Go, and exits with 1 if a row could not be run.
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
    if abs(ours - theirs) > max(60, 0.1 * max(ours, theirs)):
        notes.append("answers of %d and %d B" % (ours, theirs))
    if any(cell.bystander):
        notes.append("a bystander waits " + " and ".join(map(duration, cell.bystander)))
    memory = " / ".join("%.0f" % (size / 1e6) for size in cell.memory) if max(cell.cpu) > 0.02 else ""
    return "| %s | %s | %s | %.2f | %.2f to %.2f | %.2f | %s | %s |" % (
        cell.name, duration(cell.cpu[0]), duration(cell.cpu[1]), ratio(cell.cpu), min(cell.turns), max(cell.turns),
        ratio(cell.elapsed), memory, "; ".join(notes))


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
               "-bystander=%s" % args.bystander, "-v2=%s" % (args.other_v2 or foreign.etcd("3.3")),
               args.ours, args.other or foreign.etcd("3.7")]
    cells = []
    print(HEADER)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout
        for text in process.stdout:
            cells.append(Cell(**json.loads(text)))
            print(line(cells[-1]), flush=True)
    ratios = [ratio(cell.cpu) for cell in cells if not cell.error]
    failed = len(cells) - len(ratios)
    print("\nSeed %d. Of %d operations, %d cost more than half of etcd's CPU time, and %d more than all. %d failed."
          % (args.seed, len(ratios), sum(r > 0.5 for r in ratios), sum(r > 1 for r in ratios), failed))
    return int(process.returncode != 0 or not cells or failed > 0)


if __name__ == "__main__":
    sys.exit(main())

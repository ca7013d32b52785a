#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Measures every figure of the manual, rewrites the tables of its page on performance, and draws the README's chart.

Run it on a quiet machine. Further options go to compare.py, such as --ours and --bench.
"""
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import chart
import compare
import fan_out
from measure import ROOT, sync_times_s

PAGE, CHART = Path(ROOT, "docs/reference/performance.md"), Path(ROOT, "docs/images/beside-etcd.svg")
MARKER = "<!-- bench/figures.py writes the rest of this page. -->\n"
# Options of compare.py, one run each.
RUNS = [
    "--groups three,single,follower,one --rounds 5",
    "--groups go-puts,list,idle,million,fan_out,sick_kill,sick_freeze --rounds 1 --seconds 3",
]
CROWD, CHAIN = (load.key for load in fan_out.GOALS[:2])
# {heading: {key of a row of compare.py: its name in the manual}}
TABLES = {
    "Three members": {
        "three_rate": "Puts of 256 B, 1,000 outstanding",
        "three_cpu": "… CPU for each, of all members",
        "three_memory": "… memory of each member",
        "go_puts_rate": "… from etcd's Go client, which takes more of the shared cores",
        "single_p50": "One Put at a time: median",
        "single_cpu": "… CPU for each, of all members",
        "follower_rate": "Linearizable reads at a follower, 100 outstanding",
    },
    "One member": {
        "put_rate": "Puts of 256 B, 1,000 outstanding",
        "range_rate": "Linearizable reads of one key, 1,000 outstanding",
        "range_cpu": "… CPU for each",
        "list_cpu": "A list of 10,000 keys of 1 KiB that were just created: CPU",
        "list_memory": "… extra memory for 20 lists at once",
        "idle_memory": "An idle member: memory",
        "million_memory": "A million keys of 64 B with values of 256 B: memory",
        "million_restart": "… from a restart until healthy",
    },
    "Watches": {
        CROWD + "_cpu": "1,000 connections watch one prefix, 300 Puts a second: CPU for an event",
        CROWD + "_p50": "… median delay of an event",
        CROWD + "_p99": "… its p99",
        CHAIN + "_cpu": "100 connections, one Put after the other: CPU for an event",
    },
    "Failover": {
        "kill_gap": "The leader is killed: gap in writes, median of 20",
        "kill_gap_most": "… the longest",
        "kill_failed": "… failures at the survivors, in all",
        "freeze_gap": "The leader freezes: the longest gap of 5",
    },
}


def measure(options: list[str]) -> tuple[dict[str, str], dict[str, dict[str, list[float]]]]:
    """What was measured, and for each side and row the figures of all rounds."""
    rounds: dict[str, dict[str, list[float]]] = {compare.OTHER: {}, "Coracle": {}}
    for run in RUNS:
        with tempfile.NamedTemporaryFile("r") as raw:
            subprocess.run([sys.executable, compare.__file__, *run.split(), "--raw", raw.name, *options], check=True)
            results = json.load(raw)
        for side, figures in rounds.items():
            for turn in results[side]:
                for key, value in turn.items():
                    figures.setdefault(key, []).append(value)
    return results["about"], rounds


def main() -> None:
    about, rounds = measure(sys.argv[1:])
    units = {row.key: row.unit for row in compare.ROWS}
    text = (f"\n## Figures\n\nThese tables compare {about['ours'].split('+')[0]} with {about['other']}. "
            f"The machine has {about['machine']}, and an `fdatasync` takes "
            f"{statistics.median(sync_times_s()) * 1e6:.0f} µs.\n")
    for heading, rows in TABLES.items():
        text += f"\n### {heading}\n\n| workload | etcd | Coracle |\n| --- | ---: | ---: |\n"
        for key, name in rows.items():
            cells = [compare.figure(statistics.median(figures[key]), units[key]) for figures in rounds.values()]
            text += f"| {name} | {' | '.join(cells)} |\n"
    PAGE.write_text(PAGE.read_text().partition(MARKER)[0] + MARKER + text)
    CHART.write_text(chart.draw(PAGE.read_text()))


if __name__ == "__main__":
    main()

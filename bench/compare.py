#!/usr/bin/env -S sh -c 'exec "${0%/*}/../scripts/python" "$0" "$@"'
"""Runs the same work on our etcd and on another one in turn, on this machine, and prints a table.

    bench/compare.py [--quick] [--rounds N] [--seconds S] [--groups one,three,…] [--fronts 0,3]
                     [--ours BINARY] [--other BINARY] [--bench BINARY] [--ctl BINARY] [--switch BINARY]
                     [--slow-sync BINARY]
                     [--raw FILE]

Every module in MODULES brings groups of measurements, and their rows of the table.
A group starts members on loopback, with their directories on one filesystem. The programs take
turns (pairs.py): in the plain groups and in `busiest` 25 short ones, in the others three whole runs.
Figures are medians over the rounds. The ratio is the median of the rounds' ratios, and the spread
gives their quartiles. With several numbers of fronts, the ratio is that of the worst. A load
generator of ours shares the machine with the members; what it costs is printed too.
"""
import argparse
import json
import os
import platform
import re
import statistics
import subprocess
import sys

import archive
import availability
import busiest
import clients
import control_plane
import cost
import doctor
import everyday
import failover
import fan_out
import footprint
import growth
import large
import live
import members
import plain
import secure
import proxied
import space
import tail
import upkeep
import usage
import users
import watches
from measure import ROOT, Bench, Figures, Row, sync_times_s
from pairs import Side, has_short_turns, ratios, spread, take_turns

from harness import foreign
from harness.verdict import leave

OTHER = "other"
SHORT_ROUNDS, WHOLE_ROUNDS = 25, 3
MODULES = [
    plain,
    tail,
    everyday,
    busiest,
    control_plane,
    secure,
    watches,
    fan_out,
    footprint,
    cost,
    live,
    archive,
    doctor,
    failover,
    upkeep,
    space,
    members,
    availability,
    large,
    growth,
    clients,
    proxied,
    users,
    usage,
]
ROWS = [row for module in MODULES for row in module.ROWS]
GROUPS = {name: group for module in MODULES for name, group in module.GROUPS.items()}
# Their goals are absolute, and etcd would take far longer.
LARGE = {"du_10m", "growth_large", "keys30m", "store40g", "replay_10m", "watches_10m"}
# These run only if --groups names them.
NAMED = LARGE | {*busiest.GROUPS, *control_plane.GROUPS, *cost.GROUPS, *secure.STORMS, *fan_out.GRIDS, "tenfold"}
# These take minutes, or repeat their measurements themselves.
ONCE = LARGE | {"million", "lease", "compaction", "snapshot", "join", "disk", "keys3m", "held",
                "held_tls", "replay", "watches", "users", "churn", "doctor", *archive.GROUPS, *availability.GROUPS,
                *upkeep.GROUPS, *members.GROUPS, *usage.GROUPS, *space.GROUPS}


def release(server: str) -> str:
    """Such as "etcd 3.7.5". Coracle prints its own version after etcd's."""
    if not server:
        return "none"
    text = subprocess.run([server, "--version"], capture_output=True, text=True, check=False).stdout
    versions = re.findall(r"(etcd|Coracle)\D*(\d[^\s)]*)", text)
    return " ".join(versions[-1]) if versions else "unknown"


def cpu_model() -> str:
    with open("/proc/cpuinfo") as f:
        for line in f:
            if line.startswith("model name"):
                return line.split(":")[1].strip()
    return platform.machine()


def newest_etcd() -> str:
    """etcd 3.7 if Go can build it, else Debian's."""
    try:
        return str(foreign.build("etcd-3.7-symbols"))
    except foreign.Unavailable:
        return "/usr/bin/etcd"


def figure(value: float | None, unit: str) -> str:
    if value is None:
        return "–"
    return "%s %s" % ("{:,.0f}".format(value) if value >= 1000 else "%.3g" % value, unit)


def table_line(row: Row, results: dict[str, list[Figures]]) -> list[str] | None:
    rounds = {side: [r[row.key] for r in results[side] if row.key in r] for side in results}
    if not any(rounds.values()):
        return None
    medians = {side: statistics.median(values) for side, values in rounds.items() if values}
    other = medians.pop(OTHER, None)
    line = [row.name, figure(other, row.unit),
            *(figure(medians.get(side), row.unit) for side in results if side != OTHER)]
    if not medians:
        return [*line, "–", "", row.goal(), ""]
    worst = (min if row.more_is_better or row.unit == "/s" else max)(medians, key=lambda side: medians[side])
    pairs = ratios(row.key, results[worst], results[OTHER])
    ratio = statistics.median(pairs) if pairs else None
    met = row.met(medians[worst], ratio)
    return [*line, "–" if ratio is None else "%.3f" % ratio, spread(pairs or rounds[worst]),
            row.goal(), "" if met is None else "met" if met else "**short**"]


def table(results: dict[str, list[Figures]], other: str) -> None:
    ours = [side for side in results if side != OTHER]
    print("| work | %s | ratio | spread | goal | |" % " | ".join([other, *ours]))
    print("| --- | ---: |%s ---: | ---: | --- | --- |" % (" ---: |" * len(ours)))
    for row in ROWS:
        if line := table_line(row, results):
            print("| %s |" % " | ".join(line))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--quick", action="store_true", help="short loads, one round")
    parser.add_argument("--rounds", type=int)
    parser.add_argument("--seconds", type=int, help="of each load, except in short turns")
    parser.add_argument("--groups", default=",".join(name for name in GROUPS if name not in NAMED),
                        help="of: %s; availability stands for all that begin with sick_" % ", ".join(GROUPS))
    parser.add_argument("--fronts",
                        help="our threads for clients, as a list of numbers; default: what a member chooses")
    parser.add_argument("--ours", default=os.path.join(ROOT, "build", "src", "cmd", "etcd"))
    parser.add_argument("--other", help="default: etcd 3.7 where Go is found, else Debian's; empty: ours alone")
    parser.add_argument("--bench", default=os.path.join(
        ROOT, "build", "src", "cmd", "etcd-bench"))
    parser.add_argument("--ctl", default=os.path.join(ROOT, "build", "src", "cmd", "etcdctl"))
    parser.add_argument("--switch", default=os.path.join(ROOT, "build", "tests", "harness", "fault_switch"))
    parser.add_argument("--slow-sync", default=os.path.join(ROOT, "build", "tests", "harness", "slow_sync"))
    parser.add_argument("--raw", help="writes every round's figures here, as JSON")
    args = parser.parse_args()
    groups = args.groups.replace("availability", ",".join(availability.GROUPS)).split(",")
    for name in set(groups) - GROUPS.keys():
        parser.error("there is no group " + name)
    short_rounds, rounds = (args.rounds or (1 if args.quick else usual) for usual in (SHORT_ROUNDS, WHOLE_ROUNDS))
    bench = Bench(args.bench, args.ctl, args.switch, args.slow_sync, args.quick)
    bench.seconds = args.seconds or bench.seconds
    if args.other is None:
        args.other = newest_etcd()
    fronts = (args.fronts or os.environ.get("CORACLE_FRONTS", "")).split(",")
    sides = {"Coracle, %s fronts" % count if args.fronts else "Coracle": Side(args.ours, count) for count in fronts}
    results: dict[str, list[Figures]] = {side: [] for side in (*sides, OTHER)}
    if args.other:
        sides[OTHER] = Side(args.other, fronts[0])
    failures: dict[str, list[str]] = {group: [] for group in groups}
    for group in groups:
        bench.rounds = 1 if group in ONCE else short_rounds if has_short_turns(GROUPS[group]) else rounds
        print(group, end=" ", file=sys.stderr, flush=True)
        for turn in take_turns(GROUPS[group], sides, bench, args.quick, failures[group]):
            print(end=".", file=sys.stderr, flush=True)
            for side, figures in turn.items():
                results[side].append(figures)
        print(file=sys.stderr)
    print("Machine: %s, %s cores, Linux %s; fdatasync of 4 KiB %.0f µs (median)." % (
        cpu_model(), os.cpu_count(), platform.release(), statistics.median(sync_times_s()) * 1e6))
    print("Medians of %d short turns, or of %d rounds with loads of %d s. The load generator's own CPU: %.1f µs a"
          " request (median over all loads).\n" % (
              short_rounds, rounds, bench.seconds, statistics.median(bench.own_cpu_us or [0])))
    if args.quick:
        print("Short (--quick): a tenth of the keys in million, snapshot and growth, a fifth in compaction, "
              "3,000 leases, a quarter of the Pods.\n")
    table(results, release(args.other))
    for group, texts in failures.items():
        for text in texts:
            print("\nFailed: %s, %s" % (group, text.split("\n")[0]))
    if args.raw:
        about = {"ours": release(args.ours), "other": release(args.other), "rounds": rounds, "seconds": bench.seconds,
                 "machine": "%s, %s cores" % (cpu_model(), os.cpu_count())}
        with open(args.raw, "w") as f:
            json.dump({"about": about, **results}, f, indent=1)
    leave(1 if any(failures.values()) else 0)


if __name__ == "__main__":
    main()

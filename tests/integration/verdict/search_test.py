#!/usr/bin/env python3
"""What scripts/search.sh tries, and what it makes of a finding and of an interruption.

Usage: search_test.py BUILD_FOLDER SIMULATOR
"""
import contextlib
import dataclasses
import io
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.verdict import run_cases

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts/testing"))
from parser_coverage import numbers_of
from search import Search
from search_targets import BEFORE_LOGIN, SHARES, CarelessClients, targets_among
from tiers import tests_of

TARGETS = {target.name: target for target in targets_among(tests_of(Path(sys.argv[1])))}


def played(name, script):
    test = dataclasses.replace(TARGETS["sim-any"].test, command=("sh", "-c", script, name))
    return CarelessClients(name, "careless", "plain", test)


def report_of(targets, folder, seconds=3600):
    search = Search(targets, {"plain": folder}, folder)
    signal.signal(signal.SIGINT, lambda *_: setattr(search, "is_interrupted", True))
    with contextlib.redirect_stdout(io.StringIO()) as output:
        search.run(seconds, 1)
        search.report()
    return output.getvalue()


def nothing_is_left_out(folder):
    usage = subprocess.run([sys.argv[2], "--help"], capture_output=True, text=True, check=True).stdout
    profiles = re.findall(r"^  (\w+) ", usage.partition("\nProfiles.")[2], re.MULTILINE)
    wanted = {"sim-" + name for name in profiles} | {"fuzz-" + name for name in BEFORE_LOGIN["targets"]}
    assert profiles and wanted <= set(TARGETS), wanted - set(TARGETS)
    assert {target.group for target in TARGETS.values()} == set(SHARES)
    assert all(numbers_of(entry)[1] for entries in BEFORE_LOGIN["parsers"].values() for entry in entries)


def each_failure_is_kept_with_its_command(folder):
    late = played("late", "echo $2 >>seeds; echo its last words; test $(wc -l <seeds) != 3")
    report = report_of([played("early", "false"), late], folder)
    seeds = (folder / "seeds").read_text().split()
    assert len(set(seeds)) == 3 and report.endswith("2 of 2 targets tried, 2 failed\n"), report
    for text in report, (folder / f"findings/late-{seeds[-1]}.log").read_text():
        assert "its last words" in text and f"again: scripts/test.sh --soak late --seed {seeds[-1]} " in text, text


def an_interrupted_turn_counts_and_is_no_finding(folder):
    for runs in 1, 2:
        report = report_of([played("waits", "kill -INT $PPID; exec sleep 3600")], folder)
        assert re.search(rf"waits +runs +1 +\d+ +{runs} ", report) and report.endswith(" 0 failed\n"), report


def the_simulators_seeds_are_counted(folder):
    target = TARGETS["sim-torn"]
    command = target.command(1, 3600, folder) + ["--seeds", "2"]  # seeds that CI runs anyway
    assert target.tried(subprocess.run(command, capture_output=True, text=True, check=True).stdout) == 2


def long_rows_take_only_their_share(folder):
    search = Search(list(TARGETS.values()), {}, folder)
    for minutes, share in (5, 0), (600, SHARES["long"]):
        search.given_s = dict.fromkeys(search.given_s, 0)
        while turn := search.next_turn(60 * minutes, 60 * minutes - sum(search.given_s.values())):
            search.given_s[turn.target] += turn.seconds
        long_s = sum(seconds for target, seconds in search.given_s.items() if target.group == "long")
        assert abs(long_s / (60 * minutes) - share) < 0.03, long_s


def a_search_ends_with_its_time(folder):
    assert report_of([played("passes", "true")], folder, 0.2).endswith(" 0 failed\n")


with tempfile.TemporaryDirectory() as work:
    run_cases([each_failure_is_kept_with_its_command, an_interrupted_turn_counts_and_is_no_finding,
               the_simulators_seeds_are_counted, a_search_ends_with_its_time, nothing_is_left_out,
               long_rows_take_only_their_share], Path(work))

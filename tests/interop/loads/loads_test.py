#!/usr/bin/env python3
"""Greedy clients and troubles that a seed chooses must not make modest clients fail.

Modest clients read, write and renew a lease meanwhile. If none of their calls fails, one play is enough. Otherwise the
plan is played again, and on the references below. A kind of call must not fail in each of ROUNDS plays if it succeeds
on a reference. A lost or doubled write, a crash, or a member that exceeds its memory limit counts at once.
Needs root, namespaces and /dev/net/tun.
"""
import argparse
import collections
import concurrent.futures
import dataclasses
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from outcome import Outcome, worse_rows
from plan import NAMED, plan_of

from harness import foreign, memory
from harness.plays import Broken, Starved, expect_most_played, need_namespaces, perform, say
from harness.programs import need
from harness.verdict import fail, skip_part

ROUNDS = 3
# The row of base/load_bug_table.h that each named plan must find.
PLANTED = {"role-change": "stale_write_fails", "import": "credit_by_age", "small-txns": "credit_by_age",
           "hung-follower": "full_window_counts", "json-crowd": "bodies_take_no_turn", "oversized": "txn_unmeasured",
           "nested": "txn_unmeasured"}

# `server` is a function, because a run without failures needs no other program. `rows` is a pattern.
Reference = collections.namedtuple("Reference", "name server plan rows")


def references(args, plan):
    """Where both other servers fail too, only the milder plan can tell that we need not. etcd has no bounds that
    follow a memory limit, so it gets none, and need refuse no burst."""
    if plan.milder() != plan:
        yield Reference("milder", lambda: args.etcd, plan.milder(), "(?!greedy).*")
    if args.previous != args.etcd:
        yield Reference("previous", lambda: args.previous or foreign.previous(), plan, ".*")
    yield Reference("etcd", lambda: foreign.etcd("3.7"), dataclasses.replace(plan, memory_mib=0), ".*(?<!refused)")


def play(args, name, title, server, plan):
    folder, is_ours = args.keep / name / title, title.startswith("ours")

    def outcome():
        return Outcome(plan, (folder / "outcome").read_text())

    stage = [Path(__file__).with_name("stage.py"), plan, server, args.switch, args.slow_sync, folder, args.limit,
             "subject" if is_ours else "reference"]
    try:
        perform(name, stage, folder, is_ours, lambda: outcome().came_late or (is_ours and outcome().may_blame_the_machine))
    finally:
        if (folder / "outcome").exists() and (args.verbose or outcome().failures):
            say("%s, %s: %s" % (name, title, outcome()))
    return outcome()


def findings_of(args, name, plan):
    """Our plays and the reference's alternate, so that a busy machine hinders both."""
    ours = [play(args, name, "ours-0", args.etcd, plan)]
    for reference in references(args, plan):
        theirs = []

        def suspects():
            return sorted(row for row in worse_rows(ours, theirs) if re.fullmatch(reference.rows, row))

        while suspects() and len(theirs) < args.rounds:
            if len(ours) > len(theirs):
                theirs.append(play(args, name, "%s-%d" % (reference.name, len(theirs)), reference.server(), reference.plan))
            else:
                ours.append(play(args, name, "ours-%d" % len(ours), args.etcd, plan))
        if suspects():
            return ["%s: %s calls, but on %s %s" % (
                row, [it.failures[row] for it in ours], reference.name, [it.failures[row] for it in theirs]) for row in suspects()]
    return []


def with_planted_bug(args, name):
    server = args.keep / (name + ".sh")
    server.write_text('#!/bin/sh\nCORACLE_BUG=%s exec %s "$@"\n' % (PLANTED[name], shlex.quote(os.path.abspath(args.etcd))))
    server.chmod(0o755)
    return argparse.Namespace(**vars(args) | {"etcd": str(server)})


def judge(args, name, plan):
    """False if the plan could not be played."""
    say("%s: %s" % (name, plan))
    try:
        findings = findings_of(with_planted_bug(args, name) if args.planted else args, name, plan)
    except Starved:
        skip_part("the machine is too busy for " + name)
        return bool(plan.fills_first)  # its bounds were full all the same, and its members have survived
    except Broken as error:
        if "FAULT: " not in str(error):
            fail("%s broke off on %s" % (name, error))
            return True
        findings = [str(error)]
    lines = "".join("\n  " + finding for finding in findings)
    if args.planted and not findings:
        fail("%s does not find %s" % (name, PLANTED[name]))
    elif findings and not args.planted:
        fail("%s fails: %s%s" % (name, plan, lines))
    else:
        say("ok " + name + lines)
    return True


def kind_of_limit(server):
    if b"AddressSanitizer" in subprocess.run([server, "--version"], env={"ASAN_OPTIONS": "help=1"}, capture_output=True).stderr:
        return "imitated"  # a sanitizer keeps freed memory
    if group := memory.make_group(1 << 30):
        group.rmdir()
        return "enforced"
    skip_part("a memory cap: no control group can be made here")
    return "imitated"


def plans_in(words, offset):
    for number, word in enumerate(words):
        if seeds := re.fullmatch(r"(\d+)(?:-(\d+))?", word):
            for seed in range(offset + int(seeds[1]), offset + int(seeds[2] or seeds[1]) + 1):
                yield "seed-%d" % seed, plan_of(str(seed))
        else:
            yield word if word in NAMED else "plan-%d" % number, plan_of(word)


def main(scratch):
    parser = argparse.ArgumentParser(description=__doc__)
    for program in "etcd", "switch", "slow_sync":
        parser.add_argument(program)
    parser.add_argument("plans", nargs="+", help="a seed, FIRST-LAST, a plan as it is printed, or one of " + ", ".join(NAMED))
    parser.add_argument("--seed", type=int, default=0, help="is added to the seeds")
    parser.add_argument("--print", action="store_true", help="only print the plans")
    parser.add_argument("--previous", help="the server of the previous release, if it is built already")
    parser.add_argument("--planted", action="store_true", help="each plan must find its bug, in a build with -Dbugs=true")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="that confirm a finding")
    parser.add_argument("--at-once", type=int, default=1, help="plans; etcd can take 6 GB of memory for one")
    parser.add_argument("--keep", type=Path, default=scratch, help="a folder for outcomes and logs")
    parser.add_argument("--verbose", action="store_true", help="also print the plays without failures")
    args = parser.parse_args()
    plans = dict(plans_in(args.plans, args.seed))
    if args.print:
        say("\n".join("%s: %s" % pair for pair in plans.items()))
        return
    need_namespaces()
    need("nsenter")
    foreign.program("go-loads")
    args.limit = kind_of_limit(args.etcd)
    with concurrent.futures.ThreadPoolExecutor(args.at_once) as pool:
        expect_most_played(sum(pool.map(lambda name: judge(args, name, plans[name]), plans)), len(plans))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-loads-") as temporary:
        main(temporary)

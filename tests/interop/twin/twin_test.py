#!/usr/bin/env python3
"""Plays the same stories of trouble on etcd 3.7 and on Coracle, and fails where clients fare worse with Coracle.

Chance decides much in one round, so a story is played again while its sums are worse, until findings.py can tell
whether that is chance. A false answer or a crash counts at once. Needs root, namespaces and /dev/net/tun.
"""
import argparse
import concurrent.futures
import hashlib
import random
import re
import tempfile
from pathlib import Path

from actors import programs_of
from findings import compare, suspects
from journal import Journal
from story import GUESTS, NAMED, story_of

from harness import foreign
from harness.plays import LATE_S_MAX, Broken, Starved, expect_most_played, need_namespaces, perform, say
from harness.verdict import fail, skip_part


def play(args, name, server, turn):
    """The journal of one play. It is not repeated if the folder has it, for the same story and programs."""
    flags = [args.plant] if args.plant and server == args.etcd and is_planted_in(turn) else []
    inputs = story_of(name), server, Path(server).stat().st_mtime, flags, Path(foreign.program("go-actors")).parent.name
    key = hashlib.sha256(repr(inputs).encode()).hexdigest()[:8]
    folder = args.keep / name / ("%s-%s-%d" % ("coracle" if server == args.etcd else "etcd", key, turn))

    def journal():
        return Journal((folder / "journal").read_text())

    if not (folder / "complete").exists():
        stage = [Path(__file__).with_name("stage.py"), name, turn, server, args.switch, args.slow_sync, folder, *flags]
        perform(name, stage, folder, server == args.etcd, lambda: journal().late_s > LATE_S_MAX)
        (folder / "complete").touch()
    return journal()


def is_planted_in(turn):
    return random.Random(turn).random() < 0.5


def play_round(args, name, turn):
    """Both servers play at the same time, so that a busy machine hinders both."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ours, theirs = pool.map(lambda server: play(args, name, server, turn), (args.etcd, foreign.etcd("3.7")))
    if args.verbose:
        say("%s, round %d: %.1f s (etcd: %.1f s)" % (name, turn, ours.seconds, theirs.seconds))
    for answer in ours.wrong_answers():
        fail("story %s, round %d, %s" % (name, turn, answer))
    if ours.released_s < story_of(name).victim_ttl:
        fail("story %s, round %d: a lease has ended after only %.1f s" % (name, turn, ours.released_s))
    return ours, theirs


def certain_findings(args, name, stages):
    rounds = []
    while True:
        rounds += stages.map(lambda turn: play_round(args, name, turn), range(len(rounds), len(rounds) + args.rounds))
        comparisons = compare(story_of(name), rounds)
        certain, undecided = suspects(comparisons)
        if certain or not undecided:
            break
        say("%s is played again for %s" % (name, undecided[0]))
    for comparison in comparisons:
        if args.verbose or (comparison.is_worse and not certain):
            say("%s, %s" % (name, comparison))
    return certain


def judge(args, name, stages):
    """False if the story could not be played."""
    try:
        findings = certain_findings(args, name, stages)
    except Starved:
        skip_part("the machine is too busy for story " + name)
        return False
    except Broken as error:
        fail("story %s broke off on %s" % (name, error))
        return True
    lines = "".join("\n  %s" % finding for finding in findings)
    if args.plant and not findings:
        fail("story %s does not show %s" % (name, args.plant))
    elif findings and not args.plant:
        fail("story %s is worse than with etcd: %s%s" % (name, story_of(name), lines))
    else:
        say("ok " + name + lines)
    return True


def names_in(word, offset):
    seeds = re.fullmatch(r"(\d+)-(\d+)(\+.*)?", word)
    return ["%d%s" % (offset + seed, seeds[3] or "") for seed in range(int(seeds[1]), int(seeds[2]) + 1)] if seeds else [word]


def main(scratch):
    parser = argparse.ArgumentParser(description=__doc__)
    for program in "etcd", "switch", "slow_sync":
        parser.add_argument(program)
    parser.add_argument("stories", nargs="+", help="a seed, FIRST-LAST, or one of %s; each may end in +%s" % (
        ", ".join(NAMED), " or +".join(GUESTS)))
    parser.add_argument("--seed", type=int, default=0, help="is added to FIRST and LAST")
    parser.add_argument("--at-once", type=int, default=4, help="rounds; each takes about 1 GB of memory")
    parser.add_argument("--rounds", type=int, default=4, help="of a story before each comparison")
    parser.add_argument("--plant", metavar="FLAG", help="a harmful flag for Coracle in half of the rounds; it must be found")
    parser.add_argument("--keep", type=Path, default=scratch, help="a folder for journals and logs; later runs reuse it")
    parser.add_argument("--verbose", action="store_true", help="print every row")
    args = parser.parse_args()
    names = [name for word in args.stories for name in names_in(word, args.seed)]
    need_namespaces()
    for program in {"etcd-3.7"}.union(*(programs_of(story_of(name)) for name in names)):
        foreign.program(program)
    with (concurrent.futures.ThreadPoolExecutor(args.at_once) as stages,
          concurrent.futures.ThreadPoolExecutor(args.at_once) as judges):
        played = sum(judges.map(lambda name: judge(args, name, stages), names))
    expect_most_played(played, len(names))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-twin-") as temporary:
        main(temporary)

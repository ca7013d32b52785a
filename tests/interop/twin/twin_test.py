#!/usr/bin/python3
"""Plays the same stories of trouble on etcd 3.7 and on Coracle, and fails where clients fare worse with Coracle.

Chance decides much in one round, so a story is played again while its sums are worse, until findings.py can tell
whether that is chance. A false answer or a crash counts at once. Needs root, namespaces and /dev/net/tun.
"""
import argparse
import concurrent.futures
import hashlib
import random
import re
import shutil
import sys
import tempfile
from pathlib import Path

from actors import programs_of
from findings import compare, suspects
from journal import Journal
from story import GUESTS, NAMED, story_of

from harness import foreign
from harness.programs import need, run
from harness.verdict import SKIP, fail, skip, skip_part

UNSHARE = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
PLAY_TIMEOUT_S = 600
LATE_S_MAX = 0.5
ATTEMPTS = 5
PLAYED_SHARE_MIN = 0.75


class Broken(Exception):
    """A play has not come to a regular end."""


class Starved(Exception):
    """The machine was too busy to keep a story's times."""


def say(text):
    """In one piece, because several threads print."""
    print(text + "\n", end="", flush=True)


def perform(args, name, server, turn, folder, flags):
    """On a busy machine an election can disturb the preparation, or events come late. Such a play is made again."""
    came_late = False
    for _ in range(ATTEMPTS):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        done = run(*UNSHARE, sys.executable, Path(__file__).with_name("stage.py"), name, turn, server, args.switch,
                   args.slow_sync, folder, *flags, status=None, timeout_s=PLAY_TIMEOUT_S)
        broken = Broken("%s:\n%s" % (folder.name, done.stderr[-8000:]))
        if done.returncode == SKIP:
            skip(done.stdout.strip().removeprefix("SKIP: "))
        if server == args.etcd and "FAULT: " in done.stderr:  # a crash, or a sanitizer's report
            raise broken
        if done.returncode == 0:
            came_late = Journal((folder / "journal").read_text()).late_s > LATE_S_MAX
            if not came_late:
                return
        say("%s, %s is discarded: %s" % (name, folder.name, done.stderr[-200:] if done.returncode else "events came late"))
    raise Starved if came_late else broken


def play(args, name, server, turn):
    """The journal of one play. It is not repeated if the folder has it, for the same story and programs."""
    flags = [args.plant] if args.plant and server == args.etcd and is_planted_in(turn) else []
    inputs = story_of(name), server, Path(server).stat().st_mtime, flags, Path(foreign.program("go-actors")).parent.name
    key = hashlib.sha256(repr(inputs).encode()).hexdigest()[:8]
    folder = args.keep / name / ("%s-%s-%d" % ("coracle" if server == args.etcd else "etcd", key, turn))
    if not (folder / "complete").exists():
        perform(args, name, server, turn, folder, flags)
        (folder / "complete").touch()
    return Journal((folder / "journal").read_text())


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
    need("unshare", "ip")
    if run(*UNSHARE, "true", status=None).returncode:
        skip("no namespaces can be made here")
    for program in {"etcd-3.7"}.union(*(programs_of(story_of(name)) for name in names)):
        foreign.program(program)
    with (concurrent.futures.ThreadPoolExecutor(args.at_once) as stages,
          concurrent.futures.ThreadPoolExecutor(args.at_once) as judges):
        played = sum(judges.map(lambda name: judge(args, name, stages), names))
    if played < PLAYED_SHARE_MIN * len(names):
        skip_part("only %d of %d stories were played" % (played, len(names)))  # a strict run does not expect this


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-twin-") as temporary:
        main(temporary)

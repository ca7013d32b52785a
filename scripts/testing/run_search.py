"""The command scripts/search.sh: installs, builds, and then searches or counts lines."""
import argparse
import fnmatch
import math
import os
import signal
import subprocess
import sys
from pathlib import Path

import parser_coverage
from run_tier import BUILD_SCRIPT, SANITIZER_OPTIONS, folder_of, foreign_needs_command
from search import Search
from search_targets import SHARES, Target, targets_among
from tiers import ROOT, tests_of


def build(kind: str, files: list[str], options: argparse.Namespace) -> None:
    if not options.no_build:
        print("=== build: " + kind, flush=True)
        subprocess.run([BUILD_SCRIPT, kind, *files], check=True)


def choose(targets: list[Target], patterns: list[str]) -> list[Target]:
    return [target for target in targets
            if any(pattern == target.group or fnmatch.fnmatchcase(target.name, pattern) for pattern in patterns)]


def prepare(options: argparse.Namespace) -> list[Target]:
    patterns = options.only or list(SHARES)
    build("fuzz", ["build.ninja"], options)
    known = targets_among(tests_of(folder_of("fuzz")))  # every build knows all tests
    if unknown := [pattern for pattern in patterns if not choose(known, [pattern])]:
        print("no such target:", *unknown, "\nthe targets are:", *(it.name for it in known), file=sys.stderr)
        sys.exit(2)
    chosen, ready = choose(known, patterns), []
    for kind in sorted({target.kind for target in chosen}):
        build(kind, sorted({file for it in chosen if it.kind == kind for file in it.test.targets}), options)
        ready += [it for it in choose(targets_among(tests_of(folder_of(kind))), patterns) if it.kind == kind]
    if (long := [it.test for it in ready if it.group == "long"]) and not options.no_build:
        subprocess.run(foreign_needs_command(long), check=True)
    return ready


def run(options: argparse.Namespace) -> bool:
    if not options.no_install and not options.no_build:
        subprocess.run(["scripts/deps.sh", "--test"], check=True)
    if options.coverage:
        build("coverage", list(parser_coverage.PROGRAMS.values()), options)
        return parser_coverage.report(folder_of("coverage"), options.folder / "corpus")
    targets = prepare(options)
    search = Search(targets, {target.kind: folder_of(target.kind) for target in targets}, options.folder)
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: setattr(search, "is_interrupted", True))
    search.run(60 * options.minutes, options.jobs)
    search.report()
    return not search.failures


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/search.sh", allow_abbrev=False)
    task = parser.add_mutually_exclusive_group(required=True)
    task.add_argument("--minutes", type=float, metavar="N",
                      help="search for so long after the builds; 0 prints the sums of earlier runs")
    task.add_argument("--coverage", action="store_true",
                      help="count the lines that fuzzing reaches in the parsers that run before a login")
    parser.add_argument("--only", action="append", metavar="NAME",
                        help=f"a group ({', '.join(SHARES)}), or targets such as 'fuzz-tls_*'; may be repeated")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), metavar="N",
                        help="different targets at once (one for each processor)")
    parser.add_argument("--folder", type=lambda text: Path(text).resolve(), default=ROOT / ".search",
                        help="keeps the corpus, the findings and the time spent (.search)")
    parser.add_argument("--no-install", action="store_true", help="take the machine as it is")
    parser.add_argument("--no-build", action="store_true", help="take the machine and the builds as they are")
    options = parser.parse_args()
    if options.jobs < 1 or not 0 <= (options.minutes or 0) < math.inf:
        parser.error("--jobs needs a number from 1, and --minutes one from 0")
    return options


def main() -> int:
    options = read_options()
    os.chdir(ROOT)
    os.environ.update(SANITIZER_OPTIONS, PYTHONPATH=str(ROOT / "tests"))
    try:
        return 0 if run(options) else 1
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"scripts/search.sh: {error}")
    except KeyboardInterrupt:
        sys.exit("scripts/search.sh: interrupted")


if __name__ == "__main__":
    sys.exit(main())

"""Runs one tier of tests for scripts/test.sh: installs, builds everything, and only then tests.

No compiler runs beside a test, because a starved member misses its heartbeats.
"""
import argparse
import contextlib
import dataclasses
import fnmatch
import math
import os
import shlex
import shutil
import signal
import sys
from collections.abc import Set
from pathlib import Path

from pool import Choice, Job, in_turn, run_jobs
from record import present_commit, print_status, run_recorded, save_times
from schedule import busy_s, deal
from tally import Tally, print_list
from tiers import ESSENTIAL_TIERS, FULL_TIERS, ROOT, TIERS, Test, tests_of
from times import Times, by_load, demand, print_plan, read_times

BUILD_SCRIPT = "scripts/build-for-tests.sh"
SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": "halt_on_error=1:abort_on_error=1:detect_leaks=1",
    "UBSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1",
}


@dataclasses.dataclass(frozen=True)
class Run:
    tiers: Set[str]
    packages: str  # the argument of scripts/deps.sh
    foreign: str = ""  # the argument of harness.foreign: which of others' programs are built ahead


RUNS = {"quick": Run({"quick"}, "--essential"),
        "essential": Run(ESSENTIAL_TIERS, "--essential", "essential"),
        "full": Run(FULL_TIERS, "--full", "ordinary"),
        "release": Run({"release"}, "--release", "all"),
        "patch": Run({"release"}, "--release", "all"),
        "coverage": Run(FULL_TIERS, "--test", "ordinary"),
        "soak": Run(TIERS, "--test")}


def is_in_scope(test: Test, options: argparse.Namespace) -> bool:
    if test.topics() & set(options.topic):
        return True
    return "patch" in test.suites if options.run == "patch" else not options.topic


def builds_of(test: Test, options: argparse.Namespace) -> Set[str]:
    """The kinds of build in which the test runs; none if it is not chosen."""
    if not is_in_scope(test, options):
        return set()
    if not test.tiers() & RUNS[options.run].tiers:
        # Some faults show only in code that is optimised as users run it.
        repeats = options.run in ("release", "patch") and test.suites & {"unit", "transcripts"}
        return {"plain"} - test.builds() if repeats and test.tiers() <= FULL_TIERS else set()
    if options.soak and not fnmatch.fnmatchcase(test.name, options.soak[0]):
        return set()
    if options.soak and "fuzz" in test.suites:
        return {"fuzz"}
    if options.run == "coverage":  # tests for the plain server alone restrict its files or its system calls
        return set() if test.starts_members() and "plain" in test.suites else {"coverage"}
    if options.fast and "bugs" not in test.suites:
        return {"plain"}
    return test.builds() & {"asan"} if options.run == "essential" else test.builds()


def with_case(tests: list[Test], name: str) -> list[Test]:
    """If rows divide a script's cases among them by their arguments, only those that name the case."""
    having = [test for test in tests if test.has_case(name)]
    divided = {test.sources for test in having if name in test.command}
    return [test for test in having if name in test.command or test.sources not in divided]


def chosen_tests(known: list[Test], options: argparse.Namespace, times: Times) -> list[Test]:
    """The parts take about equally long. Tiers without measured times are dealt like cards, the longest tests first."""
    number, count = options.part
    tests = [test for test in known if builds_of(test, options)]
    tests = with_case(tests, options.case) if options.case else tests
    if options.run == "release":
        costs = {test.name: sum(busy_s(demand(test, kind, times)) for kind in sorted(builds_of(test, options)))
                 for test in tests}
        dealt = deal(costs, count)[number - 1]
    else:
        cards = sorted(tests, key=lambda test: (test.is_parallel, -test.timeout_s, test.name))
        dealt = {test.name for test in cards[number - 1::count]}
    return [test for test in tests if test.name in dealt]


def scheduled(jobs: list[Job], options: argparse.Namespace, times: Times) -> tuple[list[Job], Choice]:
    if options.run == "release":
        return by_load(jobs, times)
    # The longest first, so that no processor idles at the end.
    return sorted(jobs, key=lambda job: (not job.test.is_parallel, -job.test.timeout_s)), in_turn


def folder_of(kind: str) -> Path:
    return ROOT / ("build-test" if kind == "plain" else "build-" + kind)


def known_tests(kind: str) -> list[Test]:
    if not (folder_of(kind) / "build.ninja").exists():
        sys.exit(f"scripts/test.sh: {folder_of(kind).name} is missing; `{BUILD_SCRIPT} {kind} build.ninja` makes it")
    return tests_of(folder_of(kind))


def is_whole_release(options: argparse.Namespace) -> bool:
    return options.run == "release" and not options.topic and not options.case


def foreign_needs_command(tests: list[Test]) -> list[str]:
    commands = [shlex.join([*test.command, *test.environment.values()]) for test in tests if test.starts_members()]
    return ["scripts/python", "-m", "harness.foreign_needs", *commands]


def foreign_command(tests: list[Test], options: argparse.Namespace) -> list[str]:
    """Builds others' programs. All of them would take longer than a few rows of the release tier do."""
    group = RUNS[options.run].foreign
    if not options.case and (group != "all" or is_whole_release(options)):
        return ["scripts/python", "-m", "harness.foreign", group]
    return foreign_needs_command(tests)


def prepare(options: argparse.Namespace, tally: Tally, times: Times) -> list[Job]:
    """Returns the chosen tests, or none if something cannot be installed or built."""
    def build(title: str, command: list[str]) -> bool:
        return options.no_build or tally.step(title, command)

    run = RUNS[options.run]
    if not options.no_install and not tally.step("what is needed", ["scripts/deps.sh", run.packages]):
        return []
    first = "plain" if options.fast else "asan"  # every build knows all tests
    if not build("configure", [BUILD_SCRIPT, first, "build.ninja"]):
        return []
    known = known_tests(first)
    if unknown := set(options.topic).difference(*(test.topics() for test in known)):
        print("no such topic:", *unknown, "\na topic is a test's name, or any word of one, such as:",
              *sorted({test.topic() for test in known}), file=sys.stderr)
        sys.exit(2)
    jobs = []
    wanted = chosen_tests(known, options, times)
    if options.case and not wanted:
        print(f"no test of this run has a case {options.case}; try --release", file=sys.stderr)
        sys.exit(2)
    for kind in sorted({kind for test in wanted for kind in builds_of(test, options)}):
        chosen = {test.name: test for test in wanted if kind in builds_of(test, options)}
        targets = {target for test in chosen.values() for target in test.targets}
        if not build("build: " + kind, [BUILD_SCRIPT, kind, *sorted(targets)]):
            return []
        jobs += [Job(test, kind, folder_of(kind)) for test in known_tests(kind) if test.name in chosen]
    if run.foreign and any(job.test.starts_members() for job in jobs) and not build(
            "build: others' members and clients", foreign_command(wanted, options)):
        return []
    if (options.run == "patch" or is_whole_release(options)) and not build(
            "build: the packages' programs", ["scripts/packages/build-programs.sh"]):
        return []
    return jobs


def run_all(options: argparse.Namespace, tally: Tally) -> None:
    commit, times = present_commit(), read_times()
    jobs = prepare(options, tally, times)
    if options.action == "build-only":
        return
    if options.soak:
        for job in jobs:
            job.test = dataclasses.replace(job.test, command=(*job.test.command, *options.soak[1:]), timeout_s=math.inf)
    if options.run == "coverage" and not options.resume:
        shutil.rmtree(folder_of("coverage") / "profiles", ignore_errors=True)
    tally.stage(f"{len(jobs)} tests")
    jobs, choose = scheduled(jobs, options, times)
    # A soak or a single case says nothing about its row.
    results = run_jobs(jobs) if options.soak or options.case else run_recorded(jobs, commit, options.resume, choose)
    with contextlib.closing(results):
        for count, result in enumerate(results, 1):
            tally.add(result, f"{count}/{len(jobs)}")
    if options.run == "coverage" and jobs:
        tally.step("lines that ran", [sys.executable, "-B", "scripts/testing/coverage.py", str(folder_of("coverage"))])


def use_records(options: argparse.Namespace) -> int:
    """Builds nothing, so it may run beside the tests."""
    known, times = known_tests("plain" if options.fast else "asan"), read_times()
    tests = known if options.action == "save-times" else chosen_tests(known, options, times)
    jobs = [Job(test, kind, folder_of(kind)) for test in tests for kind in sorted(builds_of(test, options))]
    if options.action == "status":
        return 0 if print_status(jobs, present_commit()) and jobs else 1
    if options.action == "plan":
        print_plan(jobs, times)
    else:
        save_times(jobs)
    return 0


def part(text: str) -> tuple[int, int]:
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return number, count


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/test.sh", allow_abbrev=False,
                                     description="Without options: the essential tests of every topic.")
    for run, text in {"quick": "the fastest tests, without sanitizers", "full": "all tests of CI",
                      "release": "the long tests", "patch": "the tests of --release that a patch release needs",
                      "coverage": "count the lines that --full runs"}.items():
        parser.add_argument("--" + run, dest="run", action="store_const", const=run, help=text)
    parser.add_argument("--topic", action="append", default=[], metavar="NAME",
                        help="only this topic of --full or --release, or also this one with --patch; may be repeated")
    parser.add_argument("--case", metavar="NAME", help="only the case with this function's name, in C or Python")
    parser.add_argument("--part", type=part, default=(1, 1), metavar="K/N",
                        help="only the Kth of N parts, which together hold each test once")
    parser.add_argument("--resume", action="store_true", help="do not repeat the tests that passed in their last run")
    actions = parser.add_mutually_exclusive_group()
    for action, text in {"status": "only show each test's last result, and what remains",
                         "plan": "only show each test's time and load, and how long --release will take",
                         "save-times": "only copy the last times of --release to scripts/testing/release-times.txt",
                         "build-only": "only install and build"}.items():
        actions.add_argument("--" + action, dest="action", action="store_const", const=action, help=text)
    actions.add_argument("--no-build", action="store_true", help="take the builds as they are")
    parser.add_argument("--strict", action="store_true", help="fail on a skip that tests/expected-skips.txt lacks")
    parser.add_argument("--fast", action="store_true", help="without sanitizers")
    parser.add_argument("--no-install", action="store_true", help="take the machine as it is")
    parser.add_argument("--soak", nargs=argparse.REMAINDER,
                        help="PATTERN [ARGUMENT...]: the tests whose names match, with more arguments and no timeout")
    options = parser.parse_args()
    if options.soak == []:
        parser.error("--soak needs the name of a test")
    options.run = "soak" if options.soak else options.run or ("full" if options.topic or options.case else "essential")
    options.fast |= options.run == "quick"
    if options.action == "plan" and options.run != "release":
        parser.error("--plan needs --release")
    if options.action == "save-times" and (not is_whole_release(options) or options.fast or options.part != (1, 1)):
        parser.error("--save-times needs --release, without --topic, --part and --fast")
    return options


def main() -> int:
    os.chdir(ROOT)
    options = read_options()
    if options.action in ("status", "plan", "save-times"):
        return use_records(options)
    os.environ.update(SANITIZER_OPTIONS, PYTHONPATH=str(ROOT / "tests"), CORACLE_TEST_CASE=options.case or "")
    # A background job of a shell ignores SIGINT, and the tests would inherit that.
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.default_int_handler)
    tally = Tally(is_strict=options.strict)
    try:
        run_all(options, tally)
    except KeyboardInterrupt:
        tally.failed.append("the run was interrupted; --resume goes on with it")
    if options.action == "build-only":
        print_list("failed", tally.failed)
        return 1 if tally.failed else 0
    tally.report()
    return 1 if tally.failed or not tally.passed else 0


if __name__ == "__main__":
    sys.exit(main())

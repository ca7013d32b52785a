"""Runs one tier of tests for scripts/test.sh: installs, builds everything, and only then tests.

No compiler runs beside a test, because a starved member misses its heartbeats.
"""
import argparse
import contextlib
import dataclasses
import math
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Set
from pathlib import Path

from concerns import most_concerned_first
from pool import Job, run_jobs
from tally import Tally
from tiers import ESSENTIAL_TIERS, FULL_TIERS, ROOT, SHARDS, Test, tests_of

BUILD_SCRIPT = "scripts/build-for-tests.sh"
FOREIGN_OF_SHARD = {"bugs": "", "faults": "ordinary coracle-8ee299e",
                    "kubernetes": "ordinary kubernetes kubelet kubectl helm coredns container-runtime coracle-b46ba1e",
                    "packages": "ordinary coracle-14e6a3c etcd-3.3",
                    "versions": "all", "clients": "all", "twin": "ordinary kubernetes"}
WHOLE_SHARDS = ("tidy", "coverage")  # each has one result for the whole tree, so no part of it can run

SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": "halt_on_error=1:abort_on_error=1:detect_leaks=1",
    "UBSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1",
}

Choice = Callable[[Test], Set[str]]  # the kinds of build in which a test runs; none if it is not chosen


@dataclasses.dataclass
class Plan:
    packages: str  # the argument of scripts/deps.sh
    builds: Choice
    gates: list[str] | None = None  # the arguments of scripts/gates.sh
    foreign: str = ""  # the arguments of harness.foreign: which of others' programs the tests need


def plan_of(tier: str, sanitized: bool) -> Plan:
    def only(kind: str, is_chosen: Callable[[Test], bool]) -> Choice:
        return lambda test: {kind} if is_chosen(test) else set()

    def in_each_build(tiers: Set[str]) -> Choice:
        def builds(test: Test) -> Set[str]:
            if not test.tiers() & tiers:
                return set()
            return test.builds() if sanitized or "bugs" in test.builds() else {"plain"}
        return builds

    def is_essential(test: Test) -> bool:
        return bool(test.tiers() & ESSENTIAL_TIERS) and (not sanitized or "asan" in test.builds())

    def is_measured(test: Test) -> bool:
        """Tests for the plain server alone restrict its files or its system calls."""
        return bool(test.tiers() & FULL_TIERS) and not (test.starts_members() and "plain" in test.suites)

    match tier:
        case "quick":
            return Plan("--test", only("plain", lambda test: "quick" in test.tiers()), gates=["--quick"])
        case "essential":
            kind = "asan" if sanitized else "plain"
            return Plan("--test", only(kind, is_essential), gates=["--in", folder_of(kind).name], foreign="essential")
        case "full":
            return Plan("--test", in_each_build(FULL_TIERS), gates=[], foreign="ordinary")
        case "tidy":
            return Plan("--test", lambda test: set(), gates=["--all"])
        case "fuzz":
            return Plan("--test", only("fuzz", lambda test: "fuzz" in test.suites))
        case "coverage":
            return Plan("--long", only("coverage", is_measured), foreign="ordinary")
        case _:
            return Plan("--test" if tier in ("bugs", "seeds") else "--long", in_each_build({"long-" + tier}),
                        foreign=FOREIGN_OF_SHARD.get(tier, "ordinary"))


def folder_of(kind: str) -> Path:
    return ROOT / ("build-test" if kind == "plain" else "build-" + kind)


def build(plan: Plan, known: list[Test], tally: Tally) -> list[Job] | None:
    """Returns the plan's tests, or None if something does not build."""
    jobs = []
    for kind in sorted({kind for test in known for kind in plan.builds(test)}):
        chosen = {test.name: test for test in known if kind in plan.builds(test)}
        targets = {target for test in chosen.values() for target in test.targets}
        if not tally.step("build: " + kind, [BUILD_SCRIPT, kind, *sorted(targets)]):
            return None
        jobs += [Job(test, kind, folder_of(kind)) for test in tests_of(folder_of(kind)) if test.name in chosen]
    if plan.foreign and any(job.test.starts_members() for job in jobs) and not tally.step(
            "build: others' members and clients",
            [sys.executable, "-B", "-m", "harness.foreign", *plan.foreign.split()]):
        return None
    return jobs


def run_gates(arguments: list[str], tally: Tally) -> None:
    tally.stage("gates")
    line = ""
    with subprocess.Popen(["scripts/gates.sh", *arguments], stdout=subprocess.PIPE, text=True) as gates:
        assert gates.stdout
        for line in gates.stdout:
            print(line, end="", flush=True)
            verdict, name = line[:6], "gate " + line[6:].rstrip()
            if verdict == "ok    ":
                tally.passed += 1
            elif verdict == "FAIL  ":
                tally.failed.append(name)
            elif verdict == "skip  ":
                tally.skip(name)
    if not re.fullmatch(r"\d+ passed, \d+ failed, \d+ skipped\n", line):
        tally.failed.append("gates: did not come to their end")


def output_of(command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def run_tests(jobs: list[Job], minutes: float | None, tally: Tally) -> None:
    tally.stage(f"{len(jobs)} tests")
    if minutes:
        changed = output_of("scripts/gates/changed.sh").splitlines()
        jobs = most_concerned_first(jobs, changed, seed=output_of("scripts/version.sh"))
    else:  # long tests go first, so that no processor idles at the end
        jobs = sorted(jobs, key=lambda job: (not job.test.is_parallel, -job.test.timeout_s))
    with contextlib.closing(run_jobs(jobs, 60 * minutes if minutes else math.inf)) as results:
        for count, result in enumerate(results, 1):
            tally.add(result, f"{count}/{len(jobs)}")


def run(tiers: list[str], known: list[Test], options: argparse.Namespace, tally: Tally) -> None:
    """Prepares each of the tiers, and then runs their tests together."""
    jobs = []
    for tier in tiers:
        plan = plan_of(tier, sanitized=not options.fast)
        built = build(plan, known, tally)
        if built is None:
            return
        jobs += built
        if plan.gates is not None and not options.topic:
            run_gates(plan.gates, tally)
    if "coverage" in tiers:
        shutil.rmtree(folder_of("coverage") / "profiles", ignore_errors=True)
    run_tests(jobs, options.minutes, tally)
    if "coverage" in tiers:
        tally.step("lines that ran", [sys.executable, "-B", "scripts/testing/coverage.py", str(folder_of("coverage"))])


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/test.sh", allow_abbrev=False,
                                     description="Without options: the essential tests of every topic. "
                                                 "Of --quick, --full and --long, the last one counts.")
    parser.add_argument("--quick", dest="tier", action="store_const", const="quick",
                        help="gates on changed files, and the fastest tests")
    parser.add_argument("--full", dest="tier", action="store_const", const="full",
                        help="all gates, and all tests except the long ones")
    parser.add_argument("--long", dest="tier", nargs="?", const="all", choices=SHARDS + ("all",), metavar="SHARD",
                        help="one of " + ", ".join(SHARDS) + "; without a name, each in turn")
    parser.add_argument("--topic", action="append", metavar="NAME",
                        help="all that --full runs of this topic, or with --long its long tests; may be repeated")
    parser.add_argument("--minutes", type=float, metavar="N",
                        help="with --long: test for so long, beginning with what the changed files concern")
    parser.add_argument("--strict", action="store_true", help="fail on a skip that tests/expected-skips.txt lacks")
    parser.add_argument("--fast", action="store_true", help="without sanitizers")
    parser.add_argument("--no-install", action="store_true", help="take the machine as it is")
    options = parser.parse_args()
    options.tier = options.tier or ("full" if options.topic else "essential")
    if options.minutes is not None and not (options.minutes > 0 and options.tier in SHARDS + ("all",)):
        parser.error("--minutes needs a number above 0, and --long")
    if options.tier in WHOLE_SHARDS and (options.minutes or options.topic):
        parser.error(f"shard {options.tier} runs only as a whole")
    return options


def of_topics(topics: list[str], known: list[Test]) -> list[Test]:
    known_topics = {test.topic() for test in known}
    if unknown := set(topics) - known_topics:
        print("no such topic:", *unknown, "\nthe topics are:", *sorted(known_topics), file=sys.stderr)
        sys.exit(2)
    return [test for test in known if test.topic() in topics]


def run_all(options: argparse.Namespace, tally: Tally) -> None:
    tiers = list(SHARDS) if options.tier == "all" else [options.tier]
    for packages in sorted({plan_of(tier, sanitized=False).packages for tier in tiers}):
        if not options.no_install and not tally.step("what is needed", ["scripts/deps.sh", packages]):
            return
    # Every build knows all tests. The essential run configures only the one that it needs.
    kind = "asan" if options.tier == "essential" and not options.fast else "plain"
    if not tally.step("configure", [BUILD_SCRIPT, kind, "build.ninja"]):
        return
    known = tests_of(folder_of(kind))
    if options.topic:
        known = of_topics(options.topic, known)
    elif options.minutes:
        tally.left_out += ["shard:" + tier for tier in tiers if tier in WHOLE_SHARDS]
    if options.topic or options.minutes:
        run([tier for tier in tiers if tier not in WHOLE_SHARDS], known, options, tally)
    else:
        for tier in tiers:
            run([tier], known, options, tally)


def main() -> int:
    options = read_options()
    os.chdir(ROOT)
    os.environ.update(SANITIZER_OPTIONS, PYTHONPATH=str(ROOT / "tests"))
    # A background job of a shell ignores SIGINT, and the tests would inherit that.
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.default_int_handler)
    tally = Tally(is_strict=options.strict)
    try:
        run_all(options, tally)
    except KeyboardInterrupt:
        tally.failed.append("the run was interrupted")
    tally.report()
    return 1 if tally.failed or not tally.passed else 0


if __name__ == "__main__":
    sys.exit(main())

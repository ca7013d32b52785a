"""Counts a run's results, and prints its progress and its last lines."""
import dataclasses
import fnmatch
import re
import subprocess
import time

from pool import Result, Verdict
from tiers import ROOT

EXPECTED_SKIPS = "tests/expected-skips.txt"
# As the harness and cmocka print a part that a passing test has left out.
SKIPPED_PART = re.compile(r"(?:SKIPPED PART: |\[  SKIPPED \] (?!\d))(.*)")
MISSING_TOOL = re.compile(r"([^:]+) is not installed")


def is_expected(skip: str) -> bool:
    lines = (ROOT / EXPECTED_SKIPS).read_text().splitlines()
    return any(fnmatch.fnmatchcase(skip, line) for line in lines if not line.startswith("#"))


def print_list(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n{title}:\n    " + "\n    ".join(lines))


@dataclasses.dataclass
class Tally:
    is_strict: bool = False  # whether a skip fails the run unless it is expected
    passed: int = 0
    failed: list[str] = dataclasses.field(default_factory=list)
    skipped: list[str] = dataclasses.field(default_factory=list)
    older: list[str] = dataclasses.field(default_factory=list)  # the passes from other commits
    last_words: list[str] = dataclasses.field(default_factory=list)  # pipelines cut long logs
    cpu_s: float = 0
    began: float = dataclasses.field(default_factory=time.monotonic)

    def stage(self, title: str) -> None:
        print(f"\n=== {title} ({time.monotonic() - self.began:.0f} s)", flush=True)

    def step(self, title: str, command: list[str]) -> bool:
        """A step that prepares the tests; it counts only if it fails."""
        self.stage(title)
        if subprocess.run(command).returncode:
            self.failed.append(title)
            return False
        return True

    def skip(self, what: str) -> None:
        """`what` is "TEST: REASON". It counts once, in however many builds the test runs."""
        counted = self.skipped
        if self.is_strict and not is_expected(what):
            counted, what = self.failed, f"{what} (skipped, but not in {EXPECTED_SKIPS})"
        if what not in counted:
            counted.append(what)

    def add(self, result: Result, progress: str) -> None:
        job = result.job
        title = f"{job.kind}: {job.test.name}"
        self.cpu_s += result.cpu_s
        cost = f"{result.wall_s:6.1f} s, CPU {result.cpu_s:6.1f} s" if result.wall_s else "in an earlier run"
        print(f"{progress:>7} {result.verdict.value:8} {title:58} {cost}", flush=True)
        lines = job.log().read_text(errors="replace").splitlines()
        if result.verdict is Verdict.OK:
            self.passed += 1
            if result.other_commit:
                self.older.append(f"{title} ({result.other_commit})")
            for part in filter(None, map(SKIPPED_PART.fullmatch, lines)):
                self.skip(f"{job.test.name}: {part[1]}")
        elif result.verdict is Verdict.SKIP:
            reasons = [line.removeprefix("SKIP: ") for line in lines if line.startswith("SKIP: ")] or lines
            self.skip(f"{job.test.name}: {''.join(reasons[-1:])}")
        else:
            print("\n".join(lines[-100:]), flush=True)
            self.failed.append(f"{title} ({result.verdict.value}; see {job.log()})")
            seeds = [line for line in lines[:-12] if line.startswith("SEED: ")]
            self.last_words += ["", "--- " + title] + [line[:200] for line in seeds + lines[-12:]]

    def report(self) -> None:
        print("\n".join(self.last_words))
        print_list("passed at another commit, and not repeated", self.older)
        print_list("skipped", self.skipped)
        tools = {tool.strip() for line in self.skipped + self.failed for tool in MISSING_TOOL.findall(line)}
        print_list("to skip less, install (docs/internals/testing.md#skips)", sorted(tools))
        print_list("failed", self.failed)
        print(f"\ntook {time.monotonic() - self.began:.0f} s; the tests used {self.cpu_s:.0f} s of CPU")
        if self.older:
            print(f"{len(self.older)} of the passes are from other commits")
        print(f"{self.passed} passed, {len(self.failed)} failed, {len(self.skipped)} skipped")

"""The last result of each test, with its commit and time. It lies beside the test's log, as NAME.result."""
import contextlib
import dataclasses
import json
import subprocess
import time
from collections.abc import Generator
from pathlib import Path

from pool import TESTS_AT_ONCE, Job, Result, Verdict, run_jobs
from tiers import ROOT


@dataclasses.dataclass(frozen=True)
class Entry:
    verdict: str
    commit: str
    date: str
    wall_s: float
    cpu_s: float
    is_due: bool = False  # a later run has chosen the test, and has not reached it

    def counts(self) -> bool:
        return self.verdict == Verdict.OK.value and not self.is_due


def present_commit() -> str:
    with contextlib.suppress(OSError, subprocess.CalledProcessError):
        return subprocess.check_output(["git", "describe", "--always", "--dirty", "--exclude=*", "--abbrev=12"],
                                       cwd=ROOT, text=True, stderr=subprocess.DEVNULL).strip()
    return "unknown-dirty"


def path_of(job: Job) -> Path:
    return job.log().with_suffix(".result")


def read(job: Job) -> Entry | None:
    """None also for a file that a power cut has left unfinished, and if the log is gone."""
    try:
        return Entry(**json.loads(path_of(job).read_text())) if job.log().exists() else None
    except (OSError, ValueError, TypeError):
        return None


def write(job: Job, entry: Entry) -> None:
    path_of(job).write_text(json.dumps(dataclasses.asdict(entry)) + "\n")


def other_commit(entry: Entry, commit: str) -> str:
    """Empty if the entry is of this very code. Uncommitted changes may differ from run to run."""
    return entry.commit if entry.commit != commit or commit.endswith("-dirty") else ""


def run_recorded(jobs: list[Job], commit: str, resume: bool = False,
                 at_once: int = TESTS_AT_ONCE) -> Generator[Result, None, None]:
    """As run_jobs. With `resume`, the recorded passes come first, and are not repeated."""
    waiting = []
    for job in jobs:
        entry = read(job)
        if resume and entry and entry.counts():
            yield Result(job, Verdict.OK, other_commit=other_commit(entry, commit))
            continue
        if entry:
            write(job, dataclasses.replace(entry, is_due=True))
        waiting.append(job)
    with contextlib.closing(run_jobs(waiting, at_once)) as results:
        for result in results:
            write(result.job, Entry(result.verdict.value, commit, time.strftime("%FT%TZ", time.gmtime()),
                                    round(result.wall_s, 1), round(result.cpu_s, 1)))
            yield result


def print_status(jobs: list[Job], commit: str) -> bool:
    """Prints a line for each job, and what --resume would run last. Returns whether nothing remains."""
    rows = sorted(((job, read(job)) for job in jobs), key=lambda row: not (row[1] and row[1].counts()))
    for job, entry in rows:
        state = "remains" if not entry or not entry.counts() else "older" if other_commit(entry, commit) else "passed"
        last = f"{entry.verdict:8}{entry.commit:19}{entry.date} {entry.wall_s:7.0f} s" if entry else "never ran"
        print(f"{state:8}{job.kind + ': ' + job.test.name:58} {last}")
    passes = [entry for _, entry in rows if entry and entry.counts()]
    older = sum(bool(other_commit(entry, commit)) for entry in passes)
    print(f"\nthe passed tests took {sum(entry.wall_s for entry in passes):.0f} s in all, "
          f"and {sum(entry.cpu_s for entry in passes):.0f} s of CPU")
    print(f"{len(passes) - older} passed at {commit}, {older} at other commits, {len(rows) - len(passes)} remain")
    return len(passes) == len(rows)

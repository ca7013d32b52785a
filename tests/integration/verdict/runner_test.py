#!/usr/bin/python3
"""What scripts/test.sh makes of tests that pass, fail, skip, hang or outlast its time. Small programs play them."""
import contextlib
import io
import signal
import sys
import tempfile
from pathlib import Path

from harness.verdict import run_cases

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts/testing"))
from concerns import TOPICS_OF_PATH, most_concerned_first
from pool import Job, Verdict, run_jobs
from tally import Tally
from tiers import ROOT, Test

HANG = "import signal; signal.pause()"


def job(folder, name, code="", kind="plain", timeout_s=60, is_parallel=True):
    test = Test(name, frozenset(), (sys.executable, "-c", code), {"WORD": "given"}, (), timeout_s, is_parallel)
    (folder / kind).mkdir(exist_ok=True)
    return Job(test, kind, folder / kind)


def report_of(jobs, is_strict=False, **limits):
    tally = Tally(is_strict)
    with contextlib.redirect_stdout(io.StringIO()) as output:
        for result in run_jobs(jobs, **limits):
            tally.add(result, "")
        tally.report()
    return output.getvalue()


def every_end_is_counted(folder):
    report = report_of([job(folder, "passes", "import os; assert os.environ['WORD'] == 'given'"),
                        job(folder, "fails", "exit('its last words')"),
                        job(folder, "is-killed", "import os; os.kill(os.getpid(), %d)" % signal.SIGKILL),
                        job(folder, "hangs", HANG, timeout_s=0.2)])
    assert report.endswith("\n1 passed, 3 failed, 0 skipped\n"), report
    assert "its last words" in report and "hangs (TIMEOUT" in report, report


def an_unlisted_skip_fails_only_a_strict_run(folder):
    listed = "print('SKIP: CORACLE_RAFT_TRANSCRIPTS is not set'); exit(77)"
    jobs = [job(folder, "raft-upstream", listed), job(folder, "raft-upstream", listed, kind="asan"),
            job(folder, "compare-kv", "print('SKIP: etcd-3.7: Go 1.24 or later is not installed'); exit(77)"),
            job(folder, "in-part", "print('SKIPPED PART: no IPv6')")]
    report = report_of(jobs)
    assert report.endswith("\n1 passed, 0 failed, 3 skipped\n") and ":\n    Go 1.24 or later\n" in report, report
    report = report_of(jobs, is_strict=True)
    assert report.endswith("\n1 passed, 2 failed, 1 skipped\n"), report


def the_cpu_time_of_children_counts(folder):
    spin = "import os, time\nif os.fork(): os.wait()\nelse:\n    while time.process_time() < 0.3: pass"
    result, = run_jobs([job(folder, "spins", spin)])
    assert result.verdict is Verdict.OK and result.cpu_s >= 0.3, result


def a_time_limit_names_what_it_left_out(folder):
    report = report_of([job(folder, "alone", HANG, is_parallel=False), job(folder, "next")], is_strict=True, budget_s=1)
    assert "left out for lack of time:\n    plain:alone plain:next\n" in report, report
    assert report.endswith("\n0 passed, 0 failed, 2 skipped\n"), report


def changed_files_decide_the_order(folder):
    edited = "tests/integration/tls/guide_test.py"
    jobs = [job(folder, "proxy-%d" % n) for n in range(20)]
    jobs += [job(folder, "archive-kills"), job(folder, "tls-guide", str(ROOT / edited))]
    first, second = ([each.test.name for each in most_concerned_first(jobs, ["src/tools/objects/s3.c", edited], seed)]
                     for seed in "12")
    assert first[:2] == second[:2] == ["tls-guide", "archive-kills"], first
    assert first != second and sorted(first) == sorted(each.test.name for each in jobs)
    assert not [path for path in TOPICS_OF_PATH if not any(ROOT.glob(path + "*"))]


with tempfile.TemporaryDirectory() as work:
    run_cases([every_end_is_counted, an_unlisted_skip_fails_only_a_strict_run, the_cpu_time_of_children_counts,
               a_time_limit_names_what_it_left_out, changed_files_decide_the_order], Path(work))

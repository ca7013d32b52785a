#!/usr/bin/python3
"""What scripts/test.sh makes of tests that pass, fail, skip, hang or are interrupted. Small programs play them."""
import argparse
import contextlib
import io
import re
import signal
import sys
import tempfile
from pathlib import Path

from harness import foreign
from harness.foreign_needs import TESTS, needs_of
from harness.verdict import run_cases

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts/testing"))
from pool import Job, Verdict, run_jobs
from record import path_of, print_status, run_recorded
from run_tier import chosen_tests, foreign_command
from tally import Tally
from tiers import Test

HANG = "import signal; signal.pause()"


def job(folder, name, code="", kind="plain", timeout_s=60, is_parallel=True):
    test = Test(name, frozenset(), (sys.executable, "-c", code), {"WORD": "given"}, (), timeout_s, is_parallel)
    (folder / kind).mkdir(exist_ok=True)
    return Job(test, kind, folder / kind)


def report_of(jobs, is_strict=False, resume=False, commit="first"):
    tally = Tally(is_strict)
    with contextlib.redirect_stdout(io.StringIO()) as output:
        for result in run_recorded(jobs, commit, resume):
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


def a_failure_names_the_seed_of_its_threads(folder):
    code = ("import os; os.environ.pop('CORACLE_FRONTS', None); os.environ.update(CORACLE_TEST_SEED='%d', "
            "CORACLE_TEST_NAME='any', CORACLE_TEST_FRONTS='0 3 32'); import harness; exit('chatter\\n' * 200)")
    report = report_of([job(folder, "run-%d" % n, code % seed) for n, seed in enumerate([0, 1, 2, 0])])
    choices = set(re.findall(r"CORACLE_TEST_SEED=(\d) chose CORACLE_FRONTS=(\d+)", report))
    assert sorted(count for _, count in choices) == ["0", "3", "32"], report


def the_cpu_time_of_children_counts(folder):
    spin = "import os, time\nif os.fork(): os.wait()\nelse:\n    while time.process_time() < 0.3: pass"
    result, = run_jobs([job(folder, "spins", spin)])
    assert result.verdict is Verdict.OK and result.cpu_s >= 0.3, result


def an_interrupted_run_goes_on(folder):
    jobs = [job(folder, name, "open('calls', 'a').write('%s '); %s" % (name, code), is_parallel=False)
            for name, code in [("passes", "print('SKIPPED PART: no IPv6')"), ("fails", "exit(1)"), ("last", "")]]
    calls = folder / "plain/calls"
    whole = report_of(jobs).splitlines()[-1]
    with contextlib.closing(run_recorded(jobs, "first")) as results:
        assert [next(results).verdict, next(results).verdict] == [Verdict.OK, Verdict.FAIL]
    calls.unlink()
    assert report_of(jobs, resume=True).splitlines()[-1] == whole == "2 passed, 1 failed, 1 skipped"
    assert calls.read_text() == "fails last "


def passes_of_other_commits_are_named(folder):
    def status():
        with contextlib.redirect_stdout(io.StringIO()) as output:
            assert not print_status(jobs, "second")
        return output.getvalue()

    jobs = [job(folder, "early"), job(folder, "torn"), job(folder, "bad", "exit(1)"), job(folder, "late")]
    report_of(jobs[:3])
    path_of(jobs[1]).write_text("")
    assert re.search(r"older +plain: early +ok +first .*remains plain: bad +FAIL +first .*late +never ran", status(), re.S)
    report = report_of(jobs, resume=True, commit="second")
    assert "early (first)" in report and "1 of the passes are from other commits\n3 passed, 1 failed" in report, report
    assert status().endswith("\n2 passed at second, 1 at other commits, 1 remain\n"), status()


def the_parts_hold_each_test_once(_folder):
    known = [Test("test-%02d" % n, frozenset(["release" if n % 4 else "ordinary"]), (), {}, (), n % 3, n % 5 > 0) for n in range(30)]
    for count in 1, 6, 40:
        parts = [chosen_tests(known[::(-1) ** number], argparse.Namespace(run="release", topic=[], soak=None, fast=False, part=(number, count)))
                 for number in range(1, count + 1)]
        assert sorted(test.name for part in parts for test in part) == [test.name for test in known if "release" in test.suites]
        assert max(map(len, parts)) - min(map(len, parts)) <= 1


def a_patch_takes_the_marked_rows_and_its_topics(_folder):
    rows = {"article-rpm": "release patch", "article-ansible": "release", "watch-long": "release", "watch-short": "ordinary",
            "watch_unit": "unit", "kv_unit": "unit"}
    known = [Test(name, frozenset(suites.split()), (), {}, (), 1, True) for name, suites in rows.items()]
    for run, topics, names, builds_all in [("patch", [], "article-rpm", False),
                                           ("patch", ["watch"], "article-rpm watch-long watch_unit", False),
                                           ("release", ["watch"], "watch-long watch_unit", False),
                                           ("release", [], "article-rpm article-ansible watch-long watch_unit kv_unit", True)]:
        options = argparse.Namespace(run=run, topic=topics, soak=None, fast=False, part=(1, 1))
        assert [test.name for test in chosen_tests(known, options)] == names.split()
        assert ("all" in foreign_command(known, options)) == builds_all


def a_row_needs_only_the_programs_that_it_names(_folder):
    def needs(script, *arguments):
        return needs_of([str(TESTS / "integration" / script), *arguments])

    assert not needs("article/tarball_test.py")
    assert needs("docker/compose_test.py") == {"docker", "docker-compose", "etcd-3.7", "etcdctl-3.7"}
    assert needs("archive/releases_test.py") == {foreign.PREVIOUS} and "minio" in needs("archive/versioned_test.py")
    assert needs("lifecycle/upgrade_test.py", "b46ba1e") == {"coracle-b46ba1e", foreign.PREVIOUS}


with tempfile.TemporaryDirectory() as work:
    run_cases([every_end_is_counted, an_unlisted_skip_fails_only_a_strict_run, the_cpu_time_of_children_counts,
               an_interrupted_run_goes_on, a_failure_names_the_seed_of_its_threads, the_parts_hold_each_test_once,
               a_patch_takes_the_marked_rows_and_its_topics, a_row_needs_only_the_programs_that_it_names,
               passes_of_other_commits_are_named], Path(work))

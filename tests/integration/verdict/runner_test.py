#!/usr/bin/env python3
"""What scripts/test.sh makes of tests that pass, fail, skip, hang or are interrupted. Small programs play them."""
import argparse
import contextlib
import io
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import foreign
from harness.foreign_needs import TESTS, needs_of
from harness.verdict import run_cases

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts/testing"))
from pool import TESTS_AT_ONCE, Job, Verdict, run_jobs
from record import path_of, print_status, run_recorded, save_times
from run_tier import chosen_tests, foreign_command, scheduled
from schedule import Machine, Measured
from tally import Tally
from tiers import Test
from times import by_load, demand, print_plan, read_times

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


def options_of(run, topics=(), part=(1, 1), case=None):
    return argparse.Namespace(run=run, topic=topics, soak=None, fast=False, part=part, case=case)


def the_parts_hold_each_test_once(_folder):
    known = [Test("test-%02d" % n, frozenset(["release" if n % 4 else "ordinary"]), (), {}, (), n % 3, n % 5 > 0) for n in range(30)]
    for count in 1, 6, 40:
        for run, tier in ("release", "release"), ("full", "ordinary"):
            parts = [chosen_tests(known[::(-1) ** number], options_of(run, part=(number, count)), {}) for number in range(1, count + 1)]
            assert sorted(test.name for part in parts for test in part) == [test.name for test in known if tier in test.suites]
            assert run == "release" or max(map(len, parts)) - min(map(len, parts)) <= 1


def the_parts_of_a_release_follow_the_measured_times(_folder):
    known = [Test(name, frozenset(["release"]), (), {}, (), 450, True) for name in "abcd"]
    times = {("asan", name): Measured(300 if name == "c" else 100, 0) for name in "abcd"}
    parts = [chosen_tests(known, options_of("release", part=(number, 2)), times) for number in (1, 2)]
    assert ["".join(test.name for test in part) for part in parts] == ["c", "abd"]


def only_a_release_heeds_the_measured_times(folder):
    jobs = [job(folder, "lone", timeout_s=99, is_parallel=False), job(folder, "short", timeout_s=1), job(folder, "long")]
    times = {it.key(): Measured(100 / it.test.timeout_s, 10**6) for it in jobs}
    lone, short, long = jobs
    for run in "essential", "full", "patch":
        order, choose = scheduled(jobs, options_of(run), times)
        assert order == [long, short, lone]
        assert choose([short], [long] * (TESTS_AT_ONCE - 1)) == 0 and choose([short], [long] * TESTS_AT_ONCE) is None
        assert choose([lone, short], [long]) is None and choose([short], [lone]) is None
    order, choose = scheduled(jobs, options_of("release"), times)
    assert order == [short, long, lone] and choose([long], [short]) is None


def an_idle_row_overtakes_a_busy_one(folder):
    """The first row ends only after the last has run, and the second must not start before that."""
    jobs = [job(folder, "first", "open('pipe').read(); open('ended', 'w')"), job(folder, "second", "open('ended')"),
            job(folder, "idle", "open('pipe', 'w')")]
    os.mkfifo(folder / "plain/pipe")
    times = dict(zip(map(Job.key, jobs), [Measured(3600, 3600), Measured(1800, 1800), Measured(900, 9)]))
    machine = Machine(2, 16 << 30)
    assert [result.verdict for result in run_jobs(*by_load(jobs[::-1], times, machine))] == [Verdict.OK] * 3
    with contextlib.redirect_stdout(io.StringIO()) as output:
        print_plan(jobs, times, machine)
    assert "3 tests take 1.5 hours" in output.getvalue() and "not measured" not in output.getvalue(), output.getvalue()


def only_whole_passes_are_saved(folder):
    jobs = [job(folder, "new, with spaces", "import time\nwhile time.process_time() < 0.3: pass"), job(folder, "broken", "exit(1)"),
            job(folder, "partial", "print('SKIPPED PART: no IPv6')"), job(folder, "skipping", "exit(77)"), job(folder, "unreached")]
    path = folder / "times.txt"
    path.write_text("# head\nplain\tbroken\t7.0\t1.0\nplain\tgone\t8.0\t1.0\nplain\tnew, with spaces\t9.0\t0.0\n")
    report_of(jobs[:-1])
    with contextlib.redirect_stdout(io.StringIO()):
        save_times(jobs, path)
    times = dict(read_times(path))
    assert times.pop(jobs[0].key()).cpu_s >= 0.3 and times == {("plain", "broken"): Measured(7, 1)}, times
    assert path.read_text().startswith("# head\n")
    read_times()  # the repository's file parses


def hosts_in_namespaces_have_a_fixed_weight(_folder):
    for script, load in {"article/rpm_test.py": 70, "ansible/deploy_test.py": 70, "docker/compose_test.py": 70,
                         "kubernetes/helm_states_test.py": 70, "archive/kills_test.py": 1}.items():
        test = Test("row", frozenset(), (sys.executable, str(TESTS / "integration" / script)), {}, (), 450, True)
        assert demand(test, "plain", {("plain", "row"): Measured(100, 1)}).load == load, script


def a_patch_takes_the_marked_rows_and_its_topics(_folder):
    rows = {"article-rpm": "release patch", "article-ansible": "release", "watch-long": "release", "watch-short": "ordinary",
            "watch_unit": "unit", "kv_unit": "unit"}
    known = [Test(name, frozenset(suites.split()), (), {}, (), 1, True) for name, suites in rows.items()]
    for run, topics, names, builds_all in [("patch", [], "article-rpm", False),
                                           ("patch", ["watch"], "article-rpm watch-long watch_unit", False),
                                           ("release", ["watch"], "watch-long watch_unit", False),
                                           ("release", [], "article-rpm article-ansible watch-long watch_unit kv_unit", True)]:
        options = options_of(run, topics)
        assert [test.name for test in chosen_tests(known, options, {})] == names.split()
        assert ("all" in foreign_command(known, options)) == builds_all


def a_topic_has_all_kinds_of_tests(_folder):
    rows = {"watch-live": "ordinary", "mvcc_watch_test": "unit", "replica lease": "unit", "sim-leases": "ordinary",
            "sim-seeds": "ordinary topic-watch", "kv-answers": "ordinary"}
    known = [Test(name, frozenset(suites.split()), (), {}, (), 1, True) for name, suites in rows.items()]
    for topic, names in (("watch", {"watch-live", "mvcc_watch_test", "sim-seeds"}), ("lease", {"replica lease", "sim-leases"}),
                         ("sim-leases", {"sim-leases"})):
        assert {test.name for test in chosen_tests(known, options_of("full", [topic]), {})} == names


def one_case_runs_alone(folder):
    script, program = Path(folder, "cases_test.py"), Path(folder, "cases_test.c")
    script.write_text("from harness.verdict import *\ndef one(): pass\ndef other(): assert 0\nrun_cases([one, other])\n")
    program.write_text("cmocka_unit_test_setup(\n    one, set_up), cmocka_unit_test(one_more)")
    known = [Test(name, frozenset(["ordinary"]), words, {}, (), 1, True, (str(source),))
             for name, words, source in (("first", ("one",), script), ("second", ("other",), script), ("unit", (), program))]
    for case, names in (("one", ["first", "unit"]), ("one_more", ["unit"]), ("on", [])):
        assert [test.name for test in chosen_tests(known, options_of("full", case=case), {})] == names
    for case, status in (("one", 0), ("other", 1), ("none", 77)):
        done = subprocess.run([sys.executable, script], env=os.environ | {"CORACLE_TEST_CASE": case}, capture_output=True)
        assert done.returncode == status, done


def a_row_needs_only_the_programs_that_it_names(_folder):
    def needs(script, *arguments):
        return needs_of([str(TESTS / "integration" / script), *arguments])

    assert not needs("article/tarball_test.py")
    assert needs("docker/compose_test.py") == {"docker", "docker-compose", "etcd-3.7", "etcdctl-3.7"}
    assert needs("archive/releases_test.py") == {foreign.PREVIOUS} and "minio" in needs("archive/versioned_test.py")
    assert "etcd-3.5" in needs("origin/forced_learner_test.py", "etcd-3.5") - needs("origin/forced_learner_test.py")


with tempfile.TemporaryDirectory() as work:
    run_cases([every_end_is_counted, an_unlisted_skip_fails_only_a_strict_run, the_cpu_time_of_children_counts,
               an_interrupted_run_goes_on, a_failure_names_the_seed_of_its_threads, the_parts_hold_each_test_once,
               a_patch_takes_the_marked_rows_and_its_topics, a_row_needs_only_the_programs_that_it_names,
               a_topic_has_all_kinds_of_tests, one_case_runs_alone,
               passes_of_other_commits_are_named, the_parts_of_a_release_follow_the_measured_times,
               only_a_release_heeds_the_measured_times,
               an_idle_row_overtakes_a_busy_one, only_whole_passes_are_saved, hosts_in_namespaces_have_a_fixed_weight], Path(work))

"""How a test ends. Faults that no assertion sees are collected here, and turn the exit status into 1."""
import atexit
import concurrent.futures
import glob
import os
import re
import secrets
import signal
import sys
import tempfile
import threading
import time
import traceback

SKIP = 77  # the exit status that the test runner counts as skipped

# Each sanitized process writes its reports to REPORTS.PROGRAM.PID, whoever runs it and wherever its output goes.
REPORTS = os.path.join(tempfile.gettempdir(), "coracle-report-" + secrets.token_hex(8))
SANITIZER_OPTIONS = {
    # Without verify_asan_link_order=0 a program refuses to start if another library is preloaded.
    "ASAN_OPTIONS": "halt_on_error=1:abort_on_error=1:verify_asan_link_order=0",
    # Beside the address sanitizer, gcc's runtime writes only the summary to log_path, and the rest to stderr.
    "UBSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:print_stacktrace=1:print_summary=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1",
}

LOST_THREAD = re.compile(r"==Unable to get registers from thread \d+\.$")

_faults = []


def skip(reason):
    """Ends the whole test as skipped."""
    print("SKIP:", reason)
    sys.exit(SKIP)


def skip_part(reason):
    """Says that a part of the test is left out. scripts/test.sh counts these lines."""
    print("SKIPPED PART:", reason, flush=True)


def fail(fault):
    """Lets the test go on, but not pass."""
    _faults.append(fault)
    print("FAULT:", fault, file=sys.stderr, flush=True)


def leave(status=0):
    """Ends a test that used Debian's gRPC. Python's own end frees what that library's threads still use, and now
    and then one of them crashes."""
    atexit._run_exitfuncs()
    _exit(status or 0)


_found_case = []  # for each call of run_cases under CORACLE_TEST_CASE


def run_cases(cases, *args, only=(), at_once=1):
    """Calls each function with the arguments, or those that `only` and CORACLE_TEST_CASE name.
    Cases that have clusters of their own and
    mostly wait can run several at once."""
    def run(case):
        begin = time.monotonic()
        result = case(*args)
        print("ok %s (%.1f s)" % (case.__name__, time.monotonic() - begin), result or "", flush=True)

    unknown = set(only) - {case.__name__ for case in cases}
    assert not unknown, "no such cases: %s" % sorted(unknown)
    chosen = [case for case in cases if not only or case.__name__ in only]
    if wanted := os.environ.get("CORACLE_TEST_CASE"):
        chosen = [case for case in chosen if case.__name__ == wanted]
        _found_case.append(bool(chosen))
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        list(pool.map(run, chosen) if at_once > 1 else (run(case) for case in chosen))  # map would hide a StopIteration


def install():
    for name, options in SANITIZER_OPTIONS.items():
        given = [os.environ[name]] if os.environ.get(name) else []
        os.environ[name] = ":".join(given + [options, "log_exe_name=1", "log_path=" + REPORTS])
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:  # as in a shell's background job; children would inherit it
        signal.signal(signal.SIGINT, signal.default_int_handler)
    threading.excepthook = _thread_failed
    atexit.register(_conclude)  # the first to be registered runs last, after all members have stopped


def _thread_failed(failure):
    lines = traceback.format_exception(failure.exc_value)
    fail("a thread raised %s\n%s" % (lines[-1].strip(), "".join(lines)))


def _conclude():
    for path in sorted(glob.glob(REPORTS + ".*")):
        with open(path, errors="replace") as f:
            report = f.read(20000)
        os.unlink(path)
        # A process that was killed just as it opened the file has left it empty. If it was killed during the leak
        # check, the checker says only that it has lost the threads.
        if any(line and not LOST_THREAD.search(line) for line in report.splitlines()):
            summary = [line for line in report.splitlines() if line.startswith("SUMMARY: ")]
            fail("a sanitizer reported in %s: %s\n%s" % (path[len(REPORTS) + 1:], "".join(summary[:1]), report))
    if _faults:
        for fault in _faults:
            print("FAILED:", fault.splitlines()[0], file=sys.stderr)
        _exit(1)  # nothing else lets an exit function change the status
    if _found_case and not any(_found_case):
        print("these arguments do not run that case", file=sys.stderr)
        _exit(SKIP)


def _exit(status):
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)

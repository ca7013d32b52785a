#!/usr/bin/env python3
"""The harness itself: each of its faults fails a test that asserts nothing, however that test ends.

    faults_test.py ETCD FAULTY SANITIZERS
"""
import sys

from harness.programs import run
from harness.verdict import skip_part

ETCD, FAULTY, SANITIZERS = sys.argv[1:4]
BEGINNING = """
import os, resource, signal, subprocess, threading
from harness import cluster, verdict
from harness.waiting import wait_for
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
ETCD, FAULTY = %r, %r

def start(*words):
    member = cluster.Cluster(ETCD).members[0]
    if words:
        member.args = lambda: words
    member.start().wait_for_log("ready to serve")
    return member

def at_stop(command):
    return start("sh", "-c", "trap '%%s' TERM; echo ready to serve; while :; do sleep 0.1; done" %% command)

def ended(member):
    wait_for(lambda: not member.alive(), "its end")
    return member
""" % (ETCD, FAULTY)

# A test, and what its output must say; None if it must pass.
TESTS = [
    ("m = start(); m.stop(); m.start().kill(); m.start()", None),
    ("m = start(); m.signal(signal.SIGABRT); m.wait_exit(-signal.SIGABRT)", None),
    ("subprocess.run([FAULTY, 'nothing'], check=True)", None),
    ("m = start(); m.signal(signal.SIGABRT); ended(m)", "m0 ended unexpectedly with status -6"),
    ("m = start(); os.kill(m.process.pid, signal.SIGKILL); ended(m).start()", "m0 ended unexpectedly with status -9"),
    ("at_stop('kill -ABRT $$')", "m0 ended unexpectedly with status -6"),
    ("at_stop('exit 1').stop()", "m0 ended unexpectedly with status 1"),
    ("at_stop('').stop(timeout_s=0.2)", "m0 did not stop"),
    ("subprocess.run([FAULTY, 'use-after-free'], capture_output=True)", "heap-use-after-free"),
    ("subprocess.run([FAULTY, 'overflow'], capture_output=True)", "UndefinedBehaviorSanitizer"),
    ("t = threading.Thread(target=lambda: 1 / 0); t.start(); t.join()", "a thread raised ZeroDivisionError"),
]
ENDS = {"": 0, "verdict.leave(0)": 0, "verdict.skip('the rest')": 77}


def main():
    for test, fault in TESTS:
        if "FAULTY" in test and SANITIZERS != "address,undefined":
            skip_part("a build without the sanitizers: " + test)
            continue
        for end, status in ENDS.items():
            done = run(sys.executable, "-c", "\n".join([BEGINNING, test, end]), status=1 if fault else status)
            assert not fault or any(line.startswith("FAILED: ") and fault in line
                                    for line in done.stderr.splitlines()), (test, end, done.stderr)


if __name__ == "__main__":
    main()

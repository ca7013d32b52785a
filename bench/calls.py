"""Runs the program in load/, which calls etcd, ZooKeeper, Consul or the floor."""
import json
import subprocess
from contextlib import AbstractContextManager

from measure import Report

from harness import foreign


def make_calls(meter: AbstractContextManager[object], **flags: object) -> Report:
    """`meter` encloses the calls, without their preparation."""
    command = [foreign.build("load"), *("-%s=%s" % flag for flag in flags.items())]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline(), "%r did not begin" % command
        with meter:
            output, _ = process.communicate(b"\n")
    assert process.returncode == 0, "%r failed" % command
    return json.loads(output)

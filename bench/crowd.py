"""Runs tests/interop/client37/crowd: many watchers or connections of etcd's Go client."""
import contextlib
import functools
import json
import os
import subprocess
from collections.abc import Iterator

from measure import ROOT, Report

from harness import golang


@functools.cache
def program() -> str:
    folder = os.path.join(ROOT, "build", "bench")
    os.makedirs(folder, exist_ok=True)
    path, reason = golang.build("client37", "crowd", folder)
    assert path, reason
    return str(path)


@contextlib.contextmanager
def crowd(load: str, **flags: object) -> Iterator[Report]:
    """Gives the load's report. Its connections stay open until the block ends."""
    command = [program(), *("-%s=%s" % flag for flag in flags.items()), load]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        line = process.stdout.readline()
        assert line, "%r failed" % command
        yield json.loads(line)

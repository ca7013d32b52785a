"""Runs tests/interop/programs/client37/crowd: many watchers or connections of etcd's Go client."""
import contextlib
import json
import subprocess
from collections.abc import Iterator

from measure import Report

from harness import foreign


@contextlib.contextmanager
def crowd(load: str, **flags: object) -> Iterator[Report]:
    """Gives the load's report. Its connections stay open until the block ends."""
    command = [foreign.build("go-crowd"), *("-%s=%s" % flag for flag in flags.items()), load]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        line = process.stdout.readline()
        assert line, "%r failed" % command
        yield json.loads(line)

"""What src/tools/objects/objects.h promises of every kind of storage. The tests take objects_shell as their argument."""
import concurrent.futures
import os
import random
import subprocess
import sys
import time

from harness.programs import clean_environment
from harness.waiting import PATIENCE_S

SHELL = os.path.abspath(sys.argv[1])
PART_BYTES = 8 << 20
LARGE = random.Random(1).randbytes(PART_BYTES + 1000)
ODD_NAME = "a b+c&d=e%2F?#<é>'~"


class Place:
    def __init__(self, place, settings=(), patience_s=PATIENCE_S):
        self.place, self.settings, self.patience_s = str(place), dict(settings), patience_s

    def having(self, patience_s=PATIENCE_S, **settings):
        return Place(self.place, self.settings | settings, patience_s)

    def start(self, *words):
        return subprocess.Popen([SHELL, "%d" % (1000 * self.patience_s), self.place, *words], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_environment(**self.settings))

    def attempt(self, *words, content=b""):
        """(stdout, the failure or "")"""
        process = self.start(*words)
        out, failure = process.communicate(content, 10 * PATIENCE_S)
        assert process.returncode == bool(failure), (process.returncode, failure)
        return out, failure.decode()

    def do(self, *words, content=b""):
        out, failure = self.attempt(*words, content=content)
        assert not failure, failure
        return out

    def refuses(self, error, *words, content=b""):
        failure = self.attempt(*words, content=content)[1]
        assert failure.startswith(error + ": cannot ") and failure.count("\n") == 1, failure
        return failure

    def entries(self, folder, after=""):
        return [line.split("\t") for line in self.do("list", folder, after).decode().splitlines()]

    def names(self, folder, after=""):
        return [entry[0] for entry in self.entries(folder, after)]


def check_objects(place):
    for name, content in ("empty", b""), ("deep/er/" + ODD_NAME, b"odd"), ("large", LARGE):
        place.do("put", name, content=content)
        assert "%s/%s" % (place.place, name) in place.refuses("ERR_EXISTS", "put", name, content=content + b"!")
        assert place.do("get", name) == content
    (name, size, modified), = place.entries("deep/er")
    assert (name, size) == (ODD_NAME, "3") and abs(int(modified) - time.time()) < 3600
    assert place.names("") == ["deep/", "empty", "large"]
    assert place.names("", "deep/") == place.names("", "e") == ["empty", "large"]
    assert place.names("missing") == []
    for _ in range(2):
        place.do("delete", "large")
    assert place.place + "/large" in place.refuses("ERR_NOT_FOUND", "get", "large")
    for name in "../up", "a//b", "/a", "a/", ".hidden", "line\nbreak", "n" * 256:
        place.refuses("ERR_SYNTAX", "put", name)


def check_pages(place, count):
    place.do("fill", "many", str(count))
    names = ["%06d" % i for i in range(count)]
    assert place.names("many") == names
    assert place.names("many", names[2]) == names[3:]
    place.do("put", "many/" + ODD_NAME)
    place.do("delete", *("many/" + name for name in [*names[:3], ODD_NAME, "missing"]))
    assert place.names("many") == names[3:]


def check_one_winner(place):
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        failures = list(pool.map(lambda i: place.attempt("put", "race/one", content=b"%d" % i)[1], range(6)))
    assert sorted(failure.split(":")[0] for failure in failures) == [""] + 5 * ["ERR_EXISTS"], failures
    assert place.do("get", "race/one") == b"%d" % failures.index("")

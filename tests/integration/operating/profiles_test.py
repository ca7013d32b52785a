"""/debug/pprof: profiles name the functions that use the time and the memory."""
import concurrent.futures
import gzip
import os
import pathlib
import socket
import subprocess

from harness import raw
from harness.client import b64
from harness.cluster import Cluster
from harness.foreign import find_go
from harness.verdict import skip
from harness.waiting import wait_for

from common import ETCD, ask, every, post, run

MIB = 1 << 20
HANDLER = "http_request"  # called through a pointer, so no compiler inlines it


def numbers(packed):
    at = 0
    while at < len(packed):
        number, at = raw.read_varint(packed, at)
        yield number


def profile(member, page):
    """[(the functions of a stack, its values by name)]"""
    status, body, _ = ask(member, "GET", "/debug/pprof/" + page)
    assert status == 200, body
    data, one = gzip.decompress(body), raw.number_of
    strings = [text.decode() for text in every(data, 6)]
    kinds = [strings[one(kind, 1)] for kind in every(data, 1)]
    functions = {one(f, 1): strings[one(f, 2)].split(".")[0] for f in every(data, 5)}  # without gcc's suffixes
    places = {one(place, 1): functions.get(one(one(place, 4, b""), 1)) for place in every(data, 4)}
    return [([places[n] for n in numbers(one(sample, 1, b""))], dict(zip(kinds, numbers(one(sample, 2)), strict=True)))
            for sample in every(data, 2)]


def total(samples, function, kind):
    return sum(values[kind] for stack, values in samples if function in stack)


def off_by_default():
    with Cluster(ETCD) as cluster:
        assert ask(cluster.members[0], "GET", "/debug/pprof/heap")[0] == 404


def cpu_and_threads():
    with Cluster(ETCD, flags=["--enable-pprof"]) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        member, key = cluster.members[0], b64(bytes(MIB))

        def finds_the_work():
            taken = pool.submit(profile, member, "profile?seconds=1")
            while not taken.done():
                post(member, "kv/range", key=key)
            return total(taken.result(), HANDLER, "cpu")
        wait_for(finds_the_work, "CPU time in the gateway", 120)
        wait_for(lambda: total(profile(member, "goroutine"), "main", "goroutine") == 1, "the main thread's stack")
        wait_for(lambda: b"@ store\n" in ask(member, "GET", "/debug/pprof/goroutine?debug=1")[1], "the store's thread")
        assert b"heap" in ask(member, "GET", "/debug/pprof/")[1]
        assert ask(member, "GET", "/debug/pprof/mutex")[0] == 404


def a_client_that_leaves_ends_its_profile():
    with Cluster(ETCD, flags=["--log-level=debug"]) as cluster:
        member = cluster.members[0]
        with socket.create_connection(member.client.split(":")) as first:
            first.sendall(b"GET /debug/pprof/profile?seconds=600 HTTP/1.1\r\nHost: x\r\n\r\n")
            tasks = pathlib.Path("/proc/%d/task" % member.process.pid)
            wait_for(lambda: any("(profile) S" in stat.read_text() for stat in tasks.glob("*/stat")),
                     "the first profile's thread waits for samples")
            assert ask(member, "GET", "/debug/pprof/profile")[:2] == (500, b"profiling already in use\n")
        wait_for(lambda: ask(member, "GET", "/debug/pprof/profile?seconds=1")[0] == 200, "another profile")


def heap():
    with Cluster(ETCD, flags=["--enable-pprof"]) as cluster:
        member = cluster.members[0]
        for _ in range(40):
            post(member, "kv/range", key=b64(bytes(MIB)))
        samples = profile(member, "heap")
        assert 40 * MIB < total(samples, HANDLER, "alloc_space") < 240 * MIB
        assert total(samples, HANDLER, "inuse_space") < 4 * MIB
        if os.environ.get("WITH_GO_PPROF"):
            go = find_go() or skip("Go is not installed")
            for page in ("allocs", "goroutine", "profile?seconds=1"):
                top = subprocess.check_output(
                    [go, "tool", "pprof", "-top", "http://%s/debug/pprof/%s" % (member.client, page)],
                    env=dict(os.environ, PPROF_TMPDIR=cluster.dir), text=True)
                assert ("Type: cpu" if "profile" in page else "main") in top, top


run(off_by_default, cpu_and_threads, a_client_that_leaves_ends_its_profile, heap)

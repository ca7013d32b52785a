"""etcdctl top and etcdctl du. etcd has no top, and against etcd du reads all keys."""
import base64
import contextlib
import http.client
import json
import os
import resource
import shutil
import subprocess
import sys
import time
from functools import partial

from large import QUOTA, fill
from live import beside_writes, over_turns
from measure import MEGABYTE_KIB, Bench, Cluster, Figures, Group, Member, Row, memory_kib, post, wait_for

from harness.cluster import is_go_program

SIZES = {"du": (1_000_000, 1), "du_10m": (10_000_000, 10)}  # keys, and the seconds that du may take
LIGHT_CLIENTS = 5000
HEAVY_RATE = 500
PATH_KEYS = {"key_prefix": "/registry/pods/default/", "key_bytes": 48, "key_space": 1000}
LOADS: dict[str, dict[str, object]] = {
    "range": {"kind": "range", "serializable": True},
    "put": {"kind": "put"},
    "watch": {"kind": "put", "watchers": 100, "watch_one": True, "watch_streams": 10, "key_space": 1, "streams": 1},
}

ROWS = [
    Row("top_range", "Counting for `top`: share of the instructions of a serializable Range", "%", limit=2),
    Row("top_put", "… of a Put", "%", limit=2),
    Row("top_watch", "… of a Put that 100 streams watch", "%", limit=2),
    Row("top_found", "A client with 500 calls a second, among 5,000 with one: first in `top` after", "s", limit=5),
    Row("top_memory", "… memory that 20,000 more clients and prefixes add", "MB", limit=2),
] + [row for group, (keys, limit_s) in SIZES.items() for row in [
    Row(group + "_fresh", f"`du` of {keys:,} keys (64 B, 32 B): time", "s", limit=limit_s),
    Row(group + "_history", "… with an older version of each", "s", limit=limit_s),
    Row(group + "_time", "… the same, beside 2,000 Puts a second", "s"),
    Row(group + "_p99", "… p99 of these Puts", "ms"),
    Row(group + "_moved", "… the same / before", "×", limit=1.1),
]]


# ── top ──────────────────────────────────────────────────────────────────────────────────────


def run_under_callgrind(member: Member) -> None:
    """It counts instructions, whatever else the machine does."""
    command = ["valgrind", "--tool=callgrind", "--compress-strings=no", "--compress-pos=no",
               "--callgrind-out-file=" + member.dir + ".counts", *member.args()]
    member.args = lambda: command


def percent_in_top(path: str) -> float:
    """Of the instructions in a callgrind file, those of front/top* and of what it calls. A line of costs that follows
    `calls=` holds all that the call took."""
    def is_top(name: str) -> bool:
        return "front/top" in name

    total = in_top = 0
    function_file = line_file = called_file = ""
    is_call = False
    with open(path, errors="replace") as lines:
        for line in lines:
            tag, _, value = line.partition("=")
            if tag == "fl":
                function_file = line_file = value
            elif tag == "fn":
                line_file = function_file
            elif tag in ("fi", "fe"):
                line_file = value
            elif tag in ("cfi", "cfl"):
                called_file = value
            elif tag == "calls":
                is_call = True
            elif line[0].isdigit():
                cost = int((line.split() + ["0"])[1])
                total += 0 if is_call else cost
                if (is_top(function_file) or is_top(line_file)) and not (is_call and is_top(called_file or line_file)):
                    in_top += cost
                is_call, called_file = False, ""
    assert in_top, "the server has no line tables"
    return 100 * in_top / total


def counting_cost(binary: str, bench: Bench, quick: bool) -> Figures:
    """The kernel's work is not counted, so the share of the throughput is smaller still."""
    figures = {}
    for name, options in LOADS.items():
        cluster = Cluster(binary, 1, ["--unsafe-no-fsync"])
        member = cluster.members[0]
        run_under_callgrind(member)
        with cluster:
            bench.run([member], kind="put", sequential=True, total=1000, warm_up=0, **PATH_KEYS)
            total = (30000 if quick else 200000) // (20 if name == "watch" else 1)
            bench.run([member], total=total, warm_up=0, duration=300, **PATH_KEYS | options)
            member.stop()
            figures["top_" + name] = percent_in_top(member.dir + ".counts")
    return figures


def connect(member: Member, number: int) -> http.client.HTTPConnection:
    """Each number has a loopback address of its own."""
    address = "127.1.%d.%d" % (number // 250, 1 + number % 250)
    return http.client.HTTPConnection(member.client, source_address=(address, 0))


def read(connection: http.client.HTTPConnection, number: int) -> None:
    key = base64.b64encode(b"/clients/%d/key" % number).decode()
    connection.request("POST", "/v3/kv/range", json.dumps({"key": key, "serializable": True}).encode())
    connection.getresponse().read()


def heavy_among_light(binary: str, bench: Bench, quick: bool) -> Figures:
    """The light clients have been there for long, and go on. The heavy one is the load generator, at 127.0.0.1."""
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with Cluster(binary, 1) as cluster, contextlib.ExitStack() as stack:
        member = cluster.members[0]
        light = [stack.enter_context(contextlib.closing(connect(member, i))) for i in range(LIGHT_CLIENTS)]

        def one_second() -> None:
            end = time.monotonic() + 1
            for number, connection in enumerate(light):
                read(connection, number)
            time.sleep(max(0, end - time.monotonic()))

        def heavy_is_first() -> bool:
            one_second()
            first = post(member, "coracle/top", limit=1)["rows"][0]
            return bool(first["address"] == "127.0.0.1" and int(first["calls"]) >= HEAVY_RATE // 2)

        for _ in range(3 if quick else 60):
            one_second()
        begin = time.monotonic()
        load = bench.begin([member], kind="range", rate=HEAVY_RATE, connections=1, warm_up=0, duration=300)
        wait_for(heavy_is_first, "top finds the heavy client")
        found_s = time.monotonic() - begin
        bench.end(load)
        before_kib = memory_kib(member)
        for number in range(LIGHT_CLIENTS, 5 * LIGHT_CLIENTS):
            with contextlib.closing(connect(member, number)) as connection:
                read(connection, number)
        grown_kib = memory_kib(member) - before_kib
    return {"top_found": found_s, "top_memory": grown_kib / MEGABYTE_KIB}


def group_top(binary: str, bench: Bench, quick: bool) -> Figures:
    if is_go_program(binary):
        return {}
    figures = heavy_among_light(binary, bench, quick)
    if not shutil.which("valgrind"):
        print("  without valgrind, the cost of counting is left out", file=sys.stderr)
        return figures
    return figures | counting_cost(binary, bench, quick)


# ── du ───────────────────────────────────────────────────────────────────────────────────────


def du_s(member: Member, bench: Bench, keys: int) -> float:
    begin = time.monotonic()
    done = subprocess.run([bench.ctl, "--endpoints", member.client, "du", "-w", "json"],
                          capture_output=True, check=False)
    took_s = time.monotonic() - begin
    assert done.returncode == 0 and json.loads(done.stdout)["total"]["keys"] == keys, done
    return took_s


def group_du(group: str, binary: str, bench: Bench, quick: bool) -> Figures:
    keys = SIZES[group][0] // (10 if quick else 1)
    with Cluster(binary, 1, QUOTA) as cluster:
        member = cluster.members[0]
        measure = partial(du_s, member, bench, keys)

        def again_and_again() -> float:
            """One walk is too short for a p99."""
            times = [measure()]
            while sum(times) < bench.seconds:
                times.append(measure())
            return sum(times) / len(times)

        figures = {}
        for name in "fresh", "history":
            fill(member, bench, 0, keys, 32)
            os.sync()
            figures[group + "_" + name] = measure()
        return figures | over_turns(group, quick, partial(beside_writes, member, bench, keys, again_and_again))


GROUPS: dict[str, Group] = {"top": group_top} | {group: partial(group_du, group) for group in SIZES}

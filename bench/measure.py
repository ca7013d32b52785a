"""What every group of measurements uses: rows of the table, the load generator, looks at a member."""
import base64
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Generator, Iterator
from dataclasses import dataclass
from typing import Any, Callable

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.append(os.path.join(ROOT, "tests"))
from harness.cluster import Cluster, Member, http_get
from harness.waiting import wait_for

MEGABYTE_KIB = 1000 * 1000 / 1024
TURN = {"warm_up": 0.2, "duration": 0.5}  # in seconds

Figures = dict[str, float]  # by the key of their row
Report = dict[str, float]  # what etcd-bench prints
Turns = Generator[Figures, None, None]  # of a group whose members stay up while the other programs take their turns
Group = Callable[[str, "Bench", bool], Figures | Turns]  # takes the server's path, and whether to be quick


@dataclass
class Row:
    """One figure. Its goal is a ratio to the other server's figure, or a limit of its own."""
    key: str
    name: str
    unit: str
    ratio: float | None = None
    limit: float | None = None
    more_is_better: bool = False

    def goal(self) -> str:
        sign = "≥" if self.more_is_better else "≤"
        if self.limit is not None:
            return "%s %g %s" % (sign, self.limit, self.unit)
        return "" if self.ratio is None else "%s %.3g ×" % (sign, self.ratio)

    def met(self, ours: float, ratio: float | None) -> bool | None:
        value, goal = (ratio, self.ratio) if self.limit is None else (ours, self.limit)
        if value is None or goal is None:
            return None
        return value >= goal if self.more_is_better else value <= goal


@dataclass
class Load:
    """A running load generator, and the member whose log is shown if it fails."""
    process: subprocess.Popen[str]
    member: Member


class Bench:
    def __init__(self, binary: str, ctl: str, switch: str, slow_sync: str, quick: bool) -> None:
        self.binary = binary
        self.ctl = ctl
        self.switch = switch
        self.slow_sync = slow_sync
        self.seconds = 2 if quick else 5
        self.rounds = 1
        self.own_cpu_us: list[float] = []

    def begin(self, members: list[Member], **options: Any) -> Load:
        """A load on the members, which goes on by itself; end() gives its report."""
        options.setdefault("duration", self.seconds)
        options.setdefault("warm_up", 1)
        options.setdefault("endpoints", ",".join(m.client for m in members))
        command = [self.binary, "--json",
                   "--pids=" + ",".join(str(m.process.pid) for m in options.pop("watch", members))]
        for name, value in options.items():
            name = "--" + name.replace("_", "-")
            command.append(name if value is True else "%s=%s" % (name, value))
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        return Load(process, members[0])

    def wait(self, load: Load) -> Report:
        process = load.process
        output, errors = process.communicate(timeout=600)
        if process.returncode != 0:
            raise AssertionError("%r: %s\n%s\n%s" % (process.args, errors, output, load.member.log_tail(500)))
        report: Report = json.loads(output)
        self.own_cpu_us.append(report["own_cpu_us"])
        return report

    def end(self, load: Load) -> Report:
        """The report of what was measured up to now."""
        load.process.send_signal(signal.SIGINT)
        return self.wait(load)

    def run(self, members: list[Member], **options: Any) -> Report:
        """One load on the members; its report."""
        return self.wait(self.begin(members, **options))

    def turns(self, members: list[Member], **options: Any) -> Iterator[Report]:
        """A short load for each round."""
        return (self.run(members, **TURN | options) for _ in range(self.rounds))


def sync_times_s(count: int = 200, pause_s: float = 0) -> list[float]:
    """Of appends of 4 KiB with fdatasync, on the members' filesystem."""
    times = []
    with tempfile.NamedTemporaryFile() as f:
        os.posix_fallocate(f.fileno(), 0, 4096 * count)
        os.fsync(f.fileno())
        for i in range(count):
            begin = time.monotonic()
            os.pwrite(f.fileno(), b"x" * 4096, i * 4096)
            os.fdatasync(f.fileno())
            times.append(time.monotonic() - begin)
            time.sleep(pause_s)
    return times


def wait_for_disk() -> None:
    """After much memory or disk was freed, a virtual machine's disk may stall every two seconds, while the host
    takes that room back. Stalls in a measurement without background work would make any work look harmless."""
    os.sync()
    end = time.monotonic() + 30
    while max(sync_times_s(400, 0.005)) > 0.03 and time.monotonic() < end:
        pass


def healthy_since(member: Member, begin: float, timeout_s: float = 120) -> float:
    """Seconds from begin until the member says that it is healthy, asked each 2 ms."""
    host, port = member.client.split(":")
    request = b"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    while True:
        now = time.monotonic()
        assert now - begin < timeout_s, "not healthy in time: " + member.log_tail()
        assert member.alive(), "ended: " + member.log_tail()
        try:
            with socket.create_connection((host, int(port)), 1) as s:
                s.sendall(request)
                answer = b""
                while True:
                    piece = s.recv(4096)
                    if not piece:
                        break
                    answer += piece
                if b"200 OK" in answer and b'"true"' in answer:
                    return time.monotonic() - begin
        except OSError:
            pass
        time.sleep(0.002)


def post(member: Member, path: str, **message: object) -> Any:
    """A call through the JSON gateway."""
    body = json.dumps(message, default=lambda data: base64.b64encode(data).decode())
    try:
        with urllib.request.urlopen("http://%s/v3/%s" % (member.client, path), body.encode(), 300) as answer:
            return json.load(answer)
    except OSError as e:
        raise AssertionError("%s: %s" % (path, e)) from e


def memory_kib(member: Member) -> int:
    return member.memory_kib("RssAnon") + member.memory_kib("RssShmem")


def leader(cluster: Cluster) -> Member:
    def find() -> Member | None:
        for m in cluster.members:
            status, text = http_get("http://%s/metrics" % m.client)
            if status == 200 and re.search(r"^etcd_server_is_leader 1", text, re.M):
                return m
        return None
    return wait_for(find, "a leader")

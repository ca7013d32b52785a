"""Gateways and gRPC proxies as processes of a test, and what the tests of this folder share."""
import math
import os
import subprocess
import sys
import threading

from harness.cluster import Member, free_ports, http_get
from harness.raw import PUT, RANGE, Side, field, fields, number_of
from harness.verdict import leave
from harness.waiting import wait_for
from harness.watching import key_value

READY = {"gateway": "ready to proxy client requests", "grpc-proxy": "started gRPC proxy"}


def log_of(process):
    return process.log_tail(1 << 24)


def wait_log(process, text, count=1):
    wait_for(lambda: log_of(process).count(text) >= count or not process.alive(),
             lambda: "%r in\n%s" % (text, process.log_tail()), 60)
    assert log_of(process).count(text) >= count, process.log_tail()


class Proxy(Member):
    """In front of all members, unless the flags say otherwise. A context manager, which also checks
    that the proxy ends well."""

    def __init__(self, cluster, *flags, kind="grpc-proxy", binary=None):
        port, = free_ports(1)
        super().__init__(cluster, "%s-%d" % (kind, port), binary or cluster.members[0].binary, port, 0)
        self.kind, self.flags = kind, list(flags)
        if not any(flag.startswith("--endpoints=") for flag in flags):
            self.flags.append("--endpoints=" + cluster.endpoints())
        if kind == "grpc-proxy":
            self.flags[:0] = ["--advertise-client-url=" + self.client, "--data-dir=" + self.dir]

    def args(self):
        return [self.binary, self.kind, "start", "--listen-addr", self.client] + self.flags

    def __enter__(self):
        self.start()
        try:
            wait_log(self, READY[self.kind])
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, failure, *unused):
        try:
            self.stop(30)
        finally:
            self.kill()
        assert self.process.returncode == 0, self.log_tail(6000)

    def refusal(self):
        """What it says instead of starting."""
        done = subprocess.run(self.args(), capture_output=True, text=True, timeout=60)
        assert done.returncode == 1, done
        return done.stderr

    def assert_memory_below(self, size):
        """Its peak, without the program's files. Not under a sanitizer, which keeps what was freed."""
        if self.memory_kib("VmSize") < 1 << 30:
            peak = (self.memory_kib("VmHWM") - self.memory_kib("RssFile")) << 10
            assert peak < size, peak

    def own_metric(self, name):
        status, body = http_get("http://%s/proxy/metrics" % self.client, 20)
        assert status == 200, body
        return next(float(line.split()[1]) for line in body.splitlines() if line.startswith(name + " "))


def revision_of(answer):
    return number_of(number_of(answer, 1), 3)


def put(side, key, value=b"", lease=0):
    return revision_of(side.must(PUT, field(1, key) + field(2, value) + field(3, lease), 60))


def range_request(key, end=b"", serializable=False):
    return field(1, key) + field(2, end) + field(7, serializable)


def values_of(answer):
    return {kv[0]: kv[4] for kv in (key_value(v) for n, v, _ in fields(answer) if n == 2)}


def get(side, key, end=b"", serializable=False):
    """{key: value}"""
    return values_of(side.must(RANGE, range_request(key, end, serializable), 60))


class Writers:
    """Threads that put new keys under w/, each on its own connection, while the context lasts."""

    def __init__(self, endpoint, count=4):
        self.keys_max = math.inf  # a writer pauses when it has put so many
        self.acknowledged = [[] for _ in range(count)]
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(Side(endpoint), i), daemon=True)
                        for i in range(count)]

    def write(self, side, index):
        serial = 0
        while not self.stopping.wait(0.002):
            if len(self.acknowledged[index]) >= self.keys_max:
                continue
            serial += 1
            key = b"w/%d/%d" % (index, serial)
            if not side.call(PUT, field(1, key), 2)[1]:
                self.acknowledged[index].append(key)

    def wait_progress(self, what):
        goals = [len(keys) + 20 for keys in self.acknowledged]
        wait_for(lambda: all(len(keys) >= goal for keys, goal in zip(self.acknowledged, goals)),
                 "every writer goes on " + what, 120)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *unused):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


def write_through_outages(cluster, proxy, while_all_are_down):
    """Writes while one member is down, then all, then none. Returns the keys that are stored."""
    with Writers(proxy.client) as writers:
        writers.wait_progress("with all members up")
        cluster.members[0].kill()
        writers.wait_progress("with one member down")
        for member in cluster.members[1:]:
            member.kill()
        while_all_are_down()
        cluster.start()
        writers.wait_progress("with all members back")
    stored = set(get(Side(proxy.client), b"w/", b"w0"))
    assert stored >= {key for keys in writers.acknowledged for key in keys}
    return stored


def ctl(etcd, *args, **options):
    """The etcdctl that lies beside the server."""
    return subprocess.run([os.path.join(os.path.dirname(etcd), "etcdctl"), *args], capture_output=True,
                          text=True, timeout=120, **options)


def must_ctl(etcd, *args):
    done = ctl(etcd, "--command-timeout=60s", "--dial-timeout=30s", *args)
    assert done.returncode == 0, done
    return done.stdout


def run_cases(cases, by_name_only=()):
    """The command line is: ETCD [CASE...]"""
    etcd, wanted = os.path.abspath(sys.argv[1]), sys.argv[2:]
    by_name = {case.__name__: case for case in [*cases, *by_name_only]}
    for name in wanted or [case.__name__ for case in cases]:
        print(name, by_name[name](etcd) or "ok", flush=True)
    leave(0)

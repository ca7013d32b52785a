"""Gateways and gRPC proxies as processes of a test, and what their tests share."""

from harness.cluster import Member, free_ports, http_get
from harness.load import Load
from harness.programs import run
from harness.raw import PUT, RANGE, Side, field, fields, revision_of
from harness.waiting import wait_for
from harness.watching import key_value

READY = {"gateway": "ready to proxy client requests", "grpc-proxy": "started gRPC proxy"}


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
        self.start().wait_for_log(READY[self.kind])
        return self

    def __exit__(self, *unused):
        self.stop()
        self.wait_exit(0)

    def refusal(self):
        """What it says instead of starting."""
        self.start().wait_exit(1)
        return self.log_text()

    def assert_memory_below(self, size):
        """Its peak, without the program's files. A sanitizer keeps freed memory, so a case that calls this must
        run in the plain build too."""
        peak = (self.memory_kib("VmHWM") - self.memory_kib("RssFile")) << 10
        assert self.sanitized() or peak < size, peak

    def own_metric(self, name):
        status, body = http_get("http://%s/proxy/metrics" % self.client, 20)
        assert status == 200, body
        return next(float(line.split()[1]) for line in body.splitlines() if line.startswith(name + " "))


def put(side, key, value=b"", lease=0):
    return revision_of(side.must(PUT, field(1, key) + field(2, value) + field(3, lease), 60))


def range_request(key, end=b"", serializable=False):
    return field(1, key) + field(2, end) + field(7, serializable)


def values_of(answer):
    return {kv[0]: kv[4] for kv in (key_value(v) for n, v, _ in fields(answer) if n == 2)}


def get(side, key, end=b"", serializable=False):
    """{key: value}"""
    return values_of(side.must(RANGE, range_request(key, end, serializable), 60))


def write_through_outages(cluster, proxy, while_all_are_down):
    """Writes while one member is down, then all, then none. Returns the keys that are stored."""
    load = Load([proxy], threads=3, value=b"", prefix=b"w", pause_s=0.01).start()

    def each_writer_goes_on(when):
        before = list(load.acknowledged)
        wait_for(lambda: all(now > then + 5 for now, then in zip(load.acknowledged, before)),
                 lambda: "each writer goes on %s: %s" % (when, load.errors), 120)
    each_writer_goes_on("with all members up")
    cluster.members[0].kill()
    each_writer_goes_on("with one member down")
    for member in cluster.members[1:]:
        member.kill()
    while_all_are_down()
    cluster.start()
    each_writer_goes_on("with all members back")
    load.finish(proxy)
    return set(get(Side(proxy.client), b"w/", b"w0"))


def ctl(etcd, *args, status=None, **options):
    """The etcdctl that lies beside the server."""
    return run(etcd + "ctl", *args, status=status, **options)


def must_ctl(etcd, *args):
    return ctl(etcd, "--command-timeout=60s", "--dial-timeout=30s", *args, status=0).stdout

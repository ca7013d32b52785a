"""Members on loopback, ours or another etcd's.

A Cluster starts its members as processes of its own, each with its directory and log file, and ends every process
that it started. A member may end only by a signal that the test has sent to it, or as the test declares with
wait_exit() or may_exit(). Any other end fails the test, and so does a stop that hangs.
"""
import atexit
import contextlib
import ctypes
import fcntl
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

from harness.certificates import tls_flags
from harness.programs import clean_environment
from harness.verdict import fail, skip
from harness.waiting import PATIENCE_S, lines_with, wait_for, wait_for_line

# For tests that count on who leads: a busy machine can silence a member for longer than the default second.
STEADY_LEADER = ["--election-timeout=4000"]
FIRST_PORT = 10000
secure_ports = {}  # the https address of each member with TLS, by its plain one
port_locks = []  # held while this process lives
started = []  # every member that has run, also those that have left their cluster


def has_ipv6():
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


def free_ports(count):
    """Ports that nobody listens on, this process's until it ends.

    They lie below those that the kernel gives to outgoing connections: else a client that tries
    again and again to reach a member that is down could take the member's own port. A locked file
    for each keeps tests that run side by side apart."""
    with open("/proc/sys/net/ipv4/ip_local_port_range") as f:
        end = int(f.read().split()[0])
    folder = os.path.join(tempfile.gettempdir(), "coracle-ports-%d" % os.getuid())
    os.makedirs(folder, exist_ok=True)
    ports = []
    while len(ports) < count:
        port = random.SystemRandom().randrange(FIRST_PORT, end)  # apart from a test's own seed
        lock = open(os.path.join(folder, str(port)), "w")
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            with socket.socket() as s:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                s.bind(("127.0.0.1", port))
        except OSError:
            lock.close()    # somebody else's
            continue
        port_locks.append(lock)
        ports.append(port)
    return ports


def http_get(url, timeout_s=20.0):
    """(status, body text); (0, reason) where nothing answers."""
    try:
        try:
            with urllib.request.urlopen(url, timeout=timeout_s) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as e:
            return e.code, e.read().decode()
    except (OSError, ValueError) as e:
        return 0, str(e)


def is_go_program(path):
    """Whether it is etcd's own, by the linker's note at the beginning of the file."""
    with contextlib.suppress(OSError), open(path, "rb") as f:
        return b"\4\0\0\0Go\0\0" in f.read(8192)
    return False


class Process(subprocess.Popen):
    """One run of a member. Each signal that the test sends adds to the statuses with which it may end."""

    def __init__(self, *args, **more):
        self.expected = set()
        self.asked_to_stop = False
        self.judged = False
        super().__init__(*args, **more)

    def send_signal(self, number):
        if self.poll() is None:
            if number in (signal.SIGTERM, signal.SIGINT):
                self.asked_to_stop = True
                self.expected |= {-number, 0}  # proxies exit, members end by the signal
            elif number == signal.SIGKILL:
                self.expected.add(-number)
        super().send_signal(number)


class Member:
    def __init__(self, cluster, name, binary, client_port, peer_port):
        self.cluster = cluster
        self.name = name
        self.binary = binary
        self.client = "127.0.0.1:%d" % client_port
        self.tls = getattr(cluster, "tls", None)
        self.secure_client = "127.0.0.1:%d" % free_ports(1)[0] if self.tls else None
        secure_ports[self.client] = self.secure_client
        self.called_as_root = False  # a Client uses the https port, and shows root's certificate
        self.peer_url = "%s://127.0.0.1:%d" % ("https" if self.tls else "http", peer_port)
        self.listen_peer_url = self.peer_url
        self.dir = os.path.join(cluster.dir, name + ".data")
        self.log_path = os.path.join(cluster.dir, name + ".log")
        self.process = None
        self.theirs = False  # whether its last run was etcd's program
        self.flags = []  # beyond the cluster's
        self.environment = {}  # beyond ours
        self.wrapper = []  # a command that executes the member's command
        self.allowed_statuses = set()

    def args(self):
        cluster = self.cluster
        return [
            *self.wrapper, self.binary,
            "--name", self.name,
            "--data-dir", self.dir,
            "--listen-client-urls", "http://" + self.client + (",https://" + self.secure_client if self.tls else ""),
            "--advertise-client-urls", "http://" + self.client,
            "--listen-peer-urls", self.listen_peer_url,
            "--initial-advertise-peer-urls", self.peer_url,
            "--initial-cluster", cluster.initial_cluster(),
            "--initial-cluster-token", cluster.token,
            "--initial-cluster-state", "new",
        ] + (tls_flags(self.tls) if self.tls else []) + cluster.flags + self.flags

    def start(self, output=None, **more):
        """Its output goes to its log file, unless `output` is a descriptor. The other arguments are Popen's."""
        assert not self.alive()
        self._judge()
        with open(self.log_path, "ab") as log:
            output = log if output is None else output
            self.process = Process(self.args(), stdout=output, stderr=output, env=clean_environment() | self.environment,
                                   **{"stdin": subprocess.DEVNULL, "cwd": getattr(self.cluster, "cwd", None)} | more)
        self.theirs = is_go_program(self.binary)
        if self not in started:
            started.append(self)
        return self

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self, timeout_s=PATIENCE_S):
        """SIGTERM; returns the seconds that the stop took."""
        begin = time.monotonic()
        self.process.terminate()
        try:
            self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            if not self.theirs:
                fail("%s did not stop within %d s; its log ends\n%s" % (self.name, timeout_s, self.log_tail()))
            self.kill()
        return time.monotonic() - begin

    def may_exit(self, *statuses):
        """Declares that this run and all later ones may end so. A negative status is a signal."""
        self.allowed_statuses.update(statuses)
        return self

    def wait_exit(self, *statuses, timeout_s=PATIENCE_S):
        """Waits until it has ended with one of these statuses, and returns the status."""
        wait_for(lambda: not self.alive(), lambda: "%s ends; its log ends\n%s" % (self.name, self.log_tail()), timeout_s)
        status = self.process.returncode
        assert status in statuses, "%s ended with %d, not %s:\n%s" % (self.name, status, statuses, self.log_tail())
        self.process.expected.add(status)
        return status

    def finish(self):
        """The last stop, after which the test can declare nothing more."""
        if self.alive():
            self.signal(signal.SIGCONT)
            self.stop(10 if self.theirs else PATIENCE_S)
        self._judge()

    def _judge(self):
        process = self.process
        if process is None or process.judged:
            return
        process.judged = True
        if self.theirs and process.asked_to_stop:  # how etcd stops is not our subject
            return
        if process.returncode not in process.expected | self.allowed_statuses:
            fail("%s ended unexpectedly with status %d; its log ends\n%s" % (
                self.name, process.returncode, self.log_tail(6000)))

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def healthy(self):
        status, body = http_get("http://%s/health" % self.client, 5)
        try:
            return status == 200 and json.loads(body).get("health") == "true"
        except ValueError:
            return False

    def wait_healthy(self, timeout_s=PATIENCE_S):
        def check():
            if not self.alive():
                raise AssertionError("%s ended with %s:\n%s" % (
                    self.name, self.process.poll(), self.log_tail()))
            return self.healthy()
        wait_for(check, lambda: "%s is healthy; %s" % (self.name, self.cluster.log_tails()), timeout_s)

    def log_size(self):
        """A mark for `since`: only what is logged from now on."""
        return os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0

    def log_text(self, since=0):
        """What all its runs have logged."""
        with contextlib.suppress(FileNotFoundError), open(self.log_path, "rb") as f:
            f.seek(since)
            return f.read().decode(errors="replace")
        return ""

    def log_tail(self, size=3000):
        return self.log_text(max(0, self.log_size() - size))

    def log_lines(self, *parts, since=0):
        """The lines that hold all the parts. A member writes its log a little later than it acts, so use
        wait_for_log() for a line that must come."""
        return lines_with(self.log_text(since), *parts)

    def wait_for_log(self, *parts, count=1, since=0, timeout_s=PATIENCE_S):
        """Waits until `count` lines hold all the parts, and returns the last of these."""
        return wait_for_line(lambda: self.log_text(since), *parts, count=count, writing=self.alive, timeout_s=timeout_s)

    def sanitized(self):
        """Whether it runs under a sanitizer, which reserves terabytes of addresses and keeps freed memory."""
        return self.memory_kib("VmSize") > 1 << 30

    def memory_kib(self, field="RssAnon"):
        with open("/proc/%d/status" % self.process.pid) as f:
            for line in f:
                if line.startswith(field + ":"):
                    return int(line.split()[1])
        return 0

    def metrics(self):
        """{name with its labels, as printed: value}"""
        status, body = http_get("http://%s/metrics" % self.client, PATIENCE_S)
        assert status == 200, body
        samples = (line.rsplit(" ", 1) for line in body.splitlines() if line and line[0] != "#")
        return {name: float(value) for name, value in samples}

    def calls(self, method):
        """How many gRPC calls of that method have begun."""
        return sum(value for name, value in self.metrics().items()
                   if name.startswith("grpc_server_started_total") and '"%s"' % method in name)

    def metric(self, name):
        return self.metrics()[name]

    def cpu_seconds(self):
        clock = ctypes.c_int()
        assert ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(clock)) == 0, "it has ended"
        return time.clock_gettime(clock.value)


class Cluster:
    """members = how many of one binary, or a list with each member's binary; use as a context
    manager, or call stop().

    tls = a folder of make_certificates(). Members then speak TLS among themselves, and each has an https port,
    `secure_client`, beside its plain one. Both ends show certificates."""
    tls = None
    cwd = None  # of the members

    def __init__(self, binary, members=1, flags=(), token="tests", keep=False, tls=None):
        self.tls = tls or self.tls
        binaries = binary if isinstance(binary, list) else [binary] * members
        self.flags = list(flags)
        self.token = token
        self.keep = keep
        self.dir = tempfile.mkdtemp(prefix="coracle-test-")
        ports = free_ports(2 * len(binaries))
        self.members = [
            Member(self, "m%d" % i, binaries[i], ports[2 * i], ports[2 * i + 1])
            for i in range(len(binaries))]
        atexit.register(self.stop)

    def initial_cluster(self):
        return ",".join("%s=%s" % (m.name, m.peer_url) for m in self.members)

    def start(self):
        for m in self.members:
            m.start()
        for m in self.members:
            m.wait_healthy()
        return self

    def log_tails(self):
        return "the logs end\n" + "\n".join(
            "== %s\n%s" % (m.name, m.log_tail()) for m in self.members)

    @contextlib.contextmanager
    def logs_on_failure(self):
        try:
            yield
        except Exception:
            print("exit codes:", [m.process and m.process.poll() for m in self.members], self.log_tails(),
                  file=sys.stderr)
            raise

    def endpoints(self):
        return ",".join(m.client for m in self.members)

    def stop(self):
        for member in started:
            if member.cluster is self or member in self.members:
                member.finish()
        if not self.keep:
            shutil.rmtree(self.dir, ignore_errors=True)

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.stop()
            raise

    def __exit__(self, *unused):
        self.stop()
        return False


@atexit.register
def finish_all():
    for member in started:
        member.finish()


def debian_etcd(name="etcd"):
    """Debian 12's etcd 3.4, to compare with. scripts/deps.sh unpacks it; without it the test is skipped."""
    path = os.path.realpath(os.path.join(os.path.dirname(__file__), "../../.deps/etcd-3.4", name))
    if not os.path.exists(path):
        skip("Debian 12's etcd is not installed")
    return path


def debian_etcdctl():
    return debian_etcd("etcdctl")

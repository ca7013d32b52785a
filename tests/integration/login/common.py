"""What the tests of this folder share: paths to their neighbours, flags, and a way to run etcdctl."""
import os
import queue
import subprocess
import threading

TESTS = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

CHEAP_PASSWORDS = "--bcrypt-cost=4"
WAIT_S = 60


def environment(**more):
    return dict({k: v for k, v in os.environ.items() if not k.startswith("ETCD")}, **more)


def equal(got, expected, what=""):
    assert got == expected, "%s\n     got: %r\nexpected: %r" % (what, got, expected)


class Etcdctl:
    def __init__(self, program, endpoints):
        self.command = [program, "--endpoints=" + endpoints, "--dial-timeout=30s", "--command-timeout=30s"]

    def run(self, *args, stdin="", **variables):
        """(exit code, stdout, the last line of stderr if the command failed)"""
        done = subprocess.run(self.command + list(args), input=stdin, capture_output=True, text=True,
                              env=environment(**variables), timeout=2 * WAIT_S)
        return done.returncode, done.stdout, done.stderr.rstrip().split("\n")[-1] if done.returncode else ""

    def __call__(self, *args, **options):
        code, out, error = self.run(*args, **options)
        assert code == 0, (args, code, error)
        return out


class Running:
    """A command that goes on while the test reads its lines. Use it as a context manager."""

    def __init__(self, command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        env=environment())
        self.lines = queue.Queue()
        threading.Thread(target=self.collect, daemon=True).start()

    def collect(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))

    def type(self, line):
        print(line, file=self.process.stdin, flush=True)

    def read(self, count):
        return [self.lines.get(timeout=WAIT_S) for _ in range(count)]

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.process.kill()
        self.process.wait()

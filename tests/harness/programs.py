"""Programs that a test runs beside its members: etcdctl, etcdutl and the load generator."""
import atexit
import json
import os
import re
import shutil
import subprocess
import threading

from harness.verdict import skip
from harness.waiting import PATIENCE_S

LOG_LINE = re.compile(r'^\{"level"')


def clean_environment(**more):
    """Ours, without the settings of whoever runs the tests. It carries the sanitizers' options."""
    return {k: v for k, v in os.environ.items()
            if not k.startswith(("ETCD", "AWS_", "BACKUP_")) and not k.lower().endswith("_proxy")} | more


def preloading(*libraries):
    """The variables that preload them. The loader splits LD_PRELOAD at spaces, so their folders are named apart."""
    folders, names = zip(*(os.path.split(os.path.abspath(library)) for library in libraries))
    searched = dict.fromkeys(filter(None, [*folders, os.environ.get("LD_LIBRARY_PATH")]))
    return {"LD_PRELOAD": ":".join(names), "LD_LIBRARY_PATH": ":".join(searched)}


def need(*tools):
    """Skips the test unless all are installed."""
    for tool in tools:
        if not shutil.which(tool):
            skip("%s is not installed" % tool)


def run(*command, status=0, stdin="", environment=(), timeout_s=2 * PATIENCE_S, **more):
    """Runs it to its end, and returns subprocess's result with texts. It must end with `status`, unless that is
    None; but never by a signal."""
    done = subprocess.run([str(word) for word in command], input=stdin, capture_output=True, text=True,
                          errors="replace", env=clean_environment(**dict(environment)), timeout=timeout_s, **more)
    assert done.returncode == status or (status is None and done.returncode >= 0), done
    return done


def etcdctl(path, endpoints, *words, environment=(), **more):
    """As run(), for the v3 interface. `endpoints` is a member, or a text as the flag takes it."""
    return run(path, "--endpoints", getattr(endpoints, "client", endpoints), *words,
               environment={"ETCDCTL_API": "3", **dict(environment)}, **more)


def bench(path, members, *options):
    """The report of the load generator."""
    done = run(path, "--endpoints=" + ",".join(m.client for m in members), "--json", "--warm-up=0", *options,
               timeout_s=10 * PATIENCE_S)
    return json.loads(done.stdout)


class Live:
    """An etcdctl that goes on; its output is gathered as it comes."""

    def __init__(self, path, endpoints, words, environment=()):
        self.process = subprocess.Popen([path, "--endpoints", endpoints] + words,
                                        env=clean_environment(ETCDCTL_API="3") | dict(environment),
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        atexit.register(self.process.kill)
        self.out, self.err = [], []
        self.threads = [threading.Thread(target=self.gather, args=a, daemon=True) for a in (
            (self.process.stdout, self.out), (self.process.stderr, self.err))]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def gather(stream, to):
        while True:
            piece = os.read(stream.fileno(), 65536)
            if not piece:
                return
            to.append(piece)

    def text(self):
        return b"".join(self.out).decode(errors="replace")

    def errors(self):
        lines = b"".join(self.err).decode(errors="replace").split("\n")
        return "\n".join(line for line in lines if line and not LOG_LINE.match(line))

    def type(self, line):
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def end(self, number=None, timeout_s=PATIENCE_S):
        """(exit code, stdout, stderr)"""
        if number:
            self.process.send_signal(number)
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise AssertionError("still running:\n%s\n%s" % (self.text(), self.errors()))
        for thread in self.threads:
            thread.join(5)
        return code, self.text(), self.errors()

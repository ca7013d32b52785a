"""Programs that run beside a test."""
import os
import re
import subprocess
import threading

LOG_LINE = re.compile(r'^\{"level"')


class Live:
    """A command that goes on; its output is gathered as it comes."""

    def __init__(self, path, endpoints, words, environment=(), stdin=None):
        env = {k: v for k, v in os.environ.items() if not k.startswith("ETCD")}
        env["ETCDCTL_API"] = "3"
        env.update(environment)
        self.process = subprocess.Popen([path, "--endpoints", endpoints] + words, env=env,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE)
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

    def end(self, number=None, timeout_s=20.0):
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

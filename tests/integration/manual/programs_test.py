"""Runs the programs of the programming guide through a killed leader, a compaction and a restore.

    programs_test.py ETCD ETCDCTL ETCDUTL
"""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys

from ledger import ROOT, own_commands

from harness import foreign
from harness.client import Client, wait_leader
from harness.cluster import Cluster
from harness.programs import etcdctl, run
from harness.waiting import wait_for

WORDS = 8


class Program:
    def __init__(self, stack, folder, name, *command):
        self.name, self.path = name, os.path.join(folder, name)
        with open(self.path, "w") as out, open(self.path + ".err", "w") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=errors)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)

    def lines(self, suffix=""):
        with open(self.path + suffix) as text:
            return text.read().split("\n")[:-1]

    def last(self):
        return "".join(self.lines()[-1:])

    def wait(self, condition, what):
        wait_for(condition, lambda: "%s %s; it printed %s and %s" % (self.name, what, self.lines()[-5:], self.lines(".err")[-5:]))


class Scene:
    def __init__(self, stack, cluster, ctl):
        self.stack, self.cluster, self.ctl = stack, cluster, ctl
        self.go, java = foreign.program("go-examples"), foreign.program("java-examples")
        self.urls = ",".join("http://" + member.client for member in cluster.members)
        jvm = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "%s:%s/lib/*" % (java, java)]

        def in_each_language(name, *words):
            return [self.start_go(name, "go-" + name, *words),
                    Program(stack, cluster.dir, "python-" + name, sys.executable, "-B", ROOT / "examples/python" / (name + ".py"), self.urls, *words),
                    Program(stack, cluster.dir, "java-" + name, *jvm, name.title(), self.urls, *words)]

        self.configs = in_each_language("config", "/config/")
        self.lockers = in_each_language("lock", "/locks/report", "/report")
        self.candidates = [self.start_go("election", name, "/elections/scheduler", name) for name in ("a", "b")]
        self.instances = [self.start_go("registry", address, "/web/", address) for address in ("10.0.0.1:80", "10.0.0.2:80")]
        self.directory = self.start_go("config", "directory", "/web/")
        self.all = [*self.configs, *self.lockers, *self.candidates, *self.instances, self.directory]
        self.words = []

    def start_go(self, program, name, *words):
        return Program(self.stack, self.cluster.dir, name, os.path.join(self.go, program), self.urls, *words)

    def ask(self, *words):
        """Only for commands that may be repeated."""
        def answer():
            done = etcdctl(self.ctl, self.cluster.endpoints(), *words, status=None)
            return done.returncode == 0 and [done.stdout]
        return wait_for(answer, "etcdctl %s succeeds" % " ".join(words))[0]

    def begin_swaps(self):
        new = ["word%d" % (len(self.words) + number) for number in range(WORDS)]
        self.words += new
        return [self.start_go("swap", word, "/list", word) for word in new]

    def check_swaps(self, swaps):
        for swap in swaps:
            swap.wait(lambda: swap.process.poll() == 0, "ends")
        assert sorted(self.ask("get", "/list", "--print-value-only").split()) == sorted(self.words)

    def check_configs(self, *values):
        for program in self.configs:
            program.wait(lambda: re.findall(r"value-\w+", program.last()) == ["value-" + v for v in values], "shows %s" % (values,))

    def check_lockers(self):
        """Each gets the lock again, and no write ever has a lower token than the write before it."""
        for program, count in [(program, len(program.lines())) for program in self.lockers]:
            program.wait(lambda: len(program.lines()) > count, "gets the lock")
        writes = sorted(tuple(map(int, re.findall(r"\d+", line))) for program in self.lockers for line in program.lines())
        tokens = [token for _, token in writes]
        assert tokens == sorted(set(tokens)), writes

    def leader(self):
        """The one candidate that says that it leads, once the cluster agrees with it."""
        def agreed():
            queue = self.ask("get", "/elections/scheduler/", "--prefix", "--sort-by=CREATE", "--print-value-only").split()
            leading = [program for program in self.candidates if program.last().startswith("leading")]
            return len(queue) == len(self.candidates) and [program.name for program in leading] == queue[:1] and leading[0]
        return wait_for(agreed, lambda: "one leads: %s" % [(program.lines(), program.lines(".err")[-3:]) for program in self.candidates])

    def check_all(self, *values):
        self.check_configs(*values)
        self.check_lockers()
        self.leader()
        wanted = [program.name for program in self.instances]
        wait_for(lambda: self.ask("get", "/web/", "--prefix", "--print-value-only").split() == wanted, "%s are registered" % wanted)
        self.directory.wait(lambda: re.findall(r"/web/([\d.]+:80)", self.directory.last()) == wanted, "lists %s" % wanted)


def killed_leader(scene):
    leading, swaps = scene.leader(), scene.begin_swaps()
    victim = wait_leader(scene.cluster.members)
    victim.kill()
    scene.ask("put", "/config/b", "value-killed")
    scene.check_swaps(swaps)
    scene.check_all("first", "killed")
    assert scene.leader() is leading and len(leading.lines()) == 1, leading.lines()
    victim.start().wait_healthy()


def compaction(scene):
    """The programs are paused, and lose their connections, so their watches need revisions that are gone."""
    swaps = scene.begin_swaps()
    for program in scene.all:
        program.process.send_signal(signal.SIGSTOP)
    for member in scene.cluster.members:
        member.kill()
    scene.cluster.start()
    scene.ask("del", "/config/a")
    scene.ask("put", "/config/b", "value-compacted")
    with Client(wait_leader(scene.cluster.members)) as client:
        client.compact(client.put(b"/other", wait=True).header.revision, physical=True)
    for program in scene.all:
        program.process.send_signal(signal.SIGCONT)
    scene.check_swaps(swaps)
    scene.check_all("compacted")


def restore(scene, utl):
    """The snapshot lacks the newest value, the lease of one instance, and the key of the present leader."""
    cluster, snapshot = scene.cluster, os.path.join(scene.cluster.dir, "saved.db")
    etcdctl(scene.ctl, cluster.members[0].client, "snapshot", "save", snapshot)
    scene.ask("put", "/config/c", "value-lost")
    scene.instances.append(scene.start_go("registry", "10.0.0.3:80", "/web/", "10.0.0.3:80"))
    scene.ask("del", "/elections/scheduler/", "--prefix")
    scene.check_all("compacted", "lost")
    before = int(scene.leader().last().split()[-1])
    for member in cluster.members:
        member.stop()
    swaps = scene.begin_swaps()
    for member in cluster.members:
        shutil.rmtree(member.dir)
        run(utl, "snapshot", "restore", snapshot, "--data-dir", member.dir, "--name", member.name,
            "--initial-cluster", cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url)
    cluster.start()
    scene.check_swaps(swaps)
    wait_for(lambda: int(scene.leader().last().split()[-1]) > before, "the leader has a higher token")
    scene.check_all("compacted")


def killed_programs(scene):
    for group, victim in (scene.candidates, scene.leader()), (scene.instances, scene.instances[0]):
        victim.process.kill()
        group.remove(victim)
    scene.check_all("compacted")


def check_guide(scene):
    """The guide's code is that of the programs, and its commands run."""
    sources = "".join(path.read_text() for path in ROOT.glob("examples/go/*/*.go"))
    for code in re.findall(r"```go\n(.*?)```", (ROOT / "docs/getting-started/programming.md").read_text(), re.S):
        assert code in sources, code
    for commands in own_commands():
        path = os.pathsep.join([os.path.dirname(os.path.abspath(scene.ctl)), os.path.dirname(foreign.require_go()), os.environ["PATH"]])
        run("bash", "-ec", commands.replace("127.0.0.1:2379", scene.cluster.members[0].client), cwd=ROOT,
            environment={"PATH": path, "CGO_ENABLED": "0", "GOFLAGS": "-buildvcs=false"})
    assert scene.ask("get", "/colours", "--print-value-only") == "blue\n"


def main(etcd, ctl, utl):
    with Cluster(etcd, 3) as cluster, contextlib.ExitStack() as stack:
        scene = Scene(stack, cluster, ctl)
        scene.ask("put", "/config/a", "value-first")
        scene.check_all("first")
        killed_leader(scene)
        compaction(scene)
        restore(scene, utl)
        killed_programs(scene)
        check_guide(scene)


if __name__ == "__main__":
    main(*sys.argv[1:])

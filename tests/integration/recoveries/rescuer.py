"""An operator who does only what `etcdctl recover` prints, and knows only which hosts cannot be reached.

The commands run in a shell, on a machine that is a home folder, a unit file and a file of settings. The test stands in for
systemctl and scp."""
import json
import os
import re
import shlex
import shutil
import socket
import time

from harness.cluster import free_ports
from harness.programs import run
from harness.waiting import PATIENCE_S

ADMIN = socket.gethostname()
CHANGEABLE = {"ETCD_JOIN", "ETCD_LEARNER_ROLE", "ETCD_AUTO_REPAIR"}
INTERRUPTIONS_MAX, RERUN_S = 2, 0.3
UNUSED_SETTINGS = """ETCD_LISTEN_PEER_URLS=http://127.0.0.1:{0}
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:{0}
ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:{1}
ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:{1}
""".format(*free_ports(2))


class Failed(Exception):
    pass


def variables_of(words):
    """The member's flags as a service gets them."""
    pairs = re.findall(r"--([a-z-]+)(?:[= ](?!--)(\S+))?", " ".join(words))
    return {"ETCD_" + name.upper().replace("-", "_"): value or "true" for name, value in pairs}


class Rescuer:
    def __init__(self, site, rng=None):
        """With `rng`, it is sometimes called away in the middle of a step."""
        self.site, self.rng, self.interruptions = site, rng, 0
        self.folder, self.situations, self.diary = site.new_path("machines"), [], []
        self.unreachable = []  # hosts that come back only when the cluster asks for a new one
        self.choose = None  # of the answers to a question that is not about silent hosts
        for name in ADMIN, *(host.name for host in site.members):
            self.home(name).mkdir(parents=True)
        for host in site.members:
            settings = self.home(host.name) / "etcd.conf"
            settings.write_text("".join('%s="%s"\n' % pair for pair in variables_of(host.args()[1:]).items()))
            (self.home(host.name) / "etcd.service").write_text(
                "[Service]\nEnvironmentFile=%s\nEnvironment=CORACLE_SERVICE_SETTINGS=%s\nExecStart=%s\n" % (
                    settings, settings, host.binary))

    def home(self, machine):
        return self.folder / machine

    def host(self, label):
        return next((host for host in self.site.members if label in (host.name, host.peer_url)), None)

    def environment(self, machine):
        site, home = self.site, str(self.home(machine))
        shared = site.clock.environment | {"HOME": home, "SYSTEMD_UNIT_PATH": home, "BACKUP_DIR": home, "TMPDIR": site.dir,
                                           "PATH": site.programs + ":" + os.environ["PATH"]}
        if machine != ADMIN:
            return shared
        return shared | {"ETCDCTL_USER": "root:pw", "ETCDCTL_ENDPOINTS": site.endpoints(), "ETCDCTL_COMMAND_TIMEOUT": "20s",
                         "BACKUP_DIR": str(site.nightly), "BACKUP_ARCHIVE": site.archive.place}

    # ── Commands ─────────────────────────────────────────────────────────────────────────────────────────────────────

    def systemctl(self, host, verb, *flags):
        if verb == "stop":
            host.halt()
        elif not host.alive():
            lines = re.findall(r'^(\w+)="(.*)"$', (self.home(host.name) / "etcd.conf").read_text(), re.MULTILINE)
            host.flags = ["--%s=%s" % (name[5:].lower().replace("_", "-"), value)
                          for name, value in dict(lines).items() if name in CHANGEABLE]
            host.start()
        if verb == "start" and "--no-block" not in flags:
            self.site.until(lambda: host.call("maintenance/status"))

    def scp(self, machine, source, target):
        """All hosts have one address."""
        homes = [self.home(host.name) for host in self.site.members if host.name != machine]
        if target == "root@127.0.0.1:":
            for home in homes:
                shutil.copy(source.replace("~", str(self.home(machine))), home)
        else:
            name = source.removeprefix("root@127.0.0.1:")
            shutil.copy(max((home / name for home in homes if (home / name).exists()), key=os.path.getmtime),
                        target.replace("~", str(self.home(machine))))

    def shell(self, machine, command):
        """Members that fail are started again meanwhile, as by systemd."""
        done = self.site.meanwhile(lambda: run("sh", "-c", command, environment=self.environment(machine), status=None))
        self.diary.append("%s%s" % (done.stdout[-1500:], done.stderr[-1500:]))
        if done.returncode:
            raise Failed
        return done.stdout

    def type(self, machine, line):
        self.diary.append("%s$ %s" % (machine, line))
        for command in line.split(" && "):
            words = shlex.split(command)
            if words[0] == "systemctl":
                self.systemctl(self.host(machine), *words[1:])
            elif words[0] == "scp":
                self.scp(machine, *words[1:])
            elif applies := re.search(r"To apply this:\n +(.*)", self.shell(machine, command)):
                self.type(machine, applies[1])

    def ask(self, machine, command):
        done = run("sh", "-c", command + " -w json", environment=self.environment(machine), status=None)
        assert done.stdout, done
        advice = json.loads(done.stdout)
        self.diary.append("%s$ %s\n%s" % (machine, re.sub(r"--seen \S+", "--seen …", command), json.dumps(
            {key: value for key, value in advice.items() if key not in ("steps", "answers")})))
        assert (done.returncode == 0) == (advice["situation"] == "healthy"), done
        return advice

    # ── Following the advice ─────────────────────────────────────────────────────────────────────────────────────────

    def machine_of(self, step):
        if step["where"] == "client":
            return ADMIN
        if step["where"] == "host":
            return self.host(step["host"]).name if self.host(step["host"]) else step["host"]
        reachable = [host for host in self.site.members if host not in self.unreachable]
        if step["where"] == "member" and reachable:
            return reachable[0].name
        if step["where"] == "member":  # all hosts are set up anew
            self.unreachable = []
            return self.site.members[0].name
        idle = [host for host in reachable if not host.alive()]
        return (idle[0] if idle else self.unreachable.pop(0)).name

    def answer(self, advice):
        if "gone for good" not in advice["question"]:
            return self.choose(advice["answers"])["step"]
        for answer in advice["answers"]:
            if all(self.host(name) in self.unreachable for name in re.search(r"--gone (\S+)", answer["step"]["command"])[1].split(",")):
                return answer["step"]
        raise AssertionError("no answer is true")

    def is_called_away(self):
        if not self.rng or self.interruptions == INTERRUPTIONS_MAX or self.rng.random() > 0.15:
            return False
        self.interruptions += 1
        self.diary.append("(interrupted)")
        return True

    def take_step(self, advice):
        """Returns where and how to ask next; None if the last command has to be repeated."""
        steps = advice.get("steps", [])
        if not steps or self.host(steps[0].get("host")) in self.unreachable:
            steps = [self.answer(advice)]
        for step in steps:
            machine = self.machine_of(step)
            assert self.host(machine) not in self.unreachable, step
            if re.match(r"etcdctl (--\S+ )*recover ", step["command"]):
                return machine, step["command"]
            if self.is_called_away():
                return None
            try:
                self.type(machine, step["command"])
            except Failed:
                return None
        return ADMIN, "etcdctl recover"

    def expect_health(self, may_be_behind):
        """The admin host has the package too, with the settings of a member that nobody has set up.
        A cluster that has gone back without a bump is behind its backups, which is rightly pointed out."""
        unused = self.home(ADMIN) / "unused.conf"
        unused.write_text(UNUSED_SETTINGS + "ETCD_DATA_DIR=%s\n" % (self.home(ADMIN) / "no-data"))

        def is_healthy():
            advice = self.ask(ADMIN, "etcdctl recover --config " + shlex.quote(str(unused)))
            assert advice["situation"] == "healthy" or (may_be_behind and advice["situation"] == "behind-backup"), advice
        self.site.until(is_healthy)

    def recover(self, machine=ADMIN, flags=""):
        """Returns the last advice, which says that the cluster is healthy."""
        call, end = (machine, "etcdctl recover " + flags), time.monotonic() + 4 * PATIENCE_S
        try:
            while (advice := self.ask(*call))["situation"] != "healthy":
                assert advice["situation"] != "cannot-tell" and time.monotonic() < end, advice
                self.situations.append(advice["situation"])
                following = None if advice["situation"] == "unwell" else self.take_step(advice)
                if not following or advice["situation"] == "wait":
                    self.site.meanwhile(lambda: time.sleep(RERUN_S))
                call = following or call
        except AssertionError:
            print("\n".join(self.diary[-60:]))
            raise
        if os.environ.get("CORACLE_TEST_VERBOSE"):
            print("\n".join(self.diary))
        left = list(self.home(ADMIN).glob("etcd-recover-*"))
        assert not left or self.interruptions or "--keys" in flags, left
        return advice

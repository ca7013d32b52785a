"""Follows the manual on hosts of their own (harness/hosts.py), and types its `sh` blocks as they stand.

A block's first line may say where it runs: `# on NAME`, `# on NAME and NAME` or `# on each member`. Without one it
runs on etcd1. If that line goes on with `; repeat until`, the block is tried until it passes. Every command must
succeed. The reader sets only variables that a block asks for, and types a password only at a prompt.
A `text` block right after it is its whole standard output, in which `…` stands for any text within a line.
"""
import concurrent.futures
import contextlib
import re
import shlex
import shutil
import tempfile
import time

from harness.hosts import Network
from harness.packages import make_deb
from harness.programs import need
from harness.waiting import wait_for

from ledger import blocks, ran
from pasting import asks_for_password

MEMBERS = {"etcd1": "192.168.0.11", "etcd2": "192.168.0.12", "etcd3": "192.168.0.13"}
DEADLINE_S = 180
PASSWORD = "a pass phrase"
# Variables and the working directory last from one block to the next, as in an operator's shell.
SHELL = 'cd; set -ae; . ./.variables; cd "$PWD"; eval "$1"; export -p >~/.variables'


def enter(host, commands, output="", repeat=False, password=PASSWORD, user=None):
    """As root, or in a login of the user, whose PATH has no sbin."""
    host.write("/home/%s/.block" % user if user else "/root/.block", commands)
    shell = "bash -c '%s' bash \"$(cat ~/.block)\"" % SHELL
    if user:
        shell = "runuser --login %s -c %s" % (user, shlex.quote(shell))
    host.write("/root/.typed", 2 * (password + "\n") if asks_for_password(commands) else "")
    pattern = ".*".join(map(re.escape, output.split("…")))
    last = []

    def passes():
        code, out, _ = last[:] = host.try_sh(shell + " </root/.typed")
        return code == 0 and (not output or re.fullmatch(pattern, out))
    wait_for(passes, lambda: "%s\n%s:\n%s\nexpected:\n%sexit code %d:\n%s%s" % (
        host.log()[-2000:], host.name, commands, output, *last), DEADLINE_S if repeat else 0)
    ran(commands)
    return last[1]


def copy(source, path, target, new_path=None):
    shutil.copy(source.outside(path), target.outside(new_path or path))


@contextlib.contextmanager
def serving(host, commands):
    """Runs commands that do not return as a service, with the variables of the host's shell."""
    host.write("/root/example", "cd /root; . ./.variables\n" + commands)
    host.sh("systemd-run --collect --unit example bash -e /root/example")
    yield
    ran(commands)
    host.sh("systemctl stop example")


def new_host(network, name, address):
    host = network.host(name, address)
    host.may_exit(1)  # the drills make members fail, and each block checks its own outcome
    host.sh("rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf; "
            "echo 127.0.0.1 localhost >/etc/hosts")
    host.write("/root/.variables", "NAME=%s IP=%s" % (name, address))
    return host


def add_user_with_sudo(host, user):
    """As in Debian's cloud images, sudo asks for no password."""
    host.sh("""set -e; useradd --create-home --shell /bin/bash {0}; install -o {0} -m 644 /root/.variables ~{0}
        echo '{0} ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/{0}""".format(user))


class Reader:
    def __init__(self, hosts):
        self.hosts = hosts
        self.members = [hosts[name] for name in MEMBERS]
        self.admin = hosts.get("admin")

    def run(self, block, hosts=None):
        commands, output = block
        head = re.match(r"# on ([\w ]+)(; repeat until)?", commands)
        where, repeat = head.groups() if head else ("etcd1", None)
        hosts = hosts or (self.members if where == "each member" else [self.hosts[n] for n in where.split(" and ")])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return list(pool.map(lambda host: enter(host, commands, output, repeat), hosts))

    def follow(self, page, *headings, hosts=None):
        for heading in headings or [None]:
            print(page, heading or "", flush=True)
            for block in blocks(page, heading):
                self.run(block, hosts)

    def at(self, address):
        return next(host for host in self.hosts.values() if host.address == address)

    def type_printed(self, host, command):
        """The hosts have no sshd, so the test copies the files."""
        if pushed := re.fullmatch(r"scp ~(\S+) root@(.*):", command):
            copy(host, "/root" + pushed[1], self.at(pushed[2]))
        elif pulled := re.fullmatch(r"scp root@(.*):(\S+) ~(\S+)", command):
            copy(self.at(pulled[1]), "/root/" + pulled[2], host, "/root" + pulled[3])
        else:
            enter(host, command, repeat=" member " in command)  # the members must have been connected for some seconds

    def recover(self, host, commands, gone=(), spare=(), until="The cluster is healthy"):
        """Does what `etcdctl recover` prints, until it says `until`. Returns where and how it was called last.

        `gone` cannot be reached. `spare` are the hosts to go on at if it asks for any member's host or a new one."""
        spare, end = list(spare), time.monotonic() + 3 * DEADLINE_S
        while until not in (said := enter(host, "{ %s\n} || true" % commands)):
            print(said.partition("\n\n")[0], flush=True)
            steps = [(place, line) for place, lines in re.findall(r"^# (.*)\n((?:.+\n)+)", said, re.M) for line in lines.splitlines()]
            assert (steps or "needs no recovery" in said) and time.monotonic() < end, said
            if not steps:  # a member is still catching up
                continue
            if steps[0][0].removeprefix("on ") in gone:
                steps = [next(step for step in steps if {*"".join(re.findall(r"--gone (\S+)", step[1])).split(",")} <= {*gone})]
            for place, line in steps:
                host = self.admin if place.startswith("where") else self.hosts.get(place.removeprefix("on ")) or spare.pop(0)
                if line.startswith("etcdctl recover"):
                    commands = line
                    break
                self.type_printed(host, line)
        return host, commands

    def recover_as(self, page, heading, number=0, **more):
        commands, _ = blocks(page, heading)[number]
        return self.recover(self.hosts[re.match(r"# on (\w+)", commands)[1]], commands, **more)

    def hand_out_certificates(self):
        pack, unpack = blocks("production.md", "Distribute the certificates")
        self.run(pack)
        for host in self.members:
            copy(self.admin, "/root/%s.tar" % host.name, host)
        self.run(unpack)

    def set_up_production(self):
        self.follow("production.md", "Generate TLS certificates")
        self.hand_out_certificates()
        self.follow("production.md", "Configure", "Check the hosts", "Start the cluster", "Verify the cluster",
                    "Add users and enable authentication", "Enable backups")


@contextlib.contextmanager
def installed(build, second_site=None, **others):
    """A reader with three hosts for members and some other hosts, which lie in the network `second_site` if that is
    given. All have the package installed."""
    need("apt", "dpkg-deb", "curl")
    with tempfile.TemporaryDirectory(prefix="coracle-manual-") as work, Network() as network:
        reader = Reader({name: new_host(network if name in MEMBERS else second_site or network, name, address)
                         for name, address in (MEMBERS | others).items()})
        deb = make_deb(build, work, "1.0")
        for host in reader.hosts.values():
            host.sh("rm -rf /var/lib/apt/lists/*")  # they only slow apt down
            host.purge_debian_etcd()
            shutil.copy(deb, host.outside("/root"))
        reader.follow("install.md", "Install the Debian package", hosts=list(reader.hosts.values()))
        yield reader

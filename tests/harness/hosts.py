"""Hosts made of namespaces. Each has its own root file system (an overlay, thrown away at the end), an address on a
common bridge, its own host name, and systemd as its first process. Commands run in a shell, as an operator types them.

A test is skipped without root, network namespaces, overlayfs, or control groups of version 2. It fails if a service
of ours ends by a signal other than SIGTERM and SIGKILL, or with a status that it has not declared with may_exit().
"""
import atexit
import ctypes
import os
import re
import shutil
import subprocess
import tempfile

from harness.programs import need
from harness.verdict import fail, skip
from harness.waiting import wait_for, wait_for_line

COMMAND_TIMEOUT_S = 300

# Becomes the host: a root of its own, then systemd. Names of users can only
# be mapped, as the service's sandbox does, where / is not a folder that somebody changed into.
BOOT_SCRIPT = r"""
set -eu
mount --make-rprivate /
mount -t tmpfs -o size=6g,mode=755 tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay overlay -o "lowerdir=$HOST_SYSTEM,upperdir=$1/upper,workdir=$1/work" "$1/root"
cd "$1/root"
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs tmpfs tmp
[ -z "$HOST_SHARED" ] || mount --mkdir --bind "$HOST_SHARED" ".$HOST_SHARED"
ip link set lo up
hostname "$2"
mount -t proc proc proc
mount --rbind /sys sys
mount -t tmpfs tmpfs sys/fs/cgroup
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm
for name in null zero full random urandom tty; do
    touch dev/$name
    mount --bind /dev/$name dev/$name
done
mount -t devpts -o newinstance,ptmxmode=0666,mode=620 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
echo "$2" >etc/hostname
: >etc/machine-id
rm -f var/lib/man-db/auto-update # else each change of a package indexes all man pages
rm -f usr/sbin/policy-rc.d # in a container, it forbids packages to start or stop any service
if [ -n "${CORACLE_FRONTS:-}" ]; then
    mkdir -p etc/systemd/system.conf.d
    printf '[Manager]\nDefaultEnvironment=CORACLE_FRONTS=%s\n' "$CORACLE_FRONTS" >etc/systemd/system.conf.d/fronts.conf
fi
mkdir .old
pivot_root . .old
umount -l .old
rmdir .old
echo ready
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system \
    --unit=basic.target --show-status=false </dev/null >/dev/null 2>&1
"""
# A group of its own in the hierarchy, which the control group namespace makes its root.
IN_GROUP_SCRIPT = r"""
set -eu
mount --make-rprivate /
mount -t cgroup2 cgroup2 "$1"
mkdir -p "$1/$2"
echo $$ >"$1/$2/cgroup.procs"
umount "$1"
shift 2
exec unshare --cgroup --mount --net --uts --ipc --pid --fork --kill-child "$@"
"""
SYSTEMD = "/lib/systemd/systemd"
ENDED = re.compile(r"^(?:etcd|example)\.service: Main process exited, code=(\w+), status=(\d+)", re.M)


def run(*args, check=True):
    done = subprocess.run(args, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S)
    if check and done.returncode:
        raise AssertionError("%s: %s" % (" ".join(args), done.stderr))
    return done


class Network:
    """The bridge that all hosts hang on, in a namespace of its own; as a context manager it takes
    them with it. Hosts start from the files below `system`, and share the folder `shared` with this
    machine. A test's second network needs a name, `site`."""

    def __init__(self, system="/", shared="", site=""):
        self.environment = os.environ | {"HOST_SYSTEM": system, "HOST_SHARED": shared}
        if os.geteuid() != 0:
            skip("not root: no network namespaces")
        need("ip", "nsenter", "unshare", SYSTEMD)
        self.name = "coracle-%d%s" % (os.getpid(), site)
        made = run("ip", "netns", "add", self.name, check=False)
        if made.returncode:
            skip("no network namespaces here: " + made.stderr.strip())
        atexit.register(self.remove)
        made = run("ip", "-n", self.name, "link", "add", "br0", "type", "bridge", check=False)
        if made.returncode:
            skip("no bridges here: " + made.stderr.strip())
        run("ip", "-n", self.name, "link", "set", "br0", "up")
        self.hosts = []

    def host(self, name, address):
        host = Host(self, name, address)
        self.hosts.append(host)
        return host.boot()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.remove()

    def remove(self):
        for host in getattr(self, "hosts", []):
            host.remove()
        run("ip", "netns", "del", self.name, check=False)


class Host:
    def __init__(self, network, name, address):
        self.network, self.name, self.address = network, name, address
        self.dir = tempfile.mkdtemp(prefix="coracle-host-")
        self.group = "coracle-%d-%s" % (os.getpid(), name)
        self.holder = self.pid = None
        self.allowed_statuses = {0, -9, -15}

    def boot(self):
        self.holder = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", IN_GROUP_SCRIPT, "sh", self.dir, self.group,
             "sh", "-c", BOOT_SCRIPT, "sh", self.dir, self.name],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env=self.network.environment)
        if self.holder.stdout.readline() != "ready\n":
            skip("no hosts here (namespaces, overlayfs, control groups): " + self.holder.stderr.read().strip())
        with open("/proc/{0}/task/{0}/children".format(self.holder.pid)) as children:
            self.pid = int(children.read().split()[0])
        wait_for(lambda: self.holder.poll() is not None or
                 self.try_sh("systemctl is-system-running")[1] in ("running\n", "degraded\n"),
                 "systemd is up", COMMAND_TIMEOUT_S)
        if self.holder.poll() is not None:
            skip("systemd cannot be a host's first process here")
        port, network = "port-" + self.name, self.network
        run("ip", "-n", network.name, "link", "add", port, "type", "veth", "peer", "name",
            "eth0", "netns", str(self.pid))
        run("ip", "-n", network.name, "link", "set", port, "master", "br0", "up")
        self.sh("ip addr add %s/%s dev eth0; ip link set eth0 up" % (
            self.address, "64 nodad" if ":" in self.address else "24"))
        return self

    def may_exit(self, *statuses):
        self.allowed_statuses.update(statuses)

    def _enter(self):
        return ["nsenter", "-t", str(self.pid), "-m", "-n", "-u", "-i", "-p", "-C", "env", "-i",
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"]

    def try_sh(self, command, **environment):
        """(exit code, stdout, stderr) of a line as typed."""
        done = subprocess.run(
            self._enter() + ["%s=%s" % pair for pair in environment.items()] +
            ["sh", "-c", command],
            capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, stdin=subprocess.DEVNULL)
        return done.returncode, done.stdout, done.stderr

    def spawn(self, command, **options):
        """A subprocess.Popen of a line as typed."""
        return subprocess.Popen(self._enter() + ["sh", "-c", command], text=True, **options)

    def sh(self, command, **environment):
        """Its stdout; anything but exit code 0 fails the test."""
        code, out, error = self.try_sh(command, **environment)
        if code:
            raise AssertionError("%s$ %s\nexit code %d\n%s%s" % (
                self.name, command, code, out, error))
        return out

    def write(self, path, text):
        """A file of the host, as an editor leaves it."""
        os.makedirs(os.path.dirname(self.outside(path)), exist_ok=True)
        with open(self.outside(path), "w") as file:
            file.write(text)

    def read(self, path):
        with open(self.outside(path)) as file:
            return file.read()

    def outside(self, path):
        """A path of the host as this machine sees it."""
        return "/proc/%d/root%s" % (self.pid, path)

    def lend_network(self):
        """The calling thread, and the threads that it starts, use this host's network from now on."""
        with open("/proc/%d/ns/net" % self.pid) as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0

    def purge_debian_etcd(self):
        """This machine's own etcd, as apt would do it."""
        self.sh("dpkg --purge etcd etcd-server etcd-client 2>&1; userdel etcd 2>/dev/null; "
                "rm -rf /var/lib/etcd; true")

    def install(self, tree):
        """Copies what a package holds into the host."""
        run("cp", "-a", tree + "/.", self.outside("/"))

    def cut_to(self, other):
        """What this host sends to the other goes to a hardware address that nobody has: one
        direction alone is lost, and nobody is told."""
        self.sh("ip neigh replace %s lladdr 02:00:00:00:00:01 nud permanent dev eth0" % other.address)

    def heal_to(self, other):
        self.sh("ip neigh del %s dev eth0" % other.address)

    def main_pid(self):
        """Of the service; 0: it does not run."""
        return int(self.sh("systemctl show etcd -p MainPID --value"))

    def log(self):
        """Of the service, its lines alone."""
        return self.sh("journalctl --sync; journalctl -u etcd -o cat --no-pager -q")

    def wait_for_log(self, *parts, since=0):
        """Waits until a line behind the first `since` characters of log() holds all the parts."""
        return wait_for_line(lambda: self.log()[since:], *parts, timeout_s=COMMAND_TIMEOUT_S)

    def _judge(self):
        self.try_sh("systemctl stop etcd")
        for how, number in ENDED.findall(self.sh("journalctl --sync; journalctl _PID=1 -o cat --no-pager -q")):
            status = int(number) if how == "exited" else -int(number)
            if status not in self.allowed_statuses:
                fail("a service of %s ended unexpectedly with status %d; etcd's log ends\n%s" % (
                    self.name, status, self.log()[-6000:]))

    def remove(self):
        """Ends what runs in the host, and with it its files and its network."""
        holder, booted = self.holder, self.pid is not None
        if holder is None:
            return
        try:
            if booted and holder.poll() is None:
                self._judge()
        finally:
            self.holder = None
            with holder:
                holder.kill()  # and its children with it: it is the parent of a first process
            if booted:
                self._remove_group()
            shutil.rmtree(self.dir, ignore_errors=True)

    def _remove_group(self):
        """The control groups, once nobody is in them any more."""
        def gone():
            return run("unshare", "--mount", "sh", "-c",
                       'mount --make-rprivate / && mount -t cgroup2 cgroup2 "$1" && cd "$1" && '
                       '[ ! -e "$2" ] || find "$2" -depth -type d -exec rmdir {} +', "sh", self.dir,
                       self.group, check=False).returncode == 0
        wait_for(gone, "the host's control groups are gone")

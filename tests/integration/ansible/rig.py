"""A control node with the collection, installed from its archive, and hosts that it reaches by SSH.

Firewalls act only in a host's network namespace. The hosts share this machine's clock and kernel, so their time
service only sleeps, and they load no modules.
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness import foreign
from harness.hosts import Network
from harness.packages import ROOT, make_deb
from harness.programs import need, run
from harness.waiting import wait_for
from integration.manual import ledger

FOLDER = "/root/coracle/production"
ACTION = "/root/.ansible/collections/ansible_collections/coracle/etcd/plugins/action/cluster.py"
SECRET = "a-secret-of-the-inventory"
THREE = ("etcd1", "etcd2", "etcd3")
LOGIN = {"ansible_user": "root", "ansible_python_interpreter": "/usr/bin/python3"}
SUDO_LOGIN = LOGIN | {"ansible_user": "deployer", "ansible_become_password": "for-sudo"}
SLEEPER = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
PREPARE = """set -e
rm -rf /var/lib/apt/lists/* /etc/apt/sources.list* /etc/resolv.conf /root/.ssh /root/.ansible* /etc/ssh/ssh_host_*
rm -f /root/.bashrc /etc/bash.bashrc
echo 127.0.0.1 localhost $(hostname) >/etc/hosts
ln -sf /bin/true /usr/sbin/modprobe
ln -sf /bin/true /usr/sbin/rmmod
systemctl mask --force chrony chronyd ntpsec ntp ntpd openntpd
mkdir -m 700 /root/.ssh
"""
START_SSHD = """set -e
id sshd || useradd -r sshd
usermod -p '*' root
chmod 755 /root
mkdir -p /run/sshd
ssh-keygen -qt ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
printf 'HostKey /etc/ssh/ssh_host_ed25519_key\\nSubsystem sftp internal-sftp\\n' >/etc/ssh/sshd_config
/usr/sbin/sshd
"""
ADMIT_ONLY_DEPLOYER = """set -e
useradd -m deployer
echo deployer:for-sudo | chpasswd -c SHA256
mv /root/.ssh ~deployer
chown -R deployer ~deployer
chmod u+s /usr/bin/sudo
printf '%s\\n' 'deployer ALL=(ALL) ALL' 'Defaults umask=077' >>/etc/sudoers
"""
# The packages are only unpacked, so these also do the work of their installation scripts.
START_UFW = """set -e
for tool in iptables ip6tables; do for job in '' -restore -save; do ln -sf xtables-nft-multi /usr/sbin/$tool$job; done; done
cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw
sed -i 's/^IPT_SYSCTL=.*//; s/^IPV6=.*/IPV6=no/' /etc/default/ufw
sed -i 's/^LOGLEVEL=.*/LOGLEVEL=off/' /etc/ufw/ufw.conf
ufw allow 22/tcp
ufw --force enable
"""
START_FIREWALLD = """set -e
cd /usr/share/polkit-1/actions
cp org.fedoraproject.FirewallD1.server.policy.choice org.fedoraproject.FirewallD1.policy
systemctl daemon-reload
systemctl restart dbus firewalld
"""
SSH_CONFIG = ("StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n"
              "KexAlgorithms curve25519-sha256\n")


def build_collection(folder, root=ROOT):
    need("ansible-galaxy")
    return run(root / "scripts/package-ansible.sh", folder).stdout.strip()


class Site:
    def __init__(self, network, work, prefix, ansible, login):
        self.network, self.work, self.prefix, self.login = network, Path(work), prefix, login
        self.build = Path(sys.argv[1]).resolve()
        self.hosts, self.inventory = {}, {}
        self.variables = {"coracle_users": {"app": {"caller": "readwrite"}},
                          "coracle_backup": {"AWS_SECRET_ACCESS_KEY": SECRET}}
        self.shell = "cd; export LC_ALL=C.UTF-8 ANSIBLE_TIMEOUT=60; "
        if ansible:
            self.shell += "export PYTHONPATH={0} PATH={0}/bin:$PATH; ".format(ansible)
        self.admin = self.client = network.host("admin", prefix + "10")
        self.admin.sh(PREPARE + "ssh-keygen -qt ed25519 -N '' -f /root/.ssh/id_ed25519")
        self.admin.write("/root/.ssh/config", SSH_CONFIG)
        for tool in ("etcdctl", "etcdutl", "etcd-backup"):
            shutil.copy(self.build / "src/cmd" / tool, self.admin.outside("/usr/bin"))
        self.install_collection()

    def install_collection(self, root=ROOT):
        self.admin.sh("rm -f /root/coracle-etcd-*.tar.gz")
        shutil.copy(build_collection(self.work, root), self.admin.outside("/root"))
        self.admin.sh(self.shell + "ansible-galaxy collection install --force ./coracle-etcd-*.tar.gz")

    def offer(self, package=None):
        """Puts the package, by default a deb of this build, beside the inventory."""
        package = Path(package or make_deb(self.build, self.work, "2.0"))
        self.admin.sh("rm -f /root/coracle*" + package.suffix)
        shutil.copy(package, self.admin.outside("/root"))

    def add(self, name, number=None, keeps_etcd=False, **variables):
        number = number or 10 + int(name[-1])
        host = self.hosts[name] = self.network.host("host%d" % len(self.network.hosts), self.prefix + str(number))
        host.may_exit(1)
        if not keeps_etcd:
            host.purge_debian_etcd()
        host.install(foreign.program("host-services"))
        host.write("/etc/systemd/system/systemd-timesyncd.service", SLEEPER)
        host.sh(PREPARE + START_SSHD)
        host.write("/root/.ssh/authorized_keys", self.admin.read("/root/.ssh/id_ed25519.pub"))
        if self.login is SUDO_LOGIN:
            host.sh(ADMIT_ONLY_DEPLOYER)
        self.inventory[name] = {"ansible_host": host.address, **variables}
        self._forget_connections()
        return host

    def _forget_connections(self):
        self.admin.sh("rm -rf /root/.ansible/cp")
        for host in [self.admin, self.client, *self.hosts.values()]:
            host.sh("ip neigh flush all || :")  # it fails if members make new entries as fast as it deletes them

    def lose(self, name):
        self.hosts.pop(name).remove()
        self._forget_connections()

    @contextlib.contextmanager
    def down(self, name):
        """Its member stops, and nobody reaches the host."""
        host = self.hosts[name]
        ran = host.main_pid()
        link = ("ip", "-n", self.network.name, "link", "set", "port-" + host.name)
        host.try_sh("systemctl stop etcd")
        run(*link, "nomaster")
        self._forget_connections()
        yield
        run(*link, "master", "br0")
        self._forget_connections()
        if ran:
            host.sh("systemctl start etcd")

    def _start(self, commands):
        self.admin.write("/root/production.ini", "[etcd]\n" + "".join(
            name + "".join(" %s=%s" % pair for pair in variables.items()) + "\n"
            for name, variables in self.inventory.items()))
        self.admin.write("/root/group_vars/etcd.yml", json.dumps(self.login | self.variables))
        self.admin.write("/root/commands", "echo $$ >/root/pid; " + self.shell + commands)
        self.admin.write("/root/output", "")
        return self.admin.spawn("exec setsid -w bash -e /root/commands >/root/output 2>&1", stdin=subprocess.DEVNULL)

    def type(self, commands, fails_with=None, meanwhile=None):
        began, running = time.monotonic(), self._start(commands)
        if meanwhile:
            meanwhile(running)
        status = running.wait(1500)
        output = self.admin.read("/root/output")
        print("%4.0f s at load %.1f, status %d: %s" % (
            time.monotonic() - began, os.getloadavg()[0], status, commands.strip()), flush=True)
        assert bool(status) == bool(fails_with) and (fails_with or "") in output, output[-5000:]
        return output

    def play(self, words, fails_with=None, meanwhile=None):
        return self.type("ansible-playbook -i production.ini coracle.etcd." + words, fails_with, meanwhile)

    def follow(self, heading, number=1, fails_with=None):
        commands = ledger.blocks("ansible.md", heading)[number - 1][0]
        ledger.ran(commands)
        return self.type(commands, fails_with)

    def refuses(self, words, reason):
        assert changes_nothing(self.play(words, reason))

    def cut_off_during(self, words, when, name):
        """The host refuses logins once the playbook has printed that text. The playbook must fail."""
        playing = self._start("ansible-playbook -i production.ini coracle.etcd." + words)
        wait_for(lambda: playing.poll() is not None or when in self.admin.read("/root/output"), when, 1500)
        self.hosts[name].sh("mv /root/.ssh /root/.ssh-away")
        self.admin.sh("rm /root/.ansible/cp/*")
        assert playing.wait(1500) and "UNREACHABLE" in self.admin.read("/root/output"), self.admin.read("/root/output")
        self.hosts[name].sh("mv /root/.ssh-away /root/.ssh")

    def kill(self, words, when):
        """Kills the playbook and its workers once it has printed that text, or once that function holds."""
        playing = self._start("exec ansible-playbook -i production.ini coracle.etcd." + words)
        is_due = when if callable(when) else lambda: when in self.admin.read("/root/output")
        wait_for(lambda: playing.poll() is not None or is_due(), "the moment to kill " + words, 1500)
        assert playing.poll() is None, self.admin.read("/root/output")[-5000:]
        # Recent releases give each worker a process group of its own.
        self.admin.sh("pid=$(cat /root/pid); "
                      "for group in $pid $(cat /proc/$pid/task/*/children); do kill -9 -$group; done; true")
        playing.wait()
        print("killed:", words, flush=True)

    def ctl(self, words):
        return self.client.sh(". %s/env.sh; etcdctl --command-timeout=60s %s" % (FOLDER, words))

    def members(self):
        return {member.get("name"): member for member in json.loads(self.ctl("member list -w json"))["members"]}

    def pids(self):
        return {host.main_pid() for host in self.hosts.values()}

    def admitting(self, pem, port=2379):
        """The names of the hosts that let this key and certificate in."""
        self.admin.write("/root/try.pem", pem)
        return {name for name, host in self.hosts.items() if self.admin.try_sh(
            "curl -gfk --max-time 30 --cert /root/try.pem https://%s:%d/version" % (
                "[%s]" % host.address if ":" in host.address else host.address, port))[0] == 0}

    @contextlib.contextmanager
    def writer(self):
        """etcd's Go client puts and gets. No call may fail, and each put must count exactly once."""
        shutil.copy(foreign.program("go-caller"), self.client.outside("/root/caller"))
        shell = "cd; . %s/env.sh; " % FOLDER
        self.client.sh("cd; tee app.crt <%s/clients/app.pem >app.key" % FOLDER)
        self.client.sh(shell + "etcdctl del caller")
        with self.client.spawn(shell + "exec ./caller -cacert $ETCDCTL_CACERT -identity app $ETCDCTL_ENDPOINTS both 20",
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as caller:
            assert caller.stdout.readline() == "ready\n"
            yield
            calls = [line.split(None, 3) for line in caller.communicate()[0].splitlines()]
        failed = [call for call in calls if len(call) > 3]
        assert not failed, "%d of %d calls have failed: %s" % (len(failed), len(calls), failed[:5])
        stored, = json.loads(self.client.sh(shell + "etcdctl get caller -w json"))["kvs"]
        assert stored["version"] == sum(call[0] == "put" for call in calls), stored
        print("none of %d calls has failed" % len(calls), flush=True)


@contextlib.contextmanager
def patched(site, code):
    original = site.admin.read(ACTION)
    site.admin.write(ACTION, original + code)
    yield
    site.admin.write(ACTION, original)


@contextlib.contextmanager
def read_only(host, folder):
    host.sh("mount --make-rshared /; mount --bind -o ro {0} {0}".format(folder))
    yield
    host.sh("umount --lazy " + folder)


def changes_nothing(output):
    return not re.search(r" changed=[1-9]", output)


def deployed(site):
    for name in THREE:
        site.add(name)
    site.offer()
    site.play("deploy")


@contextlib.contextmanager
def open_site(ipv6=False, recent_ansible=False, sudo=False):
    need("ansible-playbook", "ssh", "dpkg-deb", "curl")
    ansible = str(Path(foreign.program("ansible")).resolve()) if recent_ansible else ""
    with tempfile.TemporaryDirectory(prefix="coracle-ansible-") as work, Network(shared=ansible) as network:
        yield Site(network, work, "fd00::" if ipv6 else "192.168.0.", ansible, SUDO_LOGIN if sudo else LOGIN)


def main(*steps, **options):
    with open_site(**options) as site:
        for step in steps:
            print(step.__name__, flush=True)
            step(site)

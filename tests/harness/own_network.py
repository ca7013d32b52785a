"""A network that belongs to the test alone, so that members can take wildcard addresses and default ports."""
import ctypes
import subprocess
import tempfile

from harness.programs import need
from harness.verdict import skip

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def ip(*commands):
    for command in commands:
        done = subprocess.run(["ip", *command.split()], capture_output=True, text=True)
        if done.returncode:
            skip("ip %s: %s" % (command, done.stderr.strip()))


def enter(hosts=""):
    """Moves this process, and all that it starts later, into a network that has only a loopback interface.
    `hosts` is its /etc/hosts. Call it before the first thread, and after programs of others are built."""
    need("ip", "mount")
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET):
        skip("no network namespaces here")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    with tempfile.NamedTemporaryFile("w") as file:
        print("::1 localhost\n127.0.0.1 localhost\n" + hosts, file=file, flush=True)
        subprocess.run(["mount", "--bind", file.name, "/etc/hosts"], check=True)
    ip("link set lo up", "addr replace ::1/128 dev lo")


def add_default_route(address):
    """Gives this host an IPv4 address, with a default route that leads nowhere."""
    add_bridge("out", address)
    ip("route add default dev out")


def add_bridge(name, address):
    """Makes a bridge on which this host has an IPv4 address.

    Without its own MAC address, a bridge takes the lowest of its ports. A new port could then cut the
    others off from this host, until their ARP entries expire."""
    ip("link add %s address 02:00:00:00:00:01 up type bridge" % name, "addr add %s/24 dev %s" % (address, name))

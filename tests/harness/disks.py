"""A disk for one member, which is slow, fills up, hangs or breaks whatever program the member is."""
import atexit
import ctypes
import errno
import functools
import os
import struct
import subprocess

from harness.waiting import wait_for

CLONE_NEWNS = 0x20000
MIB = 1 << 20
DISK_MIB = 512
MKFS = {"ext4": ["mkfs.ext4", "-q", "-F"], "xfs": ["mkfs.xfs", "-q", "-f"],
        "btrfs": ["mkfs.btrfs", "-q", "-f", "-m", "single"]}


def run(*command):
    return subprocess.run(command, capture_output=True, text=True)


def must(*command):
    done = run(*command)
    assert done.returncode == 0, "%s: %s" % (" ".join(command), done.stderr)


@functools.cache
def hide_mounts():
    """Gives this thread, and what it starts, mounts of their own. Another test that makes a namespace would copy a
    mount that it can see, and so keep a broken filesystem from being read anew."""
    return ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0 and run("mount", "--make-rprivate", "/").returncode == 0


class Volume:
    """A filesystem that is mounted at `self.at`."""

    def room_mib(self):
        there = os.statvfs(self.at)
        return there.f_bavail * there.f_frsize // MIB

    def fill(self, leave_mib):
        with open(os.path.join(self.at, "filler"), "wb") as filler:
            try:
                for at in range(0, self.room_mib() - leave_mib):
                    os.posix_fallocate(filler.fileno(), at * MIB, MIB)
            except OSError as e:  # the member has taken room meanwhile, or btrfs had promised too much
                assert e.errno == errno.ENOSPC, e

    def empty(self):
        os.unlink(os.path.join(self.at, "filler"))


class Disk(Volume):
    """A filesystem in a file, which lies in memory that can run out: then the device fails. Needs root."""

    def __init__(self, kind, folder, at):
        self.at, self.under = at, folder
        os.makedirs(folder)
        os.makedirs(at, exist_ok=True)
        self.permitted = hide_mounts() and run("mount", "-t", "tmpfs", "-o", "size=%dm" % (DISK_MIB + 64), "tmpfs",
                                               folder).returncode == 0
        if not self.permitted:
            return
        atexit.register(self.release)
        self.image = os.path.join(folder, "image")
        with open(self.image, "wb") as f:
            f.truncate(DISK_MIB * MIB)
        must(*MKFS[kind], self.image)
        self.permitted = run("mount", "-o", "loop", self.image, at).returncode == 0

    def hangs(self):
        """Writes wait until thaws()."""
        must("fsfreeze", "--freeze", self.at)

    def thaws(self):
        run("fsfreeze", "--unfreeze", self.at)

    def breaks(self):
        """What the device has not held yet it cannot take any more: the kernel's write-back fails,
        and so do its journals."""
        def bounded():
            there = os.statvfs(self.under)
            used = (there.f_blocks - there.f_bfree) * there.f_frsize
            return run("mount", "-o", "remount,size=%d" % (used + MIB), self.under).returncode == 0
        wait_for(bounded, "no more room under the device")  # the load goes on taking some

    def is_mended(self):
        """As after an exchange of cables and a restart."""
        must("mount", "-o", "remount,size=%dm" % (DISK_MIB + 64), self.under)
        must("umount", self.at)
        must("mount", "-o", "loop", self.image, self.at)

    def release(self):
        if os.path.ismount(self.at):
            self.thaws()
            run("umount", "-l", self.at)
        run("umount", "-l", self.under)


class SlowSyncs:
    """Runs a member under slow_sync.c, whose path is `program`. Attach it before the member's start."""

    def __init__(self, member, program):
        self.path = os.path.join(member.cluster.dir, member.name + ".syncs")
        self.take(0)
        member.wrapper = [program, self.path]

    def take(self, delay_ms):
        with open(os.open(self.path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as f:  # it is mapped: never truncate it
            f.write(struct.pack("=I", delay_ms))

"""Hosts that lose power: real filesystems on the disks of power_disk.c. Needs root, FUSE and loop devices."""
import contextlib
import ctypes
import os
import queue
import shutil
import signal
import struct
import subprocess
import tempfile
import threading
from pathlib import Path

from harness.disks import DISK_MIB, MIB, MKFS, Volume, hide_mounts, must, run
from harness.programs import clean_environment, need
from harness.verdict import skip
from harness.waiting import PATIENCE_S, wait_for

LIBC = ctypes.CDLL(None, use_errno=True)
GO, CUT, POWER_ON, IGNORE_FLUSHES = range(4)
# The filesystem, its options, and the bytes that a disk writes whole. XFS and btrfs do not always survive a torn block
# of their own metadata.
KINDS = {"ext4": ("ext4", "noinit_itable", 512),
         "ext4-writeback": ("ext4", "noinit_itable,data=writeback,noauto_da_alloc", 512),
         "xfs": ("xfs", "rw", 4096),
         "btrfs": ("btrfs", "nodiscard", 4096)}


class PoweredDisk(Volume):
    def __init__(self, folder, number, kind):
        self.number = number
        self.filesystem, self.options, _ = KINDS[kind]
        self.image, self.device, self.at = (f"{folder}/{name}{number}" for name in ("image", "fuse/", "disk"))
        with open(self.image, "wb") as image:
            image.truncate(DISK_MIB * MIB)
        must(*MKFS[self.filesystem], self.image)
        os.mkdir(self.at)

    def mount(self):
        must("mount", "-t", self.filesystem, "-o", "loop," + self.options, self.device, self.at)

    def unmount(self):
        def is_attached(path):
            with contextlib.suppress(OSError):
                return path.read_text().strip() == self.device
        wait_for(lambda: LIBC.umount(self.at.encode()) == 0, "nothing uses " + self.at)
        wait_for(lambda: not any(map(is_attached, Path("/sys/block").glob("loop*/loop/backing_file"))),
                 "the loop device has dropped its cache")

    def sync(self):
        must("sync", "-f", self.at)


class Power:
    """A test calls arm(), starts what the cut shall interrupt, and calls cut(). A cut kills the members on the armed
    disks, and every tool(). Only one Power may exist in a process."""

    def __init__(self, program, kind, disk_count, seed):
        filesystem, _, sector_bytes = KINDS[kind]
        need(MKFS[filesystem][0])
        if os.geteuid() != 0 or not all(map(os.path.exists, ("/dev/fuse", "/dev/loop-control"))):
            skip("needs root, FUSE and loop devices")
        if filesystem not in Path("/proc/filesystems").read_text().split():
            skip("the kernel lacks " + filesystem)
        self.folder = tempfile.mkdtemp(prefix="coracle-power-")
        self.disks = [PoweredDisk(self.folder, number, kind) for number in range(disk_count)]
        self.victims, self.tools = [], []
        self.cuts = self.lost_bytes = 0
        self.lock, self.is_off, self.answers = threading.Lock(), threading.Event(), queue.Queue()
        self.mounted_at = self.folder + "/fuse"
        os.mkdir(self.mounted_at)
        with open("/dev/fuse", "r+b", buffering=0) as fuse:
            # The server starts outside our mounts, so that they can end while it still answers.
            self.server = subprocess.Popen(
                [program, *map(str, (fuse.fileno(), seed, sector_bytes)), *(disk.image for disk in self.disks)],
                pass_fds=[fuse.fileno()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
            options = b"fd=%d,rootmode=40000,user_id=0,group_id=0" % fuse.fileno()
            if not hide_mounts() or LIBC.mount(b"power", self.mounted_at.encode(), b"fuse", 0, options):
                self.__exit__()
                skip("FUSE cannot be mounted here")
        self._order(GO)
        threading.Thread(target=self._listen, daemon=True).start()
        for disk in self.disks:
            disk.mount()

    def house(self, member, number):
        """Empties a disk, and puts the member's data directory there."""
        member.disk = self.disks[number]
        member.dir = member.disk.at + "/lib/etcd"
        shutil.rmtree(member.disk.at + "/lib", ignore_errors=True)
        member.disk.sync()

    def ignore_flushes(self, members):
        self._order(IGNORE_FLUSHES, members)

    def arm(self, victims, flushes):
        """The power fails just before the victims' disks have been flushed so often. 0 is now."""
        self.victims = list(victims)
        self._order(CUT, victims, flushes)

    def start(self, members):
        with self.lock:
            for member in members:
                if not self.is_off.is_set() and not member.alive():
                    member.start()

    def tool(self, *command, **environment):
        with self.lock:
            self.tools.append(subprocess.Popen(["false"] if self.is_off.is_set() else command, start_new_session=True,
                                               env=clean_environment(**environment), stdout=subprocess.DEVNULL))
            return self.tools[-1]

    def cut(self, within_s=0):
        """Waits so long for the armed cut, or else cuts now. Then the disks come back, but no program."""
        self.is_off.wait(within_s)
        with self.lock:
            if not self.is_off.is_set():
                self._order(CUT, self.victims)
        assert self.is_off.wait(PATIENCE_S)
        for process in [member.process for member in self.victims if member.process] + self.tools:
            process.wait(PATIENCE_S)
        for member in self.victims:
            member.disk.unmount()
        self._order(POWER_ON, self.victims)
        self.lost_bytes += int(self.answers.get(timeout=PATIENCE_S))
        self.cuts += 1
        self.tools.clear()
        self.is_off.clear()
        for member in self.victims:
            member.disk.mount()

    def _order(self, kind, members=(), flushes=0):
        self.server.stdin.write(struct.pack("=3I", kind, sum(1 << m.disk.number for m in members), flushes))

    def _listen(self):
        for line in self.server.stdout:
            if line != b"cut\n":
                self.answers.put(line)
                continue
            with self.lock:
                self._kill()
                self._order(GO)
                self.is_off.set()

    def _kill(self):
        for member in self.victims:
            if member.process:
                member.process.kill()
        for tool in self.tools:
            with contextlib.suppress(ProcessLookupError):
                if tool.returncode is None:
                    os.killpg(tool.pid, signal.SIGKILL)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self._kill()
        run("umount", "-l", *(disk.at for disk in self.disks), self.mounted_at)
        self.server.stdin.close()
        self.server.wait(PATIENCE_S)
        shutil.rmtree(self.folder)

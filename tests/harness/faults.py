"""Orders for disk_fault.c: one member's disk stalls, fails or is full; its clock is wrong; one of its
calls is struck."""
import ctypes
import mmap
import os
import struct

WRITE, SYNC, ALLOCATE, FETCH = 1, 2, 4, 8
FAILS, IS_SLOW, KILLS_BEFORE, KILLS_BEHIND, IS_FORGOTTEN, IS_UNREADABLE = range(1, 7)
LAYOUT = struct.Struct("=IIIiIIq64s" + "IIIiiI" + "IIQQQQ")
OFFSETS = {"stall": 0, "fail": 4, "fail_with": 8, "spare": 12, "met": 16, "stalled": 20,
           "clock_ns": 24, "blow": 96, "blow_how": 100, "blow_with": 104, "blow_spare": 108,
           "blow_count": 112, "blow_struck": 116, "forgotten": 120, "told": 124, "device": 128,
           "inode": 136, "from": 144, "to": 152}
CODES = {"spare": "=i", "clock_ns": "=q", "blow_spare": "=i", "blow_count": "=i", "device": "=Q",
         "inode": "=Q", "from": "=Q", "to": "=Q"}


def calls_of(library):
    """The names of the calls that can be struck, in the order of their numbers."""
    names = (ctypes.c_char * 1024).in_dll(ctypes.CDLL(library), "fault_calls")
    return names.value.decode().split()


class Orders:
    """For processes that are started with `environment`, and files on paths that contain `part`."""

    def __init__(self, path, library, part):
        self.library, self.path = library, path
        with open(path, "wb") as f:
            f.write(LAYOUT.pack(*[0] * 7, part.encode(), *[0] * 12))
        with open(path, "r+b") as f:
            self.map = mmap.mmap(f.fileno(), LAYOUT.size)
        self.environment = {"LD_PRELOAD": library, "DISK_FAULT": path}

    def set(self, **orders):
        """In the order given: what decides comes last."""
        for name, value in orders.items():
            struct.pack_into(CODES.get(name, "=I"), self.map, OFFSETS[name], value)

    def get(self, name):
        return struct.unpack_from(CODES.get(name, "=I"), self.map, OFFSETS[name])[0]

    def clear(self):
        self.set(fail=0, stall=0, spare=0, clock_ns=0, blow=0, forgotten=0)

    def set_available_memory(self, size):
        """What the host seems to have. A member looks every few seconds."""
        with open(f"{self.path}.meminfo", "w") as f:
            f.write(f"MemAvailable: {size >> 10} kB\n")

    def strike(self, call, how, number=0, spare=0, count=1):
        """The spare + 1st call of this name from now on, and count - 1 after it."""
        self.set(blow=0)
        self.set(blow_struck=0, blow_how=how, blow_with=number, blow_spare=spare,
                 blow_count=count, blow=1 + calls_of(self.library).index(call))

    def lose(self, folder):
        """After the process has ended: what it wrote and the disk forgot is not there."""
        if not self.get("forgotten"):
            return False
        for at, _, files in os.walk(folder):
            for path in (os.path.join(at, name) for name in files):
                if os.stat(path).st_ino == self.get("inode"):
                    with open(path, "r+b") as f:
                        f.seek(self.get("from"))
                        f.write(bytes(min(self.get("to"), os.path.getsize(path)) - self.get("from")))
                    return True
        return False


class Fault(Orders):
    """Attach to a member before its start."""

    def __init__(self, member, library, part=""):
        super().__init__(os.path.join(member.cluster.dir, member.name + ".fault"), library, part)
        member.environment = member.environment | self.environment

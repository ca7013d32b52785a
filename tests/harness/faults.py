"""Orders for disk_fault.c: one member's disk stalls, fails or is full; one of its calls is struck. The order
clock_ns goes to clock_shift.c, and makes its wall clock wrong."""
import ctypes
import mmap
import os
import struct

from harness.clock import Clock
from harness.programs import preloading

WRITE, SYNC, ALLOCATE, FETCH, EVICT = 1, 2, 4, 8, 16
FAILS, IS_SLOW, KILLS_BEFORE, KILLS_BEHIND, IS_FORGOTTEN, IS_UNREADABLE = range(1, 7)
LAYOUT = struct.Struct("=IIIiII64s" + "IIIiiI" + "IIQQQQ" + "8x16384x")
AT_NEW_STACK = 1000
OFFSETS = {"stall": 0, "fail": 4, "fail_with": 8, "spare": 12, "met": 16, "stalled": 20, "part": 24,
           "blow": 88, "blow_how": 92, "blow_with": 96, "blow_spare": 100,
           "blow_count": 104, "blow_struck": 108, "forgotten": 112, "told": 116, "device": 120,
           "inode": 128, "from": 136, "to": 144, "stack": 152}
CODES = {"spare": "=i", "blow_spare": "=i", "blow_count": "=i", "device": "=Q", "inode": "=Q", "from": "=Q", "to": "=Q",
         "stack": "=Q", "part": "=64s"}


def calls_of(library):
    """The names of the calls that can be struck, in the order of their numbers."""
    names = (ctypes.c_char * 1024).in_dll(ctypes.CDLL(library), "fault_calls")
    return names.value.decode().split()


class Orders:
    """For processes that are started with `environment`, and files on paths that contain `part`."""

    def __init__(self, path, library, part):
        self.library, self.path = library, path
        with open(path, "wb") as f:
            f.write(LAYOUT.pack(*[0] * 6, part.encode(), *[0] * 12))
        with open(path, "r+b") as f:
            self.map = mmap.mmap(f.fileno(), LAYOUT.size)
        clock_library = os.path.join(os.path.dirname(library), "clock_shift.so")
        self.clock = Clock(f"{path}.clock", clock_library)
        self.environment = self.clock.environment | preloading(library, clock_library) | {"DISK_FAULT": path}

    def set(self, clock_ns=None, **orders):
        """In the order given: what decides comes last."""
        if clock_ns is not None:
            self.clock.shift_ns = clock_ns
        for name, value in orders.items():
            struct.pack_into(CODES.get(name, "=I"), self.map, OFFSETS[name], value)

    def get(self, name):
        if name == "clock_ns":
            return self.clock.shift_ns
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

    def strike_new_stack(self, number, spare=0, count=1):
        """Fails `count` calls on files from one call stack: the spare + 1st that these orders have not yet seen."""
        self.set(blow=0)
        self.set(blow_struck=0, stack=0, blow_how=FAILS, blow_with=number, blow_spare=spare, blow_count=count,
                 blow=AT_NEW_STACK)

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

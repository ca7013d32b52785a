"""Orders for clock_shift.c: a wall clock that is wrong, and time that passes in leaps."""
import contextlib
import mmap
import time

from harness.programs import preloading

FILE_BYTES = 1 << 16
SHIFT, HELD, LEAP_COUNT, LEAPS = range(4)  # places in the file, which holds 64-bit numbers
CLOCK_REALTIME_COARSE = 5  # Linux dates files by it
DAY_S = 86400


class Clock:
    """Of all C programs that are started with `environment`. The test's own clock stays as it is."""

    def __init__(self, path, library):
        with open(path, "w+b") as f:
            f.truncate(FILE_BYTES)
            self.numbers = memoryview(mmap.mmap(f.fileno(), FILE_BYTES)).cast("q")
        self.environment = preloading(library) | {"CLOCK_FILE": str(path)}
        self.leapt_s = 0

    @property
    def shift_ns(self):
        return self.numbers[SHIFT]

    @shift_ns.setter
    def shift_ns(self, ns):
        self.numbers[SHIFT] = ns

    def leap(self, seconds):
        """Waits that began before the first leap do not notice any, so leap by 0 before programs start."""
        self.leapt_s += seconds
        at = LEAPS + 2 * self.numbers[LEAP_COUNT]
        self.numbers[at] = time.clock_gettime_ns(CLOCK_REALTIME_COARSE)
        self.numbers[at + 1] = self.leapt_s * 10**9
        self.numbers[LEAP_COUNT] += 1

    @contextlib.contextmanager
    def held(self):
        """Only leaps move the monotonic clock, so a slow machine runs into no timeout. It stops a moment ahead,
        because it must never go back."""
        self.numbers[HELD] = time.monotonic_ns() + 10**9
        time.sleep(1)
        try:
            yield
        finally:
            self.numbers[HELD] = 0

    def now(self):
        return time.time() + self.leapt_s + self.shift_ns / 1e9

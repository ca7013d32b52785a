"""Looks for a text in the memory of a running member."""
import contextlib
import os


def heaps(pid):
    """Stacks are left out, because the kernel and the loader spill registers there. A thread's stack
    follows a guard page. A sanitizer's shadow memory is too large to read."""
    after_guard = False
    with open("/proc/%d/maps" % pid) as maps:
        for span, mode, *rest in map(str.split, maps.readlines()):
            begin, end = (int(number, 16) for number in span.split("-"))
            if mode == "rw-p" and end - begin < 1 << 27 and not after_guard and "[stack]" not in rest:
                yield begin, end - begin
            after_guard = mode == "---p" and end - begin == os.sysconf("SC_PAGESIZE")


def in_memory(member, text):
    with open("/proc/%d/mem" % member.process.pid, "rb", 0) as memory:
        for begin, size in heaps(member.process.pid):
            with contextlib.suppress(OSError):  # unmapped meanwhile
                if text.encode() in os.pread(memory.fileno(), size, begin):
                    return True
    return False

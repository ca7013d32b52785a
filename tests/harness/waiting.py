"""Waits for conditions. A deadline only ends a hang, so it is generous: no test measures time with it."""
import time

PATIENCE_S = 60.0


def wait_for(condition, what, timeout_s=PATIENCE_S):
    """Polls until the condition holds, and returns its value. `what` may be a function, which then describes the
    state at the end of the wait."""
    end = time.monotonic() + timeout_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError("timed out after %.0f s: %s" % (timeout_s, what() if callable(what) else what))
        time.sleep(0.02)


def lines_with(text, *parts):
    """The finished lines of a text that hold all the parts."""
    return [line for line in text.split("\n")[:-1] if all(part in line for part in parts)]


def wait_for_line(read, *parts, count=1, writing=lambda: True, timeout_s=PATIENCE_S):
    """Waits until `count` lines of the text that read() returns hold all the parts, and returns the last of these.
    Fails at once if the line is missing although writing() says that nothing more will come."""
    def missing():
        return "%d lines with %r in a text that ends\n%s" % (count, parts, read()[-3000:])

    def look():
        more_may_come = writing()
        found = lines_with(read(), *parts)
        assert more_may_come or len(found) >= count, "the writer has ended without " + missing()
        return found[count - 1:count]
    return wait_for(look, missing, timeout_s)[0]

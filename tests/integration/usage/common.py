"""What the tests of top and du share."""
import base64
import re

# Escape sequences, a bell, a line feed, the one-byte CSI, a change of writing direction, and bytes that are not UTF-8.
NASTY = b"\x1b]0;x\x07\x1b[2J\n\xc2\x9b\xe2\x80\xae\xff"
NASTY_SHOWN = r"\x1b]0;x\a\x1b[2J\n\u009b\u202e\xff"


def bytes_in(row, field):
    return base64.b64decode(row.get(field, ""))


def numbers(row, *fields):
    """The gateway writes numbers as texts, and both it and etcdctl leave out zeros."""
    return tuple(int(row.get(field, 0)) for field in fields)


def assert_harmless(text):
    assert not re.search("[^ -~\n]", text), repr(text)

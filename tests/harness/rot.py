"""Damages the files of a running member as a failing disk does, for the tests of damage/.

The bytes of a store's files are described in src/store/revlog/segment.h.
"""
import contextlib
import glob
import os
from pathlib import Path

from harness import damage
from harness.client import error_of
from harness.cluster import http_get
from harness.waiting import wait_for

CAUSE = "stored data is corrupt"
DATA_LOSS = ("DATA_LOSS", CAUSE)
ROW_HEADER_BYTES, ROW_BYTES = 4096, 32
HOLD_CLEANING = "CORACLE_TEST_HOLD_CLEANING"


def store_files(member, pattern):
    """Of the store in use, whose folder has no suffix."""
    return sorted(glob.glob(os.path.join(member.dir, "member/store", "[0-9a-f]" * 16, pattern)))


def wait_in_store(member, value):
    """A write is acknowledged from the log, and reaches the store's files a moment later."""
    def is_there():
        try:
            return any(value in Path(path).read_bytes() for path in store_files(member, "*.seg"))
        except FileNotFoundError:  # sealing renames a segment
            return False
    wait_for(is_there, "the store has %r" % value)


def hold_cleaning(member):
    """Call it before the member's start. Cleaning then replaces no segment, so a damaged file stays until somebody
    finds it. Cleaning still saves dead bits."""
    member.environment[HOLD_CLEANING] = "1"


def wait_written(member, revision):
    """Until that put is in the store's files. Returns value_at()."""
    def is_written():
        with contextlib.suppress(AssertionError, FileNotFoundError):
            return value_at(member, revision)
    return wait_for(is_written, "revision %d is in the store's files" % revision)


def settle(client, members, megabytes=14):
    """Writes until the members read all earlier changes from sealed files, and no longer from memory. Returns the
    last revision."""
    for _ in range(megabytes):
        revision = client.put(b"~filler", bytes(1000000)).header.revision
    for member in members:
        wait_written(member, revision)
        wait_for(lambda member=member: len(store_files(member, "*.row")) >= 3, "three segments are sealed")
    return revision


def is_checkpointed(member, revision):
    """Whether a start passes over that put. One that replays a damaged value rebuilds the store from the log."""
    seq = put_at(member, revision)[2]
    return any(int(Path(path).stem, 16) >= seq for path in store_files(member, "*.checkpoint"))


def stop_with_checkpoint(member, revision):
    """A stop writes a checkpoint after a megabyte of changes, but gives it up if the store is behind or slow."""
    def stop_leaves_one():
        if not member.alive():
            member.start().wait_healthy()
        member.stop()
        return is_checkpointed(member, revision)
    wait_written(member, revision)
    wait_for(stop_leaves_one, "a stop leaves a checkpoint")


def flip(path, offset, bit=0):
    with open(path, "r+b", buffering=0) as f:
        byte, = os.pread(f.fileno(), 1, offset)
        os.pwrite(f.fileno(), bytes([byte ^ 1 << bit]), offset)


@contextlib.contextmanager
def flipped(path, offset, bit=0):
    flip(path, offset, bit)
    try:
        yield
    finally:
        flip(path, offset, bit)


def put_at(member, revision):
    """(file, offset of the value's last byte, seq) of what this revision has put."""
    for path in store_files(member, "*.seg"):
        data = Path(path).read_bytes()
        for at, main, _, blob, length in damage.records(data):
            if main == revision:
                return path, blob + length - 1, int.from_bytes(data[at + 8:at + 16], "little")
    raise AssertionError("no put of revision %d" % revision)


def value_at(member, revision):
    """(file, offset) of the last byte of the value that this revision has put."""
    return put_at(member, revision)[:2]


def row_at(member, revision):
    """(file, offset) of the revision's number in its first row."""
    for path in store_files(member, "*.row"):
        with open(path, "rb") as f:
            data = f.read()
        for row in range(int.from_bytes(data[32:36], "little")):
            at = ROW_HEADER_BYTES + row * ROW_BYTES + 16
            if int.from_bytes(data[at:at + 8], "little") == revision:
                return path, at
    raise AssertionError("no row of revision %d" % revision)


def page(member, path):
    return http_get("http://%s%s" % (member.client, path), 60)


def assert_reports(member, path):
    """The member has logged the file and a remedy, and is not ready."""
    member.wait_for_log("bad bytes in the store", os.path.basename(path), "way-out")
    for check in ("/readyz", "/readyz/data_corruption", "/health"):
        status, body = page(member, check)
        assert status == 503 and CAUSE in body, (check, status, body)
    for check in ("/livez", "/health?serializable=true"):
        assert page(member, check)[0] == 200, check


def assert_lost(call, *args, **more):
    error = error_of(call, *args, **more)
    assert error == DATA_LOSS, error

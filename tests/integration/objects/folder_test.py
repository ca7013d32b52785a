#!/usr/bin/env python3
"""Objects in a folder: the contract, private files, and what a killed put leaves."""
import os
import tempfile
from pathlib import Path

from harness.waiting import wait_for

from contract import Place, check_objects, check_one_winner, check_pages


def check_killed_put(place, top):
    process = place.start("put", "killed")
    unfinished, = wait_for(lambda: list(top.glob(".*")), "the put begins")
    process.kill()
    process.communicate()
    assert "killed" not in place.names("")
    place.do("put", "soon")
    assert unfinished.exists(), "it might belong to a put that still runs"
    (top / ".theirs").touch()
    for path in unfinished, top / ".theirs":
        os.utime(path, (0, 0))
    place.do("put", "next day")
    assert list(top.glob(".*")) == [top / ".theirs"]


def check_huge_folder(place, top):
    """It takes more than one pass."""
    names = ["%06d" % i for i in range(50_010)]
    (top / "huge").mkdir()
    for i, name in enumerate(names):
        os.link(top / ("soon" if i % 2 else "next day"), top / "huge" / name)
    assert place.names("huge") == names


def main():
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as work:
        top = Path(work, "new/top")
        place = Place(top)
        assert str(top) in place.refuses("ERR_UNREACHABLE", "list", "", "")
        check_objects(place)
        check_pages(place, 10)
        check_one_winner(place)
        assert all(path.stat().st_mode & 0o077 == 0 for path in Path(work).rglob("*"))
        place.do("delete", "race/one")
        assert not (top / "race").exists()
        check_killed_put(place, top)
        check_huge_folder(place, top)
        os.mkfifo(top / "pipe")
        place.refuses("ERR_IO", "get", "pipe")
        for mistyped in "s3:/bucket", "S3://bucket", "gs://bucket", "s3://":
            Place(mistyped).refuses("ERR_USAGE", "put", "a")


if __name__ == "__main__":
    main()

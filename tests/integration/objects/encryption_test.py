#!/usr/bin/env python3
"""Encrypted objects come back only whole, under their own name and with their key."""
import tempfile
from pathlib import Path

from harness import s3
from harness.verdict import run_cases

from contract import LARGE, Place

KEPT = Path(__file__).resolve().parents[2] / "data/encrypted-1"
OLD, NEW = bytes(range(32)).hex(), 32 * "ab"
CHUNK, OVERHEAD = 64 << 10, 17


def begin(work):
    folder = Path(tempfile.mkdtemp(dir=work))
    keys = folder / ".keys"
    keys.write_text(OLD + "\n")
    return folder, keys, Place(folder, {"BACKUP_KEY_FILE": str(keys)})


def round_trips(work):
    folder, _, place = begin(work)
    for size in 0, CHUNK - 1, CHUNK, CHUNK + 1:
        place.do("put", str(size), content=LARGE[:size])
        assert place.do("get", str(size)) == LARGE[:size] and LARGE[:16] not in (folder / str(size)).read_bytes()
    assert Place(KEPT, place.settings).do("get", "kept") == b"format 1"
    assert Place(KEPT, place.settings).do("get", "two/chunks") == bytes(CHUNK + 1)
    mock = s3.Mock()
    bucket = Place("s3://backups", place.settings | mock.settings)
    bucket.do("put", "large", content=LARGE)
    mock.fail_next("cut", "cut")
    assert bucket.do("get", "large") == LARGE and LARGE[-16:] not in mock.objects["large"].content


def damage_is_named(work):
    folder, _, place = begin(work)
    for name in "a", "b":
        place.do("put", name, content=LARGE[:2 * CHUNK])
    good, other = (folder / "a").read_bytes(), (folder / "b").read_bytes()
    second = len(good) - CHUNK - 2 * OVERHEAD
    first = second - CHUNK - OVERHEAD
    reordered = good[:first] + good[second:-OVERHEAD] + good[first:second] + good[-OVERHEAD:]
    for bad, error, words in ((other, "ERR_MISMATCH", "another name, b"), (good[:first] + other[first:], "ERR_CORRUPT", "changed"),
                              (b"", "ERR_CORRUPT", "cut off"), (good[:second], "ERR_CORRUPT", "cut off"),
                              (good[:-100], "ERR_CORRUPT", "cut off"), (good + b"x", "ERR_CORRUPT", "changed"),
                              (reordered, "ERR_CORRUPT", "changed"), (good[:10] + bytes(8) + good[18:], "ERR_CORRUPT", "head"),
                              (b"in plain text", "ERR_ACCESS", "not encrypted")):
        (folder / "a").write_bytes(bad)
        said = place.refuses(error, "get", "a")
        assert "%s/a: " % folder in said and words in said, said
    (folder / "a").write_bytes(renamed(other, first, b"a"))
    assert "changed" in place.refuses("ERR_CORRUPT", "get", "a"), "the name is bound by the key, not by the checksum"


def renamed(data, head_bytes, name):
    head, crc = data[:head_bytes - 4 - len(name)] + name, 0xffffffff
    for byte in head:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return head + (crc ^ 0xffffffff).to_bytes(4, "little") + data[head_bytes:]


def wrong_key_files(work):
    folder, keys, place = begin(work)
    for text, words in ("", "holds no key"), ("unencrypted", "holds no key"), (f"{OLD}\n{NEW[1:]}x", ".keys:2:"):
        keys.write_text(text)
        said = place.refuses("ERR_USAGE", "put", "a")
        assert words in said and NEW[:8] not in said, said
    keys.unlink()
    said = place.refuses("ERR_USAGE", "put", "a")  # the variable may hold a key in place of a path, so it is not quoted
    assert "BACKUP_KEY_FILE" in said and str(keys) not in said and not list(folder.iterdir()), said
    keys.write_text(f"unencrypted # for now\r\n\r\n{NEW.upper()}\r\n", "utf-8-sig")
    place.do("put", "a", content=b"1")
    assert (folder / "a").read_bytes() == b"1" == place.do("get", "a")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as scratch:
        run_cases([round_trips, damage_is_named, wrong_key_files], scratch)

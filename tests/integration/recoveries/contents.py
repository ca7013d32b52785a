"""What a cluster holds, and the same from a snapshot file, which is read without the product."""
import dataclasses
import struct
from pathlib import Path

from harness.raw import number_of

PAGE_BYTES, BRANCH_PAGE, LIVE_KEY_BYTES = 4096, 1, 17


@dataclasses.dataclass
class Contents:
    keys: dict  # key: (value, lease)
    users: set
    leases: set
    has_authentication: bool = True

    def check(self, what, wanted, unanswered):
        """A write that got no answer may be there or not."""
        wrong = sorted(item for item in self.keys.items() ^ wanted.keys.items() if item[0] not in unanswered)
        assert not wrong, "%s differs in %d keys: %s" % (what, len(wrong), wrong[:6])
        assert self.users == wanted.users, "%s differs in the users %s" % (what, self.users ^ wanted.users)
        assert self.leases | {0} >= {lease for _, lease in self.keys.values()}, what + " lacks leases"
        assert self.has_authentication, what + " has authentication off"


def pairs_below(file, page):
    kind, count = struct.unpack_from("<HH", page, 8)
    for at in range(16, 16 + 16 * count, 16):
        if kind == BRANCH_PAGE:
            yield from pairs_below(file, file[PAGE_BYTES * struct.unpack_from("<Q", page, at + 8)[0]:])
        else:
            offset, key_bytes, value_bytes = struct.unpack_from("<III", page, at + 4)
            pair = bytes(page[at + offset:][:key_bytes + value_bytes])
            yield pair[:key_bytes], pair[key_bytes:]


def contents_of(path):
    def bucket(head):
        root, = struct.unpack_from("<Q", head)
        return dict(pairs_below(file, file[PAGE_BYTES * root:] if root else head[16:]))

    file, keys = memoryview(Path(path).read_bytes()), {}
    buckets = bucket(max(file[32:], file[PAGE_BYTES + 32:], key=lambda meta: struct.unpack_from("<Q", meta, 32)))
    for revision, record in bucket(buckets[b"key"]).items():
        key = number_of(record, 1, b"").decode()
        keys.pop(key, None)
        if key and len(revision) == LIVE_KEY_BYTES:
            keys[key] = number_of(record, 5, b"").decode(), number_of(record, 6, 0)
    return Contents(keys, {name.decode() for name in bucket(buckets[b"authUsers"])},
                    {int.from_bytes(lease, "big") for lease in bucket(buckets[b"lease"])},
                    bucket(buckets[b"auth"])[b"authEnabled"] == b"\1")

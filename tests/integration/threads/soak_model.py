"""The one history of a cluster, put together from the watches of all members, and what answers must be in it.

A KeyValue is a tuple of its fields with a checksum for the value. An event is (key, KeyValue), with None for a
deletion.
"""
import bisect
import collections
import threading
import zlib

KeyValue = collections.namedtuple("KeyValue", "key checksum create mod version lease")


def kv_of(kv):
    return KeyValue(kv.key, zlib.crc32(kv.value), kv.create_revision, kv.mod_revision, kv.version, kv.lease)


def by_revision(events):
    """[(revision, [event])] of the events of one WatchResponse, in their order."""
    groups = []
    for event in events:
        if not groups or groups[-1][0] != event.kv.mod_revision:
            groups.append((event.kv.mod_revision, []))
        groups[-1][1].append((event.kv.key, None if event.type else kv_of(event.kv)))
    return groups


class Model:
    def __init__(self):
        self.lock = threading.Lock()
        self.changes = [[], []]  # the events of each revision; the first change has revision 2
        self.versions = collections.defaultdict(list)  # key: [(revision, KeyValue or None)]
        self.keys = []  # all that ever were, sorted

    def revision(self):
        return len(self.changes) - 1

    def record(self, revision, events):
        """The first member to tell of a revision defines it, and all others must tell the same."""
        with self.lock:
            if revision <= self.revision():
                assert events == self.changes[revision], "revision %d is %s and also %s" % (
                    revision, events[:5], self.changes[revision][:5])
                return
            assert revision == self.revision() + 1, "a watch went from %d to %d" % (self.revision(), revision)
            for key, kv in events:
                self._add(revision, key, kv)
            self.changes.append(events)

    def _add(self, revision, key, kv):
        before = self.get(key, revision - 1)
        if kv is None:
            assert before, "%r is deleted at %d, but was not there" % (key, revision)
        else:
            expected = (before.create, before.version + 1) if before else (revision, 1)
            assert (kv.create, kv.version) == expected, "%s follows %s" % (kv, before)
        if key not in self.versions:
            bisect.insort(self.keys, key)
        self.versions[key].append((revision, kv))

    def get(self, key, revision):
        versions = self.versions.get(key, ())
        at = bisect.bisect_right(versions, revision, key=lambda version: version[0])
        return versions[at - 1][1] if at else None

    def range(self, prefix, revision):
        keys = self.keys[bisect.bisect_left(self.keys, prefix):bisect.bisect_left(self.keys, prefix + b"\xff")]
        return [kv for key in keys if (kv := self.get(key, revision))]

    def watch(self, prefix, first, last):
        """What a watch of the prefix delivers of these revisions."""
        groups = [(revision, [event for event in self.changes[revision] if event[0].startswith(prefix)])
                  for revision in range(first, last + 1)]
        return [group for group in groups if group[1]]

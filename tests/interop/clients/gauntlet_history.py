"""What a client was told, held against the store's history.

A client program writes a journal, a fact a line; keys have no blanks. A value is its length and
CRC-32.

    put KEY LENGTH CRC REVISION      REVISION: ? where the client cannot know, ! where it was refused
    del KEY REVISION
    get KEY REVISION MODIFIED FLOOR  as of REVISION, 0 where absent; FLOOR: the key's last revision
                                     that the client had been told of before it asked
    watch ID REVISION KEY END PREV   from REVISION on; PREV: true where previous values were asked for
    event ID REVISION KEY VERSION LENGTH CRC MODIFIED    MODIFIED: of the previous value, or 0
    told ID REVISION                 a whole answer has come, and says that it is of REVISION
    done ID | late ID | cut ID WHY   given up by wish; the end did not come in time; ended by the server
    calls COUNT
    failed COUNT WHY                 "wished": a short deadline of the client's own
    bad WHAT                         what the program saw by itself
"""
import bisect
import collections
import threading
import zlib

from etcd3 import etcdrpc as rpc

from harness import raw

READ_TIMEOUT_S = 120
EXAMPLES = 3
CUT_BY_ETCD = 1000

Change = collections.namedtuple("Change", "revision key version length crc previous")


class History:
    """All changes from the first revision on."""

    def __init__(self, address):
        self.changes, self.gaps = [], []
        self.of_key = collections.defaultdict(list)     # the revisions that change it, below 0 for deletions
        self.of_value = collections.defaultdict(list)   # (key, length, crc): its revisions
        self.read(address)
        self.revisions = [c.revision for c in self.changes]

    def read(self, address):
        channel = raw.grpc.insecure_channel(
            address, options=[("grpc.max_receive_message_length", -1)])
        put = channel.unary_unary(raw.PUT, response_deserializer=rpc.PutResponse.FromString)
        end = put(raw.field(1, b"history/end"), timeout=READ_TIMEOUT_S).header.revision
        watch = channel.stream_stream("/etcdserverpb.Watch/Watch",
                                      response_deserializer=rpc.WatchResponse.FromString)
        everything = raw.field(1, b"\0") + raw.field(2, b"\0") + raw.field(3, 1) + raw.field(8, 1)
        enough = threading.Event()

        def requests():  # the stream ends with them
            yield raw.field(1, everything)
            enough.wait()
        answers = watch(requests(), timeout=READ_TIMEOUT_S)
        last = 1
        for answer in answers:
            assert not answer.canceled, answer
            for event in answer.events:
                kv = event.kv
                if kv.mod_revision > last + 1:
                    self.gaps.append((last, kv.mod_revision))
                last = kv.mod_revision
                self.add(kv)
            if last >= end:
                break
        enough.set()
        channel.close()

    def add(self, kv):
        key = kv.key.decode(errors="replace")
        crc = zlib.crc32(kv.value)
        self.changes.append(Change(kv.mod_revision, key, kv.version, len(kv.value), crc,
                                   self.at(key, kv.mod_revision)))
        self.of_key[key].append(kv.mod_revision if kv.version else -kv.mod_revision)
        if kv.version:
            self.of_value[key, len(kv.value), crc].append(kv.mod_revision)

    def at(self, key, revision):
        """The revision of the key's value as of this one; 0 where it is absent."""
        changes = self.of_key[key]
        at = bisect.bisect_right(changes, revision, key=abs)
        return max(changes[at - 1], 0) if at else 0

    def between(self, first, last, key, end):
        low = bisect.bisect_left(self.revisions, first)
        high = bisect.bisect_right(self.revisions, last)
        return [c for c in self.changes[low:high] if key <= c.key < end]


class Watch:
    def __init__(self, revision, key, end, previous):
        self.first, self.key, self.end, self.previous = int(revision), key, end, previous == "true"
        self.events, self.answered = [], 0
        self.told, self.ahead, self.state = 0, 0, None


class Report:
    """What one program's journal comes to."""

    def __init__(self, name):
        self.name, self.calls, self.events = name, 0, 0
        self.failed, self.findings = collections.Counter(), collections.Counter()
        self.examples = collections.defaultdict(list)

    def find(self, what, example="", count=1):
        self.findings[what] += count
        if len(self.examples[what]) < EXAMPLES:
            self.examples[what].append(str(example))

    def as_dict(self):
        return {"program": self.name, "calls": self.calls, "events": self.events,
                "failed": dict(self.failed), "findings": dict(self.findings),
                "examples": dict(self.examples)}


class Checker:
    def __init__(self, history, name):
        self.history, self.report, self.watches = history, Report(name), {}

    def put(self, key, length, crc, outcome):
        found = self.history.of_value[key, int(length), int(crc)]
        if len(found) > 1:
            self.report.find("a put carried out twice", (key, found))
        if outcome == "!" and found:
            self.report.find("a refused put that is stored", (key, found))
        elif outcome not in "!?" and int(outcome) not in found:
            self.report.find("an acknowledged put that is not stored", (key, outcome, found))

    def deleted(self, key, revision):
        if -int(revision) not in self.history.of_key[key]:
            self.report.find("an acknowledged deletion that is not stored", (key, revision))

    def get(self, key, revision, modified, floor):
        if int(revision) < int(floor):
            self.report.find("a read that misses an acknowledged write", (key, revision, floor))
        elif self.history.at(key, int(revision)) != int(modified):
            self.report.find("a read that the store contradicts", (
                key, revision, modified, self.history.at(key, int(revision))))

    def watch(self, number, revision, key, end, previous):
        self.watches[number] = Watch(revision, key, end, previous)

    def event(self, number, revision, key, version, length, crc, modified):
        watch = self.watches[number]
        change = Change(int(revision), key, int(version), int(length), int(crc), int(modified))
        watch.events.append(change)
        watch.ahead += change.revision <= watch.told

    def told(self, number, revision):
        watch = self.watches[number]
        answer = {c.revision for c in watch.events[watch.answered:]}
        watch.answered = len(watch.events)
        # etcd cuts what a watcher missed after a thousand revisions, and says no less of each part.
        watch.told = max(answer) if len(answer) >= CUT_BY_ETCD else int(revision)

    def finished(self, number, why=None):
        self.watches[number].state = why or "done"

    def count(self, number, *why):
        self.report.failed[" ".join(why)] += int(number)

    def line(self, line):
        kind, *rest = line.split(" ")
        if kind in ("late", "cut"):
            why = "late" if kind == "late" else " ".join(rest[1:]) or "without a word"
            self.finished(rest[0], why)
        elif kind == "bad":
            self.report.find(" ".join(rest))
        elif kind == "calls":
            self.report.calls += int(rest[0])
        else:
            {"put": self.put, "del": self.deleted, "get": self.get, "watch": self.watch,
             "event": self.event, "told": self.told, "done": self.finished,
             "failed": self.count}[kind](*rest)

    def journal(self, path):
        """The last line of a program that was killed may not be whole."""
        with open(path, errors="replace") as f:
            for line in f:
                if line.endswith("\n"):
                    self.line(line[:-1])
        for watch in self.watches.values():
            self.judge(watch)
        return self.report

    def judge(self, watch):
        report, events = self.report, watch.events
        report.events += len(events)
        if watch.state not in (None, "done", "late"):
            report.find("a watch ended by the server", watch.state)
        if watch.ahead:
            report.find("an answer that is ahead of its events", (watch.key, watch.first), watch.ahead)
        if watch.state == "late":
            report.find("a watch that stands still", (watch.key, events[-1:]))
        if not events:
            return
        last = max(c.revision for c in events)
        if watch.state is None:  # its program was killed in the midst of an answer
            last -= 1
            events = [c for c in events if c.revision <= last]
        wanted = self.history.between(watch.first, last, watch.key, watch.end)
        if not watch.previous:
            wanted = [c._replace(previous=0) for c in wanted]
        if events != wanted:
            self.differences(watch, events, wanted)

    def differences(self, watch, events, wanted):
        report = self.report
        stored = {(c.revision, c.key): c for c in wanted}
        seen, newest = set(), 0
        for event in events:
            name = (event.revision, event.key)
            if name in seen:
                report.find("an event told twice", (watch.key, name))
            elif name not in stored:
                report.find("an event that is not stored", (watch.key, name))
            elif stored[name] != event:
                report.find("an event unlike what is stored", (event, stored[name]))
            elif event.revision < newest:
                report.find("an event out of order", (watch.key, name, newest))
            seen.add(name)
            newest = max(newest, event.revision)
        for name in stored:
            if name not in seen:
                report.find("an event that is missing", (watch.key, watch.first, name))
        if not report.findings:
            report.find("an event out of order", watch.key)

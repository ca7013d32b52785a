"""Promises about watch responses that members and the gRPC proxy both keep."""
import threading
import time

from harness.raw import COMPACT, DELETE_RANGE, PUT, Side, field, revision_of
from harness.waiting import wait_for
from harness.watching import Stream, cancel, create

PREFIX = (b"k/", b"k0")


def put(side, key, value):
    return revision_of(side.must(PUT, field(1, key) + field(2, value)))


def delete(side, key, range_end=b""):
    return revision_of(side.must(DELETE_RANGE, field(1, key) + field(2, range_end)))


def compact(side, revision, physical):
    side.must(COMPACT, field(1, revision) + (field(2, 1) if physical else b""))


def fragments(cluster, side):
    """Other watches of the stream are made and cancelled while a large event goes out in parts:
    nothing comes between the parts."""
    for i in range(40):
        put(side, b"k/%02d" % i, b"v" * 500000)
    stream = Stream(side)
    stream.create(*PREFIX, prev_kv=True, fragment=True)
    done = threading.Event()

    def make():
        while not done.is_set():
            stream.send(create(b"other"))
            stream.send(create(b"compacted", start=-1))
            time.sleep(0.002)  # their pace
    maker = threading.Thread(target=make, daemon=True)
    maker.start()
    last = delete(side, *PREFIX)
    wait_for(lambda: len(stream.events(0)) == 40, "all parts")
    wait_for(lambda: sum(bool(r.created) for r in list(stream.responses)) > 10, "the other watches")
    done.set()
    maker.join()
    responses = list(stream.responses)
    parts = [i for i, r in enumerate(responses) if r.events]
    assert parts == list(range(parts[0], parts[0] + len(parts))), "something between the parts"
    assert len(parts) > 5 and [responses[i].fragment for i in parts] == (
        [True] * (len(parts) - 1) + [False])
    assert all(responses[i].size < 2 << 20 and responses[i].header == last for i in parts)
    stream.close()
    return "%d parts" % len(parts)


def headers(cluster, side):
    """A client that catches up may be cut off after each answer, and goes on behind its header."""
    first = put(side, b"k/", b"")
    for i in range(300):
        last = put(side, b"k/%d" % (i % 7), b"v" * 8000)
    seen, start = [], first
    while not seen or seen[-1] < last:
        stream = Stream(side)
        stream.create(*PREFIX, start=start)
        stream.wait_events(0, 1)
        for response in [r for r in stream.responses if r.events][:2]:
            seen += [e.revision for e in response.events]
            start = response.header + 1
        stream.close()
    assert seen == list(range(first, last + 1)), "lost or told twice"
    return "%d events" % len(seen)


def physical(cluster, side):
    """A physical compaction is answered when it has finished, and no watch holds it up: neither one
    that has gone nor one that is up to date."""
    member = cluster.members[0]
    put(side, b"k/", b"")
    gone = Stream(side)
    gone.create(*PREFIX)
    gone.send(cancel(0))
    wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0, "it is gone")
    for _ in range(10):
        put(side, b"k/", b"")
    compact(side, put(side, b"k/", b""), physical=True)
    stream = Stream(Side(member.client))
    stream.create(*PREFIX)
    for _ in range(3):
        last = put(side, b"k/", b"")
        side.must("/etcdserverpb.Lease/LeaseGrant", field(1, 1000))
        compact(side, last, physical=True)
    stream.close()

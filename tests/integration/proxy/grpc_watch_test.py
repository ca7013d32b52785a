#!/usr/bin/env python3
"""Watches through the gRPC proxy keep the promises of docs/reference/guarantees.md, and share the members' work."""
import random
import shutil
import sys

from harness import falling_behind, watch_calls, watch_promises
from harness.cluster import Cluster
from harness.proxies import Proxy, get, put, write_through_outages
from harness.raw import COMPACT, PUT, Side, field
from harness.verdict import leave, run_cases
from harness.waiting import wait_for
from harness.watching import WATCH, Response, Stream, cancel, create, progress

from stalled import Stalled

WATCHERS = "etcd_debugging_mvcc_watcher_total"
SHARING = "etcd_grpc_proxy_watchers_coalescing_total"
SLOW = "coracle_grpc_proxy_slow_watches"


def wait_member_watchers(cluster, count):
    def now():
        return sum(m.metric(WATCHERS) for m in cluster.members)
    wait_for(lambda: now() == count, lambda: "%d watchers at the members, not %d" % (count, now()), 120)


def as_a_member(etcd):
    """Random watches and writes, directly at one member and in a namespace of another."""
    with Cluster(etcd) as direct, Cluster(etcd) as behind, Proxy(behind, "--namespace=ns/") as proxy:
        sides = [Side(direct.endpoints()), Side(proxy.client)]
        history = watch_calls.History(sides, 1)
        for _ in range(3):
            history.round()
        watch_calls.refusals(sides)
        watch_calls.fragments(sides)


def promises(etcd):
    for case in (watch_promises.fragments, watch_promises.headers):
        with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
            case(cluster, Side(proxy.client))


def ten_thousand(etcd):
    """They cost the members one, whether they begin now or at revisions that they have read."""
    with Cluster(etcd, 3) as cluster, Proxy(cluster) as proxy:
        side, chance = Side(proxy.client), random.Random(1)
        starts = [put(side, b"other") for _ in range(5)] + [0] * 5
        clients = [Stalled(proxy.client) for _ in range(10)]
        for client in clients * 10:
            client.call(WATCH, *(create(b"k", start=chance.choice(starts)) for _ in range(100)))
        wait_for(lambda: proxy.own_metric(SHARING) == 9999, "all share one watch", 120)
        wait_member_watchers(cluster, 1)
        revision = put(side, b"k")
        for client in clients:
            responses = [Response(m) for _, m in zip(range(2000), client.messages())]
            heard = sorted((r.watch_id, e.revision) for r in responses for e in r.events)
            assert heard == [(i // 10, revision) for i in range(1000)]
            client.socket.close()
        wait_member_watchers(cluster, 0)


def read_events(client, count):
    """{watch id: revisions}"""
    heard = {}
    for response in map(Response, client.messages()):
        assert not response.canceled, response
        heard.setdefault(response.watch_id, []).extend(e.revision for e in response.events)
        count -= len(response.events)
        if count <= 0:
            return heard


def slow_watchers(etcd, compact=False):
    """They hold up nobody and cost little, lose nothing, and share again later."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side = Side(proxy.client)
        quick = Stream(side)
        quick.create(b"k")
        slow = [Stalled(proxy.client).call(WATCH, create(b"k")) for _ in range(3)]
        wait_for(lambda: proxy.own_metric(SHARING) == 3, "all share one watch")
        revisions = []
        for _ in range(400):
            revisions.append(put(side, b"k", b"v" * 100000))
            if len(revisions) % 20 == 0 or len(revisions) < 60:  # they part at the present revision
                quick.wait_events(0, len(revisions), 60)
        wait_for(lambda: proxy.own_metric(SLOW) == 3, "all three are slow")
        proxy.assert_memory_below(20 << 20)
        if compact:
            side.must(COMPACT, field(1, revisions[-1]))
        for client in slow:
            assert read_events(client, len(revisions)) == {0: revisions}
        wait_member_watchers(cluster, 1)


def slow_and_compacted(etcd):
    """The member spares them for a minute, which a busy machine may exceed."""
    slow_watchers(etcd, compact=True)


def slow_with_many_ranges(etcd):
    """Beyond the bound for one client, watches at the member are closed until the client reads."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        slow = Stalled(proxy.client).call(WATCH, *(create(b"k", b"l%d" % i) for i in range(300)))
        wait_member_watchers(cluster, 300)
        revisions = [put(Side(proxy.client), b"k", b"v" * 70000) for _ in range(3)]
        wait_for(lambda: cluster.members[0].metric(WATCHERS) < 300, "some watches are closed")
        assert read_events(slow, 900) == dict.fromkeys(range(300), revisions)


def from_a_compacted_revision(etcd):
    """That watcher learns where history begins. Others on the same key and stream go on."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side = Side(proxy.client)
        stream = Stream(side)
        live = stream.create(b"k").watch_id
        revisions = [put(side, b"k") for _ in range(3)]
        stream.wait_events(live, 3)
        side.must(COMPACT, field(1, revisions[-1]))
        late = stream.create(b"k", start=revisions[0]).watch_id
        end = wait_for(lambda: [r for r in stream.of(late) if r.canceled], "the late watch ends")
        assert [r.compact_revision for r in end] == revisions[-1:] and not stream.events(late), stream.of(late)
        revisions.append(put(side, b"k"))
        assert [e.revision for e in stream.wait_events(live, 4)] == revisions
        wait_member_watchers(cluster, 1)


def previous_values_behind_a_snapshot(etcd):
    """The snapshot has the events of its compacted revision, but not their previous values."""
    with Cluster(etcd, 3, flags=falling_behind.FLAGS) as cluster:
        member, *others = sorted(cluster.members, key=lambda m: m.metric("etcd_server_is_leader"))
        with Proxy(cluster, "--endpoints=" + member.client) as proxy:
            put(Side(member.client), b"k")
            streams = [Stream(Side(server.client)) for server in (member, proxy)]
            for stream in streams:
                stream.create(b"k")
                stream.create(b"k", prev_kv=True)
            with falling_behind.frozen_until_snapshot(member, others):
                side = Side(others[0].client)
                revisions = [put(side, b"k") for _ in range(2)]
                side.must(COMPACT, field(1, revisions[0]))
            for stream in streams:
                assert [e.revision for e in stream.wait_events(0, 2)] == revisions
                end = wait_for(lambda: stream.of(1)[1:], "a response")[0]
                assert end.canceled and end.compact_revision == revisions[0], end
                resumed = stream.create(b"k", prev_kv=True, start=revisions[0]).watch_id
                end = wait_for(lambda: stream.of(resumed)[1:], "a response")[0]
                assert end.canceled and end.compact_revision == revisions[1] and not end.events, end
                resumed = stream.create(b"k", prev_kv=True, start=end.compact_revision).watch_id
                assert stream.wait_events(resumed, 1)[0].prev_kv


def previous_values_of_closed_watches(etcd):
    """The proxy resumes a paused client's watches, some of them at the compacted revision."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side = Side(proxy.client)
        put(side, b"k")
        slow = Stalled(proxy.client).call(WATCH, *(create(b"k", b"l%d" % i, prev_kv=True) for i in range(300)))
        wait_member_watchers(cluster, 300)
        put(side, b"k", b"v" * 70000)
        wait_for(lambda: cluster.members[0].metric(WATCHERS) < 300, "some watches are closed")
        last = put(side, b"k")
        side.must(COMPACT, field(1, last))
        responses, ended = map(Response, slow.messages()), set()
        while len(ended) < 300:
            response = next(responses)
            assert all(e.prev_kv for e in response.events), response
            if response.compact_revision in (last, last + 1) or last in (e.revision for e in response.events):
                ended.add(response.watch_id)


def few_streams(etcd):
    """More watches and lock waiters than one connection to the member carries hold up nobody."""
    with Cluster(etcd, flags=["--max-concurrent-streams=8"]) as cluster, Proxy(cluster) as proxy:
        side, waiters = Side(proxy.client), Stalled(proxy.client)
        watchers = Stalled(proxy.client).call(WATCH, *(create(b"k", b"l%d" % i) for i in range(20)))
        wait_member_watchers(cluster, 20)
        for _ in range(20):
            waiters.call("/v3lockpb.Lock/Lock", field(1, b"a"))
        wait_for(lambda: len(get(side, b"a/", b"a0")) == 20, "all contenders", 60)
        revision = put(side, b"k")
        assert read_events(watchers, 20) == {i: [revision] for i in range(20)}


def check_stream(stream, starts, log):
    """At each response, a client that went on after its header would miss and repeat nothing.
    starts: (prefix, revision) by watch id. log: all events."""
    for watch_id, (prefix, start) in enumerate(starts):
        due, got = None, 0
        for response in list(stream.responses):
            if response.watch_id == watch_id and response.created:
                first = start or response.header + 1
                due = [e.revision for e in log if e.key.startswith(prefix) and e.revision >= first]
            elif response.watch_id == watch_id and response.canceled:
                break
            elif response.watch_id in (watch_id, -1) and due is not None:
                assert [e.revision for e in response.events] == due[got:got + len(response.events)], response
                got += len(response.events)
                assert got == 0 or due[got - 1] <= response.header, response
                assert got == len(due) or due[got] > response.header, response
        else:
            assert got == len(due), (watch_id, got, len(due))


def churn(etcd, seed=1, steps=150):
    """Watchers come, go and ask for progress while keys are written and members are killed."""
    chance = random.Random(seed)
    with Cluster(etcd, 3) as cluster, Proxy(cluster) as proxy:
        side = Side(proxy.client)
        streams = {Stream(side): [] for _ in range(4)}
        start_put, puts = side.channel.unary_unary(PUT).future, []
        for step in range(steps):
            puts += [start_put(field(1, b"w/%d/%d" % (n % 2, step)), timeout=120) for n in range(6)]
            stream = chance.choice(list(streams))
            newest = max([1] + [r.header for r in stream.responses[-1:]])
            prefix = chance.choice([b"w/", b"w/0/", b"w/quiet/"])
            start = chance.choice([0, max(1, newest - chance.randrange(30))])
            stream.create(prefix, prefix[:-1] + b"0", start=start, timeout_s=120)
            streams[stream].append((prefix, start))
            stream.send(progress())
            if len(streams[stream]) > 4:
                stream.send(cancel(len(streams[stream]) - 5))
            if step % 60 == 30:
                victim = chance.choice(cluster.members)
                victim.kill()
                victim.start().wait_healthy(120)
        wait_for(lambda: all(call.done() for call in puts), "all puts have ended", 180)
        last = put(side, b"w/last")
        direct = Stream(Side(cluster.members[0].client))
        direct.create(b"w/", b"w0", start=1)
        wait_for(lambda: direct.responses[-1].events and direct.responses[-1].header == last, "all events", 120)
        for stream, starts in streams.items():
            def is_through(stream=stream):
                stream.send(progress())
                return stream.error or any(r.header == last for r in stream.of(-1))
            wait_for(is_through, "progress up to the last write", 120)
            assert not stream.error, stream.error
            check_stream(stream, starts, direct.events(0))


def long_churn(etcd):
    for seed in range(2, 6):
        churn(etcd, seed, 300)


def outages(etcd):
    """A watcher notices nothing, unless it has asked to be told when there is no leader."""
    with Cluster(etcd, 3) as cluster, Proxy(cluster) as proxy:
        patient, needy = Stream(Side(proxy.client)), Stream(Side(proxy.client), metadata=[("hasleader", "true")])
        for stream in (patient, needy):
            stream.create(b"w/", b"w0")

        def needy_is_told():
            assert wait_for(lambda: needy.error, "the end", 60) == ("UNAVAILABLE", "etcdserver: no leader")
        stored = write_through_outages(cluster, proxy, needy_is_told)
        events = patient.wait_events(0, len(stored), 120)
        assert [e.revision for e in events] == list(range(2, len(events) + 2))
        assert {e.key for e in events} >= stored


def revisions_go_back(etcd):
    """After a restore, a new watcher must not share the place of one from before."""
    with Cluster(etcd) as cluster, Proxy(cluster) as proxy:
        side, member = Side(proxy.client), cluster.members[0]
        old, new = Stream(side), Stream(side)
        old.create(b"k")
        for _ in range(5):
            put(side, b"other")
        old.send(progress())
        wait_for(lambda: old.of(-1), "progress")
        member.kill()
        shutil.rmtree(member.dir)
        cluster.start()
        wait_member_watchers(cluster, 1)
        new.create(b"k")
        wait_member_watchers(cluster, 1)
        assert put(side, b"k") == new.wait_events(0, 1)[0].revision


def periodic_progress(etcd):
    with Cluster(etcd, flags=["--watch-progress-notify-interval=100ms"]) as cluster, Proxy(cluster) as proxy:
        stream = Stream(Side(proxy.client))
        stream.create(b"k")
        stream.create(b"k", progress=True)
        revision = put(Side(proxy.client), b"other")
        wait_for(lambda: stream.of(1)[-1].header == revision, "progress")
        assert len(stream.of(0)) == 1 and not stream.of(-1), stream.responses


if __name__ == "__main__":
    cases = [as_a_member, ten_thousand, slow_watchers, slow_with_many_ranges, few_streams, churn, outages,
             from_a_compacted_revision, previous_values_behind_a_snapshot, previous_values_of_closed_watches,
             revisions_go_back, periodic_progress]
    if sys.argv[2:]:
        cases += [promises, slow_and_compacted, long_churn]
    leave(run_cases(cases, sys.argv[1], only=sys.argv[2:]))

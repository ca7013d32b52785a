"""Busy members with 1, 3 and 8 fronts are stopped and receive snapshots. None crashes, and no client gets a wrong answer.

    busy_test.py ETCD ETCDUTL --stops=N --snapshots=N
"""
import argparse
import collections
import queue
import signal
import threading

from harness import watching
from harness.certificates import make_certificates
from harness.client import Client, channel_to, grpc, rpc, secure_channel, wait_same
from harness.cluster import STEADY_LEADER, Cluster
from harness.contend import Contend
from harness.falling_behind import FLAGS, frozen_until_snapshot, leading
from harness.waiting import PATIENCE_S, wait_for

FRONTS = [3, 8, 1]
KEYS = 400
FLOOD_WATCHES = 20


def fill(member):
    """Returns the revisions of the keys."""
    with Client(member) as client:
        puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"long/%d" % n)) for n in range(128)]
        for _ in range(400):
            client.txn(*puts)
        return [client.put(b"old/%04d" % n, b"v" * 500, wait=True).header.revision for n in range(KEYS)]


class Busy:
    """Clients that watch from old revisions, list, and take locks, over plain and TLS connections."""

    def __init__(self, member, revisions):
        self.member, self.revisions = member, revisions
        self.done = collections.Counter()
        self.stopping = threading.Event()
        self.works = [(self.flood, False), (self.flood, True), (self.watch, False), (self.watch, True),
                      (self.list, False), (self.list, True), (self.lock, False), (self.lock, False)]
        self.threads = [threading.Thread(target=self.repeat, args=(n,)) for n in range(len(self.works))]

    def __enter__(self):
        with Client(self.member) as client:
            self.leases = [client.grant(600) for _ in self.works]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *unused):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def connect(self, secure):
        return secure_channel(self.member) if secure else channel_to(self.member.client)

    def repeat(self, n):
        work, secure = self.works[n]
        while not self.stopping.is_set():
            try:
                with self.connect(secure) as channel:
                    work(channel, n)
                self.done[n] += 1
            except grpc.RpcError:
                pass  # the member stops, is frozen, or has cut the call short
            self.stopping.wait(0.005)  # the pace

    def watch(self, channel, n):
        requests = queue.Queue()
        requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(
            key=b"old/", range_end=b"old0", start_revision=self.revisions[0])))
        seen = []
        try:
            for response in rpc.WatchStub(channel).Watch(iter(requests.get, None), timeout=PATIENCE_S):
                seen += [event.kv.mod_revision for event in response.events]
                assert seen == self.revisions[:len(seen)], seen
                if len(seen) == KEYS:
                    return
        finally:
            requests.put(None)

    def flood(self, channel, n):
        """One stream keeps opening watches of a long history, and filters all events out. That costs the client
        little, and keeps its front at work until the very end."""
        requests = queue.Queue()
        request = watching.create(b"long/", b"long0", start=1, filters=[watching.NO_PUT])
        requests.put(request)
        try:
            for data in channel.stream_stream(watching.WATCH)(iter(requests.get, None)):
                response = watching.Response(data)
                if self.stopping.wait(0.002):  # the pace
                    return
                if response.created:
                    if response.watch_id >= FLOOD_WATCHES:
                        requests.put(watching.cancel(response.watch_id - FLOOD_WATCHES))
                    requests.put(request)
                    self.done[n] += 1
        finally:
            requests.put(None)

    def list(self, channel, n):
        answer = rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"old/", range_end=b"old0"), timeout=PATIENCE_S)
        assert [kv.mod_revision for kv in answer.kvs] == self.revisions

    def lock(self, channel, n):
        client = Contend(self.member.client)
        with client.channel:
            name = b"lock/%d" % self.leases[0]
            held = client.begin("Lock", timeout=2, name=name, lease=self.leases[n]).result()
            client.begin("Unlock", timeout=2, key=held.key).result()

    def wait_for_all(self):
        """Until every client has finished its work once more."""
        before = collections.Counter(self.done)
        wait_for(lambda: all(self.done[n] > before[n] for n in range(len(self.works))),
                 lambda: "every client is served: %s, then %s" % (before, self.done))


def stops(etcd, certificates, count):
    with Cluster(etcd, tls=certificates, flags=["--unsafe-no-fsync"]) as cluster:
        member = cluster.members[0]
        revisions = fill(member)
        member.stop()
        for turn in range(count):
            member.environment["CORACLE_FRONTS"] = str(FRONTS[turn % len(FRONTS)])
            member.start().wait_healthy()
            with Busy(member, revisions) as busy:
                busy.wait_for_all()
                member.stop()
            member.wait_exit(-signal.SIGTERM)


def snapshots(etcd, certificates, count):
    with Cluster(etcd, 3, tls=certificates, flags=FLAGS + STEADY_LEADER) as cluster:
        leader = leading(cluster.members)
        revisions = fill(leader)
        member = next(m for m in cluster.members if m is not leader)
        others = [m for m in cluster.members if m is not member]
        for turn, fronts in enumerate(FRONTS[:count]):
            member.stop()
            member.environment["CORACLE_FRONTS"] = str(fronts)
            member.start().wait_healthy()
            with Busy(member, revisions) as busy:
                for _ in range(turn, count, len(FRONTS)):
                    busy.wait_for_all()
                    with frozen_until_snapshot(member, others):
                        pass
                busy.wait_for_all()
        wait_same(cluster.members)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("etcdutl")
    parser.add_argument("--stops", type=int, required=True)
    parser.add_argument("--snapshots", type=int, required=True)
    args = parser.parse_args()
    certificates = make_certificates(args.etcdutl)
    stops(args.etcd, certificates, args.stops)
    if args.snapshots:
        snapshots(args.etcd, certificates, args.snapshots)


main()

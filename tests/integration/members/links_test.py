#!/usr/bin/env python3
"""Members come, go, are promoted and replaced under load, over links that take their time.

    links_test.py ETCD [--changes N] [--seed S] [--members 1,3] [--ways 0,300]

A cluster for each number of members and each delay (one way, in ms) between them. Every change is
carried out or refused by the member itself, the load goes on after each, and at the
end all that was acknowledged is there, equally on all members.
"""
import argparse
import asyncio
import functools
import random
import socket
import threading
import time

from harness.client import Client, rpc, wait_same
from harness.cluster import Cluster, free_ports
from harness.load import Load
from harness.membership import Joiner, ctl, id_of, ids
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

SIZE_MAX = 7
TXN_PUTS = 128
BULK_THREADS = 2
BULK_AT_ONCE = 8  # by each
BULK_PAUSE_S = 0.5


class Links:
    """Relays in front of members' peer ports: what goes through takes `way_s` in each direction."""

    def __init__(self, way_s):
        self.way_s = way_s
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def put_before(self, member):
        if not self.way_s:
            return
        port = free_ports(1)[0]
        target = int(member.listen_peer_url.rsplit(":", 1)[1])
        asyncio.run_coroutine_threadsafe(asyncio.start_server(
            lambda reader, writer: self.relay(reader, writer, target), "127.0.0.1", port),
            self.loop).result()
        member.peer_url = "http://127.0.0.1:%d" % port

    async def relay(self, reader, writer, target):
        await asyncio.sleep(2 * self.way_s)  # to connect takes a round trip
        try:
            other_reader, other_writer = await asyncio.open_connection("127.0.0.1", target)
        except OSError:
            writer.close()
            return
        for end in (writer, other_writer):
            end.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.gather(self.pump(reader, other_writer), self.pump(other_reader, writer))

    async def pump(self, reader, writer):
        queue = asyncio.Queue()

        async def take():
            data = b"first"
            while data:
                try:
                    data = await reader.read(1 << 16)
                except OSError:
                    data = b""
                await queue.put((self.loop.time() + self.way_s, data))
        taking = asyncio.ensure_future(take())
        try:
            while True:
                due, data = await queue.get()
                await asyncio.sleep(due - self.loop.time())
                if not data:
                    break
                writer.write(data)
                await writer.drain()
        except OSError:
            pass
        finally:
            writer.close()
            await taking


class Bulk:
    """Transactions of many puts, side by side: what a pass of the server applies ends among them."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(i,), daemon=True) for i in range(BULK_THREADS)]
        for thread in self.threads:
            thread.start()

    def run(self, number):
        txn = rpc.TxnRequest(success=[
            rpc.RequestOp(request_put=rpc.PutRequest(key=b"bulk/%d/%d" % (number, i), value=b"v"))
            for i in range(TXN_PUTS)])
        client_of, chance = functools.cache(Client), random.Random(number)
        while not self.stopping.is_set():
            kv = client_of(chance.choice(list(self.cluster.members))).kv
            calls = [kv.Txn.future(txn, timeout=2) for _ in range(BULK_AT_ONCE)]
            for call in calls:
                call.exception()
            self.stopping.wait(BULK_PAUSE_S)

    def finish(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


class Churn:
    def __init__(self, etcd, size, way_ms, seed):
        slow = way_ms > 50
        self.etcd = etcd
        self.random = random.Random(seed)
        self.links = Links(way_ms / 1000)
        self.election_s = 5.0 if slow else 1.0
        self.request_s = 5.0 + 2 * self.election_s
        flags = ["--strict-reconfig-check=false"]
        if slow:
            flags += ["--heartbeat-interval=500", "--election-timeout=5000"]
        self.cluster = Cluster(etcd, size, flags=flags)
        for member in self.cluster.members:
            self.links.put_before(member)
        self.made = 0
        self.slowest_s = 0.0

    def call(self, asked, *args):
        """One change as it is asked for: answered before the tool gives up, with whatever."""
        begin = time.monotonic()
        code, out, error = ctl(asked, *args, "--command-timeout=%ds" % PATIENCE_S)
        took_s = time.monotonic() - begin
        self.slowest_s = max(self.slowest_s, took_s)
        assert took_s < PATIENCE_S, (args, took_s, error)
        return code == 0, error

    def asked(self, but=None):
        return self.random.choice([m for m in self.cluster.members if m is not but])

    def change(self, what, is_done, *args, but=None):
        """Again, through another member, until it is done."""
        def attempt():
            done, error = self.call(self.asked(but), *args)
            return done or is_done() or print("  %s: %s" % (what, error))
        wait_for(attempt, what, 60 + 4 * self.request_s)
        self.made += 1

    def ids(self, but=None):
        try:
            return ids(self.asked(but))
        except AssertionError:
            return None

    def has_started(self, member):
        assert member.alive(), "%s ended with %s" % (member.name, member.process.poll())
        return (self.ids(member) or {}).get(member.peer_url, ("", ""))[1]

    def grow(self):
        member = Joiner(self.cluster, "c%d" % self.made, self.etcd, *free_ports(2))
        self.links.put_before(member)
        learner = self.random.random() < 0.4
        self.change("%s is added" % member.name, lambda: member.peer_url in (self.ids() or {}),
                    "member", "add", member.name, "--peer-urls", member.peer_url,
                    *(["--learner"] if learner else []))
        asked = self.cluster.members[0]
        self.cluster.members.append(member)
        member.start()
        if learner:
            wait_for(lambda: self.has_started(member), "%s has started" % member.name)
            self.change("%s is promoted" % member.name,
                        lambda: not (self.ids(member) or {member.peer_url: (0, 0, True)})[
                            member.peer_url][2],
                        "member", "promote", id_of(asked, member), but=member)
        member.wait_healthy()

    def shrink(self, dies=False):
        gone = self.asked()
        gone_id = wait_for(self.ids, "the members")[gone.peer_url][0]
        if dies:
            gone.kill()
        self.change("%s is removed" % gone.name,
                    lambda: gone.peer_url not in (self.ids(gone) or {gone.peer_url: 0}),
                    "member", "remove", gone_id, but=gone)
        self.cluster.members.remove(gone)
        if not dies:
            gone.wait_exit(0)

    def run(self, changes):
        with self.cluster as cluster, cluster.logs_on_failure():
            load = Load(cluster.members, threads=4, timeout_s=self.request_s, pause_s=0.05).start()
            bulk = Bulk(cluster)
            while self.made < changes:
                size = len(cluster.members)
                if size == 1 or (size < SIZE_MAX and self.random.random() < 0.5):
                    self.grow()
                else:
                    self.shrink(dies=size > 2 and self.random.random() < 0.3)
                load.wait_more(2)
            bulk.finish()
            load.finish(cluster.members[0])
            wait_same(cluster.members)
            print("%d changes, the slowest %.1f s; %d writes" % (self.made, self.slowest_s, load.done()), flush=True)


def numbers(text):
    return [int(part) for part in text.split(",")]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("--changes", type=int, default=4, help="with each cluster")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--members", type=numbers, default=[1, 3])
    parser.add_argument("--ways", type=numbers, default=[0, 300])
    args = parser.parse_args()
    for turn, (size, way_ms) in enumerate((s, w) for s in args.members for w in args.ways):
        print("%d members, %d ms each way:" % (size, way_ms), flush=True)
        Churn(args.etcd, size, way_ms, args.seed + turn).run(args.changes)


if __name__ == "__main__":
    leave(main())

"""python-etcd3's part of the gauntlet; what it takes and writes is in gauntlet_history.py.

    gauntlet.py ENDPOINT,… NAME SEED SECONDS JOURNAL
"""
import collections
import os
import random
import sys
import threading
import time
import zlib

import etcd3
import grpc

PATIENCE_S = 60
WRITERS = 6
REFUSED = (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.INVALID_ARGUMENT,
           grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.OUT_OF_RANGE)


class Journal:
    def __init__(self, path):
        self.file, self.lock = open(path, "w"), threading.Lock()
        self.calls, self.failed = 0, collections.Counter()

    def write(self, *words):
        with self.lock:
            self.file.write(" ".join(" ".join(map(str, words)).split()) + "\n")

    def call(self, function, *args, wished_s=0.0, **named):
        """(answer, ""), or (None, what is known of a write: ? or !). wished_s: a short deadline. Past
        it etcd says CANCELLED, and Coracle UNKNOWN for a write that must not be repeated. That answer
        comes first where this process has been held up."""
        begin = time.monotonic()
        try:
            return function(*args, **named), ""
        except (grpc.RpcError, etcd3.exceptions.Etcd3Exception) as e:
            cause = e if isinstance(e, grpc.RpcError) else e.__context__
            code = cause.code()
            by_server = code == grpc.StatusCode.CANCELLED or cause.details() == "context deadline exceeded"
            late = wished_s and (code == grpc.StatusCode.DEADLINE_EXCEEDED or (
                by_server and time.monotonic() - begin >= wished_s))
            with self.lock:
                self.failed["wished" if late else "%s: %s" % (code.name, cause.details())] += 1
            return None, "!" if code in REFUSED else "?"
        finally:
            with self.lock:
                self.calls += 1

    def close(self):
        for why, count in self.failed.items():
            self.write("failed", count, why)
        self.write("calls", self.calls)
        self.file.close()


def measure(data):
    return "%d %d" % (len(data), zlib.crc32(data))


class Client:
    def __init__(self, endpoints, name, seed, seconds, journal):
        self.endpoints, self.name, self.seed = endpoints.split(","), name, int(seed)
        self.over = time.monotonic() + float(seconds)
        self.journal = Journal(journal)
        self.watches = 0

    def connect(self, number, timeout_s=PATIENCE_S):
        """Every second client has a connection of its own."""
        host, port = self.endpoints[number % len(self.endpoints)].split(":")
        return etcd3.client(host=host, port=int(port), timeout=timeout_s, grpc_options=[
            ("grpc.max_receive_message_length", -1),
            ("grpc.use_local_subchannel_pool", number % 2)])

    def put(self, client, key, value, **named):
        answer, why = self.journal.call(
            client.put, key, value, wished_s=client.timeout if client.timeout < PATIENCE_S else 0, **named)
        revision = answer.header.revision if answer else 0
        self.journal.write("put", key, measure(value), revision or why)
        return revision

    def get(self, client, key, floor):
        answer, _ = self.journal.call(client.get_response, key)
        if answer:
            modified = answer.kvs[0].mod_revision if answer.kvs else 0
            self.journal.write("get", key, answer.header.revision, modified, floor)

    def delete(self, client, key):
        answer, _ = self.journal.call(client.delete, key, return_response=True)
        if answer and answer.deleted:
            self.journal.write("del", key, answer.header.revision)

    def value(self, rng):
        size = rng.choice((20, 200, 200, 3000, 3000, 40000, rng.randint(100000, 1000000)))
        return (b"%016x" % rng.getrandbits(64) * (size // 16 + 1))[:size]

    def writer(self, number):
        rng = random.Random(self.seed * 1000 + number)
        client, hasty = self.connect(number), self.connect(number, 0.02)
        prefix = "%s/w%d/" % (self.name, number)
        done = self.watch(client, prefix, number % 2 == 0)
        made = 0
        while time.monotonic() < self.over:
            made += 1
            key = prefix + str(made)
            floor = self.put(client, key, self.value(rng))
            self.get(client, key, floor)
            if made % 2:
                self.put(hasty, key + "/hasty", self.value(rng))
            if made % 3 == 0:
                self.delete(client, key)
            time.sleep(rng.uniform(0, 0.02))
        self.put(client, prefix + "end", b"the end")
        if not done.wait(PATIENCE_S):
            self.journal.write("late", number)

    def watch(self, client, prefix, previous):
        """Watches a writer's keys from the first revision on; the event says that its end was seen."""
        number = int(prefix.split("/w")[1][:-1])
        end, done = prefix[:-1] + "0", threading.Event()
        self.journal.write("watch", number, 1, prefix, end, str(previous).lower())

        def told(answer):
            if done.is_set():
                return
            if isinstance(answer, Exception):
                self.journal.write("cut", number, answer)
                done.set()
                return
            for event in answer.events:
                modified = event.prev_mod_revision if previous else 0
                self.journal.write("event", number, event.mod_revision, event.key.decode(),
                                   event.version, measure(event.value), modified)
            self.journal.write("told", number, answer.header.revision)
            if any(event.key == (prefix + "end").encode() for event in answer.events):
                self.journal.write("done", number)
                done.set()
        client.add_watch_callback(prefix, told, range_end=end, start_revision=1, prev_kv=previous,
                                  progress_notify=True)
        return done

    def waiters(self):
        """A lock is held; others wait for it with deadlines of their own."""
        client = self.connect(1)
        lease, _ = self.journal.call(client.lease, int(self.over - time.monotonic()) + PATIENCE_S)
        name = ("%s-lock" % self.name).encode()
        request = bytes([0x0A, len(name)]) + name
        lock = client.channel.unary_unary("/v3lockpb.Lock/Lock")
        if not lease or not self.journal.call(lock, request + varint_field(2, lease.id),
                                              timeout=PATIENCE_S)[0]:
            return
        rng = random.Random(self.seed)
        while time.monotonic() < self.over:
            waits = [rng.uniform(0.05, 0.5) for _ in range(10)]
            calls = [threading.Thread(target=self.journal.call, args=(lock, request), kwargs={
                "wished_s": wait, "timeout": wait}) for wait in waits]
            for call in calls:
                call.start()
            for call in calls:
                call.join()
        self.journal.call(client.revoke_lease, lease.id)

    def leases(self):
        client = self.connect(2)
        last = time.monotonic()  # a slow answer uses up the lease too
        lease, _ = self.journal.call(client.lease, 15)
        if not lease:
            return
        key = self.name + "/leased"
        floor = self.put(client, key, b"leased", lease=lease)
        while (asked := time.monotonic()) < self.over:
            answer, _ = self.journal.call(lease.refresh)
            if answer and not answer[0].TTL:
                if time.monotonic() - last < 14:
                    self.journal.write("bad", "a lease that was kept alive has ended")
                return
            last = asked
            time.sleep(0.5)
        self.get(client, key, floor)
        self.journal.call(lease.revoke)

    def run(self):
        threads = [threading.Thread(target=self.writer, args=(i,)) for i in range(WRITERS)]
        threads += [threading.Thread(target=part) for part in (self.waiters, self.leases)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.journal.close()


def varint_field(number, value):
    out = bytearray([number << 3])
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes(out + bytes([value]))


if __name__ == "__main__":
    Client(*sys.argv[1:6]).run()
    os._exit(0)  # past the library's threads, which crash now and then at an orderly end

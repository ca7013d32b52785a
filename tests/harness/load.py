"""Writers that keep members busy, and remember what was acknowledged."""
import os
import threading
import time

from harness.client import Client, grpc, rpc


class Load:
    """Threads that put keys of their own through the members in turn, failing over at once. What
    was acknowledged is kept; when each acknowledgement came is kept too."""

    def __init__(self, members, threads=4, value=b"v" * 128, prefix=b"load"):
        self.members = list(members)
        self.value = value
        self.prefix = prefix
        self.stopping = threading.Event()
        self.acknowledged = [0] * threads   # the last of each thread
        self.tried = [0] * threads
        self.lost_tries = [set() for _ in range(threads)]
        self.times = []                     # of acknowledgements, monotonic
        self.errors = {}                    # (code, text) → count
        self.threads = [threading.Thread(target=self.run, args=(n,), daemon=True)
                        for n in range(threads)]

    def start(self):
        for t in self.threads:
            t.start()
        return self

    def stop(self):
        self.stopping.set()
        for t in self.threads:
            t.join()

    def key(self, thread, number):
        return b"%s/%d/%09d" % (self.prefix, thread, number)

    def run(self, n):
        stubs = [Client(m) for m in self.members]
        at = n % len(stubs)
        while not self.stopping.is_set():
            self.tried[n] += 1
            number = self.tried[n]
            try:
                stubs[at].put(self.key(n, number), self.value, timeout=5)
            except grpc.RpcError as e:
                seen = (e.code().name, e.details())
                self.errors[seen] = self.errors.get(seen, 0) + 1
                self.lost_tries[n].add(number)
                at = (at + 1) % len(stubs)
                time.sleep(0.002)  # the pace of failover
                continue
            self.times.append(time.monotonic())
            self.acknowledged[n] = number

    def done(self):
        return len(self.times)

    def first_after(self, when):
        return next((t for t in list(self.times) if t > when), None)

    def longest_gap(self, begin, end):
        times = [begin] + sorted(t for t in self.times if begin < t < end) + [end]
        return max(b - a for a, b in zip(times, times[1:]))

    def missing(self, stubs):
        """How many acknowledged writes a linearizable list does not show."""
        there = {kv.key for kv in stubs.kv.Range(rpc.RangeRequest(
            key=self.prefix, range_end=self.prefix + b"\xff", keys_only=True), timeout=20).kvs}
        count = 0
        for n, last in enumerate(self.acknowledged):
            for number in range(1, last + 1):
                if number not in self.lost_tries[n] and self.key(n, number) not in there:
                    count += 1
        return count


def percentile(values, share):
    values = sorted(values)
    return values[min(len(values) - 1, int(len(values) * share))] if values else float("nan")


def threads_of(member):
    return len(os.listdir("/proc/%d/task" % member.process.pid))

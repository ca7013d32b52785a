"""Writers that keep members busy, and remember what was acknowledged."""
import collections
import functools
import itertools
import threading
import time

from harness.client import Client, attempt, error_of
from harness.waiting import PATIENCE_S, wait_for


class Load:
    """Threads that put keys of their own through the members in turn, and fail over at once. If the list of members
    changes, they follow it."""

    def __init__(self, members, threads=4, value=b"v" * 128, prefix=b"load", timeout_s=5, pause_s=0):
        self.members = members
        self.value = value
        self.prefix = prefix
        self.timeout_s = timeout_s
        self.pause_s = pause_s              # after each write, so that other tests get the processor
        self.stopping = threading.Event()
        self.acknowledged = [0] * threads   # the last of each thread
        self.lost_tries = [set() for _ in range(threads)]
        self.times = []                     # of acknowledgements, monotonic
        self.errors = collections.Counter()  # by (code, text)
        self.threads = [threading.Thread(target=self.run, args=(n,), daemon=True) for n in range(threads)]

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
        client_of, turn = functools.cache(Client), n
        for number in itertools.count(1):
            if self.stopping.is_set():
                return
            members = list(self.members)
            error = error_of(client_of(members[turn % len(members)]).put, self.key(n, number), self.value,
                             timeout=self.timeout_s)
            if error:
                self.errors[error] += 1
                self.lost_tries[n].add(number)
                turn += 1
                time.sleep(0.01)  # the pace of failover
            else:
                self.times.append(time.monotonic())
                self.acknowledged[n] = number
                time.sleep(self.pause_s)

    def done(self):
        return len(self.times)

    def wait_more(self, count=20, timeout_s=PATIENCE_S):
        """Waits until so many more writes are acknowledged."""
        goal = self.done() + count
        wait_for(lambda: self.done() >= goal, lambda: "writes go on: %s" % self.errors, timeout_s)

    def first_after(self, when):
        return next((t for t in list(self.times) if t > when), None)

    def longest_gap(self, begin, end):
        times = [begin] + sorted(t for t in self.times if begin < t < end) + [end]
        return max(b - a for a, b in zip(times, times[1:]))

    def missing(self, client):
        """How many acknowledged writes a linearizable list does not show."""
        listed = wait_for(lambda: attempt(client.get, self.prefix, end=self.prefix + b"\xff", keys_only=True)[0], "a list")
        there = {kv.key for kv in listed.kvs}
        return sum(number not in self.lost_tries[n] and self.key(n, number) not in there
                   for n, last in enumerate(self.acknowledged) for number in range(1, last + 1))

    def finish(self, member):
        """Stops, and asserts that the member has every acknowledged write."""
        self.wait_more()
        self.stop()
        missing = self.missing(Client(member))
        assert not missing, "%d of %d acknowledged writes are gone" % (missing, self.done())

"""Waits until a member's metrics show that greedy clients have filled its bounds on memory."""
import contextlib
import http.client
import re
import time

from harness.waiting import wait_for

MIB = 1 << 20
FIRST_PART = 0.8
# The part of its present limit at which a bound counts as full. Most keep room for smaller requests, one size of
# message gets a quarter of the loans, and responses are cut short from a quarter on.
FULL_AT = dict.fromkeys(("requests", "queued_requests", "arriving_small", "arriving_large", "arriving_bodies", "large_bodies",
                         "passing_bodies", "streams", "watchers"), 0.5) | {"further_requests": 0.2, "responses": 0.2}
# Of these, a part of the memory limit may be left. It is too small for one more of the clients' requests.
LEFT_PART = {"queued_bodies": 1 / 32, "arriving_slowly": 1 / 32}
REFERENCE_S = 2  # for each step, on a server whose bounds are not looked at


class Filling:
    def __init__(self, member, plan):
        self.member, self.plan = member, plan
        self.peak_kib = 0
        self.most = {}  # for each bound: the most MiB, and the largest part of its limit
        self.full = set()

    def look(self):
        self.peak_kib = max(self.peak_kib, self.member.used_kib())
        metrics = {}
        with contextlib.suppress(OSError, http.client.HTTPException):  # the stage tells why a member has died
            metrics = self.member.metrics()
        for name, used in metrics.items():
            if found := re.fullmatch('coracle_client_memory_bytes{use="(.*)"}', name):
                self.note(found[1], used / MIB, metrics[name.replace("_bytes", "_limit_bytes")] / MIB)

    def note(self, bound, used_mib, limit_mib):
        now = used_mib, used_mib / limit_mib
        self.most[bound] = list(map(max, now, self.most.get(bound, now)))
        if now[1] >= FULL_AT.get(bound, 1) or limit_mib - used_mib <= self.plan.memory_mib * LEFT_PART.get(bound, 0):
            self.full.add(bound)

    def first_is_full(self):
        return self.most.get(self.plan.fills_first, (0, 0))[1] >= FIRST_PART and "arriving_large" in self.full

    def all_are_full(self):
        return self.full >= FULL_AT.keys() | LEFT_PART.keys()

    def wait(self, condition, is_subject):
        if not is_subject:
            time.sleep(REFERENCE_S)
            return
        wait_for(lambda: self.look() or condition() or not self.member.alive(),
                 lambda: "%s, without %s: %s" % (condition.__name__, (FULL_AT | LEFT_PART).keys() - self.full, self.most))

    def run(self, begin_late_clients, is_subject):
        self.wait(self.first_is_full, is_subject)
        begin_late_clients()
        self.wait(self.all_are_full, is_subject)

"""What happened in one play, and when that is worse than in another."""
import collections
import json
import re

from plan import MODEST_DEADLINE_S

from harness.plays import LATE_S_MAX

Call = collections.namedtuple("Call", "row key began ended error")

# A call with one of these errors has had no effect.
REFUSAL = re.compile("too many requests|ResourceExhausted|REFUSED_STREAM|HTTP 429|auth store is old|user name is empty")
OVERLOAD = re.compile("too many requests|ResourceExhausted|REFUSED_STREAM|HTTP 429|HTTP 503|broken pipe|reset by peer")
GIVEN_UP = re.compile("^cancelled$|[Dd]eadline ?[Ee]xceeded|timed out")
NEAR_MISS_S = MODEST_DEADLINE_S / 2
WAITED_S_MAX = MODEST_DEADLINE_S / 2  # by one thread for a processor, in a whole play


def calls_in(journal):
    """../programs/client37/loads describes the text."""
    lines = (line.split("\t") for line in journal.splitlines())
    return [Call(row, key, float(began), float(ended), error) for row, key, began, ended, error in lines]


def wrong_answers(plan, calls, versions):
    """`versions` has those of the keys that were stored in the end."""
    for call in calls:
        version, client = versions.get(call.key, 0), plan.greedy_by_name.get(call.row)
        if call.error.startswith("wrong:"):
            yield "%s: %s" % (call.row, call.error)
        elif version > 1:
            yield "%s: a write took effect %d times" % (call.row, version)
        elif version and REFUSAL.search(call.error):
            yield "%s: a write took effect after %s" % (call.row, call.error)
        elif call.key and not version and not call.error:
            yield "%s: an acknowledged write is missing" % call.row
        elif client and plan.must_refuse(client) and not call.error:
            yield "%s: a forbidden call was served" % call.row


class Outcome:
    def __init__(self, plan, text):
        self.plan, self.facts = plan, json.loads(text)
        self.calls = calls_in(self.facts["journal"])
        self.failures = collections.Counter(filter(None, map(self.failure_of, self.calls)))
        self.near_misses = collections.Counter(call.row for call in self.calls
                                               if not call.error and call.ended - call.began > NEAR_MISS_S)

    def failure_of(self, call):
        """The row in which a failed call counts, or None. A greedy client that goes on and on must expect anything.
        A burst has a row for each kind of error, so that one server's timeouts do not excuse another's refusals."""
        client = self.plan.greedy_by_name.get(call.row)
        if not call.error:
            return None
        if not client:
            return call.row
        if client.repeats or self.plan.must_refuse(client):
            return None
        if GIVEN_UP.search(call.error):
            return call.row + " timed out"
        return call.row + (" refused" if OVERLOAD.search(call.error) else " failed")

    @property
    def came_late(self):
        return self.facts["late_s"] > LATE_S_MAX

    @property
    def may_blame_the_machine(self):
        return bool(self.failures) and (self.facts["waited_s"] > WAITED_S_MAX or self.facts["sync_s"] > 2 * LATE_S_MAX)

    def __str__(self):
        lines = ["peak {peak_mib} MiB; {late_s:.2f} s late; {waited_s:.2f} s without a processor; "
                 "a real sync took {sync_s:.2f} s".format(**self.facts)]
        if fills := self.facts.get("fills"):
            lines.append(", ".join("%s %.0f MiB (%.0f %%)" % (use, mib, 100 * part) for use, (mib, part) in fills.items()))
        for row in sorted({call.row for call in self.calls}):
            calls = [call for call in self.calls if call.row == row]
            errors = collections.Counter(re.sub(r"[\d.]+:\d+", "ADDRESS", call.error)[-90:] for call in calls if call.error)
            lines.append("%s: %d of %d served, in at most %.2f s%s" % (
                row, len(calls) - errors.total(), len(calls), max((c.ended - c.began for c in calls if not c.error), default=0),
                "".join("; %d x %s" % (count, error) for error, count in errors.most_common(3))))
        return "\n    ".join(lines)


def worse_rows(ours, theirs):
    """The rows in which each of our plays has over twice the failures of each of theirs. So if they have none, one
    is enough. Their near misses count as failures: where both come close to the deadline, chance decides."""
    return {row for row in ours[0].failures if min(play.failures[row] for play in ours) >
            2 * max((play.failures[row] + play.near_misses[row] for play in theirs), default=0)}

"""What the clients saw in one play. actors.py describes the text."""
import collections

Call = collections.namedtuple("Call", "began ended error")


class Journal:
    def __init__(self, text):
        self.calls = collections.defaultdict(list)  # by row
        self.requests = collections.Counter()
        for line in text.splitlines():
            match line.split("\t"):
                case "call", row, began, ended, error:
                    self.calls[row].append(Call(float(began), float(ended), error))
                case "requests", row, count:
                    self.requests[row] += int(count)
                case "late", seconds:
                    self.late_s = float(seconds)
                case "ended", seconds:
                    self.seconds = float(seconds)
        assert self.calls, "a journal without calls"

    def wrong_answers(self):
        return sorted({"%s: %s" % (row, call.error) for row, calls in self.calls.items() for call in calls
                       if call.error.startswith("wrong:")})

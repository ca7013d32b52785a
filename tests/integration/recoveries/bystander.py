"""A client that sleeps through a recovery, and then trusts the revisions that it has seen before."""
import base64
import http.client
import json

from harness.client import b64
from harness.waiting import PATIENCE_S


class Bystander:
    """It holds a lock's fencing token, the revision for a compare-and-swap, and the place of a watch. All three date from
    after the newest backup, so a restore loses them."""

    def __init__(self, site):
        self.site, self.prefix = site, "/bystander/%d/" % next(site.numbers)
        self.read_revision = self.put("counter", "read")
        self.watched_revision = self.put("watched", "seen")
        self.token = self.lock()

    def ask(self, path, **body):
        return self.site.until(lambda: self.site.running()[0].call(path, **body))

    def put(self, name, value):
        return self.site.until(lambda: self.site.put(self.site.running()[0], self.prefix + name, value))

    def lock(self):
        """As etcd's locks do it, the token is the revision that has created the holder's key."""
        return self.put("lock%d" % next(self.site.numbers), "held")

    def swaps(self):
        """Whether a write that rests on the old read would go through."""
        compare = {"key": b64(self.prefix + "counter"), "target": "MOD", "result": "EQUAL", "mod_revision": self.read_revision}
        return self.ask("kv/txn", compare=[compare]).get("succeeded", False)

    def watch(self):
        """The values since its place, up to "end"; None if it is told that they are compacted."""
        host, values = self.site.running()[0], []
        host.header()  # logs in
        request = {"key": b64(self.prefix + "watched"), "start_revision": self.watched_revision + 1}
        connection = http.client.HTTPConnection(host.client, timeout=PATIENCE_S)
        try:
            connection.request("POST", "/v3/watch", json.dumps({"create_request": request}), {"Authorization": host.login})
            for line in connection.getresponse():
                result = json.loads(line)["result"]
                if result.get("compact_revision"):
                    return None
                values += [base64.b64decode(event["kv"]["value"]).decode() for event in result.get("events", [])]
                if "end" in values:
                    break
        finally:
            connection.close()
        return values

    def check(self):
        """Other clients go on first. They write the counter until its revision has reached the one that was read."""
        self.put("watched", "first")
        token = self.lock()
        assert token > self.token, "the fencing token has fallen from %d to %d" % (self.token, token)
        while self.put("counter", "another client's") < self.read_revision:
            pass
        assert not self.swaps(), "a stale compare-and-swap succeeds"
        self.put("watched", "end")
        values = self.site.until(self.watch)
        assert values is None or values[0] == "first", "the resumed watch has missed an event: %s" % values

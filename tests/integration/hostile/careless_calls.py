"""What careless clients ask for. They share few keys, leases and locks, so that their calls meet."""
import json
import random
import urllib.parse

from harness.client import b64
from harness.http2 import grpc_message

PASSWORD = "secret"
EXTREMES = [-1, 2**31, 2**32, 2**48, 9 * 10**9, 2**63 - 2, 2**63 - 1, -2**63]
PAGES = [
    "GET /health", "HEAD /health", "GET /readyz?verbose", "GET /metrics", "GET /debug/vars", "GET /proxy/health",
    "GET /v2/keys/a?wait=true&recursive=true", "GET /v2/keys/a?wait=true&stream=true&recursive=true",
    "HEAD /v2/keys/a?wait=true", "PUT /v2/keys/a/b?value=1&ttl=1", "POST /v2/keys/a?value=2&ttl=1",
    "DELETE /v2/keys/a?recursive=true", "GET /v2/keys/?recursive=true&quorum=true", "GET /v2/stats/leader",
    "GET /v2/members", "GET /status/data", "GET /status/keys", "GET /status/leases", "GET /status/locks",
    "GET /status/watch?q=" + urllib.parse.quote(json.dumps({"create_request": {"key": b64("k/1")}}))]


class Calls(random.Random):
    """One client's choices. `crowd` knows the methods, a recent revision and the tokens. No call changes a key
    below "k", the members, or the user root."""

    def __init__(self, seed, crowd):
        super().__init__(seed)
        self.crowd = crowd
        self.requests = self.table()
        self.grpc_deck = [crowd.methods[name] for name, (weight, _) in self.requests.items() for _ in range(weight)]
        self.json_deck = [method for method in self.grpc_deck if method.gateway_paths]

    def table(self):
        """{method: (weight, a function that returns a request's fields)}"""
        without_fields = ["LeaseLeases", "Snapshot", "Hash", "Status", "Defragment", "Alarm", "AuthStatus", "UserList",
                          "Top", "DiskUsage", "Examine", "Health", "History", "HealthWatch"]
        return dict.fromkeys(without_fields, (1, dict)) | {
            "Put": (20, self.put),
            "Range": (14, self.range),
            "RangeStream": (4, self.range),
            "DeleteRange": (2, self.delete),
            "Txn": (10, self.txn),
            "Compact": (1, lambda: dict(revision=self.or_extreme(self.crowd.revision - 70), physical=self.one_in(2))),
            "HashKV": (1, lambda: dict(revision=self.revision())),
            "Watch": (30, self.watch),
            "LeaseKeepAlive": (20, lambda: dict(ID=self.lease())),
            "LeaseGrant": (8, lambda: dict(ID=self.lease(), TTL=self.or_extreme(2))),
            "LeaseRevoke": (2, lambda: dict(ID=self.lease())),
            "LeaseTimeToLive": (3, lambda: dict(ID=self.lease(), keys=True)),
            "Lock": (6, lambda: dict(name=b"l", lease=self.lease())),
            "Unlock": (2, lambda: dict(key=b"l/%x" % self.lease())),
            "Campaign": (4, lambda: dict(name=b"l", lease=self.lease())),
            "Observe": (4, lambda: dict(name=b"l")),
            "Leader": (1, lambda: dict(name=b"l")),
            "MemberList": (1, lambda: dict(linearizable=self.one_in(2))),
            "Authenticate": (2, lambda: dict(name=self.pick("user", "guest"), password=PASSWORD)),
            "UserAdd": (1, lambda: dict(name="guest", password=self.pick(PASSWORD, "another"))),
            "UserDelete": (1, lambda: dict(name="guest")),
            "UserGrantRole": (2, lambda: dict(user="user", role="user")),
            "UserRevokeRole": (1, lambda: dict(name="user", role="user")),
        }

    def one_in(self, count):
        return self.random() * count < 1

    def pick(self, *choices):
        return self.choice(choices)

    def or_extreme(self, number):
        return self.choice(EXTREMES) if self.one_in(25) else number

    def key(self):
        return self.pick(b"k/%d", b"k/%d", b"k/a/%d", b"l/%d") % self.randrange(40)

    def keys(self):
        return dict(key=self.key(), range_end=self.pick(b"", b"", b"k/2", b"k0", b"\0"))

    def revision(self):
        return self.or_extreme(self.pick(0, 0, max(1, self.crowd.revision - self.randrange(100))))

    def lease(self):
        return self.or_extreme(self.randint(1, 8))

    def range(self):
        return dict(self.keys(), limit=self.or_extreme(self.pick(0, 0, 3)), revision=self.revision(),
                    sort_order=self.pick(0, 0, 1, 2), sort_target=self.pick(0, self.randrange(5)),
                    serializable=self.one_in(2), keys_only=self.one_in(4), min_mod_revision=self.or_extreme(0))

    def put(self):
        size = self.pick(9000, 40000, 90000) if self.one_in(10) else self.pick(0, 5, 50, 900)
        return dict(key=self.key(), value=bytes(size), lease=self.pick(0, 0, 0, self.lease()), prev_kv=self.one_in(2),
                    ignore_value=self.one_in(30))

    def delete(self):
        return dict(self.keys() if self.one_in(4) else dict(key=self.key()), prev_kv=self.one_in(2))

    def txn(self, depth=0):
        kinds = [("request_put", self.put), ("request_range", self.range), ("request_delete_range", self.delete)]
        if depth < 2:
            kinds.append(("request_txn", lambda: self.txn(depth + 1)))

        def branch():
            return [{name: make()} for name, make in self.choices(kinds, k=self.randrange(4))]
        return dict(compare=[dict(result=self.randrange(4), target=self.randrange(5), key=self.key())],
                    success=branch(), failure=branch())

    def watch(self):
        watch_id = self.or_extreme(self.randrange(4))
        if self.one_in(3):
            return self.pick(dict(cancel_request=dict(watch_id=watch_id)), dict(progress_request={}))
        return dict(create_request=dict(self.keys(), start_revision=self.revision(), progress_notify=self.one_in(2),
                                        prev_kv=self.one_in(2), fragment=self.one_in(2), watch_id=watch_id))

    def method(self, in_json):
        return self.choice(self.json_deck if in_json else self.grpc_deck)

    def messages(self, method, in_json):
        """The next bytes of a call's body. Now and then its last message is broken."""
        count = self.pick(1, 1, 1, 2, 5) if method.client_streams else 1
        if method.name == "LeaseKeepAlive" and self.one_in(10):
            count = self.pick(63, 65, 200)
        _, make = self.requests[method.name]
        if in_json:
            encoded = [json.dumps(make(), default=b64).encode() + self.pick(b"", b"\n") for _ in range(count)]
        else:
            encoded = [method.request(**make()).SerializeToString() for _ in range(count)]
        if self.one_in(15):
            encoded[-1] = self.pick(encoded[-1][:len(encoded[-1]) // 2], b"ping", b" ", b"{}", b"{x}", b"\xff")
        return b"".join(encoded if in_json else map(grpc_message, encoded))

    def token(self):
        return self.pick(*3 * [self.crowd.tokens["root"]], self.crowd.tokens["user"], self.pick("", "stale.1"))

    def headers(self, in_json):
        token = self.token()
        headers = [("authorization", token)] if token else []
        if self.one_in(4):
            headers.append(("grpc-timeout", self.pick("1n", "1m", "3m", "20m", "100m", "1S", "99999999H")))
        if self.one_in(4):
            headers.append(("grpc-metadata-hasleader" if in_json else "hasleader", "true"))
        return headers

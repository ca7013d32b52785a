"""Plans: a cluster, its troubles, and the greedy clients that call it. A plan depends on nothing but its seed.

Members are numbers, and member 0 leads at the beginning. Troubles last for the whole play.
"""
import dataclasses
import random
from dataclasses import dataclass, replace

MODEST_DEADLINE_S = 5  # as etcdctl's
AT_ONCE_BYTES_MAX = 400_000_000  # of one greedy client
MILD_BYTES = 32_000_000  # twice a member's window of writes in flight


class Printable:
    def __repr__(self):
        """Without the defaults. plan_of() reads it."""
        values = ("%s=%r" % (field.name, getattr(self, field.name)) for field in dataclasses.fields(self)
                  if getattr(self, field.name) != field.default)
        return "%s(%s)" % (type(self).__name__, ", ".join(values))


@dataclass(frozen=True, repr=False)
class Greedy(Printable):
    """The size of a "put" is the bytes of its value, and that of a "txn" the number of its puts. An "oversized"
    transaction has so many comparisons in one list, and a "nested" one in lists that are each short enough.
    A "list" reads so many values of 1 KB, a "sort" sorts so many keys, and a "watch" has so many watchers."""
    kind: str
    size: int
    connections: int = 1
    calls: int = 1  # at once on each connection
    deadline: float = 0  # 0: none
    json: bool = False
    login: bool = True  # if the cluster has users
    repeats: bool = True  # each answered call is followed by another; otherwise there is one burst
    stalls: str = ""  # its connections stop "sending" within their requests, or stop "reading"
    late: bool = False  # it begins when the others have filled Plan.fills_first

    @property
    def is_oversized(self):
        return self.kind in ("oversized", "nested")

    @property
    def message_bytes(self):
        """Roughly."""
        in_protobuf, in_json = {"put": (1, 1.34), "txn": (10, 30)}.get(self.kind, (5, 15))
        return self.size * (in_json if self.json else in_protobuf)

    def within(self, at_once_bytes):
        """With fewer calls on each connection, but at least one."""
        return replace(self, calls=max(1, min(self.calls, int(at_once_bytes / self.message_bytes / self.connections))))


@dataclass(frozen=True, repr=False)
class Plan(Printable):
    greedy: tuple
    seconds: int = 4  # in which modest calls begin; greedy clients go on until those have ended
    members: int = 1
    greedy_at: int = 0
    modest_at: int = 0
    fronts: int = 0
    memory_mib: int = 0  # of each member; 0: no limit
    sync_ms: int = 0
    link_mbit: int = 0  # between members; 0: not narrow
    hung: str = ""  # the "disk" or the "process" of member 2
    users: bool = False
    role_changes: tuple = ()  # when a role is added
    tls: bool = False  # for clients
    # A bound on memory, by its label in the metrics. Modest clients begin when that one and then all have been full.
    fills_first: str = ""
    pause_s: int = 0  # the greedy clients' member stands still while they begin; modest ones begin afterwards

    @property
    def greedy_by_name(self):
        return {"greedy%d" % number: client for number, client in enumerate(self.greedy)}

    def must_refuse(self, client):
        return client.is_oversized or (self.users and not client.login)

    def milder(self):
        """Without what must make no difference to a modest client (docs/reference/limits.md): a hung minority, the
        memory limit, and the length of each greedy connection's queue. The last two do make one to several client
        threads before a narrow link (docs/internals/overload.md)."""
        if self.fronts and self.link_mbit:
            return replace(self, hung="")
        return replace(self, hung="", memory_mib=0, greedy=tuple(client.within(MILD_BYTES) for client in self.greedy))


def draw_import(pick):
    return Greedy("put", pick([45_000, 100_000, 500_000, 1_400_000]), pick([1, 8, 8]), pick([30, 100, 400]), pick([2, 120, 120]))


def draw_crowd(pick):
    return Greedy("put", pick([100, 8000, 45_000, 45_000, 100_000]), pick([60, 600, 1500, 1500]), 1, pick([0, 5, 120]),
                  json=pick([False, True]))


def draw_busy_crowd(pick, memory_mib):
    """Each connection has many streams, and each of those can fill a window."""
    return Greedy("put", pick([45_000, 100_000, 100_000]), memory_mib // pick([1, 1, 4]), pick([4, 16, 32]),
                  pick([5, 120])).within(AT_ONCE_BYTES_MAX)


def draw_flood(pick):
    """Its messages stay below 2 KiB."""
    kind, size = pick([("put", 100), ("put", 1500), ("txn", 16), ("txn", 128), ("txn", 128), ("txn", 128)])
    connections, json = pick([1, 8, 8, 60, 600]), pick([False] * 4 + [True])
    calls = 1 if json else pick([1000, 3000]) // connections
    return Greedy(kind, size, max(connections, 600) if json else connections, calls, pick([0, 2, 5, 120]), json)


def draw_burst(pick):
    size, json = pick([8000, 45_000, 500_000, 500_000]), pick([False, False, True])
    count = pick([8_000_000, 12_000_000]) // size
    connections = count if json else pick([1, 8])
    return Greedy("put", size, connections, count // connections, pick([0, 120]), json, repeats=False)


def draw_oversized(pick):
    json = pick([False, False, True])
    largest = 200_000 if json else 250_000  # more would be refused for their bytes alone
    return Greedy(pick(["oversized", "nested"]), pick([1000, 50_000, largest, largest]), pick([1, 6, 24, 24]), 1, 120, json)


def draw_greedy(pick, users):
    client = pick([draw_import, draw_import, draw_crowd, draw_crowd, draw_flood, draw_flood, draw_burst, draw_burst,
                   draw_oversized])(pick)
    login = not users or pick([False, True] if client.is_oversized else [False] + [True] * 7)
    return replace(client, login=login).within(AT_ONCE_BYTES_MAX)


def generate(seed):
    """Each plan has slow disks or narrow links, or else the processors alone would limit its load."""
    pick = random.Random(seed).choice
    members, users = pick([1, 3, 3]), pick([False, True])
    plan = Plan(tuple(draw_greedy(pick, users) for _ in range(pick([1, 1, 2]))), pick([4, 4, 7]), members,
                fronts=pick([0, 0, 3, 6, 32]), memory_mib=pick([0, 128, 128, 128, 256, 1024]),
                sync_ms=pick([50, 200, 200, 500]), users=users)
    if plan.memory_mib:
        plan = replace(plan, fronts=min(plan.fronts, 8))  # the most that such a member chooses by itself
    if members > 1:
        greedy_at = pick([0, 0, 1])
        plan = replace(plan, greedy_at=greedy_at, modest_at=pick([greedy_at] * 3 + [1 - greedy_at]),
                       hung=pick(["", "", "", "disk", "disk", "process"]))
        if link_mbit := pick([0, 20, 24, 100]):
            plan = replace(plan, link_mbit=link_mbit, sync_ms=pick([0, 0, 0, plan.sync_ms]))
        if plan.hung and plan.link_mbit:
            plan = replace(plan, seconds=11)  # the leader stops sending to that member only after a full window
    if users:
        plan = replace(plan, role_changes=pick([(), (1,), (1,), tuple(range(1, plan.seconds, 2))]))
    if plan.memory_mib == 128 and pick([True] + [False] * 3):
        mixed = everything(128, pick(["", "arriving_large", "queued_bodies", "watchers"]))
        plan = replace(plan, greedy=mixed.greedy, fills_first=mixed.fills_first, tls=pick([False, True]))
    elif plan.memory_mib and pick([True, False, False]):
        plan = replace(plan, greedy=(draw_busy_crowd(pick, plan.memory_mib), *plan.greedy[1:]), pause_s=pick([0, 2, 2]))
    return plan


def everything(memory_mib, fills_first="", **changes):
    """Loads every bound on memory. The clients of `fills_first` and the uploads get a head start, in which they take
    what they can. The streams stay just below their bound, where a modest client would be refused too."""
    scale, bodies = memory_mib // 128, 900 if fills_first == "queued_bodies" else 400
    crowds = {
        "arriving_large": (Greedy("put", 60_000, 10 * scale, 16, stalls="sending"),
                           Greedy("put", 1_400_000, 14 * scale, stalls="sending"),
                           Greedy("put", 1_400_000, 4 * scale, json=True, stalls="sending")),
        "queued_requests": (Greedy("put", 60_000, 250 * scale, deadline=120), Greedy("put", 500_000, 8, 30, 120),
                            Greedy("txn", 128, 8, 100, 120)),
        "queued_bodies": (Greedy("put", 45_000, bodies * scale, deadline=120, json=True),
                          Greedy("put", 500_000, 30 * scale, deadline=120, json=True)),
        "watchers": (Greedy("watch", 2000, 8, 2 * scale), Greedy("watch", 1, 8, 800 * scale)),
        "responses": (Greedy("watch", 1, 40 * scale, stalls="reading"), Greedy("list", 2000, 20 * scale, 4, stalls="reading"),
                      Greedy("list", 2000, 20 * scale, json=True, stalls="reading"), Greedy("sort", 30_000, 4, 3 * scale)),
    }
    greedy = tuple(replace(client, late=bool(fills_first) and bound not in (fills_first, "arriving_large"))
                   for bound, clients in crowds.items() for client in clients)
    return replace(Plan(greedy, memory_mib=memory_mib, sync_ms=50, fills_first=fills_first), **changes)


# Small plans for what seeds have found. A seed would play another plan after each change of generate().
NAMED = {
    "role-change": Plan((Greedy("put", 500_000, calls=24, deadline=120, repeats=False),), 2, members=3, link_mbit=24,
                        users=True, role_changes=(1,)),
    "import": Plan((Greedy("put", 500_000, 8, 30, 120),), members=3, memory_mib=128, link_mbit=100),
    "small-txns": Plan((Greedy("txn", 128, 60, 16, 120),), memory_mib=128, sync_ms=500),
    "hung-follower": Plan((Greedy("put", 500_000, calls=64, deadline=120),), 10, members=3, link_mbit=20, hung="disk"),
    "json-crowd": Plan((Greedy("put", 45_000, 1500, deadline=120, json=True),), memory_mib=128, sync_ms=200),
    "grpc-crowd": Plan((Greedy("put", 45_000, 1500, deadline=120),), memory_mib=128, sync_ms=200),
    "busy-crowd": Plan((Greedy("put", 100_000, 250, 16, 120),), 2, memory_mib=256, pause_s=2),
    "busy-crowd-512": Plan((Greedy("put", 100_000, 500, 16, 120),), memory_mib=512, pause_s=2),
    "busy-crowd-threads": Plan((Greedy("put", 100_000, 250, 16, 120),), fronts=8, memory_mib=256, pause_s=2, tls=True),
    "everything-128": everything(128, "watchers"),
    "everything-128-bodies": everything(128, "queued_bodies"),
    "everything-128-tls": everything(128, "watchers", fronts=8, tls=True),
    "everything-128-threads": everything(128, "queued_bodies", fronts=32),
    "everything-128-cluster": everything(128, "watchers", members=3, hung="disk"),
    "everything-512": everything(512, "watchers", fronts=8),
    "everything-512-tls": everything(512, "queued_bodies", fronts=32, tls=True),
    "oversized": Plan((Greedy("oversized", 400_000, 6, login=False),), 2, fronts=6, memory_mib=256, users=True),
    "nested": Plan((Greedy("nested", 400_000, 6, login=False),), 2, fronts=6, memory_mib=256, users=True),
}


def plan_of(text):
    """A seed, a key of NAMED, or a plan as it is printed."""
    return generate(int(text)) if text.isdigit() else NAMED.get(text) or eval(text, {"Plan": Plan, "Greedy": Greedy, "everything": everything})

"""pasts_test.py PROGRAMS SEED|FIRST-LAST...

Each seed gives a real etcd a past (pasts.py); the seed modulo 8 picks the version. Then the cluster moves, one member
at a time, under a writer. Every caller must see and be allowed exactly what it was before, and no acknowledged write
may be lost. That must also hold at a member that then replaces one of them. If etcd's own members have come to differ,
the preflight must refuse instead."""
import contextlib
import itertools
import random
import threading

from harness.client import b64
from harness.waiting import wait_for

from moving import PATIENCE_S, Refused, parser
from pasts import Past

VERSIONS = ["3.3", "3.4", "3.5", "3.6", "3.7", "3.3", "3.4", "3.3"]


class Writer(threading.Thread):
    """Writes through each member in turn."""

    def __init__(self, cluster, uses_v2):
        super().__init__(daemon=True)
        self.cluster, self.uses_v2, self.done = cluster, uses_v2, threading.Event()
        self.keys, self.v2_keys = set(), set()

    def run(self):
        for n, member in enumerate(itertools.cycle(self.cluster.members)):
            if self.done.wait(0.05):
                return
            with contextlib.suppress(Refused):
                if self.uses_v2 and member.http("PUT", "/v2/keys/open/w%d?value=1" % n)[0] == 201:
                    self.v2_keys.add("/open/w%d" % n)
                member.once("kv/put", key=b64("w%d" % n))
                self.keys.add(b64("w%d" % n))

    def goes_on(self):
        wanted = len(self.keys) + len(self.cluster.members)
        wait_for(lambda: len(self.keys) >= wanted, "writes go on", PATIENCE_S)

    def check(self, member):
        kept = member.call("kv/range", key=b64("w"), range_end=b64("x")).get("kvs", [])
        assert not self.keys - {kv["key"] for kv in kept}, member.name
        assert not self.v2_keys or self.v2_keys <= member.v2_nodes().keys(), member.name


def check_equal(before, after):
    changed = {key: (before.get(key), after.get(key)) for key in before | after if before.get(key) != after.get(key)}
    assert not changed, changed


def members_differ(cluster):
    return len({(member.revision(), cluster.users_revision(member)) for member in cluster.members}) > 1


def move(cluster, writer, may_write):
    for member in cluster.rng.sample(cluster.members, len(cluster.members)):
        report = cluster.preflight(member)
        assert report.has("ok", "start", "would take over"), report
        cluster.rng.choice([member.stop, member.kill])()
        if may_write and not writer.is_alive():  # only now, so that one member's log ends with the past
            writer.start()
        member.binary = cluster.ours
        member.start().revision()
        if may_write:
            writer.goes_on()
    if may_write:
        cluster.await_version("3.7")
        writer.goes_on()
        writer.done.set()
        writer.join()


def live(args, seed):
    rng, version = random.Random(seed), VERSIONS[seed % len(VERSIONS)]
    with Past(args, version, rng.choice([1, 3, 3]), rng, rng.choice([15, 100000])) as cluster:
        print("seed %d, %d of etcd %s:" % (seed, len(cluster.members), version), end=" ")
        for step in cluster.draw_steps():
            print(step.__name__, end=" ", flush=True)
            step()
            if members_differ(cluster):
                report = cluster.preflight(cluster.members[0])
                assert report.has("fail", "diverged"), report
                return "refused"
        witness = rng.choice(cluster.members)
        uses_v2 = cluster.has_v2 and bool(witness.v2_nodes())

        def rights():
            return cluster.v3_rights(witness) | (cluster.v2_rights(witness) if uses_v2 else {})
        states, allowed = list(map(cluster.state, cluster.members)), rights()
        writer = Writer(cluster, uses_v2)
        move(cluster, writer, not states[0]["alarms"])
        for member, state in zip(cluster.members, states, strict=True):
            check_equal(state, cluster.state(member))
            writer.check(member)
        check_equal(allowed, rights())
        cluster.facts(0)
        witness = cluster.replace(rng.choice(cluster.members), cluster.ours)
        check_equal(states[0] | {"members": None}, cluster.state(witness) | {"members": None})
        check_equal(allowed, rights())
        writer.check(witness)
        if not states[0]["alarms"]:
            witness.put("x")
        cluster.facts(0)
        return "moved"


if __name__ == "__main__":
    options = parser()
    options.add_argument("seeds", nargs="+", type=lambda text: [int(end) for end in text.split("-")])
    options.add_argument("--seed", type=int, default=0, help="is added to each of the seeds")
    arguments = options.parse_args()
    for ends in arguments.seeds:
        for number in range(ends[0], ends[-1] + 1):
            print("->", live(arguments, arguments.seed + number), flush=True)

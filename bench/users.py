"""Authentication: what a token adds to a request, and what logins do to other clients."""
import json
import statistics
from concurrent.futures import ThreadPoolExecutor

from measure import Bench, Cluster, Figures, Group, Member, Row, post

ROWS = [
    Row("users_put_cpu", "100 users of 10 roles each: CPU a Put", "µs", ratio=1 / 4),
    Row("users_put_extra", "… more than without authentication", "%", limit=5),
    Row("users_range_cpu", "… CPU a Range", "µs", ratio=1 / 4),
    Row("users_range_extra", "… more than without authentication", "%", limit=5),
    Row("logins_rate", "Logins with a wrong password, at bcrypt cost 10", "/s", ratio=1, more_is_better=True),
    Row("logins_range", "… a thousand at once: p99 of a client that reads", "µs"),
    Row("logins_range_extra", "… more than without them", "%", limit=10),
    Row("logins_mixed", "… p99 of a client that reads and writes", "µs"),
    Row("logins_mixed_extra", "… more than without them", "%", limit=10),
]

USERS = 100
ROLES = 10
TURNS = 5


def enable(member: Member, users: int) -> list[str]:
    """Each role permits a tenth of the load generator's keys. Returns NAME:PASSWORD of the users."""
    roles = ["role%d" % i for i in range(ROLES)]
    for i, role in enumerate(roles):
        post(member, "auth/role/add", name=role)
        post(member, "auth/role/grant", name=role,
             perm={"permType": "READWRITE", "key": b"k%015d" % (i * 1000), "range_end": b"k%015d" % (i * 1000 + 1000)})
    names = ["user%d" % i for i in range(users)]

    def add(name: str) -> None:
        post(member, "auth/user/add", name=name, password=name)
        for role in ["root"] if name == "root" else roles:
            post(member, "auth/user/grant", user=name, role=role)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(add, names + ["root"]))
    post(member, "auth/enable")
    return ["%s:%s" % (name, name) for name in names]


def group_users(binary: str, bench: Bench, quick: bool) -> Figures:
    figures = {}
    shape = {"connections": USERS, "streams": 10, "duration": bench.seconds / 2, "warm_up": 0.3}
    with Cluster(binary, 1) as plain, Cluster(binary, 1, flags=["--bcrypt-cost=4"]) as guarded:
        users = ",".join(enable(guarded.members[0], USERS))

        def both(kind: str) -> list[float]:
            """At the same time, because the machine's speed drifts by more than the difference."""
            loads = [bench.begin(guarded.members, kind=kind, users=users, **shape),
                     bench.begin(plain.members, kind=kind, **shape)]
            return [bench.wait(load)["cpu_us"] for load in loads]

        for kind in "put", "range":
            turns = [both(kind) for _ in range(TURNS)]
            if not all(on and off for on, off in turns):  # too few requests for the CPU clock
                continue
            figures["users_%s_cpu" % kind] = statistics.median(on for on, _ in turns)
            figures["users_%s_extra" % kind] = statistics.median(100 * (on / off - 1) for on, off in turns)
    return figures


def refusals_per_second(bench: Bench, members: list[Member], users: str) -> float:
    """The load generator counts each refusal as an error, during a warm-up too."""
    load = bench.begin(members, kind="login", users=users, connections=8, streams=1, warm_up=0)
    output, errors = load.process.communicate(timeout=600)
    assert "authentication failed" in errors, errors
    report = json.loads(output)
    assert report["requests"] == 0, "a wrong password was accepted"
    return float(report["errors"] / report["seconds"])


def beside_logins(binary: str, bench: Bench, kind: str) -> Figures:
    with Cluster(binary, 1) as cluster:
        members = cluster.members
        other, flooding = enable(members[0], 2)
        flooding += "-wrong"  # a member remembers a successful login, and would hash the right password only once
        rate = refusals_per_second(bench, members, flooding)
        steady = {"kind": kind, "users": other, "connections": 1, "streams": 100, "rate": 2000}
        alone = bench.run(members, **steady)["p99_us"]
        load = bench.begin(members, **steady)
        flood = bench.begin(members, kind="login", users=flooding, connections=100, streams=10, duration=600)
        try:
            load.process.wait(600)
            assert flood.process.poll() is None, "the logins ended early"
        finally:
            flood.process.kill()
            flood.process.communicate()
            members[0].kill()  # etcd would finish the thousand logins first
        figures = {"logins_rate": rate}
        # There is no p99 if requests have timed out, or none was answered.
        if load.process.returncode == 0 and (beside := bench.wait(load)["p99_us"]):
            figures |= {"logins_" + kind: beside, "logins_%s_extra" % kind: 100 * (beside / alone - 1)}
        return figures


def group_logins(binary: str, bench: Bench, quick: bool) -> Figures:
    return beside_logins(binary, bench, "range") | beside_logins(binary, bench, "mixed")


GROUPS: dict[str, Group] = {"users": group_users, "logins": group_logins}

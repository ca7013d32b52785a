"""Clients of the v2 API notice nothing of a move: not while members of both kinds serve them, not on the way back, and
not when the nodes go into our store."""
import concurrent.futures
import json
import random

from harness import v2
from harness.client import b64
from harness.waiting import wait_for

from moving import INDICES, MovingCluster, eventually, random_v2_request, run_named

ROOT = {"Authorization": "Basic " + b64("root:pw")}
APP = {"Authorization": "Basic " + b64("app:pw")}
FATAL_TO_ETCD = [("PUT", "/v2/keys/t/0/members/a/attributes"),
                 *(("POST", "/v3/maintenance/alarm", json.dumps({"action": 1, "alarm": kind})) for kind in (0, 9))]


def timeless(answer):
    if isinstance(answer, dict):
        return {name: name == "expiration" or timeless(value) for name, value in answer.items() if name != "ttl"}
    return list(map(timeless, answer)) if isinstance(answer, (list, tuple)) else answer


def same_answers(args):
    """To the same requests, from etcd and from a member of ours that is held at etcd's version."""
    rng, indices = random.Random(args.seed), {}
    with MovingCluster(args, args.version, 1) as left, MovingCluster(args, args.version, 1) as right:
        (theirs,), (ours,) = left.members, right.members
        right.our_flags = ["--cluster-version-max=" + right.minor]
        left.await_version(left.minor)
        right.await_version(right.minor)
        right.swap(ours, right.ours)
        theirs.stop()  # each start takes one index
        theirs.start().revision()
        wait_for(lambda: len({v2.call(m.client, "GET", "/")[1] for m in (theirs, ours)}) == 1, "equal indices")

        def ask(method, path, **form):
            answer, own = (timeless(v2.call(m.client, method, path, **form)) for m in (theirs, ours))
            assert answer == own, (method, path, form, answer, own)
            return answer[2]
        for _ in range(args.requests):
            method, path, form = random_v2_request(rng, indices)
            if right.minor == "3.5" and form.get("prevExist") == "true" and not form.get("value"):
                continue  # of a directory, etcd 3.5 answers that with an internal error
            node = ask(method, path, **form).get("node")
            if node and "refresh" not in form:
                indices[path] = node["modifiedIndex"]
                ask("GET", "/", wait="true", recursive="true", waitIndex=node["modifiedIndex"])
            ask("GET", rng.choice([path, "/a", "/"]), sorted="true", recursive=rng.choice(["true", "false"]))


def add_users(ours, theirs):
    """Each kind of member obeys and changes what the other has written."""
    def change(member, method, path, **body):
        status, answer = member.http(method, "/v2/auth/" + path, json.dumps(body), ROOT)
        assert status in (200, 201), (path, answer)
        ours.cluster.settle()
    change(ours, "PUT", "users/root", user="root", password="pw")
    change(ours, "PUT", "roles/app", role="app", permissions={"kv": {"read": ["/app/*"], "write": ["/app/*"]}})
    change(theirs, "PUT", "users/app", user="app", password="pw")
    change(ours, "PUT", "users/app", user="app", grant=["app"])
    change(ours, "PUT", "roles/guest", role="guest", permissions={"kv": {"read": ["/*"], "write": ["/*"]}})  # for the load
    change(ours, "PUT", "enable")
    change(ours, "DELETE", "enable")
    change(theirs, "PUT", "enable")
    change(ours, "PUT", "roles/guest", role="guest", grant={"kv": {"write": ["/load/*", "/t/*"]}},
           revoke={"kv": {"write": ["/*"]}})
    for listing in ("/v2/auth/users", "/v2/auth/roles"):
        assert ours.http("GET", listing, headers=ROOT) == theirs.http("GET", listing, headers=ROOT)


def check_users(member):
    assert eventually(lambda: v2.call(member.client, "PUT", "/app/k", value=1))[0] == 401
    assert eventually(lambda: v2.call(member.client, "PUT", "/app/k", APP, value=1))[0] in (200, 201)


def check_expiry(cluster):
    index = eventually(lambda: cluster.members[0].v2("PUT", "/t/short", ttl=1))["node"]["modifiedIndex"]
    for member in cluster.members:
        assert v2.call(member.client, "GET", "/t/short", wait="true", waitIndex=index + 1)[2]["action"] == "expire"


def rolling(args):
    with MovingCluster(args, args.version, 3, ["--snapshot-count=40"]) as cluster:
        first, second, third = cluster.members
        cluster.await_version(cluster.minor)
        old = [eventually(lambda n=n: first.v2("PUT", "/t/many/%d" % n, value=n)) for n in range(250)][200]
        load = v2.Load([m.client for m in cluster.members])
        cluster.swap(first, cluster.ours)
        load.goes_on()
        for request in FATAL_TO_ETCD:
            assert "not capable" in str(first.http(*request)), request
        add_users(first, second)
        cluster.lead(first)
        check_expiry(cluster)
        for program in (cluster.ours, cluster.theirs, cluster.ours):
            cluster.swap(second, program)
            load.goes_on()
            check_users(second)
            assert second.v2("GET", "/t/many/200", wait="true", waitIndex=100) == old
        first.kill()
        first.start().revision()
        nodes = {path: node for path, node in third.v2_nodes(*INDICES).items() if path.startswith("/t/")}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            index = v2.call(first.client, "GET", "/t/quiet")[1]
            quiet = pool.submit(v2.call, first.client, "GET", "/t/quiet", timeout_s=240, wait="true", waitIndex=index + 1)
            cluster.swap(third, cluster.ours)
            cluster.await_version("3.7")
            load.goes_on()
            assert eventually(lambda: third.v2("PUT", "/t/quiet", value=1)) == quiet.result()[2]
        assert nodes.items() <= third.v2_nodes(*INDICES).items()
        assert third.v2("GET", "/t/many/200", wait="true", waitIndex=100) == old
        check_expiry(cluster)
        cluster.swap(first, cluster.ours)
        check_users(first)
        load.finish()
        cluster.password = "pw"  # only the v2 root may add a member
        assert nodes.items() <= cluster.add(cluster.ours).v2_nodes(*INDICES).items()
        cluster.facts(cluster.settle())


def beside_a_full_store(args):
    """v2 clients keep their keys although v3 clients have used up the quota."""
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)
        own_id = member.call("kv/put", key=b64("large"), value=b64("x" * 600000))["header"]["member_id"]
        member.call("maintenance/alarm", action="ACTIVATE", memberID=own_id, alarm="NOSPACE")
        member.v2("PUT", "/k", value=1)
        cluster.our_flags = ["--quota-backend-bytes=500000"]
        cluster.swap(member, cluster.ours)
        for value in range(2, 5):
            assert v2.call(member.client, "PUT", "/k", value=value)[0] == 200
        cluster.our_flags = []
        cluster.swap(member, cluster.ours)
        member.call("maintenance/alarm", action="DEACTIVATE", memberID=own_id, alarm="NOSPACE")
        cluster.await_version("3.7")
        assert member.v2("GET", "/k")["node"]["value"] == "4"


def history_is_bounded(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.our_flags = ["--cluster-version-max=" + cluster.minor]
        cluster.await_version(cluster.minor)
        cluster.swap(member, cluster.ours)
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        for path, size, count in (("/small", 1, 1010), ("/large", 1 << 20, 6)):
            indices = [member.http("PUT", "/v2/keys" + path, "value=" + "x" * size, form)[1]["node"]["modifiedIndex"]
                       for _ in range(count)]
            assert member.v2("GET", path, wait="true", waitIndex=indices[0])["errorCode"] == 401
            assert member.v2("GET", path, wait="true", waitIndex=indices[-2])["node"]["modifiedIndex"] == indices[-2]


def snapshot_from_etcd(args):
    """A member of ours gets nodes and history from etcd, which keeps 5,000 entries."""
    with MovingCluster(args, args.version, 3, ["--snapshot-count=100"]) as cluster:
        ours, theirs, _ = cluster.members
        cluster.await_version(cluster.minor)
        cluster.swap(ours, cluster.ours)
        ours.stop()
        event = eventually(lambda: theirs.v2("PUT", "/k", value=1))
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(lambda _: eventually(lambda: theirs.v2("GET", "/k", quorum="true")), range(5300)))
        ours.start().wait_for_log("applying snapshot")
        wait_for(lambda: ours.v2_nodes(*INDICES) == theirs.v2_nodes(*INDICES), "equal nodes")
        assert ours.v2("GET", "/k", wait="true", waitIndex=event["node"]["modifiedIndex"]) == event


def leader_without_v2(args):
    with MovingCluster(args, args.version, 3) as cluster:
        leader, *others = cluster.members
        cluster.await_version(cluster.minor)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda n: eventually(lambda: leader.v2("PUT", "/many/%d" % n, value=n)), range(2000)))
        nodes = leader.v2_nodes(*INDICES)
        cluster.v2_flags = ["--enable-v2=false"]
        cluster.swap(leader, cluster.ours)
        cluster.lead(leader)
        cluster.v2_flags = ["--enable-v2"]
        for member in others:
            cluster.swap(member, cluster.ours)
        cluster.await_version("3.7")
        assert v2.call(others[0].client, "GET", "/many/7")[0] == 200
        assert others[1].v2_nodes(*INDICES) == nodes


if __name__ == "__main__":
    run_named(same_answers, rolling, beside_a_full_store, history_is_bounded, snapshot_from_etcd, leader_without_v2)

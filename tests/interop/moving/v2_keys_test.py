"""Random requests to the v2 API of etcd, in a cluster with a member of ours. A new member of etcd
that gets its state from ours has the same nodes with the same indices. When the last member of etcd
is gone, our v2 API has them."""
import json
import random

from harness.client import b64
from harness.waiting import wait_for

from moving import MovingCluster, Refused, eventually, parser

INDICES = ("createdIndex", "modifiedIndex")


def random_requests(member, rng, count):
    indices = {}
    for _ in range(count):
        path = "".join("/" + rng.choice(["a", "a-b", "c"]) for _ in range(rng.randint(1, 3)))
        choices = {"value": (0.7, rng.choice(["x", "y", "\0<é>"])), "dir": (0.2, "true"), "recursive": (0.2, "true"),
                   "ttl": (0.3, 5000), "refresh": (0.15, "true"), "prevValue": (0.15, "x"),
                   "prevExist": (0.25, rng.choice(["true", "false"])), "prevIndex": (0.15, indices.get(path, 1))}
        form = {name: value for name, (chance, value) in choices.items() if rng.random() < chance}
        try:
            answer = member.v2(rng.choice(["PUT", "PUT", "PUT", "POST", "DELETE"]), path, **form)
            indices[path] = answer.get("node", {}).get("modifiedIndex", 1)
        except Refused:
            pass


def keys_come_along(args):
    rng = random.Random(args.seed)
    with MovingCluster(args, args.version, 2, ["--snapshot-count=60"]) as cluster:
        cluster.our_flags = ["--snapshot-catchup-entries=5"]
        theirs, ours = cluster.members
        cluster.await_version(cluster.minor)
        for n in range(120):  # more than one step of the move
            eventually(lambda n=n: theirs.v2("PUT", "/many/%d" % n, value=n))
        for path in ("/odd/a", "/odd/a%00b", "/odd/%00", "/odd/%5Cu0000"):
            eventually(lambda path=path: theirs.v2("PUT", path, value=path))
        random_requests(theirs, rng, 200)
        theirs.put("key")
        cluster.swap(ours, cluster.ours)
        eventually(lambda: theirs.v2("PUT", "/short", dir="true", ttl=2))
        eventually(lambda: theirs.v2("PUT", "/short/child", value="x", ttl=3))
        random_requests(theirs, rng, 300)
        wait_for(lambda: "/short/child" not in theirs.v2_nodes(), "a directory expires")
        status, answer = ours.http("GET", "/v2/keys/many/1")
        assert status == 500 and "members of etcd serve" in answer["cause"], answer

        expected = theirs.v2_nodes(*INDICES)
        cluster.our_flags.append("--cluster-version-max=" + cluster.minor)
        cluster.swap(ours, cluster.ours)
        cluster.remove(theirs)
        theirs = cluster.add(cluster.theirs)
        theirs.wait_for_log("database snapshot")
        assert theirs.v2_nodes(*INDICES) == expected
        cluster.facts(cluster.settle())

        eventually(lambda: theirs.v2("DELETE", "/odd", recursive="true"))  # our API has no NUL in paths
        expected = theirs.v2_nodes()
        cluster.our_flags.pop()
        cluster.swap(ours, cluster.ours)
        cluster.add(cluster.ours)
        cluster.remove(theirs)
        for member in cluster.members:
            assert member.v2_nodes() == expected
        cluster.facts(cluster.settle())


def locked_keys_stay_locked(args):
    with MovingCluster(args, args.version, 1) as cluster:
        member, = cluster.members
        cluster.await_version(cluster.minor)
        eventually(lambda: member.v2("PUT", "/secret", value="x"))
        eventually(lambda: member.http("PUT", "/v2/auth/users/root", json.dumps({"user": "root", "password": "pw"})))
        eventually(lambda: member.http("PUT", "/v2/auth/enable"))
        root = {"Authorization": "Basic " + b64("root:pw")}
        eventually(lambda: member.http("DELETE", "/v2/auth/roles/guest", headers=root))

        def only_root_reads():
            if member.http("GET", "/v2/keys/secret")[0] == 200:
                raise RuntimeError("the key is open to everybody")
            assert member.http("GET", "/v2/keys/secret", headers=root)[0] == 200
            assert member.http("GET", "/v2/keys/secret")[0] == 401
        for program in (cluster.ours, cluster.theirs, cluster.ours):
            cluster.swap(member, program)
            eventually(only_root_reads)


def main():
    options = parser()
    options.add_argument("version")
    options.add_argument("--seed", type=int, default=1)
    args = options.parse_args()
    keys_come_along(args)
    locked_keys_stay_locked(args)


if __name__ == "__main__":
    main()

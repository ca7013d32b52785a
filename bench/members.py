"""Replacing a member, and read replicas."""
import shutil
import signal
import subprocess
import time

from large import fill_and_release_log
from live import ALONE_S, PACE, PUTS_A_SECOND, TURNS, over_turns
from measure import Bench, Cluster, Figures, Group, Member, Row, leader, post, wait_for, wait_for_disk
from harness.cluster import free_ports, is_go_program

ROWS = [
    Row("replace_time", "A lost member with 100,000 keys is replaced, by `member replace`", "s", limit=15),
    Row("replica_rate", "Range at a read replica, linearizable, 10 × 10: throughput", "/s"),
    Row("replica_share", "… the same / at a follower", "×", limit=0.9, more_is_better=True),
    Row("replica_tenfold_share", "… the same with 10 × 100", "×", limit=0.9, more_is_better=True),
    Row("replica_frozen_p99", "p99 of 2,000 Puts a second while a replica is frozen", "ms"),
    Row("replica_frozen_moved", "… the same / while it runs", "×", limit=1.1),
]

HEALTHY_S = 5  # for so long members must have been connected before they admit another


def group_replace(binary: str, bench: Bench, quick: bool) -> Figures:
    """From the command's start to its end. Members of etcd are replaced by the same command."""
    with Cluster(binary, 3) as cluster:
        fill_and_release_log(cluster.members[0], bench, 50000 if quick else 100000)
        seed = leader(cluster)
        lost = next(m for m in cluster.members if m is not seed)
        lost.kill()
        shutil.rmtree(lost.dir)
        time.sleep(HEALTHY_S)
        lost.flags = ["--initial-cluster-state=existing" if is_go_program(binary) else "--join=" + seed.peer_url]
        begin = time.monotonic()
        words = [bench.ctl, "--endpoints", cluster.endpoints(), "member", "replace", lost.name, "--wait-timeout=2m"]
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
            assert command.stderr
            said = []
            for line in command.stderr:
                said.append(line)
                if "to start" in line and not lost.alive():
                    lost.start()
            assert command.wait() == 0, said
        return {"replace_time": time.monotonic() - begin}


def add_replica(cluster: Cluster) -> Member:
    replica = Member(cluster, "replica", cluster.members[0].binary, *free_ports(2))
    replica.flags = ["--join", cluster.members[0].peer_url, "--learner-role=replica"]
    time.sleep(HEALTHY_S + 1)
    post(cluster.members[0], "cluster/member/add", peerURLs=[replica.peer_url], isLearner=True)
    cluster.members.append(replica.start())
    wait_for(replica.healthy, "the replica serves")
    return replica


def group_replica(binary: str, bench: Bench, quick: bool) -> Figures:
    """etcd's learners serve no linearizable reads, so it has no figures here."""
    if is_go_program(binary):
        return {}
    turns = range(1 if quick else TURNS)
    with Cluster(binary, 3) as cluster:
        first = leader(cluster)
        follower = next(m for m in cluster.members if m is not first)
        replica = add_replica(cluster)
        bench.run([first], kind="put", sequential=True, total=10000, warm_up=0)

        def reads(streams: int) -> tuple[float, float]:
            """At the replica and at the follower, in turns. Other work only ever slows a turn, so the best counts."""
            options = {"kind": "range", "connections": 10, "streams": streams, "warm_up": 0.3, "duration": 2}
            rates = [[bench.run([m], **options)["per_second"] for m in (replica, follower)] for _ in turns]
            return max(r[0] for r in rates), max(r[1] for r in rates)

        def writers_p99() -> float:
            report = bench.run([first], kind="put", rate=PUTS_A_SECOND, warm_up=0.3, duration=ALONE_S, **PACE)
            return report["p99_us"] / 1e3

        def freeze() -> Figures:
            wait_for_disk()
            alone = writers_p99()
            replica.signal(signal.SIGSTOP)
            p99 = writers_p99()
            replica.signal(signal.SIGCONT)
            wait_for(replica.healthy, "the replica has caught up")
            return {"alone": alone, "p99": p99}

        rate, followers_rate = reads(10)
        tenfold, followers_tenfold = reads(100)
        return over_turns("replica_frozen", quick, freeze) | {
            "replica_rate": rate, "replica_share": rate / followers_rate,
            "replica_tenfold_share": tenfold / followers_tenfold}


GROUPS: dict[str, Group] = {"replace": group_replace, "replica": group_replica}

"""A cluster of three moves to Coracle member by member, and back, while a client writes and reads:
every acknowledged write is there, and no linearizable read misses one."""
import itertools
import threading

from harness.client import b64
from harness.waiting import wait_for

from moving import PATIENCE_S, VERSIONS, MovingCluster, Refused, parser


class Client(threading.Thread):
    """Writes through one member, and at once reads through the others."""

    def __init__(self, members):
        super().__init__(daemon=True)
        self.members, self.acknowledged, self.stale, self.reads = members, [], [], 0
        self.done = threading.Event()

    def run(self):
        for n in itertools.count():
            key = b64("w/%d" % n)
            try:
                self.members[n % 3].once("kv/put", key=key, value=key)
                self.acknowledged.append(key)
                for reader in (self.members[(n + 1) % 3], self.members[(n + 2) % 3]):
                    if not reader.once("kv/range", key=key).get("kvs"):
                        self.stale.append((reader.name, n))
                    self.reads += 1
            except Refused:
                pass
            if self.done.wait(0.005):
                return

    def await_more(self):
        wanted = self.reads + 40
        wait_for(lambda: self.reads >= wanted, "the client goes on", PATIENCE_S)


def main():
    options = parser()
    options.add_argument("version", choices=VERSIONS)
    args = options.parse_args()
    with MovingCluster(args, args.version, 3, ["--snapshot-count=50"]) as cluster:
        cluster.our_flags = ["--cluster-version-max=" + cluster.minor]
        cluster.await_version(cluster.minor)
        client = Client(cluster.members)
        client.start()
        for program, member in itertools.product((cluster.ours, cluster.theirs), cluster.members):
            client.await_more()
            cluster.swap(member, program)
        client.await_more()
        client.done.set()
        client.join()
        assert not client.stale, client.stale
        for member in cluster.members:
            kept = {kv["value"] for kv in member.call("kv/range", key=b64("w/"), range_end=b64("w0"))["kvs"]}
            assert kept >= set(client.acknowledged), member.name
        cluster.facts(cluster.settle())
        print("%d writes, %d reads" % (len(client.acknowledged), client.reads))


if __name__ == "__main__":
    main()

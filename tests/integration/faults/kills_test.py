#!/usr/bin/env python3
"""Members are killed again and again, in the middle of writes, compactions, cleanings, checkpoints,
backups and starts. After each round no acknowledged change is missing, no deleted key is there, all
members have the same hash, and so has what is restored from a backup.

    kills_test.py ETCD ETCDCTL ETCDUTL [--kills N] [--seed N] [--members N] [--base-mib N]

--base-mib writes so much first that stays: above 512 MiB the store goes over to larger segments.
"""
import argparse
import contextlib
import random
import shutil
import time

from harness.client import Client, grpc, rpc
from harness.cluster import Cluster
from harness.history import History, Upkeep
from harness.snapshots import Restored, Tools
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

KILLS_A_ROUND = 6
BASE_VALUE = b"b" * 65536
MASS_KEYS = 4500  # enough for a mass deletion
MASS_SPAN = {"key": b"mass/", "range_end": b"mass0"}


def fill(member, mib):
    """Keys that stay, outside of the history."""
    kv = Client(member).kv
    for i in range(0, mib * 16, 8):
        kv.Txn(rpc.TxnRequest(success=[
            rpc.RequestOp(request_put=rpc.PutRequest(key=b"base/%08d" % (i + n), value=BASE_VALUE))
            for n in range(8)]), timeout=PATIENCE_S, wait_for_ready=True)


class Kills:
    def __init__(self, args, cluster, tools):
        self.args, self.cluster, self.tools = args, cluster, tools
        self.chance = random.Random(args.seed)
        self.killed = self.rounds = self.restored = self.keys = 0
        self.mass_deleted = 0  # the revision of the last mass deletion that was acknowledged
        self.mass_puts = rpc.TxnRequest(success=[
            rpc.RequestOp(request_put=rpc.PutRequest(key=b"mass/%d" % n)) for n in range(MASS_KEYS)])

    def delete_mass(self, member):
        """Leaves the member with tombstones to write."""
        stubs = Client(member)
        with stubs.channel, contextlib.suppress(grpc.RpcError):
            stubs.kv.Txn(self.mass_puts, timeout=3)
            self.mass_deleted = stubs.kv.DeleteRange(rpc.DeleteRangeRequest(**MASS_SPAN), timeout=3).header.revision

    def check_mass(self, member):
        """The keys are all gone, or all put again since."""
        left = Client(member).kv.Range(rpc.RangeRequest(limit=1, **MASS_SPAN), timeout=PATIENCE_S, wait_for_ready=True)
        assert left.count == 0 or (left.count == MASS_KEYS and left.kvs[0].create_revision > self.mass_deleted), left

    def kill(self):
        """One member or all of them; some are killed again while they start."""
        members = self.cluster.members
        victims = members if self.chance.random() < 0.3 else [self.chance.choice(members)]
        time.sleep(self.chance.uniform(0.02, 0.5))  # the fault itself: when it comes
        if self.chance.random() < 0.3:
            self.delete_mass(victims[0])
            time.sleep(self.chance.uniform(0, 0.1))  # likewise
        for member in victims:
            member.kill()
            self.killed += 1
        for member in victims:
            member.start()
        if self.chance.random() < 0.3:
            time.sleep(self.chance.uniform(0, 0.15))  # likewise
            for member in victims:
                member.kill()
                self.killed += 1
                member.start()
        for member in victims:
            member.wait_healthy()

    def restore(self, path, what, expected=None):
        with Restored(self.tools, path) as cluster:
            member = cluster.members[0]
            self.history.check(member.client, what)
            if expected:
                found = Client(member).hash()
                assert found[0] == expected[0], "%s: hash %s, the members' is %s" % (
                    what, found, expected)
        self.restored += 1

    def verify(self):
        members = self.cluster.members
        self.history.rest()
        newest = Client(members[0])
        # All that was deleted may go now, and must not come back.
        wait_for(lambda: self.compact(newest), "a compaction")
        self.keys = self.history.check_all(members)
        expected = newest.hash()
        for member in members:
            self.check_mass(member)
        path = self.tools.save(self.chance.choice(members), self.upkeep[0].folder + "/last.db")
        self.restore(path, "the backup of round %d" % self.rounds, expected)
        good = [path for upkeep in self.upkeep for path in upkeep.good]
        if good:  # one that was made under load
            self.restore(self.chance.choice(good), "a backup made under load")
        for upkeep in self.upkeep:
            shutil.rmtree(upkeep.folder)
            upkeep.fresh()
        self.history.resume()

    def compact(self, stubs):
        try:
            stubs.kv.Compact(rpc.CompactionRequest(revision=self.history.revision, physical=True),
                             timeout=PATIENCE_S)
        except grpc.RpcError as e:
            return e.code() == grpc.StatusCode.OUT_OF_RANGE  # it was compacted there already
        return True

    def run(self):
        begin = time.monotonic()
        if self.args.base_mib:
            fill(self.cluster.members[0], self.args.base_mib)
        self.history = History(self.cluster.members, self.args.seed, pause_s=self.args.pause).start()
        self.upkeep = [Upkeep(self.history, self.tools, member, self.args.seed)
                       for member in self.cluster.members]
        for upkeep in self.upkeep:
            upkeep.start()
        wait_for(lambda: self.history.acknowledged() > 20, "writes")
        while self.killed < self.args.kills:
            self.rounds += 1
            until = self.killed + KILLS_A_ROUND
            while self.killed < until:
                self.kill()
            self.verify()
        self.history.stop()
        for upkeep in self.upkeep:
            upkeep.join()
        print("%d kills in %d rounds and %.0f s; %d transactions acknowledged, %d failed; %d "
              "compactions, %d cleanings, %d backups restored; %d keys at the end" % (
                  self.killed, self.rounds, time.monotonic() - begin, self.history.acknowledged(),
                  sum(w.failed for w in self.history.writers), sum(u.compactions for u in self.upkeep),
                  sum(u.cleanings for u in self.upkeep), self.restored, self.keys))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("etcd")
    parser.add_argument("etcdctl")
    parser.add_argument("etcdutl")
    parser.add_argument("--kills", type=int, default=12)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pause", type=float, default=0, help="seconds after each write")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--base-mib", type=int, default=0)
    args = parser.parse_args()
    tools = Tools(args.etcd, args.etcdctl, args.etcdutl)
    flags = ["--snapshot-count", "500", "--quota-backend-bytes", "8589934592", "--max-txn-ops", str(MASS_KEYS)]
    with Cluster(args.etcd, members=args.members, flags=flags) as cluster, cluster.logs_on_failure():
        Kills(args, cluster, tools).run()
    return 0


if __name__ == "__main__":
    leave(main())

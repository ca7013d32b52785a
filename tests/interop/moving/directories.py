"""A damaged directory of etcd is refused by name and stays as it is. If etcd ran on a directory after
us without an export, its newer data counts and our store is kept aside."""
import glob
import os
import shutil

from moving import PATIENCE_S, MovingCluster, parser


def stores(member):
    return sorted(map(os.path.basename, glob.glob(member.dir + "/member/store/*")))


def overwrite(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * (os.path.getsize(path) - offset))


def damaged(args):
    with MovingCluster(args, "3.4", 1, ["--snapshot-count=5"]) as cluster:
        member, = cluster.members
        for n in range(20):
            member.put("k/%d" % n)
        revision = cluster.settle()
        before = cluster.facts(revision)
        cluster.halt(kill=False)
        member.binary = cluster.ours
        db, wal = member.dir + "/member/snap/db", member.dir + "/member/wal"
        shutil.copy(db, cluster.dir)

        def refused(text):
            assert member.start().process.wait(PATIENCE_S) == 1
            assert text in member.log_tail(1000) and not stores(member), member.log_tail()
            shutil.copy(cluster.dir + "/db", db)

        overwrite(db, 2 * 4096)
        refused("of another etcd cannot be taken over")
        os.truncate(db, 0)
        refused("of another etcd cannot be taken over")
        os.rename(wal, wal + ".away")
        refused("no write-ahead log beside it")
        os.rename(wal + ".away", wal)
        overwrite(max(glob.glob(member.dir + "/member/snap/*.snap")), 100)  # an older one will do
        assert cluster.start().facts(revision) == before


def ran_again(args):
    with MovingCluster(args, "3.7", 1) as cluster:
        member, = cluster.members
        for program in (cluster.ours, cluster.theirs, cluster.ours):
            member.put(program)
            revision = cluster.settle()
            before = cluster.facts(revision)
            cluster.halt(kill=False)
            assert cluster.start(program).facts(revision) == before
        assert [name.endswith(".aside") for name in stores(member)] == [True, False], stores(member)


if __name__ == "__main__":
    arguments = parser().parse_args()
    damaged(arguments)
    ran_again(arguments)

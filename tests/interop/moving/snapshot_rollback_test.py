"""After a migration without a pinned version, one snapshot is enough to go back to the same etcd."""
import shutil

from harness.client import b64

from moving import parser
from pasts import ROOT, Past


def roll_back(args, version):
    with Past(args, version, 3) as cluster:
        first, saved = cluster.members[0], cluster.dir + "/saved.db"
        first.put("from etcd")
        cluster.halt(kill=False)
        for member in cluster.members:
            member.binary = cluster.ours
            member.start()
        cluster.await_version("3.7")
        first.call("lease/grant", "already exists", ID=7, TTL=5000)
        first.put("leased", lease=7)
        first.put("deleted")
        first.call("kv/deleterange", key=b64("deleted"))
        first.call("kv/compaction", "compacted", revision=cluster.settle())
        cluster.enable_authentication()
        keys, revision = cluster.state(first)["keys"], first.revision()
        assert cluster.tool("etcdctl", "--endpoints", first.client, "--user", ROOT, "snapshot", "save", saved).returncode == 0
        for bump, flags in (0, ["--bump-revision=0"]), (10**9, []):
            cluster.halt(kill=True)
            for member in cluster.members:
                shutil.rmtree(member.dir)
                done = cluster.tool("etcdutl", "snapshot", "restore", saved, "--target-version", cluster.minor,
                                    "--data-dir", member.dir, "--name", member.name, "--initial-cluster",
                                    cluster.initial_cluster(), "--initial-advertise-peer-urls", member.peer_url, *flags)
                assert done.returncode == 0, done.stdout
            cluster.start(cluster.theirs)
            for member in cluster.members:
                assert (cluster.state(member)["keys"], member.revision()) == (keys, revision + bump)
                assert not cluster.allows(member, None, "kv/range", key=b64("leased"))
            first.call("kv/lease/revoke", "not found", ID=7)
            cluster.halt(kill=True)
            assert cluster.start().settle() == revision + bump + 1


def main():
    options = parser()
    options.add_argument("versions", nargs="+")
    args = options.parse_args()
    for version in args.versions:
        roll_back(args, version)
        print("ok", version, flush=True)


if __name__ == "__main__":
    main()

"""A cluster goes down to 3.6 and up again by etcd's procedure while a member of ours stays in it."""
from moving import PATIENCE_S, MovingCluster, eventually, parser


def main():
    args = parser().parse_args()
    cluster = MovingCluster(args, "3.6", 3)
    for member in cluster.members:
        member.binary = cluster.ours
    stays, swapped, replaced = cluster.members

    def downgrade(expected, *words):
        def attempt():
            said = cluster.tool("etcdctl", "--endpoints", stays.client, "downgrade", *words).stdout
            assert any(text in said for text in expected), said
        eventually(attempt)

    with cluster:
        cluster.await_version("3.7")
        stays.put("key")
        swapped.stop(PATIENCE_S)
        downgrade(["(%s) cannot be reached" % swapped.name], "validate", "3.6")
        refused = cluster.tool("etcdutl", "export", "--data-dir", swapped.dir, "--target-version", "3.6")
        assert refused.returncode and "--whole-cluster" in refused.stdout, refused.stdout
        swapped.start()
        downgrade(["success"], "validate", "3.6")
        downgrade(["success", "in progress"], "enable", "3.6")
        cluster.await_version("3.6")

        # Canceled while a member is away that comes back as 3.6, and would end at version 3.7.
        swapped.stop(PATIENCE_S)
        downgrade(["success"], "cancel")
        stays.call("lease/grant", "already exists", ID=1, TTL=5)  # longer than a round of the leader's checks

        def lease_has_expired():
            assert not stays.once("lease/leases").get("leases")
        eventually(lease_has_expired)
        cluster.await_version("3.6")
        cluster.export(swapped)
        swapped.binary = cluster.theirs
        swapped.start()
        cluster.facts(cluster.settle())
        cluster.swap(swapped, cluster.ours)
        cluster.await_version("3.7")

        # Members of both kinds join while a downgrade is under way.
        downgrade(["success", "in progress"], "enable", "3.6")
        cluster.await_version("3.6")
        cluster.remove(replaced)
        joined = cluster.add(cluster.theirs)
        cluster.add(cluster.ours)
        cluster.facts(cluster.settle())
        downgrade(["success"], "cancel")
        cluster.swap(joined, cluster.ours)
        cluster.await_version("3.7")
        cluster.facts(cluster.settle())


if __name__ == "__main__":
    main()

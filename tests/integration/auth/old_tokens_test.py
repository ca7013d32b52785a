"""A token from before a change of root's password administers nothing.

    old_tokens_test.py ETCD
"""
import signal
import sys
import tempfile

from harness.cluster import Cluster
from harness.programs import etcdctl
from harness.raw import number_of
from harness.verdict import leave

from callers import BAD_TOKEN, FLAGS, WRONG_PASSWORD, Caller, error_at_end, expect, lock_up

OLD = "etcdserver: revision of auth store is old"
CALLS = [("Auth/UserChangePassword", "root", "stolen"), ("Auth/UserAdd", "thief", "x"), ("Auth/AuthDisable",),
         ("Auth/UserList",), ("Auth/UserGet", "root"), ("Auth/RoleGet", "root"), ("Maintenance/Snapshot",),
         ("Maintenance/Defragment",), ("Maintenance/Alarm", 1, 1, 1), ("KV/Compact", 1), ("Cluster/MemberRemove", 1)]


def at_a_member_that_is_behind(cluster, refusal):
    root = lock_up(cluster.members[0])
    follower, _, leader = sorted(cluster.members, key=lambda member: root.at(member).leads())
    for turn in range(5):
        stolen, root = root.at(follower), root.at(leader)
        expect(stolen.error("KV/Range", "k"), None)
        follower.signal(signal.SIGSTOP)
        root.must("Auth/UserChangePassword", "root", "new %d" % turn)
        call = stolen.start(*CALLS[0])
        follower.signal(signal.SIGCONT)
        expect(error_at_end(call), refusal)
        expect(root.error("Auth/Authenticate", "root", "stolen"), WRONG_PASSWORD)
        root = root.log_in("root", "new %d" % turn)
    return root


def old_jwt(etcd, old):
    member, lease = old.member, old.lease("leased")
    old.must("Auth/UserChangePassword", "root", "last")
    for call in CALLS:
        expect((call, old.error(*call)), (call, OLD))
    expect(number_of(old.must("Lease/LeaseKeepAlive", lease), 3), 600)
    for call in ("Maintenance/Alarm",), ("Maintenance/Status",), ("Cluster/MemberList",):
        expect(old.error(*call), None)
    expect(Caller(member).log_in("root", "last").names("Auth/UserList"), [b"root"])
    etcdctl(etcd + "ctl", member, "--user=root:last", "user", "add", "ann:a")


def main(etcd):
    with Cluster(etcd, 3, FLAGS) as cluster:
        at_a_member_that_is_behind(cluster, BAD_TOKEN)
    with tempfile.NamedTemporaryFile(buffering=0) as key:
        key.write(b"k" * 32)
        with Cluster(etcd, 3, FLAGS + ["--auth-token=jwt,sign-method=HS256,ttl=1h,priv-key=" + key.name]) as cluster:
            old_jwt(etcd, at_a_member_that_is_behind(cluster, OLD))


if __name__ == "__main__":
    leave(main(sys.argv[1]))

"""Permissions and tokens that end while they are in use, and calls that cross members.

    revocation_test.py ETCD
"""
import json
import signal
import sys
import urllib.request

from harness.cluster import Cluster, free_ports, http_get
from harness.raw import number_of
from harness.verdict import leave
from harness.waiting import wait_for
from harness.watching import create

from callers import (
    BAD_TOKEN,
    DENIED,
    FLAGS,
    NOBODY,
    READ,
    READWRITE,
    Caller,
    error_at_end,
    expect,
    lock_up,
    password_of,
)


def cancelled(stream):
    return {r.watch_id: r.reason for r in list(stream.responses) if r.canceled}


def watches_end(root, follower):
    """Only the watchers that the revoked role alone permitted end, with or without an event."""
    root.add_user("watcher", (READ, "a", "c"))
    root.add_role("extra", "watcher", (READ, "b", "e"))
    stream = root.log_in("watcher").at(follower).watch()
    for number in range(1, 601):
        stream.send(create(b"b", b"d" if number % 2 else b"c", watch_id=number))
    wait_for(lambda: len(stream.responses) == 600, "the watchers are created")
    expect(cancelled(stream), {})
    root.must("Auth/UserChangePassword", "watcher", "ends the token, but no watch")
    root.must("Auth/UserRevokeRole", "watcher", "extra")
    root.must("KV/Put", "c", "hidden")
    root.must("KV/Put", "b", "shown")
    wait_for(lambda: len(stream.responses) >= 1200, "300 events and 300 ends")
    reason = "rpc error: code = PermissionDenied desc = " + DENIED
    expect(cancelled(stream), dict.fromkeys(range(1, 601, 2), reason))
    expect([event.key for r in stream.responses for event in r.events], [b"b"] * 300)
    root.must("Auth/UserDelete", "watcher")
    wait_for(lambda: len(cancelled(stream)) == 600, "the other watchers end")


def waiters_end(root, follower):
    root.add_user("waiter", (READWRITE, "lock/", "lock0"))
    waiter = root.log_in("waiter").at(follower)
    held = number_of(root.must("v3lockpb.Lock/Lock", "lock", root.lease()), 2)
    observing = waiter.start("v3electionpb.Election/Observe", "lock")
    next(observing)
    waits = [waiter.start(method, "lock", waiter.lease())
             for method in ("v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign")]
    wait_for(lambda: len(root.names("KV/Range", "lock/", "lock0")) == 3, "both wait")
    root.must("Auth/RoleDelete", "waiter")
    root.must("KV/Put", held, "hidden")
    root.must("v3lockpb.Lock/Unlock", held)
    for call in waits + [observing]:
        expect(error_at_end(call), DENIED)
    wait_for(lambda: not root.names("KV/Range", "lock/", "lock0"), "their keys block nobody")


def readers_of_a_lock(root, follower):
    """A reader cannot remove the holder's key, and its stream does not pass to a new user of its name."""
    root.add_user("reader", (READ, "held/", "held0"))
    reader, lease = root.log_in("reader").at(follower), root.lease()
    held = number_of(root.must("v3lockpb.Lock/Lock", "held", lease), 2)
    for method in ("v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"):
        expect(reader.error(method, "held", lease), DENIED)
    observing = reader.start("v3electionpb.Election/Observe", "held")
    next(observing)
    root.must("Auth/UserDelete", "reader")
    root.must("Auth/UserAdd", "reader", "another person")
    root.must("Auth/UserGrantRole", "reader", "reader")
    assert root.names("KV/Range", held)
    root.must("KV/Put", held, "hidden")
    expect(error_at_end(observing), DENIED)


def tokens_end(root, follower):
    root.add_user("brief", (READ, "k"))
    for change in [("Auth/UserChangePassword", "brief", password_of("brief")), ("Auth/UserDelete", "brief")]:
        brief = root.log_in("brief").at(follower)
        expect(brief.error("KV/Range", "k"), None)
        root.must(*change)
        expect(brief.error("KV/Range", "k"), BAD_TOKEN)
    root.must("Auth/UserAdd", "brief", password_of("brief"))
    expect(brief.error("KV/Range", "k"), BAD_TOKEN)
    expect(Caller(follower, "a" * 16 + ".99999999").error("KV/Range", "k"), BAD_TOKEN)


def member_that_is_behind(root, follower):
    """It neither refuses a new token, nor honours a revoked role."""
    root.add_user("former")
    root.must("Auth/UserGrantRole", "former", "root")
    former = root.log_in("former").at(follower)
    expect(former.error("KV/Range", "k"), None)
    follower.signal(signal.SIGSTOP)
    root.must("Auth/UserRevokeRole", "former", "root")
    root.add_user("new", (READWRITE, "k"))
    new = Caller(follower, root.log_in("new").token, former.side)
    calls = [former.start("KV/Range", "k"), former.start("KV/Compact", 1),
             new.start("KV/Put", "k", "v"), new.start("Lease/LeaseKeepAlive", 1)]
    follower.signal(signal.SIGCONT)
    expect([error_at_end(call) for call in calls], [DENIED, DENIED, None, None])

    body = b'{"create_request":{"key":"eg=="}} {"create_request":{"key":"aw=="}}'
    request = urllib.request.Request("http://%s/v3/watch" % follower.client, body,
                                     {"Authorization": "Bearer " + new.token})
    with urllib.request.urlopen(request, timeout=60) as lines:
        expect([json.loads(next(lines))["result"].get("canceled") for _ in range(2)], [True, None])


def long_lists(root, follower):
    """A list that takes several slices is whole, also if roles go meanwhile."""
    others, names = root.names("Auth/RoleList"), [b"%02d" % number * 10000 for number in range(60)]
    for name in names:
        root.must("Auth/RoleAdd", name)
    assert root.names("Auth/RoleList") == names + others
    for number, name in enumerate(names):
        deletion = root.start("Auth/RoleDelete", name)
        assert root.names("Auth/RoleList") in (names[number:] + others, names[number + 1:] + others)
        list(deletion)


def leases_expire(root, follower):
    root.put_mortal("mortal")
    wait_for(lambda: root.get("mortal") is None, "the lease takes its key along", 60)


def promotion(root, follower):
    """The leader checks the token that a follower forwards, and promotes nobody without one."""
    url = "http://127.0.0.1:%d" % free_ports(1)[0]
    learner = number_of(number_of(root.must("Cluster/MemberAdd", url, True), 2), 1)
    assert "in sync with leader" in root.at(follower).error("Cluster/MemberPromote", learner)
    root.add_user("plain")
    for token, status in [(None, 500), (root.log_in("plain").token, 500), (root.token, 412)]:
        request = urllib.request.Request("%s/members/promote/%d" % (root.member.peer_url, learner), b"",
                                         {"Authorization": token} if token else {})
        expect(http_get(request, 30)[0], status)


def main(etcd):
    with Cluster(etcd, 3, FLAGS + ["--strict-reconfig-check=false"]) as cluster:
        anonymous = Caller(cluster.members[1]).watch()
        anonymous.create(b"k")
        root = lock_up(cluster.members[0])
        # Only this code makes a client log in and resume.
        expect(wait_for(lambda: anonymous.error, "a watch from before ends")[0], "UNAVAILABLE")
        assert NOBODY in Caller(cluster.members[1]).watch().create(b"k").reason
        for test in (watches_end, waiters_end, readers_of_a_lock, tokens_end, member_that_is_behind, leases_expire,
                     long_lists, promotion):
            follower, _, leader = sorted(cluster.members, key=lambda member: root.at(member).leads())
            test(root.at(leader), follower)
        expect(root.error("Auth/RoleAdd", "r" * 40000), "etcdserver: request is too large")
        expect(root.error("Auth/Authenticate", "root", "p" * 5000), "etcdserver: request is too large")
        root.must("Auth/AuthDisable")
        Caller(root.member).enable()
        expect(root.error("KV/Range", "k"), BAD_TOKEN)


if __name__ == "__main__":
    leave(main(sys.argv[1]))

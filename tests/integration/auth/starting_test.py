"""A member that has started, and has yet to learn that authentication is enabled, obeys no stranger.

    starting_test.py ETCD
"""
import http.client
import signal
import sys

from harness.cluster import Cluster, free_ports, http_get
from harness.verdict import leave
from harness.waiting import wait_for

from callers import FLAGS, NOBODY, Caller, error_at_end, expect, lock_up

CHANGES = [
    ("POST", "/v3/kv/compaction", "json", '{"revision":3}'),
    ("PUT", "/v2/keys/stranger", "x-www-form-urlencoded", "value=v"),
    ("POST", "/v3/maintenance/alarm", "json", '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":1}'),
    ("POST", "/v2/members", "json", '{"peerURLs":["http://127.0.0.1:%d"]}' % free_ports(1)[0]),
]
REFUSALS = (NOBODY, "Insufficient credentials", "timed out", "no connection available")


def send(member, method, path, kind, body, headers=()):
    connection = http.client.HTTPConnection(member.client, timeout=60)
    connection.request(method, path, body, {"Content-Type": "application/" + kind, **dict(headers)})
    return connection


def wait_answer(member):
    wait_for(lambda: http_get("http://%s/version" % member.client)[0] == 200, "the member answers", 60)


def check_reads_wait(member):
    wait_answer(member)
    read = send(member, "POST", "/v3/kv/range", "json", '{"key":"aw==","serializable":true}', {"Grpc-Timeout": "200m"})
    assert read.getresponse().status in (503, 504)


def check_changes_are_refused(late, others):
    for member in others:
        member.signal(signal.SIGSTOP)
    wait_answer(late.start())
    connections = [send(late, *request) for request in CHANGES]
    wait_answer(late)
    for member in others:
        member.signal(signal.SIGCONT)
    for request, connection in zip(CHANGES, connections):
        text = connection.getresponse().read().decode()
        assert any(refusal in text for refusal in REFUSALS), (request, text)
    late.wait_healthy(60)


def check_interrupted_login(member):
    """With one of etcd's own texts, the Go client would give up its watches."""
    caller = Caller(member)
    caller.must("grpc.health.v1.Health/Check")
    login = caller.start("Auth/Authenticate", "root", "any")
    caller.must("grpc.health.v1.Health/Check")
    member.stop()
    assert error_at_end(login) not in (None, "etcdserver: server stopped", "etcdserver: request timed out")


def check_late_founder(etcd):
    """Installers enable authentication as soon as there is a quorum, and ask only once."""
    cluster = Cluster(etcd, 3, FLAGS)
    first, second, late = cluster.members
    second.start()
    first.start().wait_healthy()
    root = lock_up(first)
    root.must("KV/Put", "k", "v")
    late.start().wait_healthy()
    for member in cluster.members:
        expect(root.at(member).get("k"), b"v")
        expect(Caller(member).error("KV/Put", "k", "stranger"), NOBODY)
    cluster.stop()


def main(etcd):
    check_late_founder(etcd)
    cluster = Cluster(etcd, 3, FLAGS + ["--enable-v2", "--strict-reconfig-check=false"])
    check_reads_wait(cluster.members[0].start())  # it knows nothing of the cluster yet
    cluster.members[0].kill()
    with cluster:
        late, *others = sorted(cluster.members, key=lambda member: Caller(member).leads())
        late.stop()
        root = lock_up(others[0])
        for value in ("old", "new"):
            root.must("KV/Put", "k", value)
        check_changes_are_refused(late, others)
        expect(root.error("KV/Range", "k", None, None, 2), None)
        expect(root.names("Maintenance/Alarm"), [])
        expect(len(root.names("Cluster/MemberList")), 3)

        root.at(late).must("Auth/AuthDisable")
        late.stop()
        for member in others:
            member.kill()
        check_reads_wait(late.start())  # with a user root, it may have missed `auth enable`
        check_interrupted_login(late)


if __name__ == "__main__":
    leave(main(sys.argv[1]))

"""A client without credentials tries every route of a member that has yet to learn of `auth enable`.

    strangers_test.py ETCD DESCRIPTOR_SET
"""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import subprocess
import sys
import tempfile

from google.protobuf import json_format

from harness import schema
from harness.client import Client, channel_to, grpc, wait_leader
from harness.cluster import Cluster, http_get
from harness.membership import new_member
from harness.verdict import leave
from harness.waiting import PATIENCE_S, wait_for

ETCD = sys.argv[1]
FLAGS = ["--bcrypt-cost=4", "--enable-v2", "--enable-pprof", "--strict-reconfig-check=false", "--snapshot-count=50",
         "--snapshot-catchup-entries=10"]
# These are open to all, or their answer is judged elsewhere.
OPEN = ("Authenticate", "AuthStatus", "HealthCheck", "HealthList", "HealthWatch")
KEY = {"key": "aw=="}
LOCAL = KEY | {"serializable": True}
LEADER = {"leader": KEY | {"name": "aw=="}}
# Other methods get an empty message.
MESSAGES = {"Range": LOCAL, "RangeStream": LOCAL, "Txn": {"success": [{"request_range": LOCAL}]}, "Put": KEY,
            "DeleteRange": KEY, "Unlock": KEY, "Proclaim": LEADER, "Resign": LEADER, "UserGet": {"name": "root"},
            "Watch": {"create_request": KEY | {"start_revision": 1}}, "LeaseGrant": {"TTL": 600},
            "MemberAdd": {"peerURLs": ["http://127.0.0.1:1"]}}
PAGES = [("PUT", "/config/local/log", '{"Level":"info"}'), ("GET", "/debug/pprof/", None), ("GET", "/status/data", None),
         ("GET", "/debug/pprof/cmdline", None), ("GET", "/v2/keys/", None), ("GET", "/v2/keys/k?wait=true&waitIndex=1", None),
         ("PUT", "/v2/keys/k", "value=v"), ("GET", "/v2/auth/users", None), ("GET", "/v2/auth/roles", None),
         ("PUT", "/v2/auth/enable", None), ("POST", "/v2/members", "{}"), ("DELETE", "/v2/members/1", None)]
PAGES += [("GET", "/status/" + path, None) for path in (
    "history", "events", "keys", "versions?key=aw", "leases", "locks", "range?q=eyJrZXkiOiJhdz09In0", "watch", "timetolive",
    "top", "du")]
# As in etcd, a refused Observe just ends.
REFUSED = re.compile("user name is empty|Insufficient credentials|Sign in first|bserve: (ended well|200 b'')")
# Code 14 is the gateway's form of gRPC's UNAVAILABLE.
NOT_NOW = re.compile("request timed out|server stopped|no connection available|not caught up|"
                     'not supported for learner|: no answer|: 503 .*"code":14,')


def by_grpc(channel, method, timeout_s):
    request = json_format.ParseDict(MESSAGES.get(method.name, {}), method.request())
    answers = channel.unary_stream(method.path)(request.SerializeToString(), timeout=timeout_s)
    try:
        return "answered: %s" % method.response.FromString(next(answers))
    except StopIteration:
        return "ended well"
    except grpc.RpcError as e:
        silent = e.code() in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE)
        return ("no answer: " if silent else "") + e.details()
    finally:
        answers.cancel()


def by_http(member, verb, path, body, timeout_s):
    with contextlib.closing(http.client.HTTPConnection(member.client, timeout=timeout_s)) as connection:
        try:
            connection.request(verb, path, body)
            answer = connection.getresponse()
            return "%d %r" % (answer.status, answer.readline(300))
        except (OSError, http.client.HTTPException) as e:
            return "no answer: %r" % e


METHODS = [method for method in schema.methods(sys.argv[2], own=True).values() if method.name not in OPEN]
HTTP_ROUTES = PAGES + [("POST", path, json.dumps(MESSAGES.get(method.name, {})))
                       for method in METHODS for path in method.gateway_paths]
POOL = concurrent.futures.ThreadPoolExecutor(2 * (len(METHODS) + len(HTTP_ROUTES)))


def begin_round(member, channel, timeout_s):
    return ({method.path: POOL.submit(by_grpc, channel, method, timeout_s) for method in METHODS} |
            {"%s %s" % route[:2]: POOL.submit(by_http, member, *route, timeout_s) for route in HTTP_ROUTES})


def end_round(answers):
    """Nothing was served. Returns whether the member knew enough to refuse every route."""
    texts = ["%s: %s" % (route, answer.result()) for route, answer in answers.items()]
    served = [text for text in texts if not REFUSED.search(text) and not NOT_NOW.search(text)]
    assert not served, "a stranger got\n" + "\n".join(served)
    return all(map(REFUSED.search, texts))


def try_until_refused(member):
    def one_round():
        with channel_to(member.client) as channel:
            return end_round(begin_round(member, channel, PATIENCE_S))
    wait_for(one_round, "every route is refused")


def wait_listening(member):
    wait_for(lambda: http_get("http://%s/version" % member.client)[0] == 200, "the member listens")


def ctl(member, *words):
    command = [os.path.join(os.path.dirname(ETCD), "etcdctl"), "--endpoints", member.client, "--command-timeout=60s"]
    return subprocess.run(command + list(words), capture_output=True, text=True, timeout=2 * PATIENCE_S)


def must(member, *words):
    done = ctl(member, *words)
    assert done.returncode == 0, done


def enable(member):
    must(member, "user", "add", "root:secret")
    wait_for(lambda: ctl(member, "auth", "enable").returncode == 0, "authentication is enabled")


def disable(member):
    must(member, "--user=root:secret", "auth", "disable")
    must(member, "user", "delete", "root")


def write(member, count):
    with Client(member) as client:
        for _ in range(count):
            client.put(b"k", b"v" * 10000)


def signal_all(members, number):
    for member in members:
        member.signal(number)


def miss_enabling(late, others, missed_writes):
    """It starts again with a copy that has no user and no authentication, and finds no quorum."""
    late.wait_healthy()
    late.stop()
    write(others[0], missed_writes)
    enable(others[0])
    signal_all(others, signal.SIGSTOP)
    wait_listening(late.start())


def restarts(late, others, missed_writes):
    """First it waits for a leader, with all the patience that it can be given. Then it catches up."""
    late.flags = ["--election-timeout=50000"]
    miss_enabling(late, others, missed_writes)
    late.flags = []
    with channel_to(late.client) as channel:
        waiting = begin_round(late, channel, PATIENCE_S)
        assert not end_round(begin_round(late, channel, 0.5))
        for path in ("/version", "/metrics", "/livez", "/health?serializable=true", "/status/"):
            assert http_get("http://" + late.client + path, PATIENCE_S)[0] == 200, path
        signal_all(others, signal.SIGCONT)
        try_until_refused(late)
        end_round(waiting)


def serves_its_copy(member):
    with Client(member) as client:
        assert client.get(b"k", serializable=True).kvs and client.status().dbSize
    assert http_get("http://%s/status/data" % member.client, PATIENCE_S)[0] == 200
    assert http_get("http://%s/v2/keys/" % member.client, PATIENCE_S)[0] == 200
    must(member, "snapshot", "save", os.path.join(tempfile.mkdtemp(dir=member.cluster.dir), "saved.db"))


def is_stranded(late, others):
    """It serves what was open to all, but neither what it learns later nor a change that waits for a leader."""
    miss_enabling(late, others, 1)
    by_path = {method.name: method for method in METHODS}
    with channel_to(late.client) as channel:
        early = [POOL.submit(by_grpc, channel, by_path[name], PATIENCE_S) for name in ("Range", "Watch")]
        early.append(POOL.submit(by_http, late, "POST", "/v3/kv/range", json.dumps(LOCAL), PATIENCE_S))
        changes = {name: POOL.submit(by_grpc, channel, by_path[name], PATIENCE_S)
                   for name in ("Put", "LeaseGrant", "Compact", "MemberAdd")}
        for answer in early:
            assert answer.result().startswith(("answered", "200")), answer.result()
        serves_its_copy(late)
        signal_all(others, signal.SIGCONT)
        wait_for(lambda: late.metric("etcd_server_has_leader") == 1, "it finds a leader")
        try_until_refused(late)
        end_round(changes)


def is_alone_with_a_root(last):
    """It may have missed nothing but `auth enable`."""
    wait_listening(last.start())
    assert "request timed out" in by_http(last, "POST", "/v3/kv/range", json.dumps(LOCAL), PATIENCE_S)


def joins(cluster, member):
    joiner = new_member(cluster, "joiner", ETCD)
    must(member, "--user=root:secret", "member", "add", joiner.name, "--peer-urls", joiner.peer_url)
    cluster.members.append(joiner)
    try_until_refused(joiner.start())


def loses_its_quorum(last, others):
    """A member that has caught up goes on serving its copy."""
    last.wait_healthy()
    for member in others:
        member.kill()
    wait_for(lambda: last.metric("etcd_server_has_leader") == 0, "the leader is gone")
    serves_its_copy(last)


def main():
    with Cluster(ETCD, 3, FLAGS) as cluster, cluster.logs_on_failure():
        leader = wait_leader(cluster.members)
        late, other = (member for member in cluster.members if member is not leader)
        write(leader, 1)
        enable(leader)  # which it can only once it has heard from all members
        for missed_writes in (1, 200):  # by the log, then by a snapshot
            disable(leader)
            restarts(late, [leader, other], missed_writes)
        disable(leader)
        is_stranded(late, [leader, other])
        joins(cluster, leader)
        must(leader, "--user=root:secret", "auth", "disable")
        late.stop()
        loses_its_quorum(late.start(), [member for member in cluster.members if member is not late])
        late.stop()
        is_alone_with_a_root(late)


if __name__ == "__main__":
    leave(main())

"""Details of calls and of the gateway that browsers, load balancers and scripts rely on."""
import concurrent.futures
import json
import re

from harness import raw
from harness.client import b64
from harness.cluster import Cluster
from harness.membership import add, new_member
from harness.waiting import wait_for

from common import ETCD, ask, ctl, post, run

KEY = '{"key":"YQ=="}'


def browsers():
    for flags, origin, allowed in (([], "http://a", None), (["--cors=*"], "http://a", "*"),
                                   (["--cors=http://a"], "http://a", "http://a"), (["--cors=http://a"], "http://b", None)):
        with Cluster(ETCD, flags=flags) as cluster:
            for request in (("OPTIONS", "/v3/kv/put", None), ("POST", "/v3/kv/put", KEY), ("POST", "/v3/kv/put", "{"),
                            ("GET", "/health", None), ("GET", "/nothing", None)):
                headers = ask(cluster.members[0], *request, {"Origin": origin})[2]
                assert headers.get_all("Access-Control-Allow-Origin") == (allowed and [allowed]), request


def paths_and_bad_json():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        for path, target in (("//v3/kv/range?a=//", "/v3/kv/range?a=//"), ("/../v3/./x/../kv/", "/v3/kv/"),
                             ("//\\elsewhere", None)):
            status, _, headers = ask(member, "POST", path, KEY)
            assert (status, headers["Location"]) == (307 if target else 404, target)
        for body, message in (
                ('{"key":"a!"}', 'proto: (line 1:8): invalid value for bytes field key: "a!"'),
                ('{\n "keys_only": 1}', "proto: (line 2:15): invalid value for bool field keysOnly: 1"),
                ('{"limit":1,"limit":1}', 'proto: (line 1:12): duplicate field "limit"'),
                ("[]", "proto: syntax error (line 1:1): unexpected token ["), ('{"key":', "unexpected EOF"),
                (" ", "etcdserver: key is not provided")):
            status, answer, _ = ask(member, "POST", "/v3/kv/range", body)
            assert (status, json.loads(answer)) == (400, {"code": 3, "message": message, "error": message}), answer


def health_watch():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        side = raw.Side(member.client)
        watch = side.channel.unary_stream("/grpc.health.v1.Health/Watch")
        known, unknown = watch(b"", timeout=120), watch(raw.field(1, b"other"), timeout=120)
        assert (next(known), next(unknown)) == (raw.field(1, 1), raw.field(1, 3))
        unknown.cancel()
        cancelled = ('grpc_server_handled_total{grpc_code="Canceled",grpc_method="Watch",'
                     'grpc_service="grpc.health.v1.Health",grpc_type="server_stream"} 1\n')
        wait_for(lambda: cancelled.encode() in ask(member, "GET", "/metrics")[1], "the cancelled call is counted")
        member.stop()
        assert known.code().name == "UNAVAILABLE"


def status():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        assert "dbSizeInUse" in post(member, "maintenance/status")
        assert member.metric("etcd_debugging_store_watchers") == 0
        for owner in (0, 7):
            post(member, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=owner)
        assert post(member, "maintenance/status")["errors"] == ["alarm:NOSPACE", "memberID:7 alarm:NOSPACE"]
        assert ctl(member, "endpoint", "status", "-w", "fields").count('"RaftTerm"') == 1


def sorted_streams_and_protobuf():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        post(member, "lease/grant", ID=7, TTL=600)
        for n in range(45):
            post(member, "kv/put", key=b64(b"k%02d" % (n * 7 % 37)), value=b64(b"%d" % (n * 11 % 47)), lease=7)
        for target in ("KEY", "VERSION", "CREATE", "MODIFY", "VALUE"):
            get = ["get", "k", "--prefix", "--limit=35", "--keys-only", "--sort-by", target, "-w", "protobuf"]
            whole = ctl(member, *get)
            assert ctl(member, *get, "--stream") == whole and len(re.findall(r"k\d\d", whole)) == 35, target


def compaction_after_the_last_watcher():
    with Cluster(ETCD) as cluster:
        member = cluster.members[0]
        side = raw.Side(member.client)
        for cancels in (True, False):
            requests = [raw.field(1, raw.field(1, b"k"))] + [raw.field(2, b"")] * cancels
            watch = side.channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(requests), timeout=120)
            for _ in requests:
                next(watch)
            if not cancels:
                watch.cancel()
            wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0, "the watcher's end")
            wait_for(lambda: member.metric("etcd_mvcc_db_open_read_transactions") == 0, "its pin goes")
            revision = [post(member, "kv/put", key=b64(b"k")) for _ in range(3)][-1]["header"]["revision"]
            post(member, "kv/compaction", revision=revision, physical=True)


def hashes_after_two_quick_compactions():
    with Cluster(ETCD, 3) as cluster:
        first = cluster.members[0]
        for _ in range(9):
            post(first, "kv/put", key=b64(b"k"))
        for revision in (4, 8):
            post(first, "kv/compaction", revision=revision, physical=True)
        for member in cluster.members:
            member.wait_for_log('compaction","compact-revision":8')
        assert len({post(member, "maintenance/hashkv", revision=8)["hash"] for member in cluster.members}) == 1


def without_a_quorum():
    as_etcd = ["--decline-without-leader=false"]
    with Cluster(ETCD, 2, as_etcd) as cluster, concurrent.futures.ThreadPoolExecutor(3) as pool:
        member = cluster.members[0]
        cluster.members[1].kill()
        wait_for(lambda: member.metric("etcd_server_has_leader") == 0, "no leader")
        calls = [pool.submit(ask, member, "POST", "/v3/" + path, KEY)
                 for path in ("lock/lock", "lock/unlock", "election/campaign")]
        assert ask(member, "POST", "/v3/kv/put", KEY, {"Grpc-Metadata-Hasleader": "true"})[0] == 503
        assert ask(member, "POST", "/v3/kv/range", KEY, {"Grpc-Timeout": "50m"})[0] == 504  # 503 without it
        assert ask(member, "POST", "/v3/kv/range", KEY, {"Grpc-Timeout": "soon"})[0] == 400
        lines = ask(member, "POST", "/v3/watch", '{"create_request":%s}' % KEY, {"Grpc-Timeout": "50m"})[1]
        assert json.loads(lines.splitlines()[-1])["error"]["code"] == 4
        for call in calls:
            assert call.result()[:2] == (
                504, b'{"code":4,"message":"context deadline exceeded","error":"context deadline exceeded"}')


def a_learner_among_the_endpoints():
    with Cluster(ETCD) as cluster:
        voter, learner = cluster.members[0], new_member(cluster, "learner", ETCD)
        add(cluster, voter, learner, "--learner")
        learner.start().wait_healthy()
        for _ in range(12):  # the tool begins with a random endpoint
            assert ctl(learner, "--endpoints", voter.client, "put", "k", "v") == "OK\n"
        assert post(voter, "kv/range", key=b64(b"k"))["kvs"][0]["version"] == "12"


run(browsers, paths_and_bad_json, health_watch, status, sorted_streams_and_protobuf, compaction_after_the_last_watcher,
    hashes_after_two_quick_compactions, without_a_quorum, a_learner_among_the_endpoints)

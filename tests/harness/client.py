"""Calls to members, through grpcio or in JSON, and the questions that many tests ask of a cluster."""
import base64
import json
import pathlib
import urllib.error
import urllib.request

from harness.verdict import skip
from harness.waiting import PATIENCE_S, wait_for

try:
    import grpc
    from etcd3 import etcdrpc as rpc
except ImportError:
    skip("Python's etcd3 is not installed")

# Each channel has a connection of its own, and reconnects quickly. The "min" is how long one attempt may take.
OPTIONS = [("grpc.initial_reconnect_backoff_ms", 20), ("grpc.max_reconnect_backoff_ms", 200),
           ("grpc.min_reconnect_backoff_ms", int(1000 * PATIENCE_S)), ("grpc.use_local_subchannel_pool", 1),
           ("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1)]


class Repeater(grpc.UnaryUnaryClientInterceptor, grpc.StreamStreamClientInterceptor):
    """Introduces calls as our own client does. A sick member declines them, where it lets others wait."""
    OPTIONS = [("grpc.primary_user_agent", "coracle-test")]

    def intercept_unary_unary(self, go_on, details, request):
        return go_on(details._replace(metadata=[*(details.metadata or ()), ("client-api-version", "3.7")]), request)

    intercept_stream_stream = intercept_unary_unary


def channel_to(address, options=()):
    return grpc.insecure_channel(address, options=[*OPTIONS, *options])


def secure_channel(member, options=()):
    """To a member of Cluster(tls=...), with the certificate of root."""
    files = [pathlib.Path(member.tls, name).read_bytes() for name in ("ca.crt", "root.key", "root.crt")]
    return grpc.secure_channel(member.secure_client, grpc.ssl_channel_credentials(*files), options=[*OPTIONS, *options])


class Client:
    """One connection to a member, or to an address. Calls raise grpc.RpcError.

    The library connects only while a call waits. So pass wait=True if the member may have been down."""

    def __init__(self, member, repeats=False):
        self.member = member
        options = Repeater.OPTIONS if repeats else ()
        if getattr(member, "called_as_root", False):
            self.channel = secure_channel(member, options)
        else:
            self.channel = channel_to(member if isinstance(member, str) else member.client, options)
        if repeats:
            self.channel = grpc.intercept_channel(self.channel, Repeater())
        self.kv = rpc.KVStub(self.channel)
        self.lease = rpc.LeaseStub(self.channel)
        self.watch = rpc.WatchStub(self.channel)
        self.cluster = rpc.ClusterStub(self.channel)
        self.maintenance = rpc.MaintenanceStub(self.channel)

    def put(self, key, value=b"v", timeout=PATIENCE_S, wait=False, **more):
        return self.kv.Put(rpc.PutRequest(key=key, value=value, **more), timeout=timeout, wait_for_ready=wait)

    def get(self, key, timeout=PATIENCE_S, wait=False, end=b"", **more):
        return self.kv.Range(rpc.RangeRequest(key=key, range_end=end, **more), timeout=timeout, wait_for_ready=wait)

    def delete(self, key, timeout=PATIENCE_S, end=b"", **more):
        return self.kv.DeleteRange(rpc.DeleteRangeRequest(key=key, range_end=end, **more), timeout=timeout)

    def txn(self, *success, timeout=PATIENCE_S, **more):
        return self.kv.Txn(rpc.TxnRequest(success=success, **more), timeout=timeout)

    def compact(self, revision, physical=False, timeout=PATIENCE_S):
        return self.kv.Compact(rpc.CompactionRequest(revision=revision, physical=physical), timeout=timeout)

    def grant(self, ttl, lease_id=0):
        return self.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=ttl, ID=lease_id), timeout=PATIENCE_S).ID

    def status(self, timeout=PATIENCE_S):
        return self.maintenance.Status(rpc.StatusRequest(), timeout=timeout)

    def hash(self, revision=0, timeout=PATIENCE_S):
        """(hash, the member's revision, its compaction)"""
        answer = self.maintenance.HashKV(rpc.HashKVRequest(revision=revision), timeout=timeout)
        return answer.hash, answer.header.revision, answer.compact_revision

    def call(self, name, request):
        """Any unary method by its name: (answer, None), or (None, (name of the code, text))."""
        stub = next(stub for stub in (self.kv, self.lease, self.cluster, self.maintenance) if hasattr(stub, name))
        return attempt(getattr(stub, name), request, timeout=PATIENCE_S, wait_for_ready=True)

    def member_id(self):
        return self.status().header.member_id

    def alarms(self):
        """[(member ID, kind)]"""
        answer = self.maintenance.Alarm(rpc.AlarmRequest(action=rpc.AlarmRequest.GET), timeout=PATIENCE_S)
        return sorted((alarm.memberID, alarm.alarm) for alarm in answer.alarms)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.channel.close()


def attempt(call, *args, **more):
    """(answer, None), or (None, (name of the code, text))."""
    try:
        return call(*args, **more), None
    except grpc.RpcError as e:
        return None, (e.code().name, e.details())


def error_of(call, *args, **more):
    """None if the call succeeds, else (name of the code, text)."""
    return attempt(call, *args, **more)[1]


def leader_of(members):
    """The member that says that it leads, in the highest term if several do; None while none does."""
    terms = {}
    for member in members:
        if member.alive():
            with Client(member) as client:
                status, _ = attempt(client.status, timeout=2)
            if status and status.leader == status.header.member_id:
                terms[member] = status.raftTerm
    return max(terms, key=terms.get, default=None)


def wait_leader(members):
    return wait_for(lambda: leader_of(members), "a leader")


def wait_same(members, timeout_s=PATIENCE_S):
    """Waits until all members have the same hash at the newest revision, and returns that revision. Writes may go on
    meanwhile."""
    seen = []

    def ask(revision):
        seen.clear()
        for member in members:
            with Client(member) as client:
                seen.append(attempt(client.hash, revision, timeout=20))
        return [answer for answer, _ in seen] if not any(error for _, error in seen) else []

    def same():
        answers = ask(0)
        revisions = {revision for _, revision, _ in answers}
        if len(revisions) > 1:
            answers = ask(max(revisions))
        return len({(digest, compacted) for digest, _, compacted in answers}) == 1 and max(revisions)
    return wait_for(same, lambda: "the same hash on all members: %s" % seen, timeout_s)


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def try_post(member, path, body=(), headers=()):
    """(HTTP status, answer) of a call in JSON. `path` is what follows /v3/, such as "kv/put"."""
    request = urllib.request.Request("http://%s/v3/%s" % (member.client, path), json.dumps(dict(body)).encode(),
                                     dict(headers))
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as e:
        return e.code, json.load(e)


def post(member, path, body=(), headers=()):
    """The answer of a call in JSON that must succeed."""
    status, answer = try_post(member, path, body, headers)
    assert status == 200, (path, status, answer)
    return answer


def as_etcd_3_7(fields):
    """A JSON object without the fields of an error that etcd dropped in 3.6, and that we still give."""
    if "code" not in fields or "message" not in fields:
        return fields
    assert fields.get("error", fields["message"]) == fields["message"], fields
    assert fields.get("grpc_code", fields["code"]) == fields["code"], fields
    return {name: value for name, value in fields.items() if name not in ("error", "grpc_code", "http_code", "http_status")}

"""Clients keep their connections and streams while a member installs snapshots. It has TLS and users, and its JWT key
comes through a pipe, which can be read only once.

    install_test.py ETCD ETCDUTL [--once]
"""
import base64
import http.client
import json
import os
import queue
import socket
import sys
import types

from harness import watching
from harness.certificates import make_certificates
from harness.client import Client, attempt, b64, rpc, secure_channel
from harness.cluster import STEADY_LEADER, Cluster
from harness.contend import Contend
from harness.falling_behind import FLAGS, frozen_until_snapshot, leading
from harness.waiting import PATIENCE_S, wait_for

from etcd3.etcdrpc import auth_pb2

ETCD, ETCDUTL = sys.argv[1:3]
LARGE_VALUES = 8  # of 1 MiB each: more than a member copies for a client that does not read


def start_with_key_from_pipe(member):
    reading, writing = os.pipe()
    os.write(writing, b"a secret that all members share")
    os.close(writing)
    member.flags = ["--auth-token=jwt,sign-method=HS256,ttl=1h,priv-key=/dev/fd/%d" % reading]
    member.start(pass_fds=[reading])
    os.close(reading)


class Admin:
    """Root, at a member that stays up."""

    def __init__(self, member):
        self.client = Client(member)
        self.auth = rpc.AuthStub(self.client.channel)
        self.token = ()
        for name in "root", "reader", "revoked", "replaced":
            self.call(self.auth.RoleAdd, rpc.AuthRoleAddRequest(name=name))
            self.call(self.auth.RoleGrantPermission, rpc.AuthRoleGrantPermissionRequest(
                name=name, perm=auth_pb2.Permission(permType=auth_pb2.Permission.READ, key=b"k/", range_end=b"k0")))
            self.add_user(name)
        self.call(self.auth.AuthEnable, rpc.AuthEnableRequest())
        self.token = self.log_in("root")

    def call(self, method, request):
        return method(request, timeout=PATIENCE_S, metadata=self.token)

    def change_users(self, method, request):
        self.call(method, request)
        if self.token:  # a JWT is void after any change of users and roles
            self.token = self.log_in("root")

    def add_user(self, name):
        self.change_users(self.auth.UserAdd, rpc.AuthUserAddRequest(name=name, password="pw"))
        self.change_users(self.auth.UserGrantRole, rpc.AuthUserGrantRoleRequest(user=name, role=name))

    def log_in(self, name):
        return (("token", self.auth.Authenticate(rpc.AuthenticateRequest(name=name, password="pw"),
                                                 timeout=PATIENCE_S).token),)

    def put(self, key, value=b"v"):
        return self.call(self.client.kv.Put, rpc.PutRequest(key=key, value=value)).header.revision

    def grant(self):
        return self.call(self.client.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=3600)).ID


def watch(channel, token):
    stream = watching.Stream(types.SimpleNamespace(channel=channel), metadata=token)
    assert not stream.create(b"k/", b"k0", watch_id=1).canceled
    return stream


def revisions(stream, count):
    return [event.revision for event in stream.wait_events(1, count, PATIENCE_S)]


def contend(member, method, token, **fields):
    client = Contend(member.client)
    return client.methods[method].future(client.classes[method + "Request"](**fields), metadata=token)


def streams_go_on(admin, member, others, channel, stream):
    renewals = queue.Queue()
    renewed = rpc.LeaseStub(channel).LeaseKeepAlive(iter(renewals.get, None), metadata=admin.token)
    leases = [admin.grant() for _ in range(2)]
    renewals.put(rpc.LeaseKeepAliveRequest(ID=leases[0]))
    assert next(renewed).TTL == 3600

    held = contend(others[0], "Lock", admin.token, name=b"lock", lease=leases[0]).result(PATIENCE_S)
    waiter = contend(member, "Lock", admin.token, name=b"lock", lease=leases[1])
    leads = contend(others[0], "Campaign", admin.token, name=b"vote", lease=leases[0], value=b"first").result(PATIENCE_S)
    observer = Contend(member.client).observe_method(Contend.classes["LeaderRequest"](name=b"vote"), metadata=admin.token)
    assert next(observer).kv.value == b"first"

    for n in range(LARGE_VALUES):
        admin.put(b"large/%d" % n, bytes(1 << 20))
    kv = rpc.KVStub(channel)
    wait_for(lambda: admin.call(kv.Range, rpc.RangeRequest(key=b"lock/", range_end=b"lock0")).count == 2, "two in line")
    slow = watching.Stream(types.SimpleNamespace(channel=channel), read=False, metadata=admin.token)
    slow.send(watching.create(b"large/", b"large0", start=1, watch_id=1))
    slow.call.initial_metadata()

    written = [admin.put(b"k/before")]
    assert revisions(stream, 1) == written
    with frozen_until_snapshot(member, others, lambda: admin.token):
        written += [admin.put(b"k/%d" % n) for n in range(50)]
        contend(others[0], "Unlock", admin.token, key=held.key).result(PATIENCE_S)
        contend(others[0], "Proclaim", admin.token, leader=leads.leader, value=b"second").result(PATIENCE_S)
        renewals.put(rpc.LeaseKeepAliveRequest(ID=leases[0]))
        read = kv.Range.future(rpc.RangeRequest(key=b"k/49"), metadata=admin.token)
    written.append(admin.put(b"k/after"))

    assert revisions(stream, len(written)) == written
    assert waiter.result(PATIENCE_S).key == b"lock/%x" % leases[1]
    assert next(observer).kv.value == b"second"
    assert next(renewed).TTL == 3600
    renewals.put(rpc.LeaseKeepAliveRequest(ID=leases[1]))
    assert next(renewed).ID == leases[1]
    renewals.put(None)
    observer.cancel()
    # It may have waited too long for the snapshot, but it never gets the old store's answer.
    answer, error = attempt(read.result, PATIENCE_S)
    gave_up = ("etcdserver: ", "there is no connection available")
    assert answer.kvs[0].mod_revision == written[-2] if answer else error[1].startswith(gave_up), (answer, error)

    slow.thread.start()
    wait_for(lambda: slow.error or len(slow.events(1)) == LARGE_VALUES, "the slow client gets all, or an error")
    keys = [event.key for event in slow.events(1)]
    assert keys == [b"large/%d" % n for n in range(len(keys))], keys
    slow.close()
    return written


def permissions_are_judged_anew(admin, member, others, channel, stream, written):
    revoked, replaced = (watch(channel, admin.log_in(name)) for name in ("revoked", "replaced"))
    with frozen_until_snapshot(member, others, lambda: admin.token):
        admin.change_users(admin.auth.UserRevokeRole, rpc.AuthUserRevokeRoleRequest(name="revoked", role="revoked"))
        admin.change_users(admin.auth.UserDelete, rpc.AuthUserDeleteRequest(name="replaced"))
        admin.add_user("replaced")
        written.append(admin.put(b"k/secret"))
    assert revisions(stream, len(written)) == written
    wait_for(lambda: any(r.canceled and "permission denied" in r.reason for r in revoked.of(1)), "the watch is cancelled")
    assert wait_for(lambda: replaced.error, "the stream of a deleted user ends")[0] == "UNAVAILABLE"
    assert not revoked.events(1) and not replaced.events(1)


def a_compacted_watch_is_told(admin, member, others, stream, written):
    with frozen_until_snapshot(member, others, lambda: admin.token):
        compacted = [admin.put(b"k/gone") for _ in range(3)][-1]
        admin.call(admin.client.kv.Compact, rpc.CompactionRequest(revision=compacted))
    last = wait_for(lambda: [r for r in stream.of(1) if r.canceled], "the watch is cancelled")[0]
    assert last.compact_revision == compacted and revisions(stream, 0) == written, last


def begin_http(member, method, path, authorization, body=None):
    """The response, of which only the head has been read."""
    connection = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    connection.connect()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    connection.request(method, path, body, {"Authorization": authorization})
    response = connection.getresponse()
    assert response.status in (200, 201), response.read()
    return response


def open_ranges(member):
    def total(name):
        return sum(v for k, v in member.metrics().items() if k.startswith(name) and 'grpc_method="Range"' in k)
    return total("grpc_server_started_total") - total("grpc_server_handled_total")


def simple_tokens_and_http():
    with Cluster(ETCD, 3, flags=FLAGS + STEADY_LEADER + ["--bcrypt-cost=4", "--enable-v2"]) as cluster:
        leader = leading(cluster.members)
        member, third = (m for m in cluster.members if m is not leader)
        admin, client = Admin(leader), Client(member)
        for n in range(LARGE_VALUES):
            admin.put(b"large/%d" % n, bytes(1 << 20))
        stream = watch(client.channel, admin.log_in("reader"))
        unread = begin_http(member, "POST", "/v3/kv/range", admin.token[0][1],
                            json.dumps({"key": b64(b"large/"), "range_end": b64(b"large0")}))
        basic = "Basic " + base64.b64encode(b"root:pw").decode()
        waiting = begin_http(member, "GET", "/v2/keys/awaited?wait=true", basic)
        assert open_ranges(member) == 1
        with frozen_until_snapshot(member, [leader, third], lambda: admin.token):
            written = [admin.put(b"k/meanwhile")]

        assert revisions(stream, 1) == written
        stream.send(watching.create(b"k/", b"k0", watch_id=2))
        wait_for(lambda: stream.error or stream.of(-1), "an answer to the new watcher")
        assert stream.error and stream.error[0] == "UNAVAILABLE", stream.responses
        watch(client.channel, admin.log_in("reader"))

        assert open_ranges(member) == 0, "the list that was cut off is counted as ended"
        unread.close()
        begin_http(leader, "PUT", "/v2/keys/awaited?value=here", basic)
        assert json.load(waiting)["node"]["value"] == "here"


def main():
    cluster = Cluster(ETCD, 3, tls=make_certificates(ETCDUTL),
                      flags=FLAGS + STEADY_LEADER + ["--bcrypt-cost=4", "--feature-gates=InitialCorruptCheck=true"])
    with cluster.logs_on_failure():
        for m in cluster.members:
            start_with_key_from_pipe(m)
        for m in cluster.members:
            m.wait_healthy()
        leader = leading(cluster.members)
        member, third = (m for m in cluster.members if m is not leader)
        others = [leader, third]
        admin = Admin(leader)
        channel = secure_channel(member)
        stream = watch(channel, admin.log_in("reader"))
        written = streams_go_on(admin, member, others, channel, stream)
        if "--once" not in sys.argv:
            permissions_are_judged_anew(admin, member, others, channel, stream, written)
            a_compacted_watch_is_told(admin, member, others, stream, written)
        assert not stream.error, stream.error
        member.stop()
        assert not member.log_lines("initial corruption check")
        assert len(member.log_lines("starting etcd server")) == 1
    cluster.stop()
    if "--once" not in sys.argv:
        simple_tokens_and_http()


main()

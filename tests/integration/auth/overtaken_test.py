#!/usr/bin/env python3
"""A change of users or roles overtakes writes. They are judged anew: each lands once, or not at all.

    overtaken_test.py ETCD DISK_FAULT
"""
import functools
import sys
import urllib.error
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, error_of, rpc, wait_leader
from harness.cluster import Cluster
from harness.faults import SYNC, Fault
from harness.gateway import b64, enable_users, post
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

from callers import log_start

ETCD, LIBRARY = sys.argv[1:3]
QUEUE = 32
PREFIX = {"key": b64("k/"), "range_end": b64("k0")}


def refusal_of(call, *args, **body):
    try:
        call(*args, **body)
    except urllib.error.HTTPError as e:
        return e.read().decode()
    return None


class Stage:
    """The user "reader" may write below k/. The member leads, and `fault` is that of its only follower."""

    def __init__(self, member, fault):
        self.member, self.fault = member, fault
        self.root, self.token = enable_users(self.member)
        self.as_root("auth/role/grant", name="reader", perm=PREFIX | {"permType": "READWRITE"})
        self.lease = int(self.as_root("lease/grant", TTL=1000)["ID"])
        self.as_root("kv/put", key=b64("k/leased"), lease=self.lease)
        self.as_root("kv/put", key=b64("k/deleted"))

    def as_root(self, path, **body):
        return post(self.member, path, self.root, **body)

    def writes(self):
        client, metadata = Client(self.member), [("token", self.token)]

        def by_grpc(method, request):
            return lambda: error_of(method, request, metadata=metadata, timeout=PATIENCE_S)

        def by_json(path, **body):
            return lambda: refusal_of(post, self.member, path, self.token, **body)

        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"k/txn"))
        return [by_grpc(client.kv.Put, rpc.PutRequest(key=b"k/put", value=bytes(200000), prev_kv=True)),
                by_grpc(client.kv.Txn, rpc.TxnRequest(success=[put])),
                by_grpc(client.kv.DeleteRange, rpc.DeleteRangeRequest(key=b"k/deleted")),
                by_grpc(client.lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=self.lease)),
                by_json("kv/put", key=b64("k/json")),
                by_json("lock/lock", name=b64("k/lock"), lease=self.as_root("lease/grant", TTL=1000, ID=7)["ID"])]

    def queue(self):
        """Twice what a member sends at once, so that half of them wait at the leader."""
        put, metadata = Client(self.member).kv.Put, [("token", self.token)]
        return [functools.partial(error_of, put, rpc.PutRequest(key=b"k/%d" % n, value=bytes(1 << 20)), metadata=metadata,
                                  timeout=PATIENCE_S) for n in range(QUEUE)]

    def overtake(self, writes, path, **change):
        """The errors of writes that were admitted before the change is applied, but follow it in the log."""
        def received():
            return sum(count for name, count in self.member.metrics().items() if "server_msg_received_total" in name)

        def logged():
            return log_start(self.member).count(b"root")  # as the author of an entry

        earlier = logged()
        with ThreadPoolExecutor(1 + len(writes)) as pool:
            self.fault.set(stall=SYNC)
            changed = pool.submit(self.as_root, path, **change)
            wait_for(lambda: logged() > earlier, "the change is in the log")
            before = received()
            results = [pool.submit(write) for write in writes]
            wait_for(lambda: received() == before + len(writes), "the writes are admitted")
            self.fault.clear()
            changed.result()
            return [result.result() for result in results]

    def versions(self):
        return {kv["key"]: kv["version"] for kv in self.as_root("kv/range", **PREFIX)["kvs"]}


def once(*keys):
    return {b64("k/" + key): "1" for key in keys}


def another_role_fails_no_write(stage):
    errors = stage.overtake(stage.writes(), "auth/role/add", name="other")
    assert not any(errors), errors
    assert stage.versions() == once("put", "txn", "json", "lock/7"), stage.versions()


def writes_that_wait_enter_the_log_only_once(stage):
    before = int(stage.as_root("maintenance/status")["raftIndex"])
    assert not any(stage.overtake(stage.queue(), "auth/role/add", name="other"))
    assert int(stage.as_root("maintenance/status")["raftIndex"]) - before < QUEUE * 7 / 4
    assert stage.versions() == once("leased", "deleted", *map(str, range(QUEUE)))


def the_end_of_authentication_fails_no_write(stage):
    assert not any(stage.overtake(stage.queue(), "auth/disable"))


def assert_refused(stage, text, errors):
    assert all(text in str(error) for error in errors), errors
    assert stage.versions() == once("leased", "deleted"), stage.versions()


def no_write_follows_the_revocation_of_its_role(stage):
    assert_refused(stage, "permission denied", stage.overtake(stage.writes(), "auth/user/revoke", name="reader", role="reader"))


def no_write_follows_the_end_of_its_token(stage):
    assert_refused(stage, "invalid auth token", stage.overtake(stage.writes(), "auth/user/changepw", name="reader", password="new"))


def staged(case):
    def run():
        cluster = Cluster(ETCD, 2, ["--election-timeout=3000"])
        faults = {member: Fault(member, LIBRARY, "member/wal") for member in cluster.members}
        with cluster, cluster.logs_on_failure():
            leader = wait_leader(cluster.members)
            del faults[leader]
            case(Stage(leader, *faults.values()))
    run.__name__ = case.__name__
    return run


run_cases([staged(case) for case in (another_role_fails_no_write, no_write_follows_the_revocation_of_its_role,
                                     no_write_follows_the_end_of_its_token, writes_that_wait_enter_the_log_only_once,
                                     the_end_of_authentication_fails_no_write)])
leave(0)

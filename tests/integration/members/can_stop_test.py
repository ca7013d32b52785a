#!/usr/bin/env python3
"""`member can-stop` with each kind of server, without /metrics, and with answers that are hard to cause.

Arguments: etcd, etcdctl, the schema."""
import concurrent.futures
import sys

import grpc

from harness import foreign, schema
from harness.client import Client, rpc
from harness.cluster import Cluster, free_ports
from harness.programs import etcdctl
from harness.verdict import leave, run_cases
from harness.waiting import PATIENCE_S, wait_for

ETCD, ETCDCTL, SCHEMA = sys.argv[1:4]
METHODS = schema.methods(SCHEMA, own=True)


def can_stop(address, name, *flags, status=0):
    return etcdctl(ETCDCTL, address, "--dial-timeout=30s", "--command-timeout=30s", "member", "can-stop", name, *flags,
                   status=status)


def with_a_port_for_grpc_alone():
    cluster = Cluster([ETCD, foreign.etcd("3.7"), foreign.previous()])
    addresses = ["127.0.0.1:%d" % port for port in free_ports(3)]
    for member, address in zip(cluster.members, addresses, strict=True):
        member.flags = ["--listen-client-http-urls=http://" + member.client, "--listen-client-urls=http://" + address,
                        "--advertise-client-urls=http://" + address]
    with cluster:
        for n, address in enumerate(addresses):
            other, reason = "m%d" % ((n + 1) % 3), "m%d: it is named by the alarm CORRUPT" % n
            can_stop(addresses[0], other, "--wait-timeout=%ds" % PATIENCE_S)
            with Client(address) as client:
                alarm = {"memberID": client.member_id(), "alarm": rpc.CORRUPT}
                client.maintenance.Alarm(rpc.AlarmRequest(action="ACTIVATE", **alarm), timeout=PATIENCE_S)
                wait_for(lambda other=other, reason=reason: reason in can_stop(addresses[0], other, status=1).stderr, reason)
                client.maintenance.Alarm(rpc.AlarmRequest(action="DEACTIVATE", **alarm), timeout=PATIENCE_S)


class Mock(grpc.GenericRpcHandler):
    """A member that gives the answers in `fields`."""

    def __init__(self, member_id, members):
        self.id, self.address = member_id, "127.0.0.1:%d" % free_ports(1)[0]
        members.append({"ID": member_id, "name": "m%d" % member_id, "clientURLs": ["http://" + self.address]})
        self.fields = {"MemberList": {"members": members}, "Health": {},
                       "Status": {"leader": 1, "raftIndex": 5000, "raftAppliedIndex": 5000}}
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [self])
        self.server.add_insecure_port(self.address)
        self.server.start()

    def service(self, call):
        name = call.method.rsplit("/", 1)[1]
        answer = METHODS[name].response(header={"member_id": self.id}, **self.fields[name])
        return grpc.unary_unary_rpc_method_handler(lambda *_: answer.SerializeToString())


def with_members_that_feel_well():
    members = []
    first, _, third = mocks = [Mock(n, members) for n in (1, 2, 3)]
    third.fields["Status"].update(raftIndex=3999, raftAppliedIndex=3999)
    assert "m3: it is behind" in can_stop(first.address, "m2", status=1).stderr
    can_stop(first.address, "m3")
    third.fields["Status"].update(raftIndex=4000, raftAppliedIndex=4000)
    can_stop(first.address, "m2")

    problem = {"kind": "of-a-later-release", "member_id": 3, "text": "is \x1bnew"}
    third.fields["Health"] = {"problems": [problem]}
    can_stop(first.address, "m2")
    problem["is_unhealthy"] = True
    refusal = can_stop(first.address, "m2", status=1).stderr
    assert "m3: it is " in refusal and "\x1b" not in refusal, refusal

    # The third was forced into a cluster of its own, which it leads.
    for mock, blamed in (first, 3), (third, 1):
        mock.fields["Health"] = {"problems": [{"kind": "split-brain", "member_id": blamed, "is_unhealthy": True}]}
    can_stop(first.address, "m2", status=1)
    can_stop(first.address, "m3")
    for mock in mocks:
        mock.server.stop(0)


leave(run_cases([with_members_that_feel_well, with_a_port_for_grpc_alone]))

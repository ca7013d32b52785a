"""Spans as an OTLP collector of the test's own receives them."""
import concurrent.futures
import json

from harness import raw
from harness.client import b64
from harness.cluster import Cluster, free_ports
from harness.waiting import wait_for

from common import ETCD, every, post, refusal, run

one = raw.number_of
TRACE, PARENT = "0123456789abcdef" * 2, "fedcba9876543210"


def attributes(message, number):
    return {one(pair, 1).decode(): raw.fields(one(pair, 2))[0][1] for pair in every(message, number)}


class Collector:
    def __init__(self):
        self.address = "127.0.0.1:%d" % free_ports(1)[0]
        self.spans, self.resource, self.headers = [], None, {}
        self.answer = b""

    def flags(self, rate):
        return ["--enable-distributed-tracing", "--distributed-tracing-address=" + self.address,
                "--distributed-tracing-instance-id=one", "--distributed-tracing-sampling-rate=%d" % rate]

    def start(self):
        export = raw.grpc.method_handlers_generic_handler(
            "opentelemetry.proto.collector.trace.v1.TraceService",
            {"Export": raw.grpc.unary_unary_rpc_method_handler(self.export)})
        self.server = raw.grpc.server(concurrent.futures.ThreadPoolExecutor(1), [export])
        self.server.add_insecure_port(self.address)
        self.server.start()
        return self

    def export(self, request, context):
        self.headers = dict(context.invocation_metadata())
        self.resource = attributes(one(one(request, 1), 1), 1)
        self.spans += [span for scope in every(one(request, 1), 2) for span in every(scope, 2)]
        return self.answer

    def named(self, name):
        return [span for span in self.spans if one(span, 5) == name.encode()]

    def wait(self, name):
        return wait_for(lambda: self.named(name), "a span " + name)[0]


def put(side, key, traceparent):
    side.channel.unary_unary(raw.PUT)(raw.field(1, key) + raw.field(2, b"secret"), timeout=60, wait_for_ready=True,
                                      metadata=[("traceparent", traceparent)])


def the_caller_decides():
    collector = Collector().start()
    with Cluster(ETCD, flags=collector.flags(0)) as cluster:
        side = raw.Side(cluster.members[0].client)
        for untraced in ("00-%s-%s-00" % (TRACE, PARENT), "00-%s-%s-01" % ("0" * 32, PARENT), "00-12", "nonsense"):
            put(side, b"untraced", untraced)
        put(side, b"k\xff", "00-%s-%s-01" % (TRACE, PARENT))
        call, inner = collector.wait("etcdserverpb.KV/Put"), collector.wait("put")
        assert len(collector.spans) == 2 and b"secret" not in call + inner
        assert (one(call, 1).hex(), one(call, 4).hex()) == (TRACE, PARENT)
        assert (one(inner, 1), one(inner, 4)) == (one(call, 1), one(call, 2))
        assert attributes(inner, 9) == {"key": b"k\\xff"}
        assert [one(event, 2) for event in every(inner, 11)] == [b"Send raft proposal", b"Receive raft result"]
        times = [int.from_bytes(one(span, n), "little") for span, n in ((call, 7), (inner, 7), (inner, 8), (call, 8))]
        assert times == sorted(times)
        assert collector.resource == {"service.name": b"etcd", "service.instance.id": b"one"}


def a_share_is_sampled():
    collector = Collector().start()
    with Cluster(ETCD, flags=collector.flags(250000)) as cluster:
        side = raw.Side(cluster.members[0].client)
        for _ in range(400):
            side.must(raw.RANGE, raw.field(1, b"k"))
        put(side, b"last", "00-%s-%s-01" % (TRACE, PARENT))
        collector.wait("put")
        assert 40 < len(collector.named("range")) < 170  # seven standard deviations
    assert "must be less than 1000000" in refusal(*collector.flags(1000001))
    assert "host:port" in refusal("--enable-distributed-tracing", "--distributed-tracing-address=127.0.0.1:x")


def grpcs_targets_are_addresses():
    for scheme in "dns:///", "dns:", "passthrough:///":
        collector = Collector().start()
        with Cluster(ETCD, flags=[*collector.flags(0), "--distributed-tracing-address=" + scheme + collector.address]) as cluster:
            put(raw.Side(cluster.members[0].client), b"k", "00-%s-%s-01" % (TRACE, PARENT))
            collector.wait("put")


def operations_and_a_late_collector():
    collector = Collector()
    with Cluster(ETCD, flags=collector.flags(1000000)) as cluster:
        member = cluster.members[0]
        post(member, "lease/grant", ID=7, TTL=600)
        collector.start()
        wait_for(lambda: post(member, "lease/keepalive", ID=7) and collector.named("lease_renew"), "the connection")
        post(member, "kv/txn", compare=[{"key": b64(b"c")}], success=[{"request_put": {"key": b64(b"p"), "lease": 7}}])
        assert attributes(collector.wait("txn"), 9) == {
            "compare_first_key": b"c", "success_first_key": b"p", "success_first_type": b"put",
            "success_first_lease": 7, "compare_len": 1, "success_len": 1, "failure_len": 0, "read_only": 0}
        side = raw.Side(member.client)
        watch = side.channel.unary_stream("/etcdserverpb.Watch/Watch")(raw.field(1, raw.field(1, b"w")))
        next(watch)
        watch.cancel()
        assert attributes(collector.wait("watch"), 9)["key"] == b"w"
        assert attributes(collector.wait("etcdserverpb.Watch/Watch"), 9)["rpc.response.status_code"] == b"CANCELLED"


def rejected_spans_are_reported():
    collector = Collector().start()
    collector.answer = raw.field(1, raw.field(1, 1) + raw.field(2, b"over the tenant's limit"))
    with Cluster(ETCD, flags=collector.flags(1000000)) as cluster:
        member = cluster.members[0]
        post(member, "kv/put", key=b64(b"k"))
        member.wait_for_log("dropped trace spans", '"count":1,', "over the tenant's limit")


def exported_with(**environment):
    """The collector, and the variables that the member has warned of."""
    collector = Collector().start()
    cluster = Cluster(ETCD, flags=collector.flags(1000000))
    member = cluster.members[0]
    member.environment = {"OTEL_" + name: value for name, value in environment.items()}
    with cluster:
        post(member, "kv/put", key=b64(b"k"))
        collector.wait("put")
        member.stop()
        assert not member.log_lines("s3cret")
        return collector, sorted(json.loads(line)["variable"] for line in member.log_lines("ignored OpenTelemetry setting"))


def variables():
    collector, ignored = exported_with(EXPORTER_OTLP_HEADERS="Api-Key = s3cret%20a=b+c, tenant=1", SDK_DISABLED="",
                                       RESOURCE_ATTRIBUTES="zone=a,service.name=other, zone = b%2Cc")
    assert (collector.headers["api-key"], collector.headers["tenant"], ignored) == ("s3cret a=b+c", "1", [])
    assert collector.resource == {"service.name": b"etcd", "service.instance.id": b"one", "zone": b"b,c"}

    collector, ignored = exported_with(EXPORTER_OTLP_HEADERS="general=1", BSP_SCHEDULE_DELAY="s3cret",
                                       EXPORTER_OTLP_TRACES_HEADERS="s3cret,=1,a b=1,te=1,line=s3cret%0A,own=1",
                                       RESOURCE_ATTRIBUTES="bad=%ff," + ",".join("a%d=1" % i for i in range(200)))
    assert {"general", "line", "own"} & collector.headers.keys() == {"own"} and "bad" not in collector.resource
    assert ignored == ["OTEL_BSP_SCHEDULE_DELAY", "OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_RESOURCE_ATTRIBUTES"]

    collector, ignored = exported_with(EXPORTER_OTLP_HEADERS="api-key=s3cret", EXPORTER_OTLP_CERTIFICATE="ca.crt")
    assert "api-key" not in collector.headers
    assert ignored == ["OTEL_EXPORTER_OTLP_CERTIFICATE", "OTEL_EXPORTER_OTLP_HEADERS"]


run(the_caller_decides, a_share_is_sampled, grpcs_targets_are_addresses, operations_and_a_late_collector, variables,
    rejected_spans_are_reported)

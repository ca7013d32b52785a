"""Every method of etcd's interface with its message classes, from the build's descriptor set."""
import csv
import os

from harness.verdict import skip

try:
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
except ImportError:
    skip("Python's protobuf is not installed")

FACTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "facts")
OWN_SERVICE = "coraclepb.Inspect"
OWN_PATHS = {"Top": "/v3/coracle/top", "DiskUsage": "/v3/coracle/du", "History": "/v3/coracle/history",
             "Examine": "/v3/coracle/examine", "Health": "/v3/coracle/health"}  # at the gateway; "-" for none


def facts(name):
    """The rows of a table in tests/facts."""
    with open(os.path.join(FACTS, name)) as table:
        return list(csv.DictReader(table, delimiter="\t"))


def name_of(row):
    return ("Health" if row["service"].endswith("Health") else "") + row["method"]


class Method:
    def __init__(self, row, class_of):
        self.name = name_of(row)
        self.path = "/%s/%s" % (row["service"], row["method"])
        self.request, self.response = class_of(row["request"]), class_of(row["response"])
        self.streams = row["server_stream"] == "1"
        self.client_streams = row["client_stream"] == "1"
        self.gateway_paths = [path for path in (row["path"], row["alternative_path"]) if path != "-"]


def own_rows(pool):
    """As those of services.tsv."""
    return [{"service": OWN_SERVICE, "method": method.name, "request": method.input_type.full_name,
             "response": method.output_type.full_name, "client_stream": "0", "server_stream": "0",
             "path": OWN_PATHS[method.name], "alternative_path": "-"}
            for method in pool.FindServiceByName(OWN_SERVICE).methods]


def methods(descriptor_set, own=False):
    """By name; those of gRPC's health service are HealthCheck, HealthList and HealthWatch. With `own`, also those
    of Coracle's own service."""
    pool = descriptor_pool.DescriptorPool()
    with open(descriptor_set, "rb") as f:
        for file in descriptor_pb2.FileDescriptorSet.FromString(f.read()).file:
            pool.Add(file)
    rows = facts("services.tsv") + (own_rows(pool) if own else [])
    every = [Method(row, lambda name: message_factory.GetMessageClass(pool.FindMessageTypeByName(name))) for row in rows]
    return {method.name: method for method in every}

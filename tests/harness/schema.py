"""Every method of etcd's interface with its message classes, from the build's descriptor set."""
import csv
import os

from harness.verdict import skip

try:
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
except ImportError:
    skip("python3-protobuf is not installed")

FACTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "facts")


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


def methods(descriptor_set):
    """By name; those of gRPC's health service are HealthCheck, HealthList and HealthWatch."""
    pool = descriptor_pool.DescriptorPool()
    with open(descriptor_set, "rb") as f:
        for file in descriptor_pb2.FileDescriptorSet.FromString(f.read()).file:
            pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    every = [Method(row, lambda name: make(pool.FindMessageTypeByName(name))) for row in facts("services.tsv")]
    return {method.name: method for method in every}

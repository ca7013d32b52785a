"""Every method of etcd's interface with its message classes, from the build's descriptor set."""
import csv
import os

from harness.verdict import skip

try:
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
except ImportError:
    skip("python3-protobuf is not installed")

SERVICES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "facts", "services.tsv")


class Method:
    def __init__(self, row, class_of):
        service = row["service"]
        self.name = ("Health" if service.endswith("Health") else "") + row["method"]
        self.path = "/%s/%s" % (service, row["method"])
        self.request, self.response = class_of(row["request"]), class_of(row["response"])
        self.streams = row["server_stream"] == "1"
        self.gateway_paths = [path for path in (row["path"], row["alternative_path"]) if path != "-"]


def methods(descriptor_set):
    """By name; those of gRPC's health service are HealthCheck, HealthList and HealthWatch."""
    pool = descriptor_pool.DescriptorPool()
    with open(descriptor_set, "rb") as f:
        for file in descriptor_pb2.FileDescriptorSet.FromString(f.read()).file:
            pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    with open(SERVICES) as f:
        every = [Method(row, lambda name: make(pool.FindMessageTypeByName(name)))
                 for row in csv.DictReader(f, delimiter="\t")]
    return {method.name: method for method in every}

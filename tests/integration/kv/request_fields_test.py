"""The server's code reads every field of etcd's requests and log entries.

The decoder accepts whatever proto/ declares, so a field that nobody reads would be ignored silently.
This test searches the sources as text. It cannot tell whether a field is read on every path, or correctly.

    request_fields_test.py SCHEMA.pb
"""
import pathlib
import re
import sys

from google.protobuf.descriptor_pb2 import FileDescriptorSet

ROOT = pathlib.Path(__file__).resolve().parents[3]
SERVER_GROUPS = ("store", "consensus", "serving", "member")
ETCD_PACKAGES = ("etcdserverpb", "v3lockpb", "v3electionpb")
LOG_ENTRY = "etcdserverpb.InternalRaftRequest"
V2_ENTRY = "etcdserverpb.Request"  # etcd has dropped it, so it gains no field
# Fields that the server does not read by name, each with its reason.
UNREAD = {
    "etcdserverpb.WatchRequest.progress_request": "it is empty, and the case of its oneof is read",
    "etcdserverpb.InternalAuthenticateRequest.password": "the member checks it before it proposes the entry",
    "etcdserverpb.InternalRaftRequest.range": "a read changes no state",
    "etcdserverpb.InternalRaftRequest.downgrade_version_test": "only etcd's own tests propose it",
    "etcdserverpb.DowngradeVersionTestRequest.ver": "only etcd's own tests propose it",
}


def requests(schema):
    """{full name: message} of the calls' inputs, the log entry, and all messages within them."""
    known = {}

    def collect(scope, messages):
        for message in messages:
            known[f"{scope}.{message.name}"] = message
            collect(f"{scope}.{message.name}", message.nested_type)

    waiting, found = [LOG_ENTRY], {}
    for file in schema.file:
        collect(file.package, file.message_type)
        if file.package in ETCD_PACKAGES:
            waiting += [method.input_type[1:] for service in file.service for method in service.method]
    while waiting:
        name = waiting.pop()
        if name in known and name not in found and name != V2_ENTRY:
            found[name] = known[name]
            waiting += [field.type_name[1:] for field in known[name].field]
    return found


def server_functions():
    """The text of each function that names a generated type, without comments and strings."""
    for group in SERVER_GROUPS:
        for file in (ROOT / "src" / group).rglob("*.[ch]"):
            code = re.sub(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', "", file.read_text(), flags=re.S)
            for c_type, alias in re.findall(r"typedef (\w+pb__\w+) (\w+);", code):
                code = re.sub(rf"\b{alias}\b", c_type, code)
            yield from (function for function in code.split("\n}\n") if "pb__" in function)


def names_read(message_name, messages, functions):
    """Names such as `key` occur everywhere, so only a read through a variable or field of this type counts."""
    c_type = "__".join(part[0].upper() + part[1:] for part in message_name.split("."))
    parents = [field.name.lower() for message in messages.values() for field in message.field
               if field.type_name[1:] == message_name]
    found = set()
    for function in functions:
        holders = ["->" + parent for parent in parents]
        holders += [r"\b" + name for name in re.findall(c_type + r"\b[\s*]*(?:const[\s*]+)?(\w+)", function)]
        holders.append(c_type + r" \*\)[\w>.-]+\)")
        for holder in holders:
            found.update(re.findall(holder + r"(?:\[\w+\])?(?:->|\.)(\w+)\b(?! =\s)", function))
    return found


def unread_fields(messages, functions):
    for name, message in messages.items():
        read = names_read(name, messages, functions)
        yield from (f"{name}.{field.name}" for field in message.field if field.name.lower() not in read)


def main(schema_path):
    messages = requests(FileDescriptorSet.FromString(pathlib.Path(schema_path).read_bytes()))
    # A control: the server reads a field of this name, but of another request.
    messages["etcdserverpb.LeaseRevokeRequest"].field.add(name="key")
    control = "etcdserverpb.LeaseRevokeRequest.key"
    unread = set(unread_fields(messages, list(server_functions())))
    assert control in unread, "the search takes a planted field as read"
    faults = [f"the server never reads {name}; see docs/internals/following-etcd.md"
              for name in sorted(unread - {control, *UNREAD})]
    faults += [f"remove {name} from UNREAD" for name in sorted(UNREAD.keys() - unread)]
    sys.exit("\n".join(faults) or 0)


if __name__ == "__main__":
    main(sys.argv[1])

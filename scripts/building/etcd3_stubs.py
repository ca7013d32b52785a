"""Writes the installed etcd3's generated code anew, from its own descriptors.

Only protobuf's pure Python loads the original, and that is too slow for the tests that make loads.
"""
from pathlib import Path

from etcd3.etcdrpc import auth_pb2, kv_pb2, rpc_pb2

for module, imports in (auth_pb2, ""), (kv_pb2, ""), (rpc_pb2, "from . import auth_pb2, kv_pb2"):
    Path(module.__file__).write_text(f"""\
from google.protobuf import descriptor_pool
from google.protobuf.internal import builder
{imports}
DESCRIPTOR = descriptor_pool.Default().AddSerializedFile({module.DESCRIPTOR.serialized_pb!r})
builder.BuildMessageAndEnumDescriptors(DESCRIPTOR, globals())
builder.BuildTopDescriptorsAndMessages(DESCRIPTOR, __name__, globals())
""")

# The schema, and the C that protobuf-c makes of it: proto_dep carries the library and the headers,
# as sources, so that whoever includes one is compiled after it was made.

# protobuf-c 1.5.1 deprecates its own command. Debian's packages of it do not bring protoc along.
protoc = find_program(protobufc_dep.version().version_compare('>=1.5.1') ? ['protoc', 'protoc-c'] : ['protoc-c', 'protoc'])
proto_names = ['mvccpb', 'authpb', 'membershippb', 'etcdserverpb', 'etcdserverpb_v2',
  'etcdserverpb_internal', 'raftpb', 'walpb', 'snappb', 'leasepb', 'v3lockpb', 'v3electionpb',
  'health']
proto_inputs = []
proto_outputs = []
foreach name : proto_names
  proto_inputs += files(name + '.proto')
  proto_outputs += [name + '.pb-c.h', name + '.pb-c.c']
endforeach

proto_generated = custom_target('proto',
  input: proto_inputs,
  output: proto_outputs,
  command: [protoc, '--c_out=@OUTDIR@', '-I@CURRENT_SOURCE_DIR@', '@INPUT@'])
proto_headers = []
foreach i : range(proto_names.length())
  proto_headers += proto_generated[2 * i]
endforeach

# The same schema as protobuf describes itself, and Coracle's own, for tests.
proto_descriptor_set = custom_target('proto-descriptors',
  input: proto_inputs + files('doctorpb.proto', 'coraclepb.proto'),
  output: 'schema.pb',
  build_by_default: true,
  command: [protoc, '--descriptor_set_out=@OUTPUT@', '-I@CURRENT_SOURCE_DIR@', '@INPUT@'])

proto_inc = include_directories('.')
proto_lib = static_library('proto', proto_generated,
  dependencies: protobufc_dep,
  c_args: ['-w'])
proto_dep = declare_dependency(
  link_with: proto_lib,
  sources: proto_headers,
  include_directories: proto_inc,
  dependencies: protobufc_dep)

# Every generated descriptor, one line each: Message(…) Enum(…) Service(…), for tests over all.
proto_descriptor_list = custom_target('proto-descriptor-list',
  input: proto_headers,
  output: 'descriptors.inc',
  capture: true,
  command: ['awk', '''/^extern const ProtobufC(Message|Enum|Service)Descriptor / {
    sub("ProtobufC", "", $3); sub("Descriptor", "", $3); sub(";", "", $4); print $3 "(" $4 ")" }''',
    '@INPUT@'])

# Coracle's own service, which is no part of etcd's schema.
coracle_proto = custom_target('coracle-proto',
  input: ['coraclepb.proto', 'doctorpb.proto'],
  output: ['coraclepb.pb-c.h', 'doctorpb.pb-c.h', 'coraclepb.pb-c.c', 'doctorpb.pb-c.c'],
  command: [protoc, '--c_out=@OUTDIR@', '-I@CURRENT_SOURCE_DIR@', '@INPUT@'])
coracle_proto_dep = declare_dependency(
  link_with: static_library('coracle_proto', coracle_proto, dependencies: proto_dep,
    c_args: ['-w']),
  sources: [coracle_proto[0], coracle_proto[1]],
  dependencies: proto_dep)

# The facts and the advice of `etcdctl recover`.
recover_proto = custom_target('recover-proto',
  input: 'recoverpb.proto',
  output: ['recoverpb.pb-c.h', 'recoverpb.pb-c.c'],
  command: [protoc, '--c_out=@OUTDIR@', '-I@CURRENT_SOURCE_DIR@', '@INPUT@'])
recover_proto_dep = declare_dependency(
  link_with: static_library('recover_proto', recover_proto, dependencies: protobufc_dep,
    c_args: ['-w']),
  sources: recover_proto[0],
  include_directories: proto_inc,
  dependencies: protobufc_dep)

# The formats of profiles and traces, which are no part of etcd's schema.
observe_proto = custom_target('observe-proto',
  input: ['otlp.proto', 'pprof.proto'],
  output: ['otlp.pb-c.h', 'pprof.pb-c.h', 'otlp.pb-c.c', 'pprof.pb-c.c'],
  command: [protoc, '--c_out=@OUTDIR@', '-I@CURRENT_SOURCE_DIR@', '@INPUT@'])
observe_proto_dep = declare_dependency(
  link_with: static_library('observe_proto', observe_proto, dependencies: protobufc_dep,
    c_args: ['-w']),
  sources: [observe_proto[0], observe_proto[1]],
  include_directories: proto_inc,
  dependencies: protobufc_dep)

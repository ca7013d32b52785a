raft_inc = declare_dependency(compile_args: '-I' + inc_root / 'raft')
raft_deps = [base_dep, wire_dep]
raft_src = files(
  'codec.c',
  'conf_codec.c',
  'confchange.c',
  'election.c',
  'inflights.c',
  'log.c',
  'log_cache.c',
  'membership.c',
  'message.c',
  'node.c',
  'outbox.c',
  'progress.c',
  'propose.c',
  'quorum.c',
  'read_index.c',
  'read_only.c',
  'ready.c',
  'recv_append.c',
  'recv_snapshot.c',
  'replication.c',
  'role.c',
  'rollback.c',
  'status.c',
  'step.c',
  'tracker.c',
  'transfer.c',
  'types.c',
  'unstable.c',
)
raft_lib = static_library('raft', raft_src, dependencies: raft_deps + [raft_inc])
raft_dep = declare_dependency(link_with: raft_lib, dependencies: raft_deps + [raft_inc])

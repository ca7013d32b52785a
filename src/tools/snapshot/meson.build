snapshot_inc = declare_dependency(compile_args: '-I' + inc_root / 'snapshot')
snapshot_deps = [tool_dep, offline_dep]
snapshot_src = files(
  'cmd_snapshot_restore.c',
  'cmd_snapshot_save.c',
  'cmd_snapshot_status.c',
  'restoring.c',
  'snapshot_digest.c',
  'snapshot_output.c',
  'source_member.c',
)
snapshot_lib = static_library('snapshot', snapshot_src, dependencies: snapshot_deps + [snapshot_inc])
snapshot_dep = declare_dependency(link_with: snapshot_lib, dependencies: snapshot_deps + [snapshot_inc])

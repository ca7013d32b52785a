server_inc = declare_dependency(compile_args: '-I' + inc_root / 'server')
server_deps = [api_dep, v2_dep, peer_dep, storage_dep, yaml_dep]
server_src = files(
  'boot.c',
  'cluster_list.c',
  'config.c',
  'config_file.c',
  'config_text.c',
  'config_verify.c',
  'core.c',
  'corruption.c',
  'defragment.c',
  'event_log.c',
  'force_new.c',
  'founding.c',
  'fronts.c',
  'import.c',
  'join.c',
  'listeners.c',
  'member.c',
  'member_changes.c',
  'member_metrics.c',
  'opened_store.c',
  'peer_bridge.c',
  'services.c',
  'staged_store.c',
  'state_in.c',
  'state_out.c',
  'supervisor.c',
)
server_lib = static_library('server', server_src, dependencies: server_deps + [server_inc])
server_dep = declare_dependency(link_with: server_lib, dependencies: server_deps + [server_inc])

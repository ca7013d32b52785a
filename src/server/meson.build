server_inc = declare_dependency(compile_args: '-I' + inc_root / 'server')
server_deps = [api_dep, v2_dep, status_dep, datadir_dep]
server_src = files(
  'auth_settings.c',
  'constant_metrics.c',
  'core.c',
  'corruption.c',
  'defragment.c',
  'event_log.c',
  'fronts.c',
  'idle_memory.c',
  'largest_prefixes.c',
  'life.c',
  'life_settings.c',
  'listeners.c',
  'member.c',
  'member_files.c',
  'member_log.c',
  'member_metrics.c',
  'member_tls.c',
  'peer_bridge.c',
  'plain_passwords.c',
  'process_exit.c',
  'replacer.c',
  'services.c',
  'snapshot_receiver.c',
  'snapshot_sender.c',
  'superseded.c',
  'supervisor.c',
  'tls_monitor.c',
  'trace_export.c',
)
server_lib = static_library('server', server_src, dependencies: server_deps + [server_inc])
server_dep = declare_dependency(link_with: server_lib, dependencies: server_deps + [server_inc])

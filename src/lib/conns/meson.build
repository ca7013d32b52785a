conns_inc = declare_dependency(compile_args: '-I' + inc_root / 'conns')
conns_deps = [rpc_dep, io_dep, observe_dep, tls_dep]
conns_src = files(
  'bounds.c',
  'client_conn.c',
  'client_conns.c',
  'compressed.c',
  'event_queue.c',
  'heap.c',
  'http_server.c',
  'large_messages.c',
  'profile_page.c',
  'slow_clients.c',
  'web_guard.c',
)
conns_lib = static_library('conns', conns_src, dependencies: conns_deps + [conns_inc])
conns_dep = declare_dependency(link_with: conns_lib, dependencies: conns_deps + [conns_inc])

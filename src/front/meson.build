front_inc = declare_dependency(compile_args: '-I' + inc_root / 'front')
front_deps = [rpc_dep, io_dep, observe_dep, tls_dep, replica_dep, credentials_dep]
front_src = files(
  'access.c',
  'admission.c',
  'answer.c',
  'answer_json.c',
  'answer_walk.c',
  'audit.c',
  'bounds.c',
  'call_metrics.c',
  'call_trace.c',
  'calls.c',
  'client_conn.c',
  'client_conns.c',
  'cold.c',
  'context.c',
  'dispatch.c',
  'front.c',
  'gateway.c',
  'heap.c',
  'identity.c',
  'large_messages.c',
  'pages.c',
  'profile_page.c',
  'request.c',
  'response.c',
  'service.c',
  'slow_clients.c',
  'to_core.c',
)
front_lib = static_library('front', front_src, dependencies: front_deps + [front_inc])
front_dep = declare_dependency(link_with: front_lib, dependencies: front_deps + [front_inc])

front_inc = declare_dependency(compile_args: '-I' + inc_root / 'front')
front_deps = [conns_dep, replica_dep, credentials_dep, websocket_dep]
front_src = files(
  'access.c',
  'admission.c',
  'answer.c',
  'answer_json.c',
  'answer_walk.c',
  'audit.c',
  'call_metrics.c',
  'call_trace.c',
  'calls.c',
  'context.c',
  'dispatch.c',
  'drain.c',
  'fetcher.c',
  'front.c',
  'gateway.c',
  'gateway_upgrade.c',
  'identity.c',
  'pages.c',
  'refusal.c',
  'request.c',
  'response.c',
  'service.c',
  'store_source.c',
  'store_switch.c',
  'to_core.c',
  'top.c',
  'top_table.c',
  'v2_fence.c',
)
front_lib = static_library('front', front_src, dependencies: front_deps + [front_inc])
front_dep = declare_dependency(link_with: front_lib, dependencies: front_deps + [front_inc])

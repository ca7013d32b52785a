proxy_inc = declare_dependency(compile_args: '-I' + inc_root / 'proxy')
proxy_deps = [client_dep, conns_dep]
proxy_src = files(
  'backlog.c',
  'cache.c',
  'caller.c',
  'endpoint_sync.c',
  'feed.c',
  'feed_share.c',
  'forward.c',
  'grpc_proxy.c',
  'methods.c',
  'namespace.c',
  'own_call.c',
  'payload.c',
  'peek.c',
  'proxy_bounds.c',
  'proxy_context.c',
  'proxy_metrics.c',
  'proxy_pages.c',
  'registration.c',
  'renewals.c',
  'tcp_choice.c',
  'tcp_gateway.c',
  'watch_stream.c',
)
proxy_lib = static_library('proxy', proxy_src, dependencies: proxy_deps + [proxy_inc])
proxy_dep = declare_dependency(link_with: proxy_lib, dependencies: proxy_deps + [proxy_inc])

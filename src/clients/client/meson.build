client_inc = declare_dependency(compile_args: '-I' + inc_root / 'client')
client_deps = [rpc_dep, io_dep, tls_dep, wire_dep, coracle_proto_dep]
client_src = files('call.c', 'choice.c', 'client.c', 'endpoint.c', 'follow.c', 'health.c', 'hub.c', 'hub_stage.c',
  'keepalive.c', 'key_monitor.c', 'known_errors.c', 'endpoint_conn.c',
  'metrics_page.c', 'page.c', 'relay.c', 'tunnel.c', 'watch.c', 'login.c', 'methods.c')
client_lib = static_library('client', client_src, dependencies: client_deps + [client_inc])
client_dep = declare_dependency(link_with: client_lib, dependencies: client_deps + [client_inc])

discovery_inc = declare_dependency(compile_args: '-I' + inc_root / 'discovery')
discovery_deps = [client_dep, cares_dep]
discovery_lib = static_library('discovery', files('registry.c', 'srv.c', 'verify.c'),
  dependencies: discovery_deps + [discovery_inc])
discovery_dep = declare_dependency(link_with: discovery_lib,
  dependencies: discovery_deps + [discovery_inc])

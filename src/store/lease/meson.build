lease_inc = declare_dependency(compile_args: '-I' + inc_root / 'lease')
lease_deps = [index_dep]
lease_src = files(
  'lease_queue.c',
  'lease_table.c',
)
lease_lib = static_library('lease', lease_src, dependencies: lease_deps + [lease_inc])
lease_dep = declare_dependency(link_with: lease_lib, dependencies: lease_deps + [lease_inc])

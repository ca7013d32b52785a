index_inc = declare_dependency(compile_args: '-I' + inc_root / 'index')
index_deps = [base_dep]
index_src = files(
  'index.c',
  'index_cursor.c',
  'index_load.c',
  'index_region.c',
  'index_retire.c',
  'index_slab.c',
  'index_tree.c',
  'index_tree_edit.c',
)
index_lib = static_library('index', index_src, dependencies: index_deps + [index_inc])
index_dep = declare_dependency(link_with: index_lib, dependencies: index_deps + [index_inc])

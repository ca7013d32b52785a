storage_inc = declare_dependency(compile_args: '-I' + inc_root / 'storage')
storage_deps = [io_dep, state_dep]
storage_src = files(
  'build.c',
  'checkpoints.c',
  'clean.c',
  'defragment.c',
  'dirs.c',
  'files.c',
  'flush.c',
  'metrics.c',
  'origin_mark.c',
  'recovery.c',
  'reply.c',
  'scrub.c',
  'sorted_import.c',
  'sorter.c',
  'storage.c',
)
storage_lib = static_library('storage', storage_src, dependencies: storage_deps + [storage_inc])
storage_dep = declare_dependency(link_with: storage_lib, dependencies: storage_deps + [storage_inc])

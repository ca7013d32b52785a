storage_inc = declare_dependency(compile_args: '-I' + inc_root / 'storage')
storage_deps = [io_dep, wal_dep, mvcc_dep, replica_dep]
storage_src = files(
  'log.c',
  'log_files.c',
  'log_open.c',
  'log_read.c',
  'store.c',
  'store_build.c',
  'store_checkpoint.c',
  'store_clean.c',
  'store_dirs.c',
  'store_file.c',
  'store_mark.c',
  'store_metrics.c',
  'store_open.c',
  'store_reply.c',
  'store_write.c',
)
if storage_src.length() > 0
  storage_lib = static_library('storage', storage_src, dependencies: storage_deps + [storage_inc])
  storage_dep = declare_dependency(link_with: storage_lib, dependencies: storage_deps + [storage_inc])
else
  storage_dep = declare_dependency(dependencies: storage_deps + [storage_inc])
endif

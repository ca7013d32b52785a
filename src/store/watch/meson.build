watch_inc = declare_dependency(compile_args: '-I' + inc_root / 'watch')
watch_deps = [mvcc_dep]
watch_src = files(
  'watch.c',
  'watch_chunk.c',
  'watch_cold.c',
  'watch_event.c',
  'watch_interest.c',
  'watch_keep.c',
  'watch_match.c',
  'watch_table.c',
  'watch_walk.c',
  'watcher.c',
)
watch_lib = static_library('watch', watch_src, dependencies: watch_deps + [watch_inc])
watch_dep = declare_dependency(link_with: watch_lib, dependencies: watch_deps + [watch_inc])

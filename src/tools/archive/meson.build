archive_inc = declare_dependency(compile_args: '-I' + inc_root / 'archive')
archive_deps = [objects_dep, state_dep, crypto_dep, zstd_dep]
archive_src = files(
  'archive.c',
  'arrivals.c',
  'base.c',
  'catalog.c',
  'changes.c',
  'claim.c',
  'fork.c',
  'graph.c',
  'graph_load.c',
  'health.c',
  'image.c',
  'image_write.c',
  'lineage.c',
  'merge.c',
  'moment.c',
  'name.c',
  'object.c',
  'past.c',
  'prune.c',
  'read.c',
  'replay.c',
  'root.c',
  'times.c',
  'writer.c',
)
archive_lib = static_library('archive', archive_src, dependencies: archive_deps + [archive_inc])
archive_dep = declare_dependency(link_with: archive_lib, dependencies: archive_deps + [archive_inc])

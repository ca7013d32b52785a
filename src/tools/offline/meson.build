offline_inc = declare_dependency(compile_args: '-I' + inc_root / 'offline')
offline_deps = [datadir_dep, v2_dep]
offline_src = files(
  'export.c',
  'files.c',
  'identity.c',
  'in_use.c',
  'kept_changes.c',
  'misfit.c',
  'owner.c',
  'restore.c',
  'rewrite.c',
  'salvage.c',
  'set_aside.c',
  'snapshot_file.c',
  'snapshot_lineage.c',
  'store_dump.c',
)
offline_lib = static_library('offline', offline_src, dependencies: offline_deps + [offline_inc])
offline_dep = declare_dependency(link_with: offline_lib, dependencies: offline_deps + [offline_inc])

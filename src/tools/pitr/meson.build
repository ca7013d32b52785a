pitr_inc = declare_dependency(compile_args: '-I' + inc_root / 'pitr')
pitr_deps = [archive_dep, snapshot_dep]
pitr_src = files(
  'open_archive.c',
  'snapshot_goal.c',
  'snapshot_maker.c',
  'snapshot_users.c',
  'verify.c',
)
pitr_lib = static_library('pitr', pitr_src, dependencies: pitr_deps + [pitr_inc])
pitr_dep = declare_dependency(link_with: pitr_lib, dependencies: pitr_deps + [pitr_inc])

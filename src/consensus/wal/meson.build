wal_inc = declare_dependency(compile_args: '-I' + inc_root / 'wal')
wal_deps = [io_dep, wire_dep, raft_dep]
wal_src = files(
  'format.c',
  'log.c',
  'log_files.c',
  'log_open.c',
  'log_read.c',
  'log_scrub.c',
  'places.c',
  'plan.c',
  'replay.c',
  'snap_file.c',
  'start.c',
)
wal_lib = static_library('wal', wal_src, dependencies: wal_deps + [wal_inc])
wal_dep = declare_dependency(link_with: wal_lib, dependencies: wal_deps + [wal_inc])

wal_inc = declare_dependency(compile_args: '-I' + inc_root / 'wal')
wal_deps = [base_dep, wire_dep, raft_dep]
wal_src = files('format.c', 'places.c', 'plan.c', 'raft_codec.c', 'replay.c', 'snap_file.c', 'start.c')
if wal_src.length() > 0
  wal_lib = static_library('wal', wal_src, dependencies: wal_deps + [wal_inc])
  wal_dep = declare_dependency(link_with: wal_lib, dependencies: wal_deps + [wal_inc])
else
  wal_dep = declare_dependency(dependencies: wal_deps + [wal_inc])
endif

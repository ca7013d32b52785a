# Stand-ins in memory: for a disk, and for what keeps raft's log and the revision log on one.
doubles_inc = include_directories('..')
doubles_dep = declare_dependency(include_directories: doubles_inc,
  link_with: static_library('doubles', 'disk.c', 'disk_nodes.c', 'memory_storage.c', 'revlog_memory.c',
    include_directories: doubles_inc, dependencies: [io_dep, raft_dep, revlog_dep]))

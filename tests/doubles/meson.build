# Stand-ins in memory for what keeps raft's log and the revision log on a disk.
doubles_inc = include_directories('..')
doubles_dep = declare_dependency(include_directories: doubles_inc,
  link_with: static_library('doubles', 'memory_storage.c', 'revlog_memory.c',
    include_directories: doubles_inc, dependencies: [raft_dep, revlog_dep]))

health_inc = declare_dependency(compile_args: '-I' + inc_root / 'health')
health_deps = [base_dep, raft_dep]
health_src = files('arbiter.c', 'campaign.c', 'tracker.c', 'links.c', 'log_pace.c',
  'quorum.c', 'retries.c', 'trouble.c')
health_lib = static_library('health', health_src, dependencies: health_deps + [health_inc])
health_dep = declare_dependency(link_with: health_lib, dependencies: health_deps + [health_inc])

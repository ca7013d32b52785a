v2_inc = declare_dependency(compile_args: '-I' + inc_root / 'v2')
v2_deps = [api_dep, peer_dep]
v2_src = files(
  'account_plan.c',
  'auth.c',
  'feed.c',
  'first_change.c',
  'guard.c',
  'home.c',
  'json.c',
  'keys.c',
  'members.c',
  'move.c',
  'node.c',
  'params.c',
  'parking.c',
  'plan.c',
  'read.c',
  'reply.c',
  'stats.c',
  'tree.c',
  'txn.c',
  'upkeep.c',
  'watch.c',
  'write.c',
)
v2_lib = static_library('v2', v2_src, dependencies: v2_deps + [v2_inc])
v2_dep = declare_dependency(link_with: v2_lib, dependencies: v2_deps + [v2_inc])

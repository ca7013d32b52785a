api_inc = declare_dependency(compile_args: '-I' + inc_root / 'api')
api_deps = [front_dep]
api_src = files(
  'auth.c',
  'cluster.c',
  'election.c',
  'health.c',
  'info_pages.c',
  'kv.c',
  'kv_check.c',
  'kv_spare_v2.c',
  'kv_stream.c',
  'kv_txn.c',
  'lease.c',
  'lock.c',
  'lock_queue.c',
  'maintenance.c',
  'maintenance_defragment.c',
  'maintenance_downgrade.c',
  'maintenance_hash.c',
  'maintenance_snapshot.c',
  'page_counts.c',
  'propose.c',
  'quota.c',
  'watch.c',
  'watch_front.c',
  'watch_head.c',
  'watch_large.c',
  'watch_local.c',
  'watch_metrics.c',
)
api_lib = static_library('api', api_src, dependencies: api_deps + [api_inc])
api_dep = declare_dependency(link_with: api_lib, dependencies: api_deps + [api_inc])

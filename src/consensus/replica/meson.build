replica_inc = declare_dependency(compile_args: '-I' + inc_root / 'replica')
replica_deps = [raft_dep, state_dep, health_dep, flow_dep]
replica_src = files(
  'appends.c',
  'applying.c',
  'auth_peers.c',
  'barriers.c',
  'cluster.c',
  'compactor.c',
  'decline.c',
  'disk_health.c',
  'forwarded.c',
  'handover.c',
  'learners.c',
  'lease_asks.c',
  'leases.c',
  'member_changes.c',
  'own_history.c',
  'peer_health.c',
  'proposals.c',
  'publish.c',
  'replacing.c',
  'relief.c',
  'renewal.c',
  'replica.c',
  'rollback.c',
  'slow_readers.c',
  'snapshots.c',
  'stop.c',
  'troubles.c',
)
replica_lib = static_library('replica', replica_src, dependencies: replica_deps + [replica_inc])
replica_dep = declare_dependency(link_with: replica_lib, dependencies: replica_deps + [replica_inc])

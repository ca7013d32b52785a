# One executable a folder.

# etcdctl with ETCDCTL_API=2.
ctl_v2_deps = [tool_dep, offline_dep]
ctl_v2_dep = declare_dependency(dependencies: ctl_v2_deps, link_with: static_library('ctl_v2', files(
  'ctl_v2/v2.c',
  'ctl_v2/v2_auth.c',
  'ctl_v2/v2_backup.c',
  'ctl_v2/v2_commands.c',
  'ctl_v2/v2_event.c',
  'ctl_v2/v2_health.c',
  'ctl_v2/v2_http.c',
  'ctl_v2/v2_keys.c',
  'ctl_v2/v2_member.c',
  'ctl_v2/v2_watch.c',
), dependencies: ctl_v2_deps))

# etcdctl but for its main, so that its tests can link it.
etcdctl_inc = include_directories('.')
etcdctl_deps = [recover_dep, tool_dep, ctl_v2_dep, snapshot_dep, conns_dep, m_dep]
etcdctl_lib = static_library('etcdctl', files(
  'etcdctl/cmd_alarm.c',
  'etcdctl/cmd_auth.c',
  'etcdctl/cmd_auth_check.c',
  'etcdctl/cmd_check_datascale.c',
  'etcdctl/cmd_check_perf.c',
  'etcdctl/cmd_cluster_health.c',
  'etcdctl/cmd_compaction.c',
  'etcdctl/cmd_dashboard.c',
  'etcdctl/cmd_defrag.c',
  'etcdctl/cmd_del.c',
  'etcdctl/cmd_doctor.c',
  'etcdctl/cmd_downgrade.c',
  'etcdctl/cmd_du.c',
  'etcdctl/cmd_elect.c',
  'etcdctl/cmd_endpoint_hashkv.c',
  'etcdctl/cmd_endpoint_health.c',
  'etcdctl/cmd_endpoint_status.c',
  'etcdctl/cmd_get.c',
  'etcdctl/cmd_lease.c',
  'etcdctl/cmd_lock.c',
  'etcdctl/cmd_make_mirror.c',
  'etcdctl/cmd_member_change.c',
  'etcdctl/cmd_member_list.c',
  'etcdctl/cmd_member_can_stop.c',
  'etcdctl/cmd_member_replace.c',
  'etcdctl/cmd_move_leader.c',
  'etcdctl/cmd_put.c',
  'etcdctl/cmd_recover.c',
  'etcdctl/cmd_restore.c',
  'etcdctl/cmd_revert.c',
  'etcdctl/cmd_role.c',
  'etcdctl/cmd_top.c',
  'etcdctl/cmd_txn.c',
  'etcdctl/cmd_undelete.c',
  'etcdctl/cmd_user.c',
  'etcdctl/cmd_version.c',
  'etcdctl/cmd_watch.c',
  'etcdctl/commands.c',
  'etcdctl/complete_values.c',
  'etcdctl/dashboard_relay.c',
  'etcdctl/descendants.c',
  'etcdctl/endpoint.c',
  'etcdctl/key_action.c',
  'etcdctl/key_history.c',
  'etcdctl/key_pager.c',
  'etcdctl/key_watch.c',
  'etcdctl/key_writer.c',
  'etcdctl/load.c',
  'etcdctl/member_ask.c',
  'etcdctl/member_find.c',
  'etcdctl/member_json.c',
  'etcdctl/member_print.c',
  'etcdctl/member_steps.c',
  'etcdctl/password.c',
  'etcdctl/print.c',
  'etcdctl/print_kv.c',
  'etcdctl/print_watch.c',
  'etcdctl/revert_report.c',
  'etcdctl/revert_walk.c',
  'etcdctl/session.c',
  'etcdctl/snapshot_folder.c',
  'etcdctl/txn_text.c',
  'etcdctl/usage_print.c',
  'etcdctl/watch_args.c',
), dependencies: etcdctl_deps, include_directories: etcdctl_inc)
etcdctl_dep = declare_dependency(link_with: etcdctl_lib, dependencies: etcdctl_deps,
  include_directories: etcdctl_inc)
etcdctl_exe = executable('etcdctl', files('etcdctl/main.c'), dependencies: [etcdctl_dep],
  install: meson.is_cross_build())

etcdutl_deps = [snapshot_dep]
etcdutl_exe = executable('etcdutl', files(
  'etcdutl/cmd_cert.c',
  'etcdutl/cmd_cert_show.c',
  'etcdutl/cmd_defrag.c',
  'etcdutl/cmd_export.c',
  'etcdutl/cmd_hashkv.c',
  'etcdutl/cmd_identity.c',
  'etcdutl/cmd_migrate.c',
  'etcdutl/cmd_newest.c',
  'etcdutl/cmd_salvage.c',
  'etcdutl/cmd_version.c',
  'etcdutl/commands.c',
  'etcdutl/issued.c',
  'etcdutl/main.c',
), dependencies: etcdutl_deps, include_directories: include_directories('.'),
  install: meson.is_cross_build())

backup_moment_src = files('backup/days.c', 'backup/moment.c') # tests link them too
backup_deps = [nightly_dep, drill_dep, conns_dep, recover_dep]
backup_exe = executable('etcd-backup', files(
  'backup/cmd_compare.c',
  'backup/cmd_copies.c',
  'backup/cmd_download.c',
  'backup/cmd_drill.c',
  'backup/cmd_follow.c',
  'backup/cmd_history.c',
  'backup/cmd_list.c',
  'backup/cmd_nightly.c',
  'backup/cmd_points.c',
  'backup/cmd_snapshot.c',
  'backup/cmd_verify.c',
  'backup/cmd_version.c',
  'backup/commands.c',
  'backup/days.c',
  'backup/main.c',
  'backup/moment.c',
  'backup/settings.c',
  'backup/settings_file.c',
), dependencies: backup_deps, c_args: '-DSETTINGS_DIR="@0@"'.format(settings_dir),
  include_directories: include_directories('.'),
  install: meson.is_cross_build())

etcd_deps = [cli_dep, proxy_dep, server_dep, recover_dep, offline_dep]
etcd_exe = executable('etcd', files(
  'etcd/allocator.c',
  'etcd/cmd_container_health.c',
  'etcd/cmd_doctor.c',
  'etcd/cmd_force.c',
  'etcd/cmd_gateway.c',
  'etcd/cmd_grpc_proxy.c',
  'etcd/force_check.c',
  'etcd/force_traces.c',
  'etcd/main.c',
  'etcd/proxy_command.c',
), dependencies: etcd_deps,
  c_args: '-fno-lto', # allocator.c needs its callers' addresses, so it must not be inlined
  link_args: [lto_link_args,
    '-Wl,--wrap=malloc,--wrap=calloc,--wrap=aligned_alloc,--wrap=realloc,--wrap=free'],
  include_directories: include_directories('.'),
  install: meson.is_cross_build())

# The load generator, but for its main, so that its tests can link it.
bench_deps = [base_dep, cli_dep, wire_dep, io_dep, tls_dep, rpc_dep]
bench_lib = static_library('bench',
  files('bench/histogram.c', 'bench/load.c', 'bench/procs.c', 'bench/watchers.c',
    'bench/work.c'),
  dependencies: bench_deps, include_directories: include_directories('.'))
bench_dep = declare_dependency(link_with: bench_lib, dependencies: bench_deps,
  include_directories: include_directories('.'))
bench_exe = executable('etcd-bench', files('bench/main.c'), dependencies: [bench_dep], install: false)

doctor_inc = declare_dependency(compile_args: '-I' + inc_root / 'doctor')
doctor_deps = [server_dep, offline_dep]
doctor_src = files(
  'adapter.c',
  'backups.c',
  'reports.c',
  'divergence.c',
  'findings.c',
  'host.c',
  'host_disk.c',
  'host_paths.c',
  'check.c',
  'check_access.c',
  'check_agreement.c',
  'check_clocks.c',
  'check_disk.c',
  'check_ports.c',
  'check_settings.c',
  'check_start.c',
  'check_upkeep.c',
  'predecessor.c',
  'preview.c',
  'stand_in.c',
  'v2_store.c',
  'v2_users.c',
  'witness.c',
)
doctor_lib = static_library('doctor', doctor_src, dependencies: doctor_deps + [doctor_inc])
doctor_dep = declare_dependency(link_with: doctor_lib, dependencies: doctor_deps + [doctor_inc])

config_inc = declare_dependency(compile_args: '-I' + inc_root / 'config')
config_deps = [replica_dep, cli_dep, client_dep, observe_dep, systemd_dep, yaml_dep]
config_src = files(
  'cluster_list.c',
  'config.c',
  'config_file.c',
  'config_guards.c',
  'config_load.c',
  'config_log.c',
  'config_old.c',
  'config_text.c',
  'config_verify.c',
  'service_checks.c',
  'service_settings.c',
)
config_lib = static_library('config', config_src, dependencies: config_deps + [config_inc])
config_dep = declare_dependency(link_with: config_lib, dependencies: config_deps + [config_inc])

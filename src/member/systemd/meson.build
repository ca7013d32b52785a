systemd_inc = declare_dependency(compile_args: '-I' + inc_root / 'systemd')
systemd_deps = [io_dep]
systemd_src = files(
  'environment_file.c',
  'service_process.c',
  'service_sandbox.c',
  'service_unit.c',
)
systemd_lib = static_library('systemd', systemd_src, dependencies: systemd_deps + [systemd_inc])
systemd_dep = declare_dependency(link_with: systemd_lib, dependencies: systemd_deps + [systemd_inc])

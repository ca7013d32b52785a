recover_inc = declare_dependency(compile_args: '-I' + inc_root / 'recover')
recover_deps = [doctor_dep, recover_proto_dep]
recover_src = files(
  'advice.c',
  'commands.c',
  'facts.c',
  'own_host.c',
  'plan.c',
  'programs.c',
  'sides.c',
)
recover_lib = static_library('recover', recover_src, dependencies: recover_deps + [recover_inc])
recover_dep = declare_dependency(link_with: recover_lib, dependencies: recover_deps + [recover_inc])

cli_inc = declare_dependency(compile_args: '-I' + inc_root / 'cli')
cli_deps = [base_dep]
cli_src = files(
  'flags.c',
  'flags_print.c',
  'go_flags.c',
  'text.c',
)
cli_src += configure_file(input: 'oldest_peer.c.in', output: 'oldest_peer.c',
  configuration: {'OLDEST_PEER': import('fs').read('../../../OLDEST_PEER').strip()})
cli_src += vcs_tag(input: 'version.c.in', output: 'version.c',
  command: [meson.project_source_root() / 'scripts/version.sh'])
cli_lib = static_library('cli', cli_src, dependencies: cli_deps + [cli_inc])
cli_dep = declare_dependency(link_with: cli_lib, dependencies: cli_deps + [cli_inc])

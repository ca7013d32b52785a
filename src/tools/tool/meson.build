tool_inc = declare_dependency(compile_args: '-I' + inc_root / 'tool')
tool_deps = [cli_dep, client_dep, discovery_dep]
tool_src = files(
  'command.c',
  'command_completion.c',
  'ctl.c',
  'exec.c',
  'key_range.c',
  'progress.c',
  'prompt.c',
  'srv_endpoints.c',
  'table.c',
  'unreachable.c',
)
tool_lib = static_library('tool', tool_src, dependencies: tool_deps + [tool_inc])
tool_dep = declare_dependency(link_with: tool_lib, dependencies: tool_deps + [tool_inc])

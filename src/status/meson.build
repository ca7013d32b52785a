status_inc = declare_dependency(compile_args: '-I' + inc_root / 'status')
status_deps = [api_dep]
status_files = custom_target('status-files', input: ['page.html', 'page.css', 'page.js'],
  output: 'status_files.h', capture: true, command: [find_program('../../scripts/embed.sh'), '@INPUT@'])
status_lib = static_library('status', 'report.c', 'status_page.c', status_files,
  dependencies: status_deps + [status_inc])
status_dep = declare_dependency(link_with: status_lib, dependencies: status_deps + [status_inc])

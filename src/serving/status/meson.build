status_inc = declare_dependency(compile_args: '-I' + inc_root / 'status')
status_deps = [api_dep]
status_web = files(
  'web/app.js',
  'web/chart.js',
  'web/clients.js',
  'web/diff.js',
  'web/dom.js',
  'web/events.js',
  'web/format.js',
  'web/index.html',
  'web/key.js',
  'web/keys.js',
  'web/lease.js',
  'web/leases.js',
  'web/lines.js',
  'web/lock.js',
  'web/locks.js',
  'web/overview.js',
  'web/panel.js',
  'web/protobuf.js',
  'web/report.js',
  'web/route.js',
  'web/session.js',
  'web/space.js',
  'web/style.css',
  'web/text.js',
  'web/value.js',
  'web/verdict.js',
  'web/watch.js',
)
status_files = custom_target('status-files', input: status_web, output: 'status_files.h',
  capture: true, command: [find_program('../../../scripts/building/embed.sh'), '@INPUT@'])
status_src = files('events.c', 'history.c', 'keys.c', 'leases.c', 'locks.c', 'query.c', 'reply.c',
  'report.c', 'status_page.c', 'versions.c')
status_lib = static_library('status', status_src, status_files,
  dependencies: status_deps + [status_inc])
status_dep = declare_dependency(link_with: status_lib, dependencies: status_deps + [status_inc])

ops_compiler = cc.cmd_array()
if get_option('b_sanitize') != 'none'
  ops_compiler += '-fsanitize=' + get_option('b_sanitize')
endif
# What an operator uses around the store. Each row: name, arguments after the build folder, suite.
foreach t : [
  ['backups', [], 'integration'],
  ['completions', [], 'integration'],
  ['messages', [], 'integration'],
  ['status_page', [], 'integration'],
  ['library', ops_compiler, 'integration'],
  ['monitoring', [], 'integration'],
  ['alerts', [], 'long'],
  ['arm64', [], 'long'],
  ['containers', [], 'long'],
  ['repository', [], 'long'],
  ['patroni_failover', [], 'long'],
]
  test('ops-' + t[0].replace('_', '-'), debian_python,
    args: [files(t[0] + '.py'), meson.project_build_root()] + t[1], suite: t[2],
    timeout: t[2] == 'long' ? 2400 : 300,
    depends: [etcd_exe, etcdctl_exe, etcdutl_exe, bench_exe, disk_fault, libcoracle])
endforeach

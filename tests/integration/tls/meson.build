tls_programs = [etcd_exe, etcdctl_exe, etcdutl_exe, bench_exe]
foreach name : ['clusters', 'crowds', 'habits', 'reloading', 'settings', 'tools', 'verification']
  test('tls-' + name, debian_python, args: [files(name + '.py'), etcd_exe], suite: 'integration',
    timeout: 300, depends: tls_programs)
endforeach
test('tls-habits-large', debian_python, args: [files('habits.py'), etcd_exe], env: {'LARGE': '1'},
  suite: 'long', timeout: 300, depends: tls_programs)
test('tls-guide', debian_python, args: [files('guide.py'), etcd_exe], suite: 'long',
  timeout: 300, depends: tls_programs)
test('tls-million-mutations', debian_python, args: [files('crowds.py'), etcd_exe, 'mutations'],
  env: {'MUTATIONS': '1000000'}, suite: 'long', timeout: 3600, depends: tls_programs)

# The main cases of other tests again, over TLS: name, suite, script, arguments behind etcd.
go_programs = meson.project_build_root() / 'tests/interop'
foreach t : [
  ['kv-history', 'integration', '../kv_history.py', ['--seed', '3', '--calls', '500']],
  ['lease-history', 'long', '../lease_history.py', ['--seed', '3', '--calls', '1000']],
  ['watch-history', 'long', '../watch_history.py', ['--seed', '3', '--rounds', '5']],
  ['chaos', 'long', '../chaos.py', ['--rounds', '5']],
  ['members', 'long', '../members.py', ['joins_by_snapshot', 'debians_cluster']],
  ['mixed-joining', 'long', 'joining.py', [go_programs]],
  ['mixed-snapshots', 'long', '../../interop/snapshot_mixed.py', [bench_exe, etcdctl_exe, go_programs]],
]
  test('tls-' + t[0], debian_python, suite: t[1], timeout: 900, depends: tls_programs,
    args: [files('over_tls.py'), etcdutl_exe, files(t[2]), etcd_exe] + t[3])
endforeach

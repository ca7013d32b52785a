# From etcd to Coracle and back: docs/mixed-clusters.md.
moving_args = [meson.project_build_root() / 'src/cmd', meson.project_build_root() / 'tests/interop']
moving_hosts = [meson.project_build_root(), meson.project_source_root() / 'scripts']
# name, suite, script, arguments
moving_tests = [
  ['directories', 'interop', 'directories.py', moving_args],
  ['downgrade', 'interop', 'downgrade.py', moving_args],
  ['killed-logs', 'interop', 'killed_logs.py', [wal_tool, moving_args[1], '60']],
  ['killed-logs-1000', 'long', 'killed_logs.py', [wal_tool, moving_args[1], '1000']],
  ['v2-keys-3.4', 'interop', 'v2_keys.py', moving_args + ['3.4']],
  ['v2-keys-3.5', 'long', 'v2_keys.py', moving_args + ['3.5', '--seed', '2']],
  ['debian', 'interop', 'debian.py', moving_hosts + ['there_and_back']],
  ['debian-all', 'long', 'debian.py', moving_hosts],
]
foreach version : ['3.4', '3.5.1', '3.5.19', '3.5', '3.6', '3.7']
  moving_tests += [
    ['matrix-' + version, 'interop', 'matrix.py', moving_args + [version]],
    ['matrix-all-' + version, 'long', 'matrix.py', moving_args + [version, '--all']],
    ['live-' + version, version in ['3.4', '3.7'] ? 'interop' : 'long', 'live.py', moving_args + [version]],
  ]
endforeach
foreach t : moving_tests
  test('moving-' + t[0], debian_python, suite: t[1], args: [files(t[2])] + t[3],
    timeout: t[1] == 'long' ? 1800 : 900, depends: [etcd_exe, etcdctl_exe, etcdutl_exe])
endforeach

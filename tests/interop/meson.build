# Programs and files that others wrote, beside ours. Each is skipped where what it compares with can
# neither be found nor built.
wal_tool = executable('wal_tool', 'wal_tool.c', dependencies: [storage_dep])
test('wal-interop', find_program('wal_interop.py'), suite: 'interop', timeout: 900,
  args: [wal_tool, meson.current_build_dir()])
test('ctl-interop', find_program('ctl_interop.py'), suite: 'interop', timeout: 900,
  depends: [etcdctl_exe],
  args: [etcdctl_exe, meson.current_build_dir(),
    meson.project_source_root() / 'tests/integration/ctl_compare.py',
    meson.project_source_root() / 'tests/integration/ctl_streams.py'])

test('client-interop', find_program('client_interop.py'), suite: 'interop', timeout: 900,
  depends: [etcd_exe], args: [etcd_exe, meson.current_build_dir()])

test('npm-interop', find_program('npm_interop.py'), suite: 'interop', timeout: 900,
  depends: [etcd_exe], args: [etcd_exe, meson.current_build_dir()])
test('mixed-upkeep', debian_python, suite: 'interop', timeout: 900,
  depends: [etcd_exe], args: [files('mixed_upkeep.py'), etcd_exe, meson.current_build_dir()])
test('python-interop', debian_python, suite: 'interop', timeout: 200,
  depends: [etcd_exe], args: [files('python_interop.py'), etcd_exe])

# Compares what is refused within five seconds of a member's start.
test('members-3.7', debian_python, suite: 'interop', timeout: 900, is_parallel: false, priority: -1,
  depends: [etcd_exe], args: [files('members_interop.py'), etcd_exe, meson.current_build_dir()])

# A minute of everything that clients do, and what they were told held against the store's history.
# Rust's client takes minutes to build, so it joins in suite long only.
gauntlet = [files('gauntlet.py'), etcd_exe, meson.current_build_dir()]
test('gauntlet', debian_python, suite: 'interop', timeout: 600, is_parallel: false,
  depends: [etcd_exe], args: [gauntlet, '--only', 'go,python,node,java'])
if get_option('pauses') # and the thread sanitizer, as scripts/test.sh has it
  test('gauntlet-threads', debian_python, suite: 'threads', timeout: 300, is_parallel: false,
    depends: [etcd_exe], args: [gauntlet, '--seconds', '8', '--no-theirs', '--only', 'go,python'],
    env: {'CORACLE_FRONTS': '2'})
endif
foreach members : ['1', '3']
  test('gauntlet-long-' + members, debian_python, suite: 'long', timeout: 1800, is_parallel: false,
    depends: [etcd_exe], args: [gauntlet, '--seconds', '120', '--standstill', '25',
      '--members', members, '--seed', '2'])
endforeach

history = files('history.py')
test('kv-history-3.7', debian_python, suite: 'interop', timeout: 900,
  depends: [etcd_exe], args: [history, etcd_exe, meson.current_build_dir(), '--calls', '3000'])
foreach seed : ['2', '3']
  test('kv-history-3.7-' + seed, debian_python, suite: 'long', timeout: 1200, is_parallel: false,
    depends: [etcd_exe], args: [history, etcd_exe, meson.current_build_dir(), '--seed', seed,
      '--calls', '20000', '--hostile', '10000'])
endforeach

all_services = [files('all_services.py'), etcd_exe, proto_descriptor_set, meson.current_build_dir()]
test('all-services-3.7', debian_python, suite: 'interop', timeout: 900,
  args: [all_services, '--calls', '600'])
test('all-services-3.7-hour', debian_python, suite: 'long', timeout: 4800,
  args: [all_services, '--seed', '2', '--calls', '3000', '--seconds', '3600'])

test('snapshot-3.7', debian_python, suite: 'interop', timeout: 900,
  depends: [etcd_exe, etcdctl_exe, etcdutl_exe],
  args: [files('../integration/snapshot_tools.py'), etcd_exe, etcdctl_exe, etcdutl_exe,
    '--go', meson.current_build_dir()])

# Members of both kinds in one cluster. Which versions may stand together: docs/mixed-clusters.md.
foreach kinds : ['3.7,ours,ours', '3.6,3.7,ours', '3.5,ours,ours', '3.4,ours,ours']
  test('mixed-' + kinds, debian_python, suite: 'interop', timeout: 600,
    depends: [etcd_exe], args: [files('mixed.py'), etcd_exe, meson.current_build_dir(), kinds,
      '--calls', '100', '--hostile', '20'])
endforeach
foreach kinds : ['3.7,ours,ours', '3.7,3.7,ours', '3.6,ours,ours', '3.6,3.6,ours', '3.6,3.7,ours',
                 '3.5,ours,ours', '3.5,3.5,ours', '3.5,3.6,ours', '3.4,ours,ours', '3.4,3.4,ours']
  test('mixed-long-' + kinds, debian_python, suite: 'long', timeout: 1200, is_parallel: false,
    depends: [etcd_exe], args: [files('mixed.py'), etcd_exe, meson.current_build_dir(), kinds,
      '--calls', '500', '--hostile', '500', '--rounds', '3', '--seed', '2'])
endforeach

canonical_tool = executable('canonical_tool', 'canonical_tool.c', dependencies: [state_dep])
test('canonical', debian_python, suite: 'interop', timeout: 900,
  args: [files('canonical.py'), canonical_tool, meson.current_build_dir()])
test('peer-port', debian_python, suite: 'interop', timeout: 600,
  depends: [etcd_exe], args: [files('peer_port.py'), etcd_exe, meson.current_build_dir()])

# Snapshots between members: 3.4 where Debian's is there, the others built.
foreach version : ['3.4', '3.5', '3.6', '3.7']
  test('snapshot-mixed-' + version, debian_python, suite: 'interop', timeout: 900,
    depends: [etcd_exe, bench_exe, etcdctl_exe],
    args: [files('snapshot_mixed.py'), etcd_exe, bench_exe, etcdctl_exe, meson.current_build_dir(), version])
endforeach

# A cluster of theirs becomes one of ours, one member at a time, and goes back.
foreach kind : ['3.4', '3.5', '3.6', '3.7']
  test('rolling-' + kind, debian_python, suite: 'interop', timeout: 600,
    depends: [etcd_exe], args: [files('rolling.py'), etcd_exe, meson.current_build_dir(), kind])
endforeach

subdir('moving')

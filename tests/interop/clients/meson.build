# Client libraries that others wrote.
process_tests += [
  ['clients-go', 'essential', [files('go_test.py'), etcd_exe]],
  ['clients-tools', 'ordinary', [files('tools_test.py'), etcd_exe, disk_fault]],
  ['clients-go-burst', 'release', [files('go_test.py'), etcd_exe, '--clients', '60', '--seconds', '20',
    '--burst'], {'build': 'plain', 'fronts': 32}],
  ['clients-sick-member', 'ordinary', [files('sick_member_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, disk_fault,
    'hung-log-leader,restarts', '--rate', '200']],
  ['clients-sick-member-of-5', 'release', [files('sick_member_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe,
    disk_fault, 'all', '--members', '5'], {'alone': true}],
  ['clients-sick-member-of-7', 'release', [files('sick_member_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe,
    disk_fault, 'hung-log-leader,full-log-follower,killed-leader,restarts', '--members', '7'], {'alone': true}],
  # At this rate, sanitized members that share the processors fall behind until calls time out.
  ['clients-sick-member-long', 'release', [files('sick_member_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe,
    disk_fault, 'all', '--calls', '100000', '--rate', '1000'], long_run + {'alone': true, 'fronts': 3}],
  ['clients-slow-reader', 'release', [files('slow_reader_test.py'), etcd_exe], {'fronts': 32}],
  ['clients-lagging-rust', 'release', [files('lagging_rust_test.py'), etcd_exe, bench_exe], {'build': 'plain'}],
  ['clients-npm', 'ordinary', [files('npm_test.py'), etcd_exe]],
  ['clients-python', 'ordinary', [files('python_test.py'), etcd_exe], {'fronts': 0}],
  ['clients-cut-off', 'ordinary', [files('cut_off_test.py'), etcd_exe, fault_switch, 'go-3.7,python,node']],
  ['clients-cut-off-all', 'release', [files('cut_off_test.py'), etcd_exe, fault_switch,
    'go-3.4,go-3.5,go-3.6,go-3.7,java']],
  # Rust's client takes minutes to build, so only the release tier has it.
  ['clients-gauntlet', 'ordinary', [files('gauntlet_test.py'), etcd_exe, '--only',
    'go,python,node,java', '--seconds', '5']],
  ['clients-gauntlet-threads', 'ordinary', [files('gauntlet_test.py'), etcd_exe, '--seconds', '8',
    '--no-theirs', '--only', 'go,python'], {'build': 'threads'}],
  # This load saturates two cores. Sanitized members are several times slower, and would rightly refuse calls.
  ['clients-gauntlet-all', 'release', [files('gauntlet_test.py'), etcd_exe, '--seconds', '120',
    '--standstill', '25', '--members', '3', '--seed', '2'], {'alone': true, 'build': 'plain'}],
  ['clients-gauntlet-all-of-1', 'release', [files('gauntlet_test.py'), etcd_exe, '--seconds', '120',
    '--standstill', '25', '--members', '1', '--seed', '2'], {'alone': true, 'build': 'plain'}],
]

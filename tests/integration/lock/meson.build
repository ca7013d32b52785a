# Locks and elections.
process_tests += [
  ['lock-contend', 'essential', [files('contend_test.py'), etcd_exe]],
  ['lock-command', 'ordinary', [files('command_test.py'), etcd_exe, etcdctl_exe], {'fronts': 0}],
  ['lock-pauses', 'ordinary', [files('pauses_test.py'), etcd_exe, disk_fault, etcdctl_exe], {'fronts': 2}],
]

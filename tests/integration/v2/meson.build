# The v2 interface.
process_tests += [
  ['v2-history', 'essential', [files('history_test.py'), etcd_exe, '--calls', '1500']],
  ['v2-history-three', 'ordinary', [files('history_test.py'), etcd_exe, '--seed', '2', '--calls', '300', '--members',
    '3'], {'fronts': 0}],
  ['v2-busy-member', 'ordinary', [files('busy_member_test.py'), etcd_exe, etcdctl_exe, '6'], {'fronts': 32}],
  ['v2-forms', 'ordinary', [files('forms_test.py'), etcd_exe]],
  ['v2-many-waits', 'ordinary', [files('many_waits_test.py'), etcd_exe]],
  ['v2-members', 'ordinary', [files('members_test.py'), etcd_exe]],
  ['v2-plain-output', 'ordinary', [files('plain_output_test.py'), etcd_exe, etcdctl_exe]],
  ['v2-ttl', 'ordinary', [files('ttl_test.py'), etcd_exe]],
  ['v2-upkeep', 'ordinary', [files('upkeep_test.py'), etcd_exe, etcdctl_exe]],
]

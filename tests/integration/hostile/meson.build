# Clients and peers that send nonsense, or do not read.
process_tests += [
  ['hostile-port', 'ordinary', [files('port_test.py'), etcd_exe, '--long'], {'fronts': 2}],
  ['hostile-unread', 'ordinary', [files('unread_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['hostile-unread-large', 'long-large', [files('unread_test.py'), etcd_exe, '--large'],
    {'build': 'plain', 'fronts': 0}],
]

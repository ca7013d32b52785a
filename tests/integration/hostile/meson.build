# Clients and peers that send nonsense, or do not read.
process_tests += [
  ['hostile-leaving', 'ordinary', [files('leaving_test.py'), etcd_exe]],
  ['hostile-port', 'ordinary', [files('port_test.py'), etcd_exe, '--cases', '20000'], {'fronts': 2}],
  ['hostile-port-long', 'release', [files('port_test.py'), etcd_exe, '--cases', '300000', '--seed', '2'],
    long_run + {'fronts': 3}],
  ['hostile-port-memory', 'release', [files('port_test.py'), etcd_exe, '--seed', '3'],
    {'build': 'plain', 'fronts': 0}],
  ['hostile-unread', 'essential', [files('unread_test.py'), etcd_exe, '--any-memory'], {'fronts': 32}],
  ['hostile-unread-memory', 'ordinary', [files('unread_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['hostile-unread-large', 'release', [files('unread_test.py'), etcd_exe, '--large'],
    {'build': 'plain', 'fronts': 0}],
]

# Clients and peers that send nonsense, or do not read.
careless = [files('careless_test.py'), etcd_exe, proto_descriptor_set]
process_tests += [
  ['hostile-careless', 'ordinary', careless, {'fronts': 32}],
  ['threads-careless', 'release', careless + ['--seed', '2'], {'build': 'threads', 'fronts': 32}],
  ['hostile-container', 'ordinary', [files('container_test.py'), etcd_exe, '--any-memory'], {'fronts': 32}],
  ['hostile-container-memory', 'ordinary', [files('container_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['hostile-leaving', 'ordinary', [files('leaving_test.py'), etcd_exe]],
  ['hostile-oversized', 'ordinary', [files('oversized_test.py'), etcd_exe, '--any-memory']],
  ['hostile-oversized-memory', 'ordinary', [files('oversized_test.py'), etcd_exe], {'build': 'plain'}],
  ['hostile-port', 'ordinary', [files('port_test.py'), etcd_exe, '--cases', '20000'], {'fronts': 2}],
  ['hostile-port-long', 'search', [files('port_test.py'), etcd_exe, '--cases', '300000', '--seed', '2'],
    long_run + {'fronts': 3}],
  ['hostile-port-memory', 'release', [files('port_test.py'), etcd_exe, '--seed', '3'],
    {'build': 'plain', 'fronts': 0}],
  ['hostile-unread', 'essential', [files('unread_test.py'), etcd_exe, '--any-memory'], {'fronts': 32}],
  ['hostile-unread-memory', 'ordinary', [files('unread_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['hostile-unread-large', 'release', [files('unread_test.py'), etcd_exe, '--large'],
    {'build': 'plain', 'fronts': 0}],
]

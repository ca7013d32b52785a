# Leases.
process_tests += [
  ['lease-history', 'essential', [files('history_test.py'), etcd_exe, '--seed', '1', '--calls', '3000']],
  ['lease-slow-leader', 'ordinary', [files('slow_leader_test.py'), etcd_exe, slow_sync], {'fronts': 32}],
  ['lease-renewals', 'ordinary', [files('renewals_test.py'), etcd_exe, disk_fault], {'fronts': 32}],
  ['lease-flood', 'ordinary', [files('flood_test.py'), etcd_exe, bench_exe, '--leases', '20000', '--ttl', '6'],
    {'fronts': 32}],
  ['lease-flood-million', 'release', [files('flood_test.py'), etcd_exe, bench_exe, '--leases', '1000000', '--ttl',
    '60'], {'build': 'plain', 'alone': true, 'fronts': 32}],
]

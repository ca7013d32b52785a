# Watches.
process_tests += [
  ['watch-history', 'quick', [files('history_test.py'), etcd_exe, '--seed', '1', '--rounds', '15']],
  ['watch-history-one-thread', 'ordinary', [files('history_test.py'), etcd_exe, '--seed', '2', '--rounds', '10'],
    {'fronts': 0}],
  ['watch-live', 'ordinary', [files('live_test.py'), etcd_exe, 'failover', 'no_leader', 'timed_progress',
    'many_watchers', 'gateway', 'others'], {'fronts': 32}],
  ['watch-promises', 'ordinary', [files('promises_test.py'), etcd_exe], {'fronts': 3}],
  ['watch-promises-one-thread', 'ordinary', [files('promises_test.py'), etcd_exe], {'fronts': 0}],
  ['watch-crowd', 'ordinary', [files('crowd_test.py'), etcd_exe], {'build': 'plain', 'fronts': 0}],
  ['watch-sleepers', 'ordinary', [files('sleepers_test.py'), etcd_exe]],
  ['watch-stalled', 'ordinary', [files('stalled_test.py'), etcd_exe, etcdutl_exe, 'plain'],
    {'build': 'plain', 'fronts': 32}],
  ['watch-stalled-others', 'release', [files('stalled_test.py'), etcd_exe, etcdutl_exe, 'tls', 'tls_past', 'narrow_tls_past',
    'json', 'json_tls_past', 'proxy', 'proxy_tls_past', 'put_after_an_unread_list'], {'build': 'plain', 'fronts': 3}],
  ['watch-slow-clients', 'release', [files('live_test.py'), etcd_exe, 'slow_clients'], {'build': 'plain', 'fronts': 32}],
  ['watch-million', 'release', [files('live_test.py'), etcd_exe, 'million'], {'build': 'plain', 'alone': true, 'fronts': 3}],
]

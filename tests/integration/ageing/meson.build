# Years in leaps, and counters near their ends.
counters = [files('counters_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, backup_exe]
process_tests += [
  ['ageing-years', 'release', [files('years_test.py'), build_root], {'build': 'plain', 'timeout': 900, 'fronts': 3}],
  ['ageing-counters', 'essential', counters + ['32']],
  ['ageing-counters-others', 'release', counters + ['31', '40']],
]

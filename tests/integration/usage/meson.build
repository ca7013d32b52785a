# etcdctl top and etcdctl du.
process_tests += [
  ['usage-du', 'essential', [files('du_test.py'), etcd_exe]],
  ['usage-du-long', 'search', [files('du_test.py'), etcd_exe, '--seeds=40', 'random_histories'],
    long_run + {'fronts': 0}],
  ['usage-top', 'ordinary', [files('top_test.py'), etcd_exe], {'fronts': 3}],
  ['usage-top-minute', 'release', [files('top_test.py'), etcd_exe, 'forgets_after_a_minute'], {'fronts': 3}],
]

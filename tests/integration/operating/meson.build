# Logs, profiles and traces.
process_tests += [
  ['operating-calls', 'ordinary', [files('calls_test.py'), etcd_exe]],
  ['operating-logs', 'ordinary', [files('logs_test.py'), etcd_exe], {'fronts': 2}],
  ['operating-profiles', 'ordinary', [files('profiles_test.py'), etcd_exe], {'build': 'plain'}],
  ['operating-traces', 'ordinary', [files('traces_test.py'), etcd_exe], {'fronts': 2}],
  ['operating-go-pprof', 'long-clients', [files('profiles_test.py'), etcd_exe, 'heap'],
    {'build': 'plain', 'env': {'WITH_GO_PPROF': '1'}}],
]

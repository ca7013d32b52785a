# Logs, profiles and traces.
process_tests += [
  ['operating-calls', 'essential', [files('calls_test.py'), etcd_exe]],
  ['operating-logs', 'ordinary', [files('logs_test.py'), etcd_exe]],
  ['operating-profiles', 'ordinary', [files('profiles_test.py'), etcd_exe, 'off_by_default', 'cpu_and_threads',
    'a_client_that_leaves_ends_its_profile']],
  # A sanitizer replaces the allocator that the heap's profile watches.
  ['operating-profiles-heap', 'ordinary', [files('profiles_test.py'), etcd_exe, 'heap'], {'build': 'plain'}],
  ['operating-traces', 'ordinary', [files('traces_test.py'), etcd_exe]],
  ['operating-go-pprof', 'release', [files('profiles_test.py'), etcd_exe, 'heap'],
    {'build': 'plain', 'env': {'WITH_GO_PPROF': '1'}}],
]

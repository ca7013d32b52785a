# What fails a test without an assertion.
process_tests += [
  ['verdict-faults', 'ordinary', [files('faults_test.py'), etcd_exe, executable('faulty', 'faulty.c'),
    get_option('b_sanitize')]],
]

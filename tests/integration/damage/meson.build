# Files that a failing disk damages under a running member.
process_tests += [
  ['damage-member', 'ordinary', [files('member_test.py'), etcd_exe]],
  ['damage-cluster', 'ordinary', [files('cluster_test.py'), etcd_exe]],
  ['damage-replace', 'ordinary', [files('replace_test.py'), etcd_exe, etcdutl_exe]],
  ['damage-replace-files', 'long-faults', [files('replace_files_test.py'), etcd_exe]],
  ['damage-repair', 'ordinary', [files('repair_test.py'), etcd_exe, etcdutl_exe,
    'a_value_that_nobody_reads', 'a_write_needs_the_damaged_value']],
  ['damage-repair-all', 'long-faults', [files('repair_test.py'), etcd_exe, etcdutl_exe]],
  ['damage-flips', 'ordinary', [files('flips_test.py'), etcd_exe, '1', '24']],
  ['damage-flips-long', 'long-faults', [files('flips_test.py'), etcd_exe, '2', '600']],
  ['damage-flips-one-thread', 'long-faults', [files('flips_test.py'), etcd_exe, '3', '200'], {'fronts': 0}],
]

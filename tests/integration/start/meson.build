# What a start makes of the files and peers that it finds.
start_programs = [etcd_exe, etcdctl_exe, etcdutl_exe, disk_fault]
process_tests += [
  ['start-facts', 'essential', [files('facts_test.py'), start_programs,
    'the_log_rebuilds_the_store', 'the_leader_sends_the_store', 'read_errors_pass',
    'the_first_of_two_loses_its_store',
    'no_founding_beside_a_restored_member', 'a_preview_changes_nothing']],
  ['start-facts-all', 'release', [files('facts_test.py'), start_programs]],
  ['start-status', 'ordinary', [files('status_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe, slow_sync]],
  ['start-lone-store', 'ordinary', [files('lone_store_test.py'), etcd_exe, etcdctl_exe, etcdutl_exe], {'fronts': 0}],
  ['start-own-name', 'ordinary', [files('own_name_test.py'), etcd_exe]],
  ['start-kept-repairs', 'ordinary', [files('kept_repairs_test.py'), start_programs,
    'waiting_for_a_store', 'half_of_the_files_moved']],
  ['start-kept-repairs-all', 'release', [files('kept_repairs_test.py'), start_programs]],
]

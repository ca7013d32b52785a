# Quotas, compaction, corruption checks and metrics.
process_tests += [
  ['upkeep-quota', 'ordinary', [files('quota_test.py'), etcd_exe], {'fronts': 0}],
  ['upkeep-quota-three', 'ordinary', [files('quota_test.py'), etcd_exe, '--members', '3']],
  ['upkeep-relief', 'essential', [files('relief_test.py'), etcd_exe, disk_fault, 'one_key_under_a_watcher',
    'a_full_quota_lets_deletions_and_compactions_pass', 'each_byte_counts_once']],
  ['upkeep-relief-all', 'release', [files('relief_test.py'), etcd_exe, disk_fault]],
  ['upkeep-corruption', 'ordinary', [files('corruption_test.py'), etcd_exe]],
  ['upkeep-space', 'ordinary', [files('space_test.py'), etcd_exe, etcdctl_exe, 'a_stalled_range_is_refused',
    'a_stalled_write_is_not_reported_as_undone', 'a_stalled_snapshot_is_cut_off',
    'a_stalled_watch_is_compacted_and_others_go_on', 'a_half_sent_event_is_not_completed_with_other_bytes',
    'a_snapshot_outlasts_a_compaction_at_a_full_quota', 'the_relief_makes_space_beside_a_snapshot',
    'a_reader_is_left_alone_while_writers_have_space'], {'fronts': 32}],
  ['upkeep-space-all', 'release', [files('space_test.py'), etcd_exe, etcdctl_exe], {'fronts': 0}],
  ['upkeep-space-giants', 'release', [files('space_test.py'), etcd_exe, etcdctl_exe,
    'giant_segments_of_an_earlier_release_shrink']],
  ['upkeep-routine', 'ordinary', [files('routine_test.py'), etcd_exe]],
  ['upkeep-metrics', 'ordinary', [files('metrics_test.py'), etcd_exe, files('../../facts/metrics.tsv')]],
]

# The continuous backup: etcd-backup follow, list, verify and snapshot.
archive_programs = [etcd_exe, etcdctl_exe, etcdutl_exe, backup_exe]
process_tests += [
  ['archive-kept', 'ordinary', [files('kept_test.py'), archive_programs], {'fronts': 0}],
  ['archive-follow', 'ordinary', [files('follow_test.py'), archive_programs, disk_fault, 'times_and_gaps',
    'another_history_with_the_same_id', 'pruning', 'a_base_that_fails', 'tls_and_users', 'wrong_arguments'],
    {'fronts': 1}],
  ['archive-follow-all', 'long-faults', [files('follow_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-follow-etcd', 'long-versions', [files('follow_test.py'), archive_programs, disk_fault, '--etcd', '3.7'],
    {'build': 'plain'}],
  ['archive-health', 'ordinary', [files('health_test.py'), archive_programs, disk_fault], {'fronts': 1}],
  ['archive-health-etcd', 'long-versions', [files('health_test.py'), archive_programs, disk_fault, '--etcd', '3.7'],
    {'build': 'plain'}],
  ['archive-unattended', 'ordinary', [files('unattended_test.py'), archive_programs, disk_fault, '600'], {'fronts': 0}],
  ['archive-unattended-long', 'long-large', [files('unattended_test.py'), archive_programs, disk_fault, '86400',
    'checks_list_only_new_objects', 'the_winner_dies'], {'build': 'plain'}],
  ['archive-space', 'ordinary', [files('space_test.py'), etcd_exe, backup_exe], {'fronts': 0}],
  ['archive-releases', 'long-versions', [files('releases_test.py'), archive_programs], {'build': 'plain'}],
  ['archive-troubles', 'long-seeds', [files('troubles_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-troubles-etcd', 'long-versions',
    [files('troubles_test.py'), archive_programs, disk_fault, '--etcd', '3.7', '--seeds', '4'], {'build': 'plain'}],
  ['archive-history', 'essential', [files('history_test.py'), archive_programs, '--revisions=100', '--restores=2']],
  ['archive-history-1000', 'long-seeds', [files('history_test.py'), archive_programs], {'build': 'plain'}],
  ['archive-kills', 'long-kills', [files('kills_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-bucket-mock', 'ordinary', [files('bucket_test.py'), archive_programs, 'mock'], {'fronts': 0}],
  ['archive-keys', 'ordinary', [files('keys_test.py'), archive_programs], {'fronts': 0}],
  ['archive-bucket-seaweed', 'long-clients', [files('bucket_test.py'), archive_programs, 'seaweed']],
]
foreach version : ['3.4', '3.5', '3.6', '3.7']
  process_tests += [['archive-history-etcd-' + version, 'long-versions',
    [files('history_test.py'), archive_programs, '--etcd', version, '--restores=50'], {'build': 'plain'}]]
endforeach

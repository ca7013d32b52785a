# The continuous backup: etcd-backup follow, list, verify and snapshot.
archive_programs = [etcd_exe, etcdctl_exe, etcdutl_exe, backup_exe]
process_tests += [
  ['archive-kept', 'ordinary', [files('kept_test.py'), archive_programs], {'fronts': 0}],
  ['archive-follow', 'ordinary', [files('follow_test.py'), archive_programs, disk_fault, 'times_and_gaps',
    'another_history_with_the_same_id', 'pruning', 'a_base_that_fails', 'tls_and_users',
    'a_moment_has_no_deleted_user', 'a_moment_has_a_user_who_was_deleted_just_after_it',
    'a_catch_up_does_not_date_a_change_of_users', 'a_later_change_of_users_raises_no_question',
    'a_moment_has_its_voters', 'wrong_arguments']],
  ['archive-follow-all', 'release', [files('follow_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-follow-etcd', 'release', [files('follow_test.py'), archive_programs, disk_fault, '--etcd', '3.7'],
    {'build': 'plain'}],
  ['archive-health', 'ordinary', [files('health_test.py'), archive_programs, disk_fault]],
  ['archive-health-etcd', 'release', [files('health_test.py'), archive_programs, disk_fault, '--etcd', '3.7'],
    {'build': 'plain'}],
  ['archive-unattended', 'ordinary', [files('unattended_test.py'), archive_programs, disk_fault, '600'], {'fronts': 0}],
  ['archive-unattended-long', 'release', [files('unattended_test.py'), archive_programs, disk_fault, '86400',
    'checks_list_only_new_objects'], {'build': 'plain'}],
  ['archive-drill', 'ordinary', [files('drill_test.py'), etcd_exe, backup_exe], {'fronts': 0}],
  ['archive-space', 'ordinary', [files('space_test.py'), etcd_exe, backup_exe], {'fronts': 0}],
  ['archive-nights', 'ordinary', [files('nights_test.py'), etcd_exe, backup_exe, clock_shift], {'fronts': 0}],
  ['archive-nights-xfs', 'release', [files('nights_test.py'), etcd_exe, backup_exe, clock_shift, 'a_full_xfs_rotates']],
  ['archive-nights-sixty', 'release', [files('nights_test.py'), etcd_exe, backup_exe, clock_shift, 'sixty_nights'],
    {'build': 'plain'}],
  ['archive-releases', 'release', [files('releases_test.py'), archive_programs], {'build': 'plain', 'patch': true}],
  ['archive-troubles', 'release', [files('troubles_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-troubles-etcd', 'release', [files('troubles_test.py'), archive_programs, disk_fault, '--etcd', '3.7',
    '--seeds', '4'], long_plain_run],
  ['archive-history', 'essential', [files('history_test.py'), archive_programs, '--revisions=100', '--restores=2']],
  ['archive-history-long', 'search', [files('history_test.py'), archive_programs], long_plain_run],
  ['archive-merge', 'ordinary', [files('merge_test.py'), archive_programs, disk_fault], {'fronts': 0}],
  ['archive-clocks', 'ordinary', [files('clocks_test.py'), archive_programs], {'fronts': 0}],
  ['archive-clocks-random', 'release', [files('clocks_test.py'), archive_programs, '40'], {'build': 'plain'}],
  ['archive-past', 'ordinary', [files('past_test.py'), archive_programs, disk_fault], {'fronts': 0}],
  ['archive-recoveries', 'ordinary', [files('recoveries_test.py'), archive_programs, disk_fault], {'fronts': 0}],
  ['archive-versioned', 'release', [files('versioned_test.py'), archive_programs], {'build': 'plain', 'timeout': 900}],
  ['archive-takeover', 'release', [files('takeover_test.py'), archive_programs, disk_fault], {'build': 'plain'}],
  ['archive-copies', 'ordinary', [files('copies_test.py'), archive_programs], {'fronts': 0}],
  ['archive-bucket-mock', 'ordinary', [files('bucket_test.py'), archive_programs, 'mock'], {'fronts': 0}],
  ['archive-providers', 'ordinary', [files('providers_test.py'), archive_programs], {'fronts': 0}],
  ['archive-providers-ceph', 'release', [files('providers_test.py'), archive_programs, 'ceph'],
    {'timeout': 900}],
  ['archive-keys', 'ordinary', [files('keys_test.py'), archive_programs], {'fronts': 0}],
  ['archive-bucket-seaweed', 'release', [files('bucket_test.py'), archive_programs, 'seaweed']],
]
foreach call : ['openat64', 'mkdirat', 'pwritev64', 'fsync', 'pread64', 'unlinkat', 'connect', 'sendmsg', 'recv']
  process_tests += [['archive-kills-' + call,
    call in ['pread64', 'connect', 'sendmsg', 'recv'] ? 'search' : 'release', # these change no file
    [files('kills_test.py'), archive_programs, disk_fault, call], long_plain_run]]
endforeach
foreach version : ['3.4', '3.5', '3.6', '3.7']
  process_tests += [['archive-history-etcd-' + version, 'release',
    [files('history_test.py'), archive_programs, '--etcd', version, '--restores=50'], long_plain_run]]
endforeach

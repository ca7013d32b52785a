# Restores, backups and takeovers, and what operators do wrong with them.
process_tests += [
  ['restore-kept', 'quick', [files('kept_test.py'), etcd_exe]],
  ['restore-choice', 'ordinary', [files('choice_test.py'), etcd_exe, disk_fault]],
  ['restore-default', 'ordinary', [files('default_test.py'), etcd_exe], {'fronts': 0}],
  ['restore-last-backup', 'ordinary', [files('last_backup_test.py'), etcd_exe, backup_exe, clock_shift], {'fronts': 0}],
  ['restore-service', 'ordinary', [files('service_test.py'), etcd_exe], {'fronts': 0}],
  ['restore-salvage', 'ordinary', [files('salvage_test.py'), etcd_exe], {'fronts': 0}],
  ['restore-undo', 'ordinary', [files('undo_test.py'), etcd_exe, disk_fault], {'fronts': 0}],
  ['restore-misfits', 'ordinary', [files('misfits_test.py'), etcd_exe], {'fronts': 0}],
  ['restore-set-aside', 'ordinary', [files('set_aside_test.py'), etcd_exe, disk_fault], {'fronts': 0}],
  ['restore-set-aside-all', 'release', [files('set_aside_test.py'), etcd_exe, disk_fault, '--all'], {'fronts': 0}],
  ['restore-others-files', 'ordinary', [files('others_files_test.py'), etcd_exe], {'fronts': 0}],
  ['restore-superseded-3.4', 'ordinary', [files('superseded_test.py'), etcd_exe, disk_fault, '3.4']],
  ['restore-superseded-3.7', 'release', [files('superseded_test.py'), etcd_exe, disk_fault, '3.7']],
  ['restore-mistakes-sample', 'ordinary', [files('mistakes_test.py'), etcd_exe, disk_fault, '--sample']],
  ['restore-mistakes', 'release', [files('mistakes_test.py'), etcd_exe, disk_fault]],
]
foreach part, pattern : {'writes': '/pwritev64$', 'syncs': 'sync$', 'others': '(?<!/pwritev64)(?<!sync)$'}
  process_tests += [['restore-mistakes-kills-' + part, 'release',
    [files('mistakes_test.py'), etcd_exe, disk_fault, '--kills', '--only', pattern], {'build': 'plain', 'timeout': 1800}]]
endforeach

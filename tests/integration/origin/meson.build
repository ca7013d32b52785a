# Stores, logs and members that do not belong together.
origin_programs = [etcd_exe, etcdctl_exe, etcdutl_exe]
process_tests += [
  ['origin-old-log', 'ordinary', [files('old_log_test.py'), origin_programs]],
  ['origin-old-log-8ee299e', 'long-versions', [files('old_log_test.py'), origin_programs, 'coracle-8ee299e']],
  ['origin-snapshots', 'ordinary', [files('snapshots_test.py'), origin_programs]],
  ['origin-refusals', 'ordinary', [files('refusals_test.py'), origin_programs]],
  ['origin-forgotten', 'ordinary', [files('forgotten_test.py'), origin_programs]],
  ['origin-rollback', 'ordinary', [files('rollback_test.py'), origin_programs, disk_fault]],
  ['origin-rollback-releases', 'long-versions', [files('rollback_test.py'), origin_programs, disk_fault, 'releases']],
  ['origin-reverts', 'long-versions', [files('reverts_test.py'), etcd_exe, '36'], {'build': 'plain', 'timeout': 1800}],
  ['origin-founder', 'ordinary', [files('founder_test.py'), etcd_exe]],
  ['origin-forcing', 'ordinary', [files('forcing_test.py'), etcd_exe, etcdctl_exe, disk_fault]],
  ['origin-leftovers', 'ordinary', [files('leftovers_test.py'), origin_programs]],
  ['origin-leftovers-3.7', 'long-versions', [files('leftovers_test.py'), origin_programs, 'etcd-3.7']],
  ['origin-histories', 'essential', [files('histories_test.py'), origin_programs]],
  ['origin-going-back', 'long-versions', [files('going_back_test.py'), origin_programs, 'coracle-14e6a3c']],
  ['origin-going-back-b46ba1e', 'long-versions', [files('going_back_test.py'), origin_programs, 'coracle-b46ba1e']],
  ['origin-sound', 'ordinary', [files('sound_test.py'), origin_programs]],
  ['origin-revisions', 'ordinary', [files('revisions_test.py'), origin_programs]],
  ['origin-releases', 'long-versions', [files('releases_test.py'), origin_programs, 'coracle-8ee299e']],
  ['origin-releases-14e6a3c', 'long-versions', [files('releases_test.py'), origin_programs, 'coracle-14e6a3c']],
]

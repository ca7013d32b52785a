# Stores, logs and members that do not belong together.
origin_programs = [etcd_exe, etcdctl_exe, etcdutl_exe]
process_tests += [
  ['origin-old-log', 'ordinary', [files('old_log_test.py'), origin_programs]],
  ['origin-old-log-8ee299e', 'release', [files('old_log_test.py'), origin_programs, 'coracle-8ee299e']],
  ['origin-snapshots', 'ordinary', [files('snapshots_test.py'), origin_programs]],
  ['origin-refusals', 'ordinary', [files('refusals_test.py'), origin_programs]],
  ['origin-forgotten', 'ordinary', [files('forgotten_test.py'), origin_programs]],
  ['origin-rollback', 'ordinary', [files('rollback_test.py'), origin_programs, disk_fault]],
  ['origin-rollback-releases', 'release', [files('rollback_test.py'), origin_programs, disk_fault, 'releases']],
  ['origin-reverts', 'release', [files('reverts_test.py'), etcd_exe, '36'], {'build': 'plain'}],
  ['origin-founder', 'ordinary', [files('founder_test.py'), etcd_exe]],
  ['origin-forcing', 'ordinary', [files('forcing_test.py'), etcd_exe, etcdctl_exe, disk_fault]],
  ['origin-leftovers', 'ordinary', [files('leftovers_test.py'), origin_programs]],
  ['origin-leftovers-3.7', 'release', [files('leftovers_test.py'), origin_programs, 'etcd-3.7']],
  ['origin-histories', 'essential', [files('histories_test.py'), origin_programs]],
  ['origin-going-back', 'release', [files('going_back_test.py'), origin_programs, 'coracle-14e6a3c']],
  ['origin-going-back-b46ba1e', 'release', [files('going_back_test.py'), origin_programs, 'coracle-b46ba1e']],
  ['origin-sound', 'ordinary', [files('sound_test.py'), origin_programs]],
  ['origin-revisions', 'ordinary', [files('revisions_test.py'), origin_programs]],
  ['origin-releases', 'release', [files('releases_test.py'), origin_programs]],
  ['origin-releases-8ee299e', 'release', [files('releases_test.py'), origin_programs, 'coracle-8ee299e']],
  ['origin-releases-14e6a3c', 'release', [files('releases_test.py'), origin_programs, 'coracle-14e6a3c']],
]

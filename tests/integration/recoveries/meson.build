# The manual's recoveries, one after another.
recovery_sequences = [files('sequences_test.py'), etcd_exe, disk_fault]
process_tests += [
  ['recoveries-unmounted', 'essential', [recovery_sequences, 'shortcut', 'unmounted']],
  ['recoveries-undo', 'ordinary', [recovery_sequences, 'pitr', 'shortcut:2:interrupted', 'undo:1:far:day']],
  ['recoveries-going-back', 'ordinary', [recovery_sequences, 'restore_beside_etcd', 'put_back', 'etcd', 'revert_one:2:far']],
  ['recoveries-standby', 'ordinary', [recovery_sequences, 'go_back:2:interrupted']],
  ['recoveries-restarts', 'ordinary', [recovery_sequences, 'restart:2', 'restart:3:day']],
  ['recoveries-rescue-quorum', 'ordinary', [recovery_sequences, 'rescue_quorum:2']],
  ['recoveries-rescue-restore', 'ordinary', [recovery_sequences, 'rescue_moment:1:interrupted']],
  ['recoveries-standby-again', 'release',
    [recovery_sequences, 'takeover', 'takeover:2:interrupted', 'go_back', 'go_back:3:interrupted:day', 'pitr:1:far'], long_plain_run],
  ['recoveries-seeded', 'search', [recovery_sequences, '--seed', '1']],
]
foreach name : ['stopped', 'member', 'quorum', 'site', 'all', 'moment', 'keys', 'rollback', 'split']
  step = 'rescue_' + name
  process_tests += [['recoveries-rescues-' + name, 'release',
    [recovery_sequences, step, step + ':2:interrupted', step + ':3:interrupted:day'], long_plain_run]]
endforeach
foreach part : range(6)
  process_tests += [['recoveries-pairs-@0@'.format(part + 1), 'release',
    [recovery_sequences, '--pairs', '@0@/6'.format(part + 1)], long_plain_run]]
endforeach

# Members of both kinds in one cluster. Which versions may stand together: docs/deploying/migration.md.
process_tests += [
  ['mixed-upkeep-3.6', 'long-versions', [files('upkeep_test.py'), etcd_exe, '3.6']],
  ['mixed-upkeep-3.7', 'ordinary', [files('upkeep_test.py'), etcd_exe, '3.7'], {'fronts': 2}],
]
foreach other : ['etcd-3.7', 'coracle-8ee299e']
  process_tests += [['mixed-replace-' + other, 'long-versions', [files('replace_test.py'), etcd_exe, other]]]
endforeach
foreach kinds, tier : {'3.4,ours,ours': 'ordinary', '3.5,ours,ours': 'long-versions',
                       '3.6,3.7,ours': 'long-versions', '3.7,ours,ours': 'essential'}
  process_tests += [
    ['mixed-calls-' + kinds, tier, [files('calls_test.py'), etcd_exe, kinds, '--calls', '100', '--hostile',
      '20']],
  ]
endforeach
foreach kinds : ['3.7,ours,ours', '3.7,3.7,ours', '3.6,ours,ours', '3.6,3.6,ours', '3.6,3.7,ours',
                 '3.5,ours,ours', '3.5,3.5,ours', '3.5,3.6,ours', '3.4,ours,ours', '3.4,3.4,ours',
                 '3.3,3.3,ours']
  process_tests += [
    ['mixed-calls-long-' + kinds, 'long-versions', [files('calls_test.py'), etcd_exe, kinds, '--calls', '500',
      '--hostile', '500', '--rounds', '3', '--seed', '2']],
  ]
endforeach
foreach version, tier : etcd_tiers
  process_tests += [
    ['mixed-snapshots-' + version, tier, [files('snapshots_test.py'), etcd_exe, bench_exe,
      version], {'fronts': 2}],
    ['mixed-rolling-' + version, tier, [files('rolling_test.py'), etcd_exe, version], {'fronts': 1}],
  ]
endforeach

# Members of both kinds in one cluster. Which versions may stand together: docs/deploying/migration.md.
process_tests += [
  ['mixed-upkeep-3.6', 'release', [files('upkeep_test.py'), etcd_exe, '3.6']],
  ['mixed-upkeep-3.7', 'ordinary', [files('upkeep_test.py'), etcd_exe, '3.7']],
  ['mixed-replace', 'release', [files('replace_test.py'), etcd_exe, 'etcd-3.7']],
]
foreach kinds, tier : {'3.3,3.3,ours': 'release', '3.4,ours,ours': 'ordinary', '3.5,ours,ours': 'release',
                       '3.6,3.7,ours': 'release', '3.7,ours,ours': 'essential'}
  process_tests += [
    ['mixed-calls-' + kinds, tier, [files('calls_test.py'), etcd_exe, kinds, '--calls', '100', '--hostile',
      '20']],
  ]
endforeach
foreach kinds : ['3.7,ours,ours', '3.7,3.7,ours', '3.6,ours,ours', '3.6,3.6,ours', '3.6,3.7,ours', '3.5,ours,ours',
                 '3.5,3.5,ours', '3.5,3.6,ours', '3.4,ours,ours', '3.4,3.4,ours', '3.3,3.3,ours']
  process_tests += [['mixed-calls-long-' + kinds, 'search', [files('calls_test.py'), etcd_exe, kinds, '--calls', '500',
    '--hostile', '500', '--rounds', '3', '--seed', '2'], long_run]]
endforeach
foreach version : ['3.5.9', '3.5.19', '3.5', '3.6']
  process_tests += [['mixed-hashes-' + version, 'release', [files('hashes_test.py'), etcd_exe, version]]]
endforeach
foreach version, tier : etcd_tiers
  process_tests += [
    ['mixed-snapshots-' + version, tier, [files('snapshots_test.py'), etcd_exe, bench_exe,
      version]],
    ['mixed-rolling-' + version, tier, [files('rolling_test.py'), etcd_exe, version]],
  ]
endforeach

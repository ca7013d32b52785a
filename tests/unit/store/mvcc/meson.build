# unit tests of src/store/mvcc
foreach name : [
  'cost_test',
  'damage_test',
  'hash_base_test',
  'long_walk_test',
  'store_mass_test',
  'store_model_test',
  'store_space_test',
  'store_test',
  'store_threads_test',
]
  exe = executable('mvcc_' + name, name + '.c', dependencies: [watch_dep, doubles_dep, cmocka_dep])
  threaded = name == 'store_threads_test'
  if name in ['hash_base_test', 'store_model_test'] # under sanitizers, each takes about a minute of CPU
    test('mvcc_' + name, exe, suite: ['unit', 'ordinary', 'plain'], timeout: 120)
    test('mvcc_' + name + '_sanitized', exe, suite: ['unit', 'release'], timeout: 120)
  else
    test('mvcc_' + name, exe, suite: ['unit'] + (threaded ? ['threads'] : []), timeout: 120)
  endif
endforeach

replica_world = static_library('replica_world', 'world.c', 'world_ask.c', 'world_disk.c',
  dependencies: [replica_dep, cmocka_dep], include_directories: include_directories('../../store/mvcc'))
foreach name : ['change', 'compactor', 'failover', 'fate', 'handover', 'history', 'history_id', 'lease', 'link', 'member',
  'overload', 'pace', 'release', 'relief', 'rollback', 'sick', 'snapshot', 'stranger']
  exe = executable('replica_' + name + '_test', name + '_test.c', link_with: replica_world,
    dependencies: [replica_dep, cmocka_dep], include_directories: include_directories('../../store/mvcc'))
  if name in ['failover', 'history', 'lease', 'stranger'] # under sanitizers, each takes a minute or two of CPU
    test('replica ' + name, exe, suite: ['unit', 'ordinary', 'plain'], timeout: 120)
    test('replica ' + name + ' sanitized', exe, suite: ['unit', 'release'], timeout: 120)
  else
    test('replica ' + name, exe, suite: 'unit', timeout: 120)
  endif
endforeach

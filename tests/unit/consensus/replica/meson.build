replica_world = static_library('replica_world', 'world.c', 'world_ask.c', 'world_disk.c',
  dependencies: [replica_dep, cmocka_dep], include_directories: include_directories('../../store/mvcc'))
foreach name : ['change', 'compactor', 'failover', 'fate', 'handover', 'history', 'history_id', 'lease', 'link', 'member',
  'overload', 'pace', 'release', 'relief', 'rollback', 'sick', 'snapshot', 'stranger']
  exe = executable('replica_' + name + '_test', name + '_test.c', link_with: replica_world,
    dependencies: [replica_dep, cmocka_dep], include_directories: include_directories('../../store/mvcc'))
  test('replica ' + name, exe, suite: ['unit', name in ['history', 'lease', 'stranger'] ? 'ordinary' : 'quick'], timeout: 120)
endforeach

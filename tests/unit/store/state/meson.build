foreach name : ['default_bump', 'history', 'ids', 'members', 'members_v2']
  exe = executable('state_' + name + '_test', name + '_test.c',
    dependencies: [state_dep, doubles_dep, cmocka_dep])
  test('state ' + name, exe, suite: 'unit')
endforeach
foreach name : ['apply', 'auth', 'lease', 'txn']
  exe = executable('state_' + name + '_test', name + '_test.c', 'fixture.c',
    dependencies: [state_dep, doubles_dep, cmocka_dep], include_directories: include_directories('../mvcc'))
  test('state ' + name, exe, suite: ['unit'] + (name == 'auth' ? ['threads'] : []))
endforeach
test('state snapshot', executable('state_snapshot_test', 'snapshot_test.c',
  dependencies: [state_dep, doubles_dep, cmocka_dep], include_directories: include_directories('../mvcc')),
  suite: 'unit')
test('state origin', executable('state_origin_test', 'origin_test.c',
  dependencies: [state_dep, doubles_dep, cmocka_dep], include_directories: include_directories('../mvcc')),
  suite: 'unit')

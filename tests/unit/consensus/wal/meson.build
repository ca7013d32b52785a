# unit tests of src/consensus/wal
foreach name : ['codec', 'replay', 'start']
  test('wal-' + name, executable('wal_@0@_test'.format(name), name + '_test.c',
    dependencies: [wal_dep, cmocka_dep]), suite: 'unit')
endforeach
foreach name : ['log_test', 'log_files_test']
  test(name == 'log_test' ? 'log' : 'log-files',
    executable(name, name + '.c', 'log_fixture.c', dependencies: [wal_dep, doubles_dep, cmocka_dep]),
    suite: 'unit')
endforeach
test('log-scrub', executable('log_scrub_test', 'log_scrub_test.c', 'log_fixture.c',
  dependencies: [wal_dep, doubles_dep, cmocka_dep]), suite: 'unit')
test('log-crash', executable('log_crash_test', 'log_crash_test.c',
  dependencies: [wal_dep, doubles_dep, cmocka_dep]), suite: 'unit')

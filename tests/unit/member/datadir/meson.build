test('server-boot', executable('server_boot_test', 'boot_test.c',
  dependencies: [server_dep, doubles_dep, cmocka_dep]), suite: 'unit', timeout: 120,
  args: [files('../../../fuzz/corpus/bolt_file/etcd34_two')])
test('server-start-table', executable('start_table_test', 'start_table_test.c',
  dependencies: [datadir_dep, cmocka_dep]), suite: 'unit', timeout: 120)
test('server-newest', executable('newest_test', 'newest_test.c',
  dependencies: [datadir_dep, cmocka_dep]), suite: 'unit')
test('server-join', executable('server_join_test', 'join_test.c',
  dependencies: [server_dep, cmocka_dep]), suite: 'unit')

test('server-supervisor', executable('supervisor_test', 'supervisor_test.c',
  dependencies: [server_dep, cmocka_dep]), suite: 'unit')
test('server-hash-pace', executable('server_hash_pace_test', 'hash_pace_test.c',
  dependencies: [server_dep, cmocka_dep]), suite: 'unit')
test('server-process-exit', executable('server_process_exit_test', 'process_exit_test.c', dependencies: server_dep),
  args: ['first', 'second'], suite: 'unit')
test('server-history-writer', executable('server_history_writer_test', 'history_writer_test.c',
  objects: server_lib.extract_objects('history_writer.c'),
  dependencies: [server_dep.partial_dependency(compile_args: true, includes: true, sources: true),
    storage_dep, state_dep, cmocka_dep]), suite: ['unit', 'ordinary'], timeout: 120)
test('server-snapshot-receiver', executable('server_snapshot_receiver_test', 'snapshot_receiver_test.c',
  link_with: replica_world, dependencies: [server_dep, cmocka_dep]), suite: 'unit')

test('server-supervisor', executable('supervisor_test', 'supervisor_test.c',
  dependencies: [server_dep, cmocka_dep]), suite: 'unit')
test('server-process-exit', executable('server_process_exit_test', 'process_exit_test.c', dependencies: server_dep),
  args: ['first', 'second'], suite: 'unit')

test('server-config', executable('server_config_test', 'config_test.c',
  dependencies: [server_dep, cmocka_dep]), suite: 'unit')

test('server-service-files', executable('server_service_files_test', 'service_files_test.c',
  dependencies: [config_dep, cmocka_dep]), suite: 'unit')

# unit tests of src/clients/client
test('client-endpoint', executable('client_endpoint_test', 'endpoint_test.c',
    dependencies: [client_dep, cmocka_dep]),
  args: [meson.project_source_root() / 'tests/facts/errors.tsv'], suite: 'unit')
test('client-calls', executable('client_calls_test', 'client_test.c', 'server.c',
  dependencies: [client_dep, cmocka_dep]), suite: 'unit', timeout: 60)
test('client-streams', executable('client_streams_test', 'streams_test.c', 'server.c',
  dependencies: [client_dep, cmocka_dep]), suite: 'unit', timeout: 60)
